/// `paxtor whereis`: where a singleton lives; starts it if needed.

#include <iostream>

#include <CLI/CLI.hpp>

#include "tools/commands.hpp"
#include "tools/exit_status.hpp"
#include "tools/query.hpp"
#include "tools/text.hpp"

namespace paxtor::tools {

namespace {

struct whereis_args : query_args {
  std::string name;
  std::string type;
};

int run_whereis(const whereis_args& args, std::chrono::milliseconds patience) {
  const auto name = typed_key(args.name);
  const auto node = join_for_command(args.given, "whereis");
  auto where = ask_cluster<whereabouts>(*node, patience, [&](caf::event_based_actor* self) {
    return node->api().whereis(self, name, args.type);
  });
  if (args.given.json)
    print_json({{"name", nlohmann::json::parse(name.text())},
                {"node", where.node},
                {"node_id", std::to_string(where.node_id)},
                {"endpoint", where.endpoint},
                {"type", where.type},
                {"token", where.token}});
  else
    std::cout << name.text() << ", a " << printable(where.type) << ", lives on node "
              << printable(where.node)
              << (where.endpoint.empty() ? "" : " at " + printable(where.endpoint)) << ", token "
              << where.token << '\n';
  flush_output();
  return exit_ok;
}

} // namespace

void add_whereis_command(CLI::App& app, command_line& line) {
  const auto [sub, args] =
    add_query(app, line, "whereis",
              "Show the host of a singleton, and start the singleton if needed", run_whereis);
  sub->add_option("NAME", args->name, typed_help)->required();
  sub->add_option("--type", args->type, "the actor type, as your program registers it")
    ->type_name("TYPE")
    ->required();
  add_query_flags(*sub, *args);
  sub->footer("Example:\n  paxtor whereis apple --type counter");
}

} // namespace paxtor::tools
