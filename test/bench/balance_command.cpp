/// `paxtor bench balance`: hosts join a cluster that rebalances by itself.

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <iostream>
#include <limits>
#include <memory>
#include <mutex>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

#include <paxtor/durable.hpp>

#include "net/caf/remoting/modules.hpp"
#include "test/bench/bench.hpp"
#include "test/bench/closed_loop.hpp"
#include "test/bench/commands.hpp"
#include "test/bench/place.hpp"
#include "test/support/processes/launcher.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

constexpr const char* napper_type = "bench-napper";
/// So a host has the same capacity on any machine.
constexpr std::size_t napper_workers = 4;
constexpr std::chrono::seconds napper_patience{60};

struct balance_args {
  settings given;
  bench_store store;
  std::string part;
  std::string ttl = "3s";
  double seconds = 10;
  std::int32_t sleep_ms = 40;
  std::uint64_t keys = 240;
  std::uint64_t singletons = 100'000;

  [[nodiscard]] std::chrono::milliseconds time() const {
    return std::chrono::milliseconds{std::llround(1000 * seconds)};
  }
};

/// Sleeps, saves, and answers with its token, by which the caller counts the instances.
caf::behavior bench_napper(durable<std::int64_t>* self) {
  return {[self](std::int32_t sleep_ms) {
    std::this_thread::sleep_for(std::chrono::milliseconds{sleep_ms});
    ++self->edit();
    return self->singleton().token();
  }};
}

int run_napper_host(const settings& given) {
  const auto options = given.resolve(stay::node, {.listen = "127.0.0.1:0", .log_level = "error"});
  if (!options)
    return complain(options.why(), exit_usage);
  caf::error problem;
  const auto node = client::join(*options, problem, [](auto& config) {
    net::set_workers(config, napper_workers);
    add_durable_type(config, napper_type, bench_napper, {.transactional = true});
  });
  if (!node)
    return complain("cannot join: " + why_not_joined(problem), exit_unavailable);
  std::cout << R"({"ready":true})" << std::endl;
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
  return exit_ok;
}

/// Three voters with `rebalance_after`, two hosts at first, and `keys` running singletons.
class growing_cluster {
public:
  growing_cluster(const balance_args& args, std::uint64_t keys) : ttl_(args.ttl), keys_(keys) {
    auto given = args.given;
    given.flags["ttl"] = {ttl_};
    if (int status = exit_ok;
        !find_place(given, args.store, here_, status, {"--rebalance-after", "1s", "--ttl", ttl_}))
      throw std::runtime_error{"the benchmark has no cluster"};
    grow_to(2);
    const closed_loop starts{node(), callers, requests(0), keys};
    wait_for("the singletons to start", [&] { return starts.answered() == keys; });
  }

  static constexpr std::uint64_t callers = 128;

  [[nodiscard]] client& node() const { return *here_.node; }

  void grow_to(std::size_t hosts) {
    process_options options;
    options.pipe_stdin = true;
    const auto before = hosts_.size();
    const auto name = [](std::size_t host) { return "h" + std::to_string(host + 1); };
    for (auto host = before; host < hosts; ++host)
      hosts_.push_back(
        launch({own_program(), "napper-host", name(host), here_.own->voters(), {}, {"--ttl", ttl_}},
               options));
    for (auto host = before; host < hosts; ++host)
      await_ready(*hosts_[host], name(host), napper_patience);
  }

  /// All keys take turns, so the fullest host limits the rate. No request is sent again.
  [[nodiscard]] closed_loop::step requests(std::int32_t sleep_ms) {
    return [this, sleep_ms](caf::event_based_actor* self, std::uint64_t, std::uint64_t number,
                            const closed_loop::on_answer& done) {
      const auto which = number % keys_;
      const auto handle = node().api().name("napper/" + std::to_string(which), napper_type);
      self->request(handle, napper_patience, sleep_ms)
        .then(
          [this, which, done](std::uint64_t grant) {
            note_instance(which, grant);
            done({});
          },
          [done](const caf::error& why) { done(why); });
    };
  }

  /// The instances that have answered so far.
  [[nodiscard]] std::size_t instances() const {
    const std::lock_guard guard{mutex_};
    return instances_.size();
  }

  /// The singletons of each host, the fewest first.
  [[nodiscard]] std::vector<std::uint64_t> loads() const {
    std::vector<std::uint64_t> result;
    const auto list =
      ask<member_list>([api = node().api()](auto* self) { return api.members(self); });
    for (const auto& member : list.members)
      if (std::ranges::count(member.types, napper_type) > 0)
        result.push_back(member.singletons);
    std::ranges::sort(result);
    return result;
  }

  [[nodiscard]] std::uint64_t log_entries_in(std::chrono::milliseconds time) const {
    const auto counts = [api = node().api()](auto* self) { return api.counts(self); };
    const auto before = ask<cluster_counts>(counts).last_index;
    std::this_thread::sleep_for(time);
    return ask<cluster_counts>(counts).last_index - before;
  }

  template <class Condition>
  static void wait_for(const std::string& goal, Condition is_reached) {
    mention("waiting for " + goal);
    for (const auto end = clock::now() + std::chrono::minutes{10}; !is_reached();
         std::this_thread::sleep_for(std::chrono::milliseconds{100}))
      if (clock::now() > end)
        throw std::runtime_error{"gave up after 10 minutes of waiting for " + goal};
  }

private:
  void note_instance(std::uint64_t which, std::uint64_t grant) {
    const std::lock_guard guard{mutex_};
    instances_.emplace(which, grant);
  }

  template <class Report, class Query>
  [[nodiscard]] Report ask(const Query& query) const {
    const auto report = await<Report>(node().system(), napper_patience, query);
    if (!report)
      throw std::runtime_error{describe(report.error())};
    return *report;
  }

  std::string ttl_;
  std::uint64_t keys_;
  mutable std::mutex mutex_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> instances_;
  place here_;
  std::vector<std::unique_ptr<process>> hosts_;
};

/// The fewest moves after which `hosts` hosts differ by one at most. `loads`: the fewest first.
std::uint64_t least_moves_to_even(const std::vector<std::uint64_t>& loads, std::uint64_t keys,
                                  std::uint64_t hosts) {
  auto moves = keys;
  for (std::size_t i = 0; i < loads.size(); ++i)
    moves -= std::min(loads[i], keys / hosts + (loads.size() - i <= keys % hosts ? 1 : 0));
  return moves;
}

nlohmann::json measure_scale_out(const balance_args& args) {
  growing_cluster service{args, args.keys};
  const closed_loop traffic{service.node(), growing_cluster::callers,
                            service.requests(args.sleep_ms)};
  const auto measure_rate = [&] {
    const auto warm = traffic.answered() + args.keys + 2 * growing_cluster::callers;
    growing_cluster::wait_for("each key to answer", [&] { return traffic.answered() >= warm; });
    const auto before = traffic.answered();
    const auto start = clock::now();
    std::this_thread::sleep_for(args.time());
    return 1e6 * static_cast<double>(traffic.answered() - before) / micros(clock::now() - start);
  };
  auto rows = nlohmann::json::array();
  rows.push_back({{"hosts", 2}, {"per_s", measure_rate()}});
  for (const std::size_t hosts : {4U, 8U}) {
    const auto needed = least_moves_to_even(service.loads(), args.keys, hosts);
    const auto instances = service.instances();
    service.grow_to(hosts);
    const auto joined = clock::now();
    growing_cluster::wait_for(std::to_string(hosts) + " hosts to be even", [&] {
      const auto loads = service.loads();
      return loads.size() == hosts && loads.back() - loads.front() <= 1;
    });
    const auto took = micros(clock::now() - joined);
    const auto per_s = measure_rate();
    rows.push_back({{"hosts", hosts},
                    {"per_s", per_s},
                    {"growth", per_s / rows.back()["per_s"].get<double>()},
                    {"moves", service.instances() - instances},
                    {"least_moves", needed},
                    {"even_after_us", took}});
  }
  return rows;
}

nlohmann::json measure_locks_in_rebalance(const balance_args& args) {
  growing_cluster service{args, args.singletons};
  const auto lock_times = [&] {
    const auto row = bench_cycles(service.node(), 1, args.time(), std::chrono::milliseconds{1});
    if (row.contains("error"))
      throw std::runtime_error{row["error"].get<std::string>()};
    return row["lock"];
  };
  // The registry's clock runs for a while after the last start.
  growing_cluster::wait_for("the log to rest",
                            [&] { return service.log_entries_in(std::chrono::seconds{3}) == 0; });
  nlohmann::json result{{"singletons", args.singletons}};
  result["balanced_log_entries"] = service.log_entries_in(args.time());
  result["balanced"] = lock_times();
  service.grow_to(3);
  growing_cluster::wait_for("the first move", [&] { return service.loads().front() > 0; });
  const auto before = service.loads().front();
  result["rebalancing"] = lock_times();
  result["moves"] = service.loads().front() - before;
  return result;
}

void print_balance(const nlohmann::json& result) {
  const auto rounded = [](double number) { return std::to_string(std::llround(number)); };
  std::cout << "store: " << result["store"].get<std::string>() << "; " << this_machine() << '\n';
  if (result.contains("load")) {
    table out{{">HOSTS", ">REQUESTS/S", ">OF THE ROW ABOVE", ">MOVES", ">NEEDED", ">EVEN AFTER"}};
    for (const auto& row : result["load"])
      if (row.contains("moves"))
        out.add({row["hosts"].dump(), rounded(row["per_s"].get<double>()),
                 rounded(100 * row["growth"].get<double>()) + " %", row["moves"].dump(),
                 row["least_moves"].dump(), show_micros(row["even_after_us"].get<double>())});
      else
        out.add({row["hosts"].dump(), rounded(row["per_s"].get<double>()), "", "", "", ""});
    out.print(std::cout);
    std::cout << "No request has failed.\n";
  }
  if (!result.contains("locks"))
    return;
  const auto& locks = result["locks"];
  table out{{locks["singletons"].dump() + " SINGLETONS", ">LOCK P50", ">P99"}};
  for (const char* phase : {"balanced", "rebalancing"})
    out.add({phase, show_micros(locks[phase]["p50_us"].get<double>()),
             show_micros(locks[phase]["p99_us"].get<double>())});
  out.print(std::cout);
  std::cout << "Log entries while balanced and idle: " << locks["balanced_log_entries"]
            << ". Moves during the second row: " << locks["moves"] << ".\n";
}

int run_balance(const balance_args& args) {
  const clean_end clean;
  nlohmann::json result{{"machine", this_machine()}, {"store", args.store.describe()}};
  if (args.part != "locks")
    result["load"] = measure_scale_out(args);
  if (args.part != "load")
    result["locks"] = measure_locks_in_rebalance(args);
  if (args.given.json)
    std::cout << result.dump() << '\n';
  else
    print_balance(result);
  std::cout.flush();
  return exit_ok;
}

} // namespace

void add_bench_balance(CLI::App& app, command_line& line) {
  auto args = std::make_shared<balance_args>();
  auto* sub = app.add_subcommand("balance", "Add hosts to a cluster that rebalances by itself");
  sub->add_option("--part", args->part, "run only this part")
    ->check(CLI::IsMember({"load", "locks"}));
  sub->add_option("--seconds", args->seconds, "duration of each measurement")
    ->check(CLI::Range(0.1, 600.0))
    ->capture_default_str();
  sub->add_option("--keys", args->keys, "singletons in the part load")
    ->check(CLI::Range(8, 4000))
    ->capture_default_str();
  sub->add_option("--sleep-ms", args->sleep_ms, "a handler's sleep; raise it on a slow machine")
    ->check(CLI::Range(1, 200))
    ->capture_default_str();
  sub->add_option("--singletons", args->singletons, "singletons in the part locks")
    ->check(CLI::Range(100, 500'000))
    ->capture_default_str();
  sub->add_option("--ttl", args->ttl, "the ttl of all nodes")->capture_default_str();
  args->store.add_to(*sub);
  sub->add_flag("--json", args->given.json, "print JSON");
  sub->footer(R"(The part load goes from 2 hosts to 4 and 8, each of which runs four handlers
at once. The part locks times locks beside many singletons, before and while those move.

Example:
  paxtor bench balance --part load)");
  sub->callback([args, &line] { line.chosen = [args] { return run_balance(*args); }; });

  auto given = std::make_shared<settings>();
  auto* host = app.add_subcommand("napper-host", "Host singletons that sleep until stdin ends");
  host->group("");
  given->add_to(*host, stay::node);
  host->callback([given, &line] { line.chosen = [given] { return run_napper_host(*given); }; });
}

} // namespace paxtor::tools
