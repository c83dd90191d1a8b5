/// `paxtor get`, `put` and `erase`: entries, which are put once and read linearizably.

#include <iostream>
#include <optional>

#include <CLI/CLI.hpp>

#include <paxtor/admin.hpp>

#include "libpaxtor/base/exact_json.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/term.hpp"
#include "tools/cli/batch.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/literal_words.hpp"
#include "tools/cli/progress.hpp"
#include "tools/cli/query.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

struct entry_args : query_args {
  std::string bucket;
  std::string key;
  /// `put` has one.
  std::string value;
};

int run_get(const entry_args& args, std::chrono::milliseconds patience) {
  const auto where = typed_key(args.key);
  const auto node = join_for_command(args.given, "get");
  const auto found = ask_cluster<document>(*node, patience, [&](caf::event_based_actor* self) {
    return node->api().get(self, args.bucket, where, {.deadline = patience});
  });
  if (args.given.json)
    print_json({{"bucket", args.bucket},
                {"key", nlohmann::json::parse(where.text())},
                {"found", found.found},
                {"value", found.value}});
  else if (found.found)
    std::cout << json_line(found.value) << '\n';
  flush_output();
  if (!found.found)
    return complain("bucket '" + args.bucket + "' has no entry " + where.text(), exit_failure);
  return exit_ok;
}

int run_put(const entry_args& args, std::chrono::milliseconds patience) {
  const auto where = typed_key(args.key);
  const auto value = parse_typed_id(args.value, max_term_depth);
  if (!value)
    return complain("the value: " + value.why(), exit_usage);
  const auto node = join_for_command(args.given, "put");
  put_options options;
  options.deadline = patience;
  const auto chosen = ask_cluster<document>(*node, patience, [&](caf::event_based_actor* self) {
    return node->api().put(self, args.bucket, where, *value, options);
  });
  const bool ours = chosen.value == *value;
  if (args.given.json)
    print_json({{"bucket", args.bucket},
                {"key", nlohmann::json::parse(where.text())},
                {"value", chosen.value},
                {"same", ours}});
  else
    std::cout << json_line(chosen.value) << '\n';
  flush_output();
  if (!ours)
    return complain("the entry already has this other value: entries are write-once", exit_failure);
  return exit_ok;
}

struct erase_args : query_args {
  std::string bucket;
  std::optional<std::string> key;
  std::optional<std::string> if_value;
  std::optional<std::uint64_t> if_since;
  std::string prefix;
  bool all = false;
};

int erase_one_entry(const erase_args& args, std::chrono::milliseconds patience) {
  const auto where = typed_key(*args.key);
  erase_options options{.if_since = args.if_since, .deadline = patience};
  if (args.if_value) {
    const auto value = parse_typed_json(*args.if_value, max_term_depth);
    if (!value || !is_utf8(*args.if_value))
      return complain("--if-value: " + (value ? "it is not UTF-8" : value.why()), exit_usage);
    options.if_value = value->dump();
  }
  const auto node = join_for_command(args.given, "erase");
  const auto report = ask_cluster<erase_report>(*node, patience, [&](caf::event_based_actor* self) {
    return admin{node->api()}.erase_entry(self, args.bucket, where, options);
  });
  if (args.given.json)
    print_json({{"bucket", args.bucket}, {"erased", report.erased ? 1 : 0}});
  if (!report.erased)
    return complain("bucket '" + args.bucket + "' has no entry " + where.text(), exit_failure);
  return exit_ok;
}

/// An entry that is put anew while this runs may stay.
int erase_many_entries(const erase_args& args, std::chrono::milliseconds patience) {
  const auto node = join_for_command(args.given, "erase");
  const auto erase = [&](caf::scoped_actor& self, const stored_entry& entry) {
    return admin{node->api()}.erase_entry(self, args.bucket, nlohmann::json::parse(entry.key),
                                          {.if_since = entry.since, .deadline = patience});
  };
  progress_reporter progress;
  progress.step("erasing");
  list_options which{.prefix = args.prefix, .limit = 1000, .deadline = patience};
  std::uint64_t erased = 0;
  std::uint64_t owned = 0;
  do {
    const auto page = ask_cluster<entry_list>(*node, patience, [&](caf::event_based_actor* self) {
      return node->api().list_entries(self, args.bucket, which);
    });
    for (const auto& report : ask_all<erase_report>(*node, page.entries, erase)) {
      if (!report && code_of(report.error()) == errc::busy)
        ++owned;
      else if (!report && code_of(report.error()) != errc::conflict)
        throw failure{report.error()};
      erased += report && report->erased ? 1 : 0;
    }
    which.after = page.next;
  } while (!which.after.empty());
  if (args.given.json)
    print_json({{"bucket", args.bucket}, {"erased", erased}});
  else
    std::cout << "Entries erased: " << erased << ".\n";
  flush_output();
  if (owned > 0)
    return complain("entries that living actors own, and were kept: " + std::to_string(owned)
                      + "; stop their owners, which 'paxtor entries' shows",
                    exit_busy);
  return exit_ok;
}

int run_erase(const erase_args& args, std::chrono::milliseconds patience) {
  if (args.key)
    return erase_one_entry(args, patience);
  if (args.prefix.empty() && !args.all)
    return complain("give a KEY, a --prefix that is not empty, or --all", exit_usage);
  return erase_many_entries(args, patience);
}

void add_erase_command(CLI::App& app, command_line& line) {
  const auto [sub, args] =
    add_query(app, line, "erase", "Erase an entry; status 1 if there is none", run_erase);
  sub->add_option("BUCKET", args->bucket, "the bucket's name")->required();
  auto* one_key = add_optional_word(*sub, "KEY", args->key, typed_help);
  add_optional_word(*sub, "--if-value", args->if_value, "only if it has this value")
    ->type_name("VALUE")
    ->needs(one_key);
  sub->add_option("--if-since", args->if_since, "only if it has this \"since\" in entries --json")
    ->type_name("N")
    ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1} << 62U))
    ->needs(one_key);
  auto* prefix = sub->add_option("--prefix", args->prefix, "erase all keys with this prefix");
  prefix->type_name("TEXT")->excludes(one_key);
  sub->add_flag("--all", args->all, "erase the whole bucket")->excludes(one_key)->excludes(prefix);
  add_query_flags(*sub, *args);
  sub->footer(R"(Afterwards the key can be put again, so its readers may see two values.

Example:
  paxtor erase settings region --if-value eu-1)");
}

} // namespace

void add_entry_commands(CLI::App& app, command_line& line) {
  const auto add = [&](const char* name, const char* help, auto run) {
    const auto [sub, args] = add_query(app, line, name, help, run);
    sub->add_option("BUCKET", args->bucket, "the bucket's name")->required();
    sub->add_option("KEY", args->key, typed_help)->required();
    return std::pair{sub, args};
  };
  {
    const auto [sub, args] = add("get", "Read an entry; status 1 if there is none", run_get);
    add_query_flags(*sub, *args);
    sub->footer("Example:\n  paxtor get settings region");
  }
  {
    const auto [sub, args] =
      add("put", "Write an entry if it does not exist, and print the stored value", run_put);
    sub->add_option("VALUE", args->value, typed_help)->required();
    add_query_flags(*sub, *args);
    sub->footer(R"(Status 1 if the entry already has another value; that value is printed.

Example:
  paxtor put settings region '{"primary": "eu-1"}')");
  }
  add_erase_command(app, line);
}

} // namespace paxtor::tools
