#include "test/bench/hosts.hpp"

#include <chrono>
#include <iostream>
#include <limits>

#include <unistd.h>

#include <CLI/CLI.hpp>

#include "test/bench/account.hpp"
#include "test/bench/commands.hpp"
#include "test/support/processes/actor_types.hpp"
#include "test/support/processes/launcher.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

caf::behavior exit_witness(caf::event_based_actor* self) {
  self->set_exit_handler([self](caf::exit_msg& message) {
    const bool is_printed = ::write(STDOUT_FILENO, &exit_witness_mark, 1) == 1;
    self->quit(is_printed ? message.reason : caf::make_error(caf::sec::runtime_error));
  });
  return {[](ping_atom, int number) { return number; }};
}

int run_bench_host(const settings& given) {
  const auto options = given.resolve(stay::node, {.listen = "127.0.0.1:0", .log_level = "error"});
  if (!options)
    return complain(options.why(), exit_usage);
  caf::error problem;
  const auto add_all_types = [&](auto& config) {
    add_bench_types(config, options->name);
    add_actor_type(config, exit_witness_type, exit_witness);
  };
  const auto node = client::join(*options, problem, add_all_types, signals_go_to::library);
  if (!node)
    return complain("cannot join: " + why_not_joined(problem), exit_unavailable);
  std::cout << R"({"ready":true})" << std::endl;
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
  return exit_ok;
}

} // namespace

void add_bench_types(caf::actor_system_config& config, const std::string& node) {
  add_types(config, node);
  add_bench_account(config);
  add_bench_turnstile(config);
}

std::vector<std::unique_ptr<process>> start_bench_hosts(const std::string& voters,
                                                        const std::vector<std::string>& names) {
  process_options options;
  options.pipe_stdin = true;
  std::vector<std::unique_ptr<process>> hosts;
  for (const auto& name : names) {
    hosts.push_back(launch({own_program(), "host", name, voters}, options));
    await_ready(*hosts.back(), name, std::chrono::seconds{15});
  }
  return hosts;
}

void add_bench_host(CLI::App& app, command_line& line) {
  auto given = std::make_shared<settings>();
  auto* sub = app.add_subcommand("host", "Host the benchmark's singletons until stdin ends");
  sub->group("");
  given->add_to(*sub, stay::node);
  sub->callback([given, &line] { line.chosen = [given] { return run_bench_host(*given); }; });
}

} // namespace paxtor::tools
