/// `paxtor bench scale`: does anything collapse as it grows?

#include <algorithm>
#include <iostream>
#include <memory>
#include <stdexcept>

#include <unistd.h>

#include <CLI/CLI.hpp>

#include "test/bench/commands.hpp"
#include "test/bench/place.hpp"
#include "test/bench/scale.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

struct part {
  const char* name;
  void (*run)(scale_run&);
  /// All parts at these sizes take a minute.
  std::vector<std::uint64_t> sizes;
};

const std::vector<part>& parts() {
  static const std::vector<part> all{
    {"names", scale_names, {200, 2000}},       {"drain", scale_drain, {200, 2000}},
    {"heirs", scale_heirs, {1000, 10'000}},    {"waiters", scale_waiters, {100, 1000}},
    {"held", scale_held, {1000, 10'000}},      {"keys", scale_keys, {1, 8, 64}},
    {"clients", scale_clients, {2, 8}},        {"passivate", scale_passivate, {200, 2000}},
    {"state", scale_state, {200, 2000}},       {"asked", scale_asked, {200, 2000}},
    {"sleepers", scale_sleepers, {200, 2000}},
  };
  return all;
}

/// What one item costs against the smallest size of the same step: 1, if it is linear.
void add_growth(json& rows) {
  for (auto& row : rows) {
    const auto first = std::find_if(rows.begin(), rows.end(), [&](const json& one) {
      return one["part"] == row["part"] && one["what"] == row["what"];
    });
    if (row["done"] == row["size"] && (*first)["done"] == (*first)["size"])
      row["growth"] = row["each_us"].get<double>() / (*first)["each_us"].get<double>();
  }
}

std::string number(const json& row, const char* field, const char* format) {
  if (!row.contains(field))
    return "";
  char text[48];
  std::snprintf(text, sizeof text, format, row[field].get<double>());
  return text;
}

void print(const char* part, const json& rows) {
  table out{{">N", "WHAT", ">TOOK", ">EACH", ">GROWTH", ">LAST 10TH", ">OTHERS P50", ">P99", ">MAX",
             ">LEASE", ">ELECTIONS", ">LOG", ">VOTER", ">PROCESS", ">PEAK"}};
  const auto time_of = [](const json& us) { return show_micros(us.get<double>()); };
  for (const auto& row : rows) {
    const auto seconds = row.value("seconds", 0.0);
    out.add({row["size"].dump(), row["what"].get<std::string>(),
             row["done"] != row["size"] ? "stopped at " + row["done"].dump()
             : seconds > 0              ? time_of(seconds * 1e6)
                                        : "",
             row.contains("each_us") ? time_of(row["each_us"]) : "", number(row, "growth", "%.2f"),
             number(row, "last_tenth_rate", "%.2f"), time_of(row["others"]["p50_us"]),
             time_of(row["others"]["p99_us"]), time_of(row["others"]["max_us"]),
             number(row, "lease_left_least_ms", "%.0f ms"), number(row, "elections", "%.0f"),
             number(row, "entries_each", "%.1f"), number(row, "voter_bytes_each", "%.0f B"),
             number(row, "process_bytes_each", "%.0f B"),
             number(row, "voter_peak_mib", "%.0f MiB")});
  }
  std::cout << '\n' << style{STDOUT_FILENO}.bold(part) << '\n';
  out.print(std::cout);
  std::cout << std::flush;
}

struct scale_args {
  bench_store store;
  scale_options how;
  std::vector<std::string> wanted;
  std::vector<std::uint64_t> sizes;
  bool as_json = false;
};

/// One after the other, until a size does not get to its end: what is larger would not either.
json run_part(const part& what, const scale_args& args, const scale_options& how,
              const progress_text& say, json& stopped) {
  json rows = json::array();
  for (const auto size : args.sizes.empty() ? what.sizes : args.sizes) {
    const auto name = std::string{what.name} + " " + std::to_string(size);
    say(name);
    try {
      scale_run run{how, say, {{"part", what.name}, {"size", size}}, rows};
      what.run(run);
    } catch (const std::runtime_error& err) {
      stopped.push_back(name + ", " + err.what());
      break;
    }
  }
  add_growth(rows);
  return rows;
}

int run_scale(const scale_args& args) {
  const clean_end clean;
  auto how = args.how;
  how.store_under = args.store.under();
  const std::string where = "3 voter processes, their clients, and this one, all on this machine";
  if (!args.as_json)
    std::cout << where << "\nstore: " << args.store.describe() << "; " << this_machine()
              << "; a new cluster for each N" << std::endl;
  const progress_text say = [&](const std::string& line) {
    if (!args.as_json && isatty(STDERR_FILENO) != 0)
      complain(line, 0);
  };
  json result{{"where", where}, {"machine", this_machine()}, {"store", args.store.describe()},
              {"ttl", how.ttl}, {"rows", json::array()},     {"stopped", json::array()}};
  for (const auto& one : parts()) {
    if (!args.wanted.empty()
        && std::find(args.wanted.begin(), args.wanted.end(), one.name) == args.wanted.end())
      continue;
    const auto rows = run_part(one, args, how, say, result["stopped"]);
    if (!args.as_json)
      print(one.name, rows);
    result["rows"].insert(result["rows"].end(), rows.begin(), rows.end());
  }
  if (args.as_json)
    std::cout << result.dump() << std::endl;
  for (const auto& line : result["stopped"])
    complain(line.get<std::string>(), 0);
  return result["stopped"].empty() ? exit_ok : exit_failure;
}

} // namespace

void add_bench_scale(CLI::App& bench, command_line& line) {
  auto args = std::make_shared<scale_args>();
  auto* sub = bench.add_subcommand(
    "scale", "Measure how costs grow with the number of singletons, locks and processes");
  std::vector<std::string> names;
  for (const auto& one : parts())
    names.emplace_back(one.name);
  sub->add_option("--part", args->wanted, "some of " + join_text(names, ", ") + " (default: all)")
    ->delimiter(',')
    ->check(CLI::IsMember(names))
    ->type_name("PART,...");
  sub->add_option("--sizes", args->sizes, "the values of N (default: each part's own)")
    ->delimiter(',')
    ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{100'000'000}))
    ->type_name("N,...");
  sub
    ->add_option_function<int>(
      "--patience", [args](int seconds) { args->how.patience = std::chrono::seconds{seconds}; },
      "timeout of a step; a timeout also ends its part (default: 60)")
    ->check(CLI::Range(1, 100'000))
    ->type_name("SECONDS");
  sub->add_option("--state-bytes", args->how.state_bytes, "size of each saved state")
    ->check(CLI::Range(0, 1'040'000))
    ->capture_default_str();
  sub->add_flag("--sorted", args->how.sorted, "sleepers: import the keys in order, not at random");
  sub->add_option("--rounds", args->how.rounds, "sleepers: comparisons with an empty cluster")
    ->check(CLI::Range(1, 1000))
    ->capture_default_str();
  sub->add_option("--running", args->how.running, "sleepers: singletons on the host that is killed")
    ->check(CLI::Range(1, 1'000'000))
    ->capture_default_str();
  args->store.add_to(*sub);
  sub->add_flag("--json", args->as_json, "print JSON");
  sub->footer(
    R"(Parts:
  names      N singletons start on one host, which is then killed; time until all answer again
  drain      the same, but the host is drained
  passivate  N singletons retire at once; N others start, answer, and reach their idle timeout
  state      N durable singletons save twice; their host is killed; with --store sqlite, all voters
  asked      the host of N durable singletons is killed; time until 100 that are asked for answer
  sleepers   N states are imported, and some woken; with --store sqlite, all voters are killed;
             locks and saves are compared with an empty cluster's; a host is killed
  heirs      a process with N locks is killed; time until the waiter of each lock has it
  waiters    N waiters get one key in turn
  held       cost of one more lock while N are held
  keys       cost of one lock on N keys
  clients    N processes join

Columns:
  EACH            time per item, or the p50 of one lock or answer
  GROWTH          EACH divided by its value at the smallest N; 1 is linear scaling
  LAST 10TH       rate of the last tenth divided by that of the first
  OTHERS          latency of an uncontended lock during the step; in rows of answers, theirs
  LEASE           minimum lease time left on any node since the cluster started
  LOG             log entries per item
  VOTER, PROCESS  memory per item, in the largest voter and in the process that has the items
  PEAK            the most memory that a voter has had since its start

Status 1 if a step timed out.

Examples:
  paxtor bench scale
  paxtor bench scale --part names,heirs --sizes 1000,10000,100000 --patience 300)");
  sub->callback([args, &line] { line.chosen = [args] { return run_scale(*args); }; });
}

} // namespace paxtor::tools
