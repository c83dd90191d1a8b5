/// `paxtor bench`: how fast it is here, and what ran where.

#include <algorithm>
#include <iostream>
#include <memory>

#include <unistd.h>

#include <CLI/CLI.hpp>

#include "test/bench/allocations.hpp"
#include "test/bench/bench.hpp"
#include "test/bench/commands.hpp"
#include "test/bench/hosts.hpp"
#include "test/bench/kills.hpp"
#include "test/bench/place.hpp"
#include "test/support/processes/test_cluster.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

struct bench_args {
  settings given;
  bench_store store;
  double seconds = 2;
  std::vector<std::string> parts{"all"};
  std::vector<int> in_flight{1, 16, 64, 256};
  int rest_ms = 0;
  keys_options keys;
  int runs = 50;
  std::string kill = "all";
  std::string guardian = "both";

  [[nodiscard]] bool wants(const std::string& part) const {
    return std::ranges::any_of(parts, [&](const auto& one) { return one == "all" || one == part; });
  }

  /// `part` is one of those that `saves` includes.
  [[nodiscard]] bool wants_saves(const std::string& part) const {
    return wants("saves") || wants(part);
  }
};

std::string fixed(double value, int digits) {
  char text[48];
  std::snprintf(text, sizeof text, "%.*f", digits, value);
  return text;
}

std::string show_us(const json& summary, const char* field) {
  return show_micros(summary.value(field, 0.0));
}

void heading(const std::string& text) {
  std::cout << '\n' << style{STDOUT_FILENO}.bold(text) << '\n';
}

void print_cycles(const json& rows) {
  heading("lock, release, lock again: N at once, each on its own key");
  table out{{">IN FLIGHT", ">CYCLES/S", ">LOCK P50", ">P99", ">CYCLE P50", ">P99", ">ERRORS"}};
  for (const auto& row : rows)
    out.add({row["in_flight"].dump(), fixed(row["cycles_per_s"], 0), show_us(row["lock"], "p50_us"),
             show_us(row["lock"], "p99_us"), show_us(row["cycle"], "p50_us"),
             show_us(row["cycle"], "p99_us"), row["errors"].dump()});
  out.print(std::cout);
}

void print_handoffs(const json& result) {
  heading("one key, " + result["waiters"].dump() + " waiters");
  std::cout << fixed(result["handoffs_per_s"], 0) << " hand-offs/s, "
            << (result["fifo"] == true ? "strictly first come, first served" : "NOT IN ORDER")
            << '\n';
}

void print_names(const json& rows) {
  heading("request and reply: named handle compared with a direct handle");
  table out{{"ACTOR LIVES", ">DIRECT", ">NAMED", ">RATIO"}};
  for (const auto& [where, row] : rows.items()) {
    if (row.contains("error"))
      out.add({where, row["error"].get<std::string>()});
    else
      out.add({where, fixed(row["direct_us"], 2) + " us", fixed(row["named_us"], 2) + " us",
               fixed(row["ratio"], 2)});
  }
  out.print(std::cout);
}

const char* where_of(const std::string& prefix) {
  return prefix.empty() ? "on another node" : "in this process";
}

/// This one, the voters and the hosts. None if the cluster is not our own.
std::vector<pid_t> processes_of(const place& here,
                                const std::vector<std::unique_ptr<process>>& hosts) {
  if (!here.own)
    return {};
  std::vector<pid_t> result{getpid()};
  for (const auto& voter : here.own->members())
    result.push_back(voter->child().pid());
  for (const auto& host : hosts)
    result.push_back(host->pid());
  return result;
}

/// Returns false if a row is wrong.
bool run_saves(const place& here, const bench_args& args, std::chrono::milliseconds time,
               json& result) {
  auto& node = *here.node;
  std::vector<std::unique_ptr<process>> hosts;
  if (here.own)
    hosts = start_bench_hosts(here.own->voters());
  const auto processes = processes_of(here, hosts);
  bool good = true;
  const auto labelled = [&](json row, const std::string& prefix, int callers) {
    good = good && !row.contains("error");
    row.update({{"where", where_of(prefix)}, {"callers", callers}});
    return row;
  };
  const auto add_row = [&](const std::string& prefix, int singletons, int callers,
                           request_kind kind) {
    auto row =
      bench_saves(node, prefix + "durable-counter", singletons, callers, time, kind, processes);
    row.update({{"singletons", singletons}, {"once", kind == request_kind::once}});
    result["saves"].push_back(labelled(std::move(row), prefix, callers));
  };
  if (args.wants("saves")) {
    for (const std::string prefix : {"local-", ""})
      for (const auto& [singletons, callers] : {std::pair{1, 1}, {256, 256}, {1, 256}})
        add_row(prefix, singletons, callers, request_kind::plain);
    for (const int callers : {1, 256})
      add_row("local-", callers, callers, request_kind::once);
  }
  if (args.wants_saves("once"))
    for (const int callers : {1, 256, 32}) // The first two keep their places in the JSON.
      add_row("", callers, callers, request_kind::once);
  const auto add_rows = [&](const char* part, const char* field, auto measure) {
    if (args.wants_saves(part))
      for (const int callers : {1, 256})
        result[field].push_back(labelled(measure(node, callers, time, processes), "", callers));
  };
  add_rows("transfers", "transfers", bench_transfers);
  add_rows("first", "first_requests", bench_first_requests);
  add_rows("first", "first_messages", bench_first_messages);
  add_rows("reads", "read_rates", bench_account_reads);
  if (args.wants("saves"))
    for (const std::string prefix : {"local-", ""})
      result["reads"][where_of(prefix)] =
        bench_reads(node, prefix + "durable-counter", prefix + "counter", time);
  // These come last, because the voters go on writing their megabytes afterwards.
  if (args.wants_saves("struct")) {
    result["message_structs"] = labelled(bench_large_account(node, time, processes), "", 1);
    result["structs"] =
      labelled(bench_structs(node, "local-durable-counter", time, processes), "local-", 1);
  }
  if (args.wants("saves"))
    for (const std::string prefix : {"local-", ""})
      result["rows"][where_of(prefix)] = bench_rows(node, prefix + "durable-counter", time);
  return good;
}

void print_compared(const json& rows, std::vector<std::string> headings, const char* first,
                    const char* second) {
  table compared{std::move(headings)};
  for (const auto& [where, row] : rows.items()) {
    if (row.contains("skipped"))
      compared.add({where, row["skipped"].get<std::string>()});
    else
      compared.add({where, fixed(row[first], 2) + " us", fixed(row[second], 2) + " us",
                    fixed(row["ratio"], 2)});
  }
  compared.print(std::cout);
}

void add_save_rate(table& out, const std::string& what, const json& row) {
  const auto where = row["where"].get<std::string>();
  if (const auto problem = row.value("skipped", row.value("error", "")); !problem.empty()) {
    out.add({where, what + ": " + problem});
    return;
  }
  const auto cost = [&](const char* field, int digits) {
    return row.contains(field) ? fixed(row[field], digits) : "";
  };
  out.add({where, what, std::to_string(row.value("singletons", 1)), row["callers"].dump(),
           fixed(row["per_s"], 0), show_us(row, "p50_us"), show_us(row, "p99_us"),
           cost("entries_per_request", 2),
           row.contains("cpu_us_per_request") ? show_us(row, "cpu_us_per_request") : "",
           cost("allocations_per_request", 0), cost("wakeups_per_request", 1),
           cost("instructions_per_request", 0)});
}

void print_saves(const json& result) {
  heading("singletons: saved requests, first requests and reads");
  table rates{{"ACTOR LIVES", "CALL", ">SINGLETONS", ">CALLERS", ">REQUESTS/S", ">P50", ">P99",
               ">ENTRIES", ">CPU", ">MALLOCS", ">WAKE-UPS", ">INSTRUCTIONS"}};
  for (const auto& row : result.value("saves", json::array()))
    add_save_rate(rates, row["once"] == true ? "request_once" : "request", row);
  for (const auto& row : result.value("transfers", json::array()))
    add_save_rate(rates, "transfer", row);
  for (const auto& row : result.value("first_requests", json::array()))
    add_save_rate(rates, "first request", row);
  for (const auto& row : result.value("first_messages", json::array()))
    add_save_rate(rates, "first, plain", row);
  for (const auto& row : result.value("read_rates", json::array()))
    add_save_rate(rates, "read", row);
  if (result.contains("structs")) {
    add_save_rate(rates, "15,000 structs", result["message_structs"]);
    add_save_rate(rates, "1 MB by to_json", result["structs"]);
  }
  rates.print(std::cout);
  std::cout << "For each request: ENTRIES of the log; CPU time, MALLOCS, WAKE-UPS and, where the "
               "processor counts them, INSTRUCTIONS of all processes\n";
  if (!result.contains("reads"))
    return;
  heading("a read: durable singleton compared with a plain one");
  print_compared(result["reads"], {"ACTOR LIVES", ">PLAIN", ">DURABLE", ">RATIO"}, "plain_us",
                 "durable_us");
  heading("a save: one row of 10 MiB compared with a small struct");
  print_compared(result["rows"], {"ACTOR LIVES", ">STRUCT", ">ROW", ">RATIO"}, "struct_us",
                 "row_us");
}

void print_waiters(const json& result) {
  heading("calls that wait: from the reply to a change until their answer, 100 changes a second");
  table answers{{">WAITERS", ">KEYS", ">P50", ">P99", ">MAX"}};
  for (const auto& row : result.value("answers", json::array()))
    answers.add({row["waiters"].dump(), row["keys"].dump(), show_us(row, "p50_us"),
                 show_us(row, "p99_us"), show_us(row, "max_us")});
  answers.print(std::cout);
  heading("saved requests a second to one key");
  table saves{{">CALLERS", ">NO WAITER", ">1,000 WAITERS", ">RATIO"}};
  for (const auto& row : result.value("saves", json::array()))
    saves.add({row["callers"].dump(), fixed(row["alone_per_s"], 0), fixed(row["per_s"], 0),
               fixed(row["ratio"], 2)});
  saves.print(std::cout);
  if (result.contains("error"))
    std::cout << result["error"].get<std::string>() << '\n';
}

/// Guardians on and off side by side, as far as they were measured.
void print_failovers(const json& result) {
  heading("killed with SIGKILL, " + result["runs"].dump() + " runs each, ttl "
          + result["ttl"].get<std::string>());
  table out{{"KILLED PROCESS", "UNTIL", "GUARDIAN", ">P50", ">P99", ">MAX", ">OVERLAPS"}};
  const std::pair<const char*, std::pair<const char*, const char*>> rows[] = {
    {"owner", {"owner of a lock", "the next owner has it"}},
    {"container-owner", {"owner in a container", "the next owner has it"}},
    {"host", {"host of a singleton", "the next one answers"}},
    {"durable-host", {"host of a durable singleton", "the next one answers with the state"}},
    {"leader-owner", {"leader that owns a lock", "the next owner has it"}},
    {"leader", {"leader", "locks are granted again"}}};
  for (const auto& [kind, words] : rows) {
    for (const char* guardian : {"on", "off"}) {
      if (!result.contains(guardian) || !result[guardian].contains(kind))
        continue;
      const auto& row = result[guardian][kind];
      out.add({words.first, words.second, guardian, show_us(row, "p50_us"), show_us(row, "p99_us"),
               show_us(row, "max_us"),
               row.contains("overlaps") ? row["overlaps"].dump()
                                        : row["owners_fenced"].dump() + " of "
                                            + row["owners_watched"].dump() + " fenced"});
    }
  }
  out.print(std::cout);
}

int run_bench(const bench_args& args) {
  start_allocation_count();
  const clean_end clean;
  place here;
  int status = exit_ok;
  if (!find_place(args.given, args.store, here, status))
    return status;
  const auto time = std::chrono::milliseconds{static_cast<std::int64_t>(args.seconds * 1000)};
  const bool text = !args.given.json;
  const bool saves = args.wants_saves("once") || args.wants("transfers") || args.wants("first")
                     || args.wants("reads") || args.wants("struct");
  if (saves && here.own)
    here.where += "; 2 host processes for the saves";
  json result{{"where", here.where},
              {"machine", this_machine()},
              {"store", here.store},
              {"seconds_per_row", args.seconds},
              {"rest_ms", args.rest_ms}};
  bool good = true;
  if (text)
    std::cout << here.where << "\nstore: " << here.store << "; " << this_machine() << "; "
              << fixed(args.seconds, 1) << " s per row after warm-up" << std::endl;
  if (args.wants("cycles")) {
    for (int n : args.in_flight) {
      result["cycles"].push_back(
        bench_cycles(*here.node, n, time, std::chrono::milliseconds{args.rest_ms}));
      good = good && result["cycles"].back()["errors"] == 0;
    }
    if (text)
      print_cycles(result["cycles"]);
  }
  if (args.wants("handoffs")) {
    result["handoffs"] = bench_handoffs(*here.node, 32, time);
    good = good && result["handoffs"]["fifo"] == true && result["handoffs"]["errors"] == 0;
    if (text)
      print_handoffs(result["handoffs"]);
  }
  if (args.wants("names")) {
    result["names"]["on another node"] = bench_name(*here.node, "echo", 500, time);
    result["names"]["in this process"] = bench_name(*here.node, "local-echo", 2'000, time);
    if (text)
      print_names(result["names"]);
  }
  if (saves) {
    good = run_saves(here, args, time, result) && good;
    if (text)
      print_saves(result);
  }
  // `all` leaves it out, because the hosts of a running cluster may be of an earlier release.
  if (std::ranges::count(args.parts, "waiters") > 0) {
    std::vector<std::unique_ptr<process>> hosts;
    if (here.own)
      hosts = start_bench_hosts(here.own->voters(), {"w1", "w2"});
    result["waiters"] = bench_waiters(*here.node, time);
    good = good && !result["waiters"].contains("error");
    if (text)
      print_waiters(result["waiters"]);
  }
  if (!text)
    std::cout << result.dump() << std::endl;
  return good ? exit_ok : complain("requests failed, or were served out of order", exit_failure);
}

int run_failover(const bench_args& args) {
  const clean_end clean;
  failover_options how;
  how.runs = args.runs;
  how.store_under = args.store.under();
  if (args.given.flags.contains("ttl"))
    how.ttl = args.given.flags.at("ttl").front();
  if (const auto ttl = parse_duration(how.ttl); !ttl)
    return complain("--ttl: " + ttl.why(), exit_usage);
  using measure = json (*)(const failover_options&, const progress_line&);
  const std::pair<const char*, measure> kinds[] = {
    {"owner", bench_owner_killed},
    {"container-owner", bench_container_owner_killed},
    {"host", bench_host_killed},
    {"durable-host", bench_durable_host_killed},
    {"leader-owner", bench_owning_leader_killed},
    {"leader", bench_leader_killed}};
  json result{{"where", "3 voter processes, client processes that are killed, and this one, all on "
                        "this machine"},
              {"store", args.store.describe()},
              {"machine", this_machine()},
              {"ttl", how.ttl},
              {"runs", how.runs}};
  const auto no_container = why_no_container();
  if (!no_container.empty() && args.kill == "container-owner")
    return complain(no_container, exit_unavailable);
  if (!no_container.empty() && args.kill == "all")
    complain("container-owner is left out: " + no_container, 0);
  int overlaps = 0;
  for (const bool guardian : {true, false}) {
    how.guardian = guardian;
    const char* name = guardian ? "on" : "off";
    if (args.guardian != "both" && args.guardian != name)
      continue;
    const auto say = [&](const std::string& what, int run, int runs, clock::duration took) {
      if (!args.given.json && isatty(STDERR_FILENO) != 0)
        complain("guardian " + std::string{name} + ", " + what + ", run " + std::to_string(run + 1)
                   + " of " + std::to_string(runs) + ": "
                   + show_duration(std::chrono::duration_cast<std::chrono::microseconds>(took)),
                 0);
    };
    for (const auto& [kind, measured] : kinds) {
      if (args.kill != "all" && args.kill != kind)
        continue;
      if (measured == bench_container_owner_killed && !no_container.empty())
        continue;
      result[name][kind] = measured(how, say);
      overlaps += result[name][kind].value("overlaps", 0);
    }
  }
  if (args.given.json) {
    std::cout << result.dump() << std::endl;
  } else {
    std::cout << result["where"].get<std::string>() << "; store: " << args.store.describe() << "; "
              << this_machine() << '\n';
    print_failovers(result);
  }
  return overlaps == 0 ? exit_ok
                       : complain("a killed process was alive when it was replaced", exit_failure);
}

std::string mebibytes(const json& bytes) {
  return fixed(bytes.get<double>() / (1 << 20), 1);
}

int run_keys(const bench_args& args) {
  const clean_end clean;
  place here;
  int status = exit_ok;
  if (!find_place(args.given, args.store, here, status, {"--history", "off"}))
    return status;
  const bool text = !args.given.json;
  if (text) {
    std::cout << here.where << "\nstore: " << here.store << "; " << this_machine() << "; "
              << args.keys.in_flight << " in flight\n"
              << "keys locked and released, seconds, MiB in memory of a b c and of this client"
              << (args.store.under().empty() ? "" : ", MiB on disk of a b c") << std::endl;
  }
  const auto say = [&](const json& row) {
    if (!text)
      return;
    std::string disks;
    std::cout << row["keys"] << '\t' << fixed(row["seconds"], 1);
    for (const auto& [name, voter] : row["voters"].items()) {
      std::cout << '\t' << mebibytes(voter["resident_bytes"]);
      if (voter.contains("disk_bytes"))
        disks += '\t' + mebibytes(voter["disk_bytes"]);
    }
    std::cout << '\t' << mebibytes(row["client_bytes"]) << disks << std::endl;
  };
  auto result = bench_keys(*here.node, *here.own, args.keys, say);
  result["where"] = here.where;
  result["machine"] = this_machine();
  result["store"] = here.store;
  if (text)
    std::cout << fixed(result["keys_per_s"], 0) << " keys/s; the largest voter needed at most "
              << mebibytes(result["peak_first_half_bytes"]) << " MiB in the first half, "
              << mebibytes(result["peak_second_half_bytes"]) << " MiB in the second" << std::endl;
  else
    std::cout << result.dump() << std::endl;
  return result["errors"] == 0
           ? exit_ok
           : complain("requests failed: " + result["error"].get<std::string>(), exit_failure);
}

void add_bench_keys(CLI::App& bench, const std::shared_ptr<bench_args>& args, command_line& line) {
  auto* keys = bench.add_subcommand(
    "keys", "Lock and release many distinct keys, and watch the voters' memory");
  keys->add_option("--count", args->keys.keys, "how many keys")
    ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1} << 40))
    ->capture_default_str();
  keys->add_option("--in-flight", args->keys.in_flight, "concurrent requests")
    ->check(CLI::Range(1, 100'000))
    ->capture_default_str();
  keys->add_option("--rows", args->keys.rows, "number of memory samples")
    ->check(CLI::Range(1, 10'000))
    ->capture_default_str();
  args->store.add_to(*keys);
  keys->add_flag("--json", args->given.json, "print JSON");
  keys->footer(
    R"(A free key leaves no state, so the memory must not grow with the number of keys.
The voters run with --history off: a history would grow up to its size limit.

Example:
  paxtor bench keys --count 10000000)");
  keys->callback([args, &line] { line.chosen = [args] { return run_keys(*args); }; });
}

} // namespace

void add_measurements(CLI::App& app, command_line& line) {
  auto args = std::make_shared<bench_args>();
  app.add_option("--seconds", args->seconds, "duration of each row")
    ->check(CLI::Range(0.1, 600.0))
    ->capture_default_str();
  app
    .add_option("--part", args->parts,
                "cycles, handoffs, names, saves or all; once, transfers, first, reads and struct "
                "are parts of saves; waiters runs only if it is named")
    ->delimiter(',')
    ->check(CLI::IsMember({"cycles", "handoffs", "names", "saves", "once", "transfers", "first",
                           "reads", "struct", "waiters", "all"}))
    ->capture_default_str();
  app
    .add_option("--in-flight", args->in_flight,
                "concurrent requests, one row of cycles for each value")
    ->delimiter(',')
    ->check(CLI::Range(1, 100'000))
    ->type_name("N,...")
    ->capture_default_str();
  app
    .add_option("--rest", args->rest_ms,
                "pause between a release and the next lock in cycles, to measure the lock alone")
    ->check(CLI::Range(0, 10'000))
    ->type_name("MS")
    ->capture_default_str();
  args->store.add_to(app);
  args->given.add_to(app, stay::command);
  app.footer(R"(Without --voters it starts three voters of its own, and two hosts for the saves.

Example:
  paxtor bench --seconds 5
  paxtor bench --store sqlite --part cycles
  paxtor bench --store sqlite --part once,transfers,first,reads,struct
  paxtor bench shell --store sqlite
  paxtor bench keys --count 1000000
  paxtor bench failover --runs 50
  paxtor bench leader --store sqlite
  paxtor bench distance
  paxtor bench recovery --locks 100000
  paxtor bench scale --part names
  paxtor bench balance
  paxtor bench overload
  paxtor bench handles
  paxtor bench http --tls
  paxtor bench follow --part latency,lag)");
  app.callback([args, &line, &app] {
    if (!line.chosen)
      line.chosen = [args] { return run_bench(*args); };
    else if (!app.parse_order().empty()) // Some commands would ignore it.
      throw CLI::ValidationError{"'" + app.parse_order().front()->get_name() + "' comes before '"
                                 + app.get_subcommands().front()->get_name()
                                 + "': write options after the command"};
  });
  auto* failover =
    app.add_subcommand("failover", "Kill owners, hosts and leaders, and measure the failover time");
  failover->add_option("--runs", args->runs, "runs for each case")
    ->check(CLI::Range(1, 10'000))
    ->capture_default_str();
  failover
    ->add_option("--kill", args->kill,
                 "owner, container-owner, host, durable-host, leader-owner, leader or all")
    ->check(CLI::IsMember(
      {"owner", "container-owner", "host", "durable-host", "leader-owner", "leader", "all"}))
    ->capture_default_str();
  failover
    ->add_option("--guardian", args->guardian,
                 "with guardians (on), with the ttl alone (off), both")
    ->check(CLI::IsMember({"on", "off", "both"}))
    ->capture_default_str();
  failover
    ->add_option_function<std::string>(
      "--ttl", [args](const std::string& text) { args->given.flags["ttl"] = {text}; },
      "the session ttl (default: 3s)")
    ->type_name("TIME");
  args->store.add_to(*failover);
  failover->add_flag("--json", args->given.json, "print JSON");
  failover->footer(
    R"(Each process writes a timestamp every 100 us until it is killed. An overlap is a timestamp
from after the next owner took over. Without guardians a run takes about a ttl. The
container-owner runs under 'paxtor run' in a PID namespace.

Example:
  paxtor bench failover --runs 50 --kill owner)");
  failover->callback([args, &line] { line.chosen = [args] { return run_failover(*args); }; });
  add_bench_leader(app, line);
  add_bench_distance(app, line);
  add_bench_keys(app, args, line);
  add_bench_shell(app, line);
  add_bench_recovery(app, line);
  add_bench_scale(app, line);
  add_bench_balance(app, line);
  add_bench_overload(app, line);
  add_bench_stops(app, line);
  add_bench_handles(app, line);
  add_bench_follow(app, line);
  add_bench_http(app, line);
}

} // namespace paxtor::tools
