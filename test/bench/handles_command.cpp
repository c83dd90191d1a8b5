/// `paxtor bench handles`: one actor gets the same load through a handle of `spawn` and of `name`.

#include <algorithm>
#include <atomic>
#include <cmath>
#include <cstdint>
#include <functional>
#include <iostream>
#include <limits>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <malloc.h>

#include <CLI/CLI.hpp>
#include <caf/io/middleman.hpp>
#include <caf/scoped_actor.hpp>

#include "net/caf/runtime/idle_workers.hpp"
#include "test/bench/bench.hpp"
#include "test/bench/commands.hpp"
#include "test/bench/place.hpp"
#include "test/support/processes/launcher.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

/// As a program without Paxtor declares it.
struct sensor_sample {
  std::string sensor;
  std::vector<double> values;
};

template <class Inspector>
auto inspect(Inspector& inspector, sensor_sample& reading) {
#if CAF_VERSION_MAJOR < 1
  return inspector(reading.sensor, reading.values);
#else
  return inspector.object(reading).fields(inspector.field("sensor", reading.sensor),
                                          inspector.field("values", reading.values));
#endif
}

} // namespace paxtor::tools

#if CAF_VERSION_MAJOR >= 1
PAXTOR_TYPE_NUMBER(paxtor::tools::sensor_sample)
#endif

namespace paxtor::tools {

namespace {

constexpr std::chrono::seconds handle_patience{60};

struct handles_args {
  double seconds = 1;
  int rounds = 5;
  int idle = 10000;
  bool json = false;
  /// Set in the other process.
  std::string host_for;
};

/// Each caller sends `one_way` messages and a request, and begins again when it has the reply.
struct handle_load {
  const char* title;
  bool is_remote;
  int callers;
  int one_way;
  /// The numbers in each struct. 0: a request is only an atom.
  std::size_t values;
  /// If not 0, a request is a string of this size instead.
  std::size_t text_bytes = 0;
};

constexpr handle_load handle_loads[] = {
  {"one process, one-way, a small struct", false, 1, 999, 16},
  {"one process, one-way, 32 KB", false, 1, 999, 4096},
  {"one process, 64 callers", false, 64, 0, 0},
  {"two processes, one-way, a small struct", true, 1, 999, 16},
  {"two processes, one caller", true, 1, 0, 0},
  {"two processes, 64 callers", true, 64, 0, 0},
  {"two processes, requests of 32 KB", true, 8, 0, 4096},
};

constexpr handle_load large_load{"two processes, requests of 1 MiB", true, 1, 0, 0, 1U << 20U};

caf::behavior reading_counter(caf::event_based_actor* self) {
  const auto count = std::make_shared<std::int64_t>();
  return {
    [count](caf::add_atom) { return ++*count; },
    [count](caf::tick_atom, const sensor_sample&) { ++*count; },
    [count](const sensor_sample&) { return ++*count; },
    [count](const std::string&) { return ++*count; },
    [self](caf::spawn_atom) { return self->spawn(reading_counter); },
  };
}

void add_sample_type([[maybe_unused]] caf::actor_system_config& config) {
#if CAF_VERSION_MAJOR < 1
  config.add_message_type<sensor_sample>("sensor_sample");
#endif
}

/// CAF's default for idle workers, and that of `paxtor::load`. The load decides which is faster.
constexpr const char* idle_settings[] = {"polling", "sleeping"};

/// For the spawned actors. After `paxtor::load`, their messages would pass code of ours too.
struct config_without_paxtor : caf::actor_system_config {
  explicit config_without_paxtor(const std::string& setting) {
    add_sample_type(*this);
    load<caf::io::middleman>();
    if (setting == "sleeping")
      net::let_idle_workers_sleep(*this);
  }
};

struct plain_caf {
  explicit plain_caf(const std::string& setting) : config(setting) {}

  config_without_paxtor config;
  caf::actor_system sys{config};
};

std::map<std::string, plain_caf> plain_caf_by_setting() {
  std::map<std::string, plain_caf> all;
  for (const auto* setting : idle_settings)
    all.emplace(setting, setting);
  return all;
}

std::unique_ptr<client> join_with_counter(const std::string& voters, const std::string& type) {
  node_options options;
  options.voters = split(voters, ',');
  options.listen = "127.0.0.1:0";
  options.log_level = "error";
  caf::error problem;
  auto node = client::join(options, problem, [&type](caf::actor_system_config& config) {
    add_sample_type(config);
    add_actor_type(config, type, reading_counter);
  });
  if (!node)
    throw std::runtime_error{"cannot join: " + describe(problem)};
  return node;
}

template <class T>
T value_or_throw(caf::expected<T> result) {
  if (!result)
    throw std::runtime_error{describe(result.error())};
  return std::move(*result);
}

int host_counters(const std::string& voters) {
  const auto node = join_with_counter(voters, "far");
  auto plain = plain_caf_by_setting();
  nlohmann::json ports;
  for (auto& [setting, side] : plain) {
    // CAF keeps each actor that another node has seen.
    side.sys.await_actors_before_shutdown(false);
    ports[setting] =
      value_or_throw(side.sys.middleman().publish(side.sys.spawn(reading_counter), 0, "127.0.0.1"));
  }
  std::cout << ports << std::endl;
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
  return exit_ok;
}

/// Shared by the callers of one measurement.
struct message_tally {
  std::atomic<std::int64_t> done = 0;
  std::atomic<bool> is_over = false;
  std::atomic<bool> has_failed = false;

  /// Waits for `callers` to end, and returns the count for each second.
  double measure(const std::vector<caf::actor>& callers, double seconds) {
    std::this_thread::sleep_for(std::chrono::duration<double>{seconds / 5});
    done = 0;
    const auto start = clock::now();
    std::this_thread::sleep_for(std::chrono::duration<double>{seconds});
    const auto rate = 1e6 * static_cast<double>(done) / micros(clock::now() - start);
    is_over = true;
    const caf::scoped_actor self{callers.front().home_system()};
    self->wait_for(callers);
    if (has_failed)
      throw std::runtime_error{"a request has failed, or a message was lost"};
    return rate;
  }
};

struct counter_caller {
  message_tally* tally;
  caf::actor target;
  int one_way;
  caf::message plain;
  caf::message question;

  /// `count` is the last reply, or 0.
  void ask(caf::event_based_actor* self, std::int64_t count) const {
    for (int i = 0; i < one_way; ++i)
      self->send(target, plain);
    self->request(target, handle_patience, question)
      .then(
        [this, self, count](std::int64_t reply) {
          tally->done += one_way + 1;
          if (count != 0 && reply != count + one_way + 1)
            tally->has_failed = true;
          else if (!tally->is_over)
            ask(self, reply);
        },
        [this](const caf::error&) { tally->has_failed = true; });
  }
};

double rate_through(const std::vector<caf::actor>& targets, const handle_load& load,
                    double seconds) {
  const sensor_sample reading{"boiler-7", std::vector<double>(load.values, 20.3)};
  const auto question = [&] {
    if (load.text_bytes > 0)
      return caf::make_message(std::string(load.text_bytes, 'x'));
    return load.values > 0 ? caf::make_message(reading) : caf::make_message(caf::add_atom_v);
  };
  message_tally tally;
  std::vector<counter_caller> callers;
  std::vector<caf::actor> actors;
  callers.reserve(targets.size());
  for (const auto& target : targets) {
    callers.push_back(
      {&tally, target, load.one_way, caf::make_message(caf::tick_atom_v, reading), question()});
    actors.push_back(target.home_system().spawn(
      [caller = &callers.back()](caf::event_based_actor* self) { caller->ask(self, 0); }));
  }
  return tally.measure(actors, seconds);
}

/// Fan-outs each second in a system of their own: eight workers compute for 50 us each.
double fan_out_rate(bool is_loaded, double seconds) {
  static constexpr int width = 8;
  caf::actor_system_config config;
  if (is_loaded)
    load(config);
  caf::actor_system sys{config};
  std::vector<caf::actor> workers(width);
  for (auto& worker : workers)
    worker = sys.spawn([](caf::event_based_actor*) {
      return caf::behavior{[](caf::add_atom) {
        for (const auto start = clock::now(); micros(clock::now() - start) < 50;)
          continue;
        return caf::add_atom_v;
      }};
    });
  message_tally tally;
  const auto leader = sys.spawn([&](caf::event_based_actor* self) {
    self->send(self, caf::add_atom_v);
    return caf::behavior{[&, self, open = 1](caf::add_atom) mutable {
      if (--open > 0)
        return;
      ++tally.done;
      if (tally.is_over)
        return self->quit();
      open = width;
      for (const auto& worker : workers)
        self->send(worker, caf::add_atom_v);
    }};
  });
  return tally.measure({leader}, seconds);
}

/// Makes `count` handles, and waits until each actor has answered.
std::vector<caf::actor> started_counters(caf::actor_system& sys, int count,
                                         const std::function<caf::actor(int)>& make) {
  constexpr int at_once = 256;
  const caf::scoped_actor self{sys};
  std::vector<caf::actor> all;
  for (int i = 0, open = 0; i < count; ++i) {
    self->send(all.emplace_back(make(i)), caf::add_atom_v);
    for (++open; open > (i + 1 < count ? at_once : 0); --open)
      self->receive([](std::int64_t) {},
                    caf::after(handle_patience) >>
                      [] { throw std::runtime_error{"an actor has not started"}; });
  }
  return all;
}

using rate_meter = std::function<double()>;

/// Returns the medians. The ratio is to the setting of `plain` that has the highest one.
nlohmann::json compare_in_turn(const char* title, const handles_args& args,
                               const std::map<std::string, rate_meter>& plain,
                               const rate_meter& with_paxtor) {
  if (!args.json)
    std::cerr << "measuring " << title << '\n';
  samples ours;
  std::map<std::string, samples> alone;
  std::map<std::string, samples> ratios;
  for (int round = 0; round < args.rounds; ++round) {
    const auto our_rate = with_paxtor();
    ours.add(our_rate);
    for (const auto& [setting, meter] : plain) {
      const auto rate = meter();
      alone[setting].add(rate);
      ratios[setting].add(rate > 0 ? our_rate / rate : 0);
    }
  }
  std::map<std::string, double> medians;
  for (auto& [setting, rates] : alone)
    medians[setting] = rates.percentile(0.5);
  const auto& [fastest, its_rate] =
    *std::ranges::max_element(medians, {}, [](const auto& median) { return median.second; });
  return {{"load", title},
          {"caf_per_s", its_rate},
          {"caf_setting", fastest},
          {"caf_per_s_by_setting", medians},
          {"paxtor_per_s", ours.percentile(0.5)},
          {"ratio", std::round(100 * ratios[fastest].percentile(0.5)) / 100}};
}

nlohmann::json measure_handles(const handles_args& args) {
  const test_cluster voters({"a", "b", "c"}, {});
  process_options options;
  options.pipe_stdin = true;
  process host{{own_program(), "handles", "--host-for", voters.voters()}, options};
  const auto ready = host.read_json(handle_patience);
  if (!ready)
    throw std::runtime_error{"the host has not started"};
  const auto node = join_with_counter(voters.voters(), "near");
  auto plain = plain_caf_by_setting();
  const auto named = [&](const char* key, int count, bool is_remote) {
    return started_counters(node->system(), count, [&](int i) {
      return node->api().name(nlohmann::json{key, i}, is_remote ? "far" : "near");
    });
  };
  const auto spawned = [&](const std::string& setting, int count, bool is_remote) {
    auto& sys = plain.at(setting).sys;
    if (!is_remote)
      return started_counters(sys, count, [&](int) { return sys.spawn(reading_counter); });
    const auto spawner = value_or_throw(
      sys.middleman().remote_actor("127.0.0.1", ready->at(setting).get<std::uint16_t>()));
    return started_counters(sys, count, [&](int) {
      return value_or_throw(await<caf::actor>(sys, handle_patience, [spawner](auto* self) {
        return self->request(spawner, handle_patience, caf::spawn_atom_v);
      }));
    });
  };
  const auto compare = [&](const handle_load& load) {
    const auto through = [&](const std::vector<caf::actor>& targets) -> rate_meter {
      return [&, targets] { return rate_through(targets, load, args.seconds); };
    };
    std::map<std::string, rate_meter> meters;
    for (const auto* setting : idle_settings)
      meters[setting] = through(spawned(setting, load.callers, load.is_remote));
    return compare_in_turn(load.title, args, meters,
                           through(named(load.title, load.callers, load.is_remote)));
  };
  nlohmann::json result{{"machine", this_machine()}};
  for (const auto& load : handle_loads)
    result["rows"].push_back(compare(load));
  const auto heap_bytes = [] {
    const auto heap = mallinfo2();
    return static_cast<std::int64_t>(heap.uordblks + heap.hblkhd);
  };
  for (const bool is_named : {false, true}) {
    const auto before = heap_bytes();
    const auto idle =
      is_named ? named("idle", args.idle, false) : spawned("polling", args.idle, false);
    result["idle_bytes"][is_named ? "name" : "spawn"] = (heap_bytes() - before) / args.idle;
  }
  // Apart, because scripts may rely on the number and order of the rows.
  result["large_requests"] = compare(large_load);
  return result;
}

int run_handles(const handles_args& args) {
  if (!args.host_for.empty())
    return host_counters(args.host_for);
  const clean_end clean;
  auto result = measure_handles(args);
  // This row measures the setting itself.
  result["rows"].push_back(
    compare_in_turn("fan-outs of other actors", args,
                    {{"polling", [&] { return fan_out_rate(false, args.seconds); }}},
                    [&] { return fan_out_rate(true, args.seconds); }));
  if (args.json) {
    std::cout << result.dump() << std::endl;
    return exit_ok;
  }
  const auto whole = [](double rate) { return std::to_string(std::llround(rate)); };
  table out{{"EACH SECOND", ">CAF", ">PAXTOR", ">RATIO", "CAF'S WORKERS"}};
  result["rows"].push_back(result["large_requests"]);
  for (const auto& row : result["rows"])
    out.add({row["load"].get<std::string>(), whole(row["caf_per_s"].get<double>()),
             whole(row["paxtor_per_s"].get<double>()), row["ratio"].dump(),
             row["caf_setting"].get<std::string>()});
  out.print(std::cout);
  std::cout << "An idle actor takes " << result["idle_bytes"]["spawn"] << " bytes, and a singleton "
            << result["idle_bytes"]["name"] << " with its handle. " << this_machine() << std::endl;
  return exit_ok;
}

} // namespace

void add_bench_handles(CLI::App& app, command_line& line) {
  auto args = std::make_shared<handles_args>();
  auto* sub = app.add_subcommand("handles", "Compare name with spawn and CAF's remoting");
  sub->add_option("--seconds", args->seconds, "duration of each side in a round")
    ->check(CLI::Range(0.01, 600.0))
    ->capture_default_str();
  sub->add_option("--rounds", args->rounds, "how often the sides take turns")
    ->check(CLI::Range(1, 1000))
    ->capture_default_str();
  sub->add_option("--idle", args->idle, "number of idle actors whose memory is measured")
    ->check(CLI::Range(1, 1000000))
    ->capture_default_str();
  sub->add_flag("--json", args->json, "print JSON");
  sub->add_option("--host-for", args->host_for)->group("");
  sub->footer("Example:\n  paxtor bench handles --rounds 9");
  sub->callback([args, &line] { line.chosen = [args] { return run_handles(*args); }; });
}

} // namespace paxtor::tools
