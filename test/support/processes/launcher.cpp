#include "test/support/processes/launcher.hpp"

#include <stdexcept>
#include <utility>

namespace paxtor::tools {

const std::string& address_book::of(const std::string& name) {
  auto& address = addresses_[name];
  if (address.empty())
    address = "127.0.0.1:" + std::to_string(free_ports(1).front());
  return address;
}

void address_book::set(const std::string& name, std::string address) {
  addresses_[name] = std::move(address);
}

std::string address_book::voters(const std::vector<std::string>& names) {
  std::string result;
  for (const auto& name : names)
    result += (result.empty() ? "" : ",") + name + "=" + of(name);
  return result;
}

std::unique_ptr<process> launch(const node_launch& node, const process_options& options) {
  auto argv = node.wrapper;
  argv.insert(argv.end(),
              {node.program, node.command, "--name", node.name, "--voters", node.voters});
  if (!node.data_dir.empty())
    argv.insert(argv.end(), {"--data-dir", node.data_dir});
  // The other commands do both by default.
  if (node.command == "node") {
    argv.emplace_back("--json");
    if (node.data_dir.empty())
      argv.emplace_back("--memory");
  }
  argv.insert(argv.end(), node.flags.begin(), node.flags.end());
  return std::make_unique<process>(argv, options);
}

nlohmann::json await_ready(process& node, const std::string& name, milliseconds patience) {
  const auto line = node.read_json(patience);
  if (line && line->value("ready", false))
    return *line;
  const auto answer = line ? line->value("error", line->dump()) : "no answer";
  const auto errors = node.read_errors(milliseconds{500});
  throw std::runtime_error("node " + name + " did not get ready: " + answer
                           + (errors.empty() ? "" : "\n" + errors));
}

} // namespace paxtor::tools
