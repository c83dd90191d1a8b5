/// `paxtor state moments`, `changes` and `versions`: questions to an archive. They need no cluster.

#include <algorithm>
#include <iostream>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

#include "libpaxtor/base/json.hpp"
#include "tools/cli/literal_words.hpp"
#include "tools/cli/owners.hpp"
#include "tools/cli/progress.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/archive_commands.hpp"
#include "tools/state/archive/archive_reader.hpp"
#include "tools/state/archive/output_spool.hpp"
#include "tools/state/difference.hpp"

namespace paxtor::tools {

namespace {

struct past_args {
  std::string from;
  bool json = false;
  // moments
  std::optional<std::string> max_lag;
  // changes and versions
  std::string since = "oldest";
  std::string until = "latest";
  bool only_singletons = false;
  bool only_locks = false;
  std::optional<std::string> prefix;
  std::optional<std::string> type;
  // changes
  bool only_keys = false;
  // versions
  std::optional<std::string> key;
  /// 0: not given.
  std::size_t limit = 0;

  [[nodiscard]] std::vector<state_kind> kinds() const {
    if (only_locks || only_singletons)
      return {only_locks ? state_kind::lock : state_kind::singleton};
    return {state_kind::singleton, state_kind::lock};
  }
};

/// The changes after the moment `since`, up to the moment `until`.
struct moment_range {
  std::uint64_t since = 0;
  std::uint64_t until = 0;
};

moment_range choose_moment_range(const archive_reader& archive, const past_args& args) {
  const auto time = now();
  const moment_range range{archive.choose_moment("--since", args.since, time).number,
                           archive.choose_moment("--until", args.until, time).number};
  if (range.since > range.until)
    throw failure{"--since is later than --until: exchange them", exit_usage};
  return range;
}

/// What has happened to one key between two moments.
struct past_change {
  past_change(archive_reader& archive, const archived_version& newer, moment_range range)
      : before(archive.state_at(newer, range.since, true)),
        after(archive.state_at(newer, range.until, true)),
        difference(difference_of(before ? &*before : nullptr, after ? &*after : nullptr)) {}

  /// Idempotency keys and answers go by themselves, which would hide the damage among other keys.
  [[nodiscard]] bool matters() const {
    return before.has_value() != after.has_value()
           || !std::ranges::all_of(difference.items, [](const difference_item& item) {
                return item.part == "tidy_at"
                       || (!item.after
                           && (item.part == "idempotency_key" || item.part == "answer"
                               || item.part == "spec"));
              });
  }

  /// A restored sender repeats its message, which runs twice unless this answer comes back too.
  [[nodiscard]] bool has_changed_answers() const {
    return std::ranges::count(difference.items, "answer", &difference_item::part) > 0;
  }

  [[nodiscard]] bool has_type(const std::optional<std::string>& type) const {
    return !type || (before && before->type == *type) || (after && after->type == *type);
  }

  /// These two REQUIRE a difference.
  [[nodiscard]] const stored_state& state() const { return after ? *after : *before; }
  void print(bool as_json, const archive_moment* moment) const {
    const auto* change = name_of_change(difference.change);
    if (!as_json) {
      if (moment != nullptr)
        std::cout << describe_moment(moment->number, moment->first_seen) << ' ';
      std::cout << to_string(state().kind) << ' ' << printable(state().key) << ": " << change
                << '\n';
      for (const auto& text : difference_lines(difference))
        std::cout << "  " << text << '\n';
      return;
    }
    nlohmann::json fields{{"kind", to_string(state().kind)},
                          {"key", nlohmann::json::parse(state().key)},
                          {"change", change},
                          {"items", difference_json(difference)}};
    if (!state().type.empty())
      fields["type"] = state().type;
    if (moment != nullptr) {
      fields["moment"] = moment->number;
      fields["at"] = to_string(moment->first_seen);
    }
    std::cout << json_line(fields) << '\n';
  }

  std::optional<stored_state> before;
  std::optional<stored_state> after;
  state_difference difference;
};

std::string checked_past_prefix(const past_args& args) {
  if (args.prefix && !is_utf8(*args.prefix))
    throw failure{"the prefix is not UTF-8", exit_usage};
  return args.prefix.value_or("");
}

int run_state_changes(const past_args& args) {
  const auto prefix = checked_past_prefix(args);
  archive_reader archive{args.from};
  const auto range = choose_moment_range(archive, args);
  // A restored backup may lack idempotency keys that have not expired.
  const bool spans_clusters =
    archive.moments().read(range.since).cluster != archive.moments().read(range.until).cluster;
  // They go out at the end, so that an export behind a pipe gets all of them or none.
  std::string keys;
  bool found = false;
  const auto visit = [&](const archived_version& newest) {
    const auto version = archive.version_at(newest, range.until);
    if (version.since <= range.since)
      return true;
    const past_change change{archive, version, range};
    const bool counts = spans_clusters ? !change.difference.empty()
                                       : change.matters() || change.has_changed_answers();
    if (!counts || !change.has_type(args.type))
      return true;
    found = true;
    if (args.only_keys)
      keys.append(printable_json(change.state().key)).append("\n");
    else
      change.print(args.json, nullptr);
    return std::cout.good();
  };
  for (const auto kind : args.kinds())
    archive.for_each_key(kind, prefix, visit);
  std::cout << keys;
  flush_output();
  if (!found)
    mention("no key differs between these moments");
  return exit_ok;
}

/// Returns how many it has printed.
std::size_t print_key_versions(archive_reader& archive, const archived_version& newest,
                               moment_range range, const past_args& args) {
  // In a search for damage, a limit would hide some.
  const std::size_t usual_limit = args.key ? 20 : std::numeric_limits<std::size_t>::max();
  const auto limit = args.limit != 0 ? args.limit : usual_limit;
  const auto has_type_at = [&](const archived_version& version, std::uint64_t moment) {
    const auto outline = archive.state_at(version, moment, false);
    return outline && outline->type == *args.type;
  };
  std::size_t printed = 0;
  for (auto version = archive.version_at(newest, range.until);
       version.since > range.since && std::cout.good();
       version = archive.version_at(version, version.since - 1)) {
    if (args.type && !has_type_at(version, version.since)
        && !has_type_at(version, version.since - 1))
      continue;
    const past_change change{archive, version, {version.since - 1, version.since}};
    if (!change.matters())
      continue;
    if (printed == limit) {
      flush_output();
      mention("there are earlier versions of " + change.state().key
              + ": raise --limit, or give --until moment:" + std::to_string(version.since));
      break;
    }
    const auto moment = archive.moments().read(version.since);
    change.print(args.json, &moment);
    ++printed;
  }
  return printed;
}

int print_versions_of_keys(const past_args& args) {
  if (!args.prefix && !args.type)
    return complain("give a KEY, a --prefix or a --type", exit_usage);
  const auto prefix = checked_past_prefix(args);
  archive_reader archive{args.from};
  const auto range = choose_moment_range(archive, args);
  progress_reporter progress;
  progress.step("reading the versions");
  std::size_t printed = 0;
  for (const auto kind : args.kinds())
    archive.for_each_key(kind, prefix, [&](const archived_version& newest) {
      printed += print_key_versions(archive, newest, range, args);
      return std::cout.good();
    });
  flush_output();
  if (printed == 0)
    mention("no such key has changed between these moments");
  return exit_ok;
}

int run_state_versions(const past_args& args) {
  if (!args.key)
    return print_versions_of_keys(args);
  const auto name = typed_key(*args.key).text();
  archive_reader archive{args.from};
  const auto range = choose_moment_range(archive, args);
  bool is_known = false;
  std::size_t printed = 0;
  for (const auto kind : args.kinds()) {
    if (const auto newest = archive.find(kind, name)) {
      is_known = true;
      printed += print_key_versions(archive, *newest, range, args);
    }
  }
  flush_output();
  if (!is_known)
    return complain(name + " has no saved state at any moment of the archive", exit_failure);
  if (printed == 0)
    mention(name + " has not changed between these moments");
  return exit_ok;
}

int run_state_moments(const past_args& args) {
  const auto max_lag = parse_duration(args.max_lag.value_or("0"));
  if (!max_lag)
    return complain("--max-lag: " + max_lag.why(), exit_usage);
  archive_reader archive{args.from};
  const auto periods = archive.moments().periods();
  const auto lag = now() - periods.back().last.last_seen;
  table out{{"FROM", "UNTIL", ">FIRST MOMENT", ">LAST MOMENT", "CLUSTER"}};
  auto listed = nlohmann::json::array();
  for (const auto& [first, last] : periods) {
    out.add({to_string(first.first_seen), to_string(last.last_seen), std::to_string(first.number),
             std::to_string(last.number), std::to_string(first.cluster)});
    listed.push_back({{"from", to_string(first.first_seen)},
                      {"until", to_string(last.last_seen)},
                      {"first_moment", first.number},
                      {"last_moment", last.number},
                      {"cluster_id", std::to_string(first.cluster)}});
  }
  const auto age =
    show_duration(std::chrono::abs(lag)) + (lag.count() < 0 ? " ahead of this clock" : " old");
  if (args.json) {
    print_json({{"lag_ms", lag.count()}, {"periods", listed}});
  } else {
    out.print(std::cout);
    std::cout << "The latest moment is " << age << ".\n";
  }
  flush_output();
  if (args.max_lag && std::chrono::abs(lag) > *max_lag)
    return complain("the latest moment is " + age
                      + ": check that 'paxtor state archive' runs, and read its log",
                    exit_failure);
  return exit_ok;
}

auto add_past_command(CLI::App& group, command_line& line, const char* name, const char* help,
                      int (*run)(const past_args&)) {
  auto args = std::make_shared<past_args>();
  auto* sub = group.add_subcommand(name, help);
  sub->add_option("--from", args->from, "the file of 'paxtor state archive'")
    ->type_name("FILE")
    ->required();
  sub->add_flag("--json", args->json, "print JSON");
  sub->callback([args, run, &line] {
    line.chosen = [args, run] { return with_spooled_output([&] { return run(*args); }); };
  });
  return std::pair{sub, args};
}

void add_moment_range_flags(CLI::App& sub, past_args& args) {
  sub.add_option("--since", args.since, archive_time_help)
    ->type_name("TIME")
    ->capture_default_str();
  sub.add_option("--until", args.until, "the same for the end")
    ->type_name("TIME")
    ->capture_default_str();
  auto* singletons = sub.add_flag("--singleton", args.only_singletons, "only singletons' state");
  sub.add_flag("--lock", args.only_locks, "only locks' state")->excludes(singletons);
}

} // namespace

void add_past_commands(CLI::App& state_group, command_line& line) {
  {
    const auto [sub, args] =
      add_past_command(state_group, line, "moments",
                       "Show the times that an archive covers, and its lag", run_state_moments);
    add_optional_word(*sub, "--max-lag", args->max_lag, "status 1 if the latest moment is older")
      ->type_name("TIME");
    sub->footer("Each line is a period without a gap.\n\n"
                "Example:\n  paxtor state moments --from shop.archive --max-lag 1min");
  }
  {
    const auto [sub, args] = add_past_command(
      state_group, line, "changes", "Show the keys that differ between two times of an archive",
      run_state_changes);
    add_optional_word(*sub, "PREFIX", args->prefix, "only keys with this prefix");
    add_optional_word(*sub, "--type", args->type, "only singletons of this type")
      ->type_name("TYPE");
    add_moment_range_flags(*sub, *args);
    sub->add_flag("--only-keys", args->only_keys, "print one key on each line, for export --keys")
      ->excludes("--json");
    sub->footer("Example:\n  paxtor state changes --from shop.archive --since 14:30 --type order");
  }
  {
    const auto [sub, args] =
      add_past_command(state_group, line, "versions",
                       "Show what each archived version of a key has changed", run_state_versions);
    auto* one_key = add_optional_word(*sub, "KEY", args->key, typed_help);
    add_optional_word(*sub, "--prefix", args->prefix, "all keys with this prefix")
      ->type_name("TEXT")
      ->excludes(one_key);
    add_optional_word(*sub, "--type", args->type, "all singletons of this type")
      ->type_name("TYPE")
      ->excludes(one_key);
    add_moment_range_flags(*sub, *args);
    sub
      ->add_option("--limit", args->limit,
                   "only the N latest versions of each key (default: 20 with KEY, else all)")
      ->type_name("N")
      ->check(CLI::Range(1, 100'000'000));
    sub->footer("The latest comes first. The state before moment:17 is that of moment:16.\n\n"
                "Example:\n  paxtor state versions alice --from shop.archive --since 1h");
  }
}

} // namespace paxtor::tools
