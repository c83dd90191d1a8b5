/// `paxtor get` and `put`: entries, which are put once and read linearizably.

#include <iostream>

#include <CLI/CLI.hpp>

#include "libpaxtor/base/exact_json.hpp"
#include "libpaxtor/base/term.hpp"
#include "tools/cli/exit_status.hpp"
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
  const auto value = parse_typed_json(args.value, max_term_depth);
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
}

} // namespace paxtor::tools
