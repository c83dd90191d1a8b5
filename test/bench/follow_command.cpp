/// `paxtor bench follow`: the feed of changes, the mirror and the archive.

#include <algorithm>
#include <array>
#include <iomanip>
#include <iostream>
#include <memory>
#include <sstream>
#include <stdexcept>

#include <unistd.h>

#include <CLI/CLI.hpp>

#include "test/bench/commands.hpp"
#include "test/bench/follow.hpp"
#include "test/bench/place.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

using nlohmann::json;

std::string decimals(const json& number, int digits) {
  std::ostringstream text;
  text << std::fixed << std::setprecision(digits) << number.get<double>();
  return text.str();
}

table latency_table(const json& waits) {
  table out{{">SAVES", ">P50", ">P99", ">MAX"}};
  out.add({waits["count"].dump(), show_micros(waits["p50_us"]), show_micros(waits["p99_us"]),
           show_micros(waits["max_us"])});
  return out;
}

table lag_table(const json& halves) {
  table out{{"HALF", ">TRANSFERS/S", ">P50", ">P99", ">MAX"}};
  for (const std::string half : {"first", "second"}) {
    const auto& row = halves[half + "_half"];
    out.add({half, decimals(row["transfers_per_s"], 0), show_micros(row["p50_us"]),
             show_micros(row["p99_us"]), show_micros(row["max_us"])});
  }
  return out;
}

/// `more` gives the last column of a side.
table sides_table(const json& sides, const char* heading, std::string (*more)(const json&)) {
  table out{{"", ">SAVES/S", ">RATIO", ">VOTERS' CORES", ">PER SAVE", heading}};
  for (const std::string side : {"without", "with"}) {
    const auto& row = sides[side];
    out.add({side, decimals(row["saves_per_s"], 0),
             side == "with" ? decimals(sides["ratio"], 2) : "", decimals(row["voter_cores"], 2),
             show_micros(row["voter_us_per_save"]), more(row)});
  }
  return out;
}

table rate_table(const json& sides) {
  return sides_table(sides, ">READERS' CORES",
                     [](const json& row) { return decimals(row["reader_cores"], 2); });
}

table stalled_table(const json& sides) {
  return sides_table(sides, ">LARGEST VOTER",
                     [](const json& row) { return show_size(row["voter_bytes"]); });
}

table copy_table(const json& rows) {
  table out{
    {">KEYS", ">TOOK", ">EACH", ">MIRROR'S PEAK", ">ARCHIVE TOOK", ">ITS PEAK", ">ITS FILE"}};
  for (const auto& row : rows)
    out.add({row["keys"].dump(), show_micros(row["seconds"].get<double>() * 1e6),
             show_micros(row["each_us"]), show_size(row["mirror_peak_bytes"]),
             show_micros(row["archive_us"]), show_size(row["archive_peak_bytes"]),
             show_size(row["archive_file_bytes"])});
  return out;
}

table archived_past_table(const json& rows) {
  table out{{">MOMENTS", ">FILE", ">SLOWEST EXPORT"}};
  for (const auto& row : rows)
    out.add({row["moments"].dump(), show_size(row["file_bytes"]), show_micros(row["slowest_us"])});
  return out;
}

struct follow_part {
  const char* name;
  const char* heading;
  json (*measure)(const follow_bench_options&);
  table (*tabulate)(const json&);
};

constexpr std::array<follow_part, 7> follow_parts{{
  {"latency", "from a save's reply until a follower of that key has it", bench_follow_latency,
   latency_table},
  {"lag", "from a save's reply until the mirror shows it, under the bank's full load",
   bench_mirror_lag, lag_table},
  {"rate", "saves without and with a mirror and followers of single keys", bench_followed_saves,
   rate_table},
  {"stalled", "saves without and with a reader that has stopped reading", bench_stalled_reader,
   stalled_table},
  {"copy", "the first copy of a mirror, and of an archive", bench_first_copy, copy_table},
  {"archive", "saves of many keys without and with an archive", bench_archived_saves, rate_table},
  {"past", "one key's export from an archive in which it changes each second", bench_archived_past,
   archived_past_table},
}};

struct follow_args {
  bench_store store;
  follow_bench_options how;
  std::vector<std::string> wanted;
  bool as_json = false;
};

int run_follow(const follow_args& args) {
  const clean_end clean;
  auto how = args.how;
  how.store_under = args.store.under();
  how.mirror_under = args.store.dir;
  const std::string where = "3 voter processes, their readers, and this one, all on this machine";
  if (!args.as_json)
    std::cout << where << "\nstore: " << args.store.describe() << "; " << this_machine()
              << "; a new cluster for each part\n"
              << std::flush;
  json result{{"where", where},
              {"machine", this_machine()},
              {"store", args.store.describe()},
              {"seconds", how.seconds},
              {"rounds", how.rounds}};
  for (const auto& part : follow_parts) {
    const std::string name = part.name;
    if (!args.wanted.empty() && std::ranges::find(args.wanted, name) == args.wanted.end())
      continue;
    how.say = [&args, head = name + ": "](const std::string& line) {
      if (!args.as_json && isatty(STDERR_FILENO) != 0)
        complain(head + line, 0);
    };
    how.say("starting");
    try {
      result[name] = part.measure(how);
    } catch (const std::runtime_error& problem) {
      return complain(name + ": " + problem.what(), exit_failure);
    }
    if (args.as_json)
      continue;
    std::cout << '\n' << style{STDOUT_FILENO}.bold(part.heading) << '\n';
    part.tabulate(result[name]).print(std::cout);
    std::cout << std::flush;
  }
  if (args.as_json)
    std::cout << result.dump() << '\n';
  return exit_ok;
}

/// Hidden: the part `rate` runs it, to tell the followers' processor time from the callers'.
void add_key_followers(CLI::App& bench, command_line& line) {
  auto given = std::make_shared<settings>();
  auto count = std::make_shared<std::uint64_t>(0);
  auto* sub = bench.add_subcommand("followers", "Follow single keys until stdin ends")->group("");
  sub->add_option("COUNT", *count)->required();
  given->add_to(*sub, stay::command);
  sub->callback([given, count, &line] {
    line.chosen = [given, count] {
      run_key_followers(*join_for_command(*given, "followers"), *count);
      return exit_ok;
    };
  });
}

} // namespace

void add_bench_follow(CLI::App& bench, command_line& line) {
  auto args = std::make_shared<follow_args>();
  auto* sub =
    bench.add_subcommand("follow", "Measure the feed of changes, the mirror and the archive");
  std::vector<std::string> names;
  std::string footer = "Parts:\n";
  for (const auto& part : follow_parts) {
    names.emplace_back(part.name);
    footer += "  " + pad(part.name, 9) + part.heading + "\n";
  }
  sub->add_option("--part", args->wanted, "some of " + join_text(names, ", ") + " (default: all)")
    ->delimiter(',')
    ->check(CLI::IsMember(names))
    ->type_name("PART,...");
  sub->add_option("--seconds", args->how.seconds, "duration of each measurement")
    ->check(CLI::Range(0.1, 600.0))
    ->capture_default_str();
  sub->add_option("--rounds", args->how.rounds, "measurements of each side, or in each half of lag")
    ->check(CLI::Range(1, 1000))
    ->capture_default_str();
  sub->add_option("--followers", args->how.followers, "rate: followers of single keys")
    ->check(CLI::Range(1, 10'000))
    ->capture_default_str();
  sub->add_option("--keys", args->how.keys, "copy: the larger number of keys")
    ->check(CLI::Range(10, 100'000'000))
    ->capture_default_str();
  sub->add_option("--moments", args->how.moments, "past: the larger number of moments")
    ->check(CLI::Range(10, 100'000'000))
    ->capture_default_str();
  args->store.add_to(*sub);
  sub->add_flag("--json", args->as_json, "print JSON");
  sub->footer(footer + R"(
The mirror's file is made in --dir, with either store. All parts take about 7 minutes, and
importing the keys for copy is a third of that.

Examples:
  paxtor bench follow --store sqlite
  paxtor bench follow --seconds 1 --rounds 1 --keys 10000 --moments 10000)");
  sub->callback([args, &line] { line.chosen = [args] { return run_follow(*args); }; });
  add_key_followers(bench, line);
}

} // namespace paxtor::tools
