/// `paxtor guard` (hidden): becomes paxtor-guardian, which nodes start beside themselves.

#include <cerrno>
#include <cstring>

#include <unistd.h>

#include <CLI/CLI.hpp>

#include "actors/guardian/guardian_program.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

/// Another program, not a function of this one: it stays for as long as the node does, and without
/// CAF it needs a third of the memory.
int become_guardian() {
  std::string why;
  const auto program = actors::find_guardian({}, why);
  if (program.empty())
    return complain(why, exit_not_found);
  execl(program.c_str(), program.c_str(), static_cast<char*>(nullptr));
  return complain("cannot run " + program + ": " + std::strerror(errno), exit_failure);
}

} // namespace

void add_guard_command(CLI::App& app, command_line& line) {
  auto* sub = app.add_subcommand(
    "guard", "A node's guardian: reports the death of the node's process to the cluster,\n"
             "which then frees the node's locks within milliseconds");
  sub->group("");
  sub->footer(
    R"(Nodes start it themselves; do not run it by hand. It exits at most 5 seconds after its node.
If only its report can free the node's strict locks, it tries to reach the voters for a day.
See --guardian of 'paxtor node' and 'paxtor lock'.

Example:
  paxtor node --name a --guardian off    no guardian: a crash frees locks after the ttl)");
  sub->callback([&line] { line.chosen = become_guardian; });
}

} // namespace paxtor::tools
