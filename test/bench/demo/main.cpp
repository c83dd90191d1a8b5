/// The program of ./tools/demo: the demo without the benchmarks, so that it is built sooner.

#include "test/bench/demo/demo.hpp"
#include "test/support/processes/demo_node_command.hpp"

int main(int argc, char** argv) {
  using namespace paxtor::tools;
  return run_program({"paxtor-demo", PAXTOR_VERSION, "Runs Paxtor's demo.",
                      [](CLI::App& app, command_line& line) {
                        add_demo_command(app, line);
                        add_demo_node_command(app, line);
                      }},
                     argc, argv);
}
