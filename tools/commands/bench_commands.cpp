/// `paxtor demo` and `paxtor bench`: both run the program paxtor-bench, which an operator does not
/// need. It is found as git finds its commands.

#include <cerrno>
#include <cstring>
#include <string>
#include <string_view>

#include <unistd.h>

#include <CLI/CLI.hpp>

#include "actors/guardian/guardian_program.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/commands/commands.hpp"

namespace paxtor::tools {

void add_bench_commands(CLI::App& app, command_line&) {
  app.add_subcommand("demo",
                     "Run a 5 s demo with three nodes on this machine (needs paxtor-bench)");
  app.add_subcommand("bench", "Benchmark locks, singletons and failover (needs paxtor-bench)");
}

bool is_bench_command(int argc, char** argv) {
  return argc > 1 && (std::string_view{argv[1]} == "demo" || std::string_view{argv[1]} == "bench");
}

int become_bench(char** argv) {
  const std::string command = argv[1];
  const std::string name = "paxtor-bench";
  auto program = actors::find_program(name);
  if (program.empty())
    return complain("'paxtor " + command + "' needs the program " + name
                      + ", which is neither next to paxtor nor on PATH: build it from Paxtor's "
                        "sources, with cmake --build build/release --target "
                      + name,
                    exit_not_found);
  // `paxtor bench ARGS` is `paxtor-bench ARGS`; `paxtor demo ARGS` is `paxtor-bench demo ARGS`.
  char** words = command == "bench" ? argv + 1 : argv;
  words[0] = program.data();
  execv(program.c_str(), words);
  return complain("cannot run " + program + ": " + std::strerror(errno), exit_cannot_run);
}

} // namespace paxtor::tools
