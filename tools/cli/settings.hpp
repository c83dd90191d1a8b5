#pragma once

/// \file
/// The settings of a node, from flags, the environment, a config file and defaults, in this order
/// of precedence. Which there are, and what they take: actors/config/option_table.hpp.

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "actors/config/option_table.hpp"
#include "libpaxtor/base/result.hpp"

namespace CLI {
class App;
}

namespace paxtor::tools {

using actors::stay;

/// At the start of a value in a config file, it stands for that file's directory.
inline constexpr std::string_view config_dir_prefix = "${config_dir}/";

/// What the command line says about the node. Flags live here while CLI11 parses.
struct settings {
  /// By key ("join_timeout"); absent: not given.
  std::map<std::string, std::vector<std::string>> flags;
  std::string config_file;
  bool json = false;

  /// Adds the flags of a node (all of them) or of a command (those that make sense), --config and
  /// --json.
  void add_to(CLI::App& app, stay kind);

  /// Takes over what `outer` has and this has not: flags that stood before a subcommand.
  void inherit(const settings& outer);

  /// Puts everything together, over `usual`. What is wrong is one line that names the flag, the
  /// variable, or file and line. A command does not take name, listen, advertise, labels and
  /// capacity from the file or the environment: they are the node's that lives on this machine. Its
  /// name is made unique.
  [[nodiscard]] result<node_options> resolve(stay kind, node_options usual) const;
};

/// A name that no other process has: "TOOL-host-pid-4f2a".
[[nodiscard]] std::string unique_name(const std::string& tool);

} // namespace paxtor::tools
