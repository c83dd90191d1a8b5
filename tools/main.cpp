/// The `paxtor` program: the commands of those who operate a cluster.

#include <initializer_list>

#include <CLI/CLI.hpp>

#include "tools/commands/commands.hpp"

namespace paxtor::tools {

namespace {

constexpr const char* footer =
  R"(Example: three nodes on this machine, each in its own terminal:
  export PAXTOR_VOTERS=a=127.0.0.1:4801,b=127.0.0.1:4802,c=127.0.0.1:4803
  paxtor node --name a --data-dir data/a       (and b, and c)
  paxtor lock backup -- ./backup.sh

Exit status: 0 success; 1 failure (see stderr); 64 usage error; 69 cannot join;
70 cannot go on safely; 75 timed out; 76 lock lost; 77 busy; the command's status
with `paxtor lock` and `paxtor run`; 128+n killed by signal n.)";

/// The man pages and the completions take each heading that ends with "commands" for such a list.
void group_by_task(CLI::App& app) {
  const auto group = [&app](const char* heading, std::initializer_list<const char*> names) {
    for (const auto* name : names)
      app.get_subcommand(name)->group(heading);
  };
  group("Node commands", {"node", "run", "health"});
  group("Lock commands", {"lock", "why", "locks", "observe", "release"});
  group("Cluster commands", {"status", "members", "top", "watch", "history", "certs"});
  group("Singleton commands",
        {"whereis", "names", "call", "calls", "drain", "singleton", "rebalance"});
  group("Put-once store commands", {"put", "get", "erase", "entries", "buckets"});
  group("Saved state and backup commands", {"state", "messages", "snapshot", "store"});
  group("Demo and benchmark commands", {"demo", "bench"});
}

void add_commands(CLI::App& app, command_line& line) {
  // All commands and their options take 5 ms to add, so only those that may be needed are added.
  if (line.first_word == "--version")
    return;
  add_node_command(app, line);
  add_run_command(app, line);
  add_health_command(app, line);
  for (auto add :
       {add_lock_command,    add_status_command,   add_members_command,   add_whereis_command,
        add_entry_commands,  add_why_command,      add_list_commands,     add_top_command,
        add_observe_command, add_call_commands,    add_watch_command,     add_history_command,
        add_release_command, add_drain_command,    add_singleton_command, add_rebalance_command,
        add_state_command,   add_messages_command, add_snapshot_command,  add_store_command,
        add_certs_command,   add_bench_commands,   add_guard_command}) {
    add(app, line);
    if (has_command(app, line.first_word))
      return;
  }
  group_by_task(app);
}

} // namespace

} // namespace paxtor::tools

int main(int argc, char** argv) {
  using namespace paxtor::tools;
  // First of all: that program is to find signals and descriptors as this one did.
  if (is_bench_command(argc, argv))
    return become_bench(argv);
  return run_program({"paxtor", PAXTOR_VERSION,
                      "Cluster-wide locks and singletons: consistent, fenced, first come first "
                      "served.",
                      add_commands, footer},
                     argc, argv);
}
