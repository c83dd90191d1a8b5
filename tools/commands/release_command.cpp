/// `paxtor release --force`: an operator's word that the owner of a strict lock has ended.

#include <iostream>

#include <pwd.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <paxtor/admin.hpp>

#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

struct release_args : query_args {
  std::string key;
  std::string by;
  std::string node;
  bool force = false;
};

/// Who runs this: user and host, for the voters' logs.
std::string operator_name() {
  const auto* user = getpwuid(getuid());
  char host[256] = {};
  gethostname(host, sizeof host - 1);
  return (user != nullptr ? std::string{user->pw_name} : std::to_string(getuid())) + "@" + host;
}

int run_release(const release_args& args, std::chrono::milliseconds patience) {
  const auto about = typed_key(args.key);
  if (!args.force)
    return complain(
      "release: a lock is normally released when its owner ends. If you know that the owner of "
        + args.key
        + " has ended and nothing can prove it (its machine is gone for good), add --force; if you "
          "are wrong, two owners will run at once",
      exit_usage);
  const auto node = join_for_command(args.given, "release");
  const auto by = args.by.empty() ? operator_name() : args.by;
  const auto answer =
    ask_cluster<release_report>(*node, patience, [&](caf::event_based_actor* self) {
      return admin{node->api()}.force_release_of(self, about, args.node, by,
                                                 {.deadline = patience});
    });
  if (args.given.json) {
    print_json(answer);
    return exit_ok;
  }
  const auto& holder = answer.holder;
  std::cout << "Released all locks that node " << printable(holder.node) << " (session "
            << holder.session << ") still held, including " << printable(about.text()) << " (token "
            << holder.token << ").\n";
  flush_output();
  return exit_ok;
}

} // namespace

void add_release_command(CLI::App& app, command_line& line) {
  const auto [sub, args] = add_query(
    app, line, "release", "Force the release of a strict lock whose owner is gone", run_release);
  sub->add_option("KEY", args->key, typed_help)->required();
  sub->add_flag("--force", args->force, "confirm that the owner has ended");
  sub->add_option("--by", args->by, "operator name for the logs (default: user@host)")
    ->type_name("WHO");
  sub->add_option("--node", args->node, "the owner's node; required if the key has shared holders")
    ->type_name("NAME");
  add_query_flags(*sub, *args);
  sub->footer(
    R"(Only for locks taken with --strict: every other lock is freed at most a ttl after its owner's
node stops responding. Refused while the owner's node is in the cluster. Frees all locks that
the node's session still holds. The voters log it, and 'paxtor why KEY' shows it afterwards.

Example:
  paxtor release --force stock/42)");
}

} // namespace paxtor::tools
