/// The `paxtor-bench` program, which `paxtor bench` and `paxtor demo` run.

#include <CLI/CLI.hpp>

#include "test/bench/allocations.hpp"
#include "test/bench/commands.hpp"
#include "test/bench/demo/demo.hpp"
#include "test/bench/hosts.hpp"
#include "test/support/processes/test_orders.hpp"
#include "tools/commands/commands.hpp"

int main(int argc, char** argv) {
  using namespace paxtor::tools;
  join_allocation_count();
  return run_program(
    {"paxtor-bench", PAXTOR_VERSION,
     "Benchmarks Paxtor's locks, hand-offs and singleton messages, and runs the demo.",
     [](CLI::App& app, command_line& line) {
       add_measurements(app, line);
       add_demo_command(app, line);
       add_demo_node_for_tests(app, line);
       add_bench_host(app, line);
       add_node_command(app, line, add_bench_types);
     }},
    argc, argv);
}
