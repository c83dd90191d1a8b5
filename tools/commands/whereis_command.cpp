/// `paxtor whereis`: where a singleton lives; starts it if needed.

#include <iostream>
#include <optional>
#include <thread>

#include <CLI/CLI.hpp>

#include "tools/cli/exit_status.hpp"
#include "tools/cli/query.hpp"
#include "tools/cli/text.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

struct whereis_args : query_args {
  std::string name;
  std::string type;
};

/// Where the singleton runs, whatever its type; none if there is no such singleton. Waits while it
/// starts or moves. Throws a `failure`.
std::optional<whereabouts> find_running(client& node, const key& name,
                                        std::chrono::milliseconds patience) {
  const auto until = std::chrono::steady_clock::now() + patience;
  while (true) {
    const auto report = ask_cluster<lock_report>(node, patience, [&](caf::event_based_actor* self) {
      return node.api().why(self, name, {.deadline = patience});
    });
    const auto& found = report.singleton;
    if (!found)
      return std::nullopt;
    if (found->state == singleton_state::running && found->session != 0)
      return whereabouts{found->node, found->node_id, found->endpoint, found->type, found->token};
    if (found->session == 0 && !found->problem.empty())
      throw failure{printable(name.text() + " runs nowhere: " + found->problem), exit_failure};
    if (std::chrono::steady_clock::now() >= until)
      throw failure{name.text() + " is still " + to_string(found->state) + " after "
                      + show_duration(patience) + ": see paxtor why",
                    exit_timed_out};
    std::this_thread::sleep_for(std::chrono::milliseconds{50});
  }
}

whereabouts locate(client& node, const key& name, const std::string& type,
                   std::chrono::milliseconds patience) {
  if (type.empty()) {
    if (auto running = find_running(node, name, patience))
      return *running;
    refuse_twin(node, name, patience);
    throw failure{printable(name.text()) + " does not run: to start it, give its type with --type",
                  exit_failure};
  }
  return ask_cluster<whereabouts>(node, patience, [&](caf::event_based_actor* self) {
    return node.api().whereis(self, name, type, {}, {.provisional = true});
  });
}

int run_whereis(const whereis_args& args, std::chrono::milliseconds patience) {
  const auto name = typed_key(args.name);
  const auto node = join_for_command(args.given, "whereis");
  const auto where = locate(*node, name, args.type, patience);
  if (args.given.json)
    print_json({{"name", nlohmann::json::parse(name.text())},
                {"node", where.node},
                {"node_id", std::to_string(where.node_id)},
                {"endpoint", where.endpoint},
                {"type", where.type},
                {"token", where.token}});
  else
    std::cout << printable(name.text()) << ", of type " << printable(where.type)
              << ", lives on node " << printable(where.node)
              << (where.endpoint.empty() ? "" : " at " + printable(where.endpoint)) << ", token "
              << where.token << '\n';
  flush_output();
  return exit_ok;
}

} // namespace

void add_whereis_command(CLI::App& app, command_line& line) {
  const auto [sub, args] =
    add_query(app, line, "whereis", "Show the host of a singleton; with --type, start it if needed",
              run_whereis);
  sub->add_option("NAME", args->name, typed_help)->required();
  sub
    ->add_option("--type", args->type,
                 "the actor type, as your program registers it: starts NAME if it does not run")
    ->type_name("TYPE");
  add_query_flags(*sub, *args);
  sub->footer(
    R"(This command starts a singleton with the arguments and options that are stored for its alarm.
If there are none, the first program that uses the name with any restarts it.

Example:
  paxtor whereis apple --type counter)");
}

} // namespace paxtor::tools
