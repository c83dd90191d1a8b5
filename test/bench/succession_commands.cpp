/// `paxtor bench leader` and `paxtor bench distance`: what the loss of the leader costs a lock, on
/// loopback and between machines that are far apart.

#include <algorithm>
#include <iostream>
#include <list>
#include <memory>
#include <stdexcept>
#include <thread>

#include <CLI/CLI.hpp>
#include <paxtor/durable.hpp>

#include "test/bench/commands.hpp"
#include "test/bench/kills.hpp"
#include "test/bench/place.hpp"
#include "test/support/processes/tcp_relay.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

struct succession_args {
  bench_store store;
  int runs = 20;
  int in_flight = 16;
  std::string ttl = "3s";
  double seconds = 1;
  std::vector<int> round_trips_ms{1, 10, 50};
  std::vector<int> voters{3, 5};
  bool as_json = false;
};

/// Chains of locks, each on its own key.
class probe_set {
public:
  probe_set(client& node, int count) {
    for (int i = 0; i < count; ++i)
      probes_.emplace_back(node, json{"bench", "succession", i});
  }

  /// The longest wait for a lock since the last call, in microseconds.
  double longest_wait() {
    samples waits;
    for (auto& probe : probes_)
      waits.add(probe.take());
    return waits.percentile(1);
  }

  /// The same after `at_least`, and when every chain has got a lock after that.
  double longest_wait_within(milliseconds at_least) {
    std::this_thread::sleep_for(at_least);
    const auto first = longest_wait();
    const auto since = clock::now();
    while (!std::ranges::all_of(probes_, &lock_probe::heard)) {
      if (clock::now() > since + std::chrono::seconds{60})
        throw std::runtime_error("no lock was granted for a minute");
      std::this_thread::sleep_for(milliseconds{1});
    }
    return std::max(first, longest_wait());
  }

private:
  std::list<lock_probe> probes_;
};

std::vector<std::string> voter_names(int count) {
  std::vector<std::string> names;
  names.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i)
    names.emplace_back(1, static_cast<char>('a' + i));
  return names;
}

json measure_leader_loss(const succession_args& args, bool killed) {
  constexpr milliseconds window{300};
  samples usual;
  samples across;
  for (int run = 0; run < args.runs; ++run) {
    test_cluster nodes{voter_names(3), {"--ttl", args.ttl}, -1, args.store.under()};
    const auto here = join_test_cluster(nodes, args.ttl);
    auto& leader = nodes.member(leader_of(nodes)).child();
    probe_set probes{*here, args.in_flight};
    // It warms up, and the guardians link with the voters.
    (void)probes.longest_wait_within(window + milliseconds{run * 29 % 75});
    usual.add(probes.longest_wait_within(window));
    if (killed)
      leader.kill_now();
    else
      leader.close_stdin(); // It stops as `paxtor node` does on SIGTERM.
    if (!leader.wait(std::chrono::seconds{60}))
      throw std::runtime_error("the leader does not stop");
    across.add(probes.longest_wait_within(window));
  }
  return {{"usual", usual.summary()}, {"across", across.summary()}};
}

void print_setting(const succession_args& args, json& result) {
  result["store"] = args.store.describe();
  result["machine"] = this_machine();
  result["ttl"] = args.ttl;
  result["runs"] = args.runs;
  if (args.as_json)
    std::cout << result.dump() << '\n';
  else
    std::cout << "store: " << args.store.describe() << "; " << this_machine() << "; ttl "
              << args.ttl << "; " << args.runs << " runs\n";
}

int run_bench_leader(const succession_args& args) {
  const clean_end clean;
  json result{{"in_flight", args.in_flight}};
  table out{{"THE LEADER IS", ">LONGEST WAIT P50", ">MAX", ">USUALLY P50", ">MAX"}};
  for (const bool killed : {false, true}) {
    const std::string fate = killed ? "killed" : "stopped";
    const auto& row = result[fate] = measure_leader_loss(args, killed);
    out.add({fate, show_micros(row["across"]["p50_us"]), show_micros(row["across"]["max_us"]),
             show_micros(row["usual"]["p50_us"]), show_micros(row["usual"]["max_us"])});
  }
  print_setting(args, result);
  if (!args.as_json)
    out.print(std::cout);
  return exit_ok;
}

caf::behavior make_saved_counter(durable<std::int64_t>* self) {
  return {[self](inc_atom) { return ++self->edit(); }};
}

/// Sends one request after the other to a durable singleton that `node` hosts.
samples measure_saved_requests(client& node, milliseconds time) {
  const auto counter = node.api().name("saved", "saved-counter");
  const auto increment = [&] {
    const auto asked = clock::now();
    const auto answer = await<std::int64_t>(
      node.system(), std::chrono::seconds{60}, [counter](caf::event_based_actor* self) {
        return self->request(counter, caf::infinite, inc_atom::value);
      });
    if (!answer)
      throw std::runtime_error("a saved request failed: " + describe(answer.error()));
    return micros(clock::now() - asked);
  };
  increment(); // It starts the singleton.
  samples waits;
  for (const auto end = clock::now() + time; clock::now() < end;)
    waits.add(increment());
  return waits;
}

json measure_distance(const succession_args& args, int voters, int round_trip_ms) {
  const milliseconds time{static_cast<std::int64_t>(args.seconds * 1000)};
  json row{{"voters", voters}, {"round_trip_ms", round_trip_ms}};
  samples pauses;
  auto least_lease = milliseconds::max();
  std::uint64_t fences = 0;
  for (int run = 0; run < args.runs; ++run) {
    std::list<tcp_relay> relays;
    // The ttl must also cover the loss of a whole machine, which no guardian reports.
    test_cluster nodes{voter_names(voters),
                       {"--ttl", args.ttl, "--guardian", "off"},
                       -1,
                       args.store.under(),
                       [&](const std::string& address) {
                         const auto port = std::stoi(address.substr(address.rfind(':') + 1));
                         auto& relay = relays.emplace_back(static_cast<std::uint16_t>(port));
                         relay.set_speed({.delay = round_trip_ms * std::chrono::microseconds{500}});
                         return "127.0.0.1:" + std::to_string(relay.port());
                       }};
    const auto here = join_test_cluster(nodes, args.ttl, [](caf::actor_system_config& config) {
      add_durable_type(config, "saved-counter", make_saved_counter);
    });
    if (run == 0) {
      row["lock"] = bench_cycles(*here, 1, time, {})["lock"];
      row["saved"] = measure_saved_requests(*here, time).summary();
    }
    auto& leader = nodes.member(leader_of(nodes)).child();
    probe_set probes{*here, 1};
    const auto renewal = *parse_duration(args.ttl) / 6;
    // Kills at different moments between two renewals.
    (void)probes.longest_wait_within(renewal * (run + 1) / args.runs);
    leader.kill_now();
    pauses.add(probes.longest_wait_within(milliseconds{2 * round_trip_ms + 10}));
    // The lease counts what it had left when it is renewed.
    std::this_thread::sleep_for(renewal + milliseconds{3 * round_trip_ms});
    const auto lease = here->api().status().lease;
    least_lease = std::min(least_lease, lease.left_least);
    fences += lease.fences;
  }
  row["leader_lost"] = pauses.summary();
  row["least_lease_ms"] = least_lease.count();
  row["fences"] = fences;
  return row;
}

int run_bench_distance(const succession_args& args) {
  const clean_end clean;
  json result;
  table out{{">VOTERS", ">ROUND TRIP", ">LOCK P50", ">SAVED P50", ">LEADER LOST P50", ">MAX",
             ">LEAST LEASE", ">FENCES"}};
  for (const int voters : args.voters) {
    for (const int round_trip_ms : args.round_trips_ms) {
      const auto row = measure_distance(args, voters, round_trip_ms);
      out.add({std::to_string(voters), std::to_string(round_trip_ms) + " ms",
               show_micros(row["lock"]["p50_us"]), show_micros(row["saved"]["p50_us"]),
               show_micros(row["leader_lost"]["p50_us"]), show_micros(row["leader_lost"]["max_us"]),
               row["least_lease_ms"].dump() + " ms", row["fences"].dump()});
      result["rows"].push_back(row);
    }
  }
  print_setting(args, result);
  if (!args.as_json)
    out.print(std::cout);
  return exit_ok;
}

CLI::App* add_succession_command(CLI::App& bench, command_line& line, const char* name,
                                 const char* help, const std::shared_ptr<succession_args>& args,
                                 int (*run)(const succession_args&)) {
  auto* sub = bench.add_subcommand(name, help);
  sub->add_option("--runs", args->runs, "clusters for each row")
    ->check(CLI::Range(1, 10'000))
    ->capture_default_str();
  sub->add_option("--ttl", args->ttl, "the session ttl")->type_name("TIME")->capture_default_str();
  args->store.add_to(*sub);
  sub->add_flag("--json", args->as_json, "print JSON");
  sub->callback([args, run, &line] {
    line.chosen = [args, run] {
      const auto ttl = parse_duration(args->ttl);
      return ttl ? run(*args) : complain("--ttl: " + ttl.why(), exit_usage);
    };
  });
  return sub;
}

} // namespace

void add_bench_leader(CLI::App& app, command_line& line) {
  auto args = std::make_shared<succession_args>();
  auto* sub = add_succession_command(
    app, line, "leader", "Stop and kill the leader under load, and measure the wait for a lock",
    args, run_bench_leader);
  sub->add_option("--in-flight", args->in_flight, "concurrent requests")
    ->check(CLI::Range(1, 1000))
    ->capture_default_str();
  sub->footer(
    R"(Each run takes the longest wait of any lock, from the stop or the kill until 300 ms after the
leader's process has ended. 'Usually' is the longest wait in the 300 ms before.

Example:
  paxtor bench leader --store sqlite)");
}

void add_bench_distance(CLI::App& app, command_line& line) {
  auto args = std::make_shared<succession_args>();
  args->runs = 3;
  auto* sub = add_succession_command(
    app, line, "distance", "Measure locks, saved requests and elections over delayed links", args,
    run_bench_distance);
  sub->add_option("--round-trips", args->round_trips_ms, "between any two nodes, in milliseconds")
    ->delimiter(',')
    ->check(CLI::Range(0, 200))
    ->type_name("MS,...")
    ->capture_default_str();
  sub->add_option("--sizes", args->voters, "numbers of voters")
    ->delimiter(',')
    ->check(CLI::Range(3, 15))
    ->type_name("N,...")
    ->capture_default_str();
  sub->add_option("--seconds", args->seconds, "duration of the locks, and of the saved requests")
    ->check(CLI::Range(0.1, 600.0))
    ->capture_default_str();
  sub->footer(
    R"(A proxy in front of each voter delays all its links. At the end of each run the leader is
killed, without a guardian. 'Least lease' is the least that the client's lease had left, and
'fences' counts how often the client lost it. Choose a ttl that leaves at least half of itself.

Example:
  paxtor bench distance --round-trips 50 --ttl 2s)");
}

} // namespace paxtor::tools
