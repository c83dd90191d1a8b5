#pragma once

/// \file
/// What the programs with commands share: how a command line is read, and what is said about one
/// that is wrong.

#include <functional>
#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace paxtor::tools {

/// Commands are put on the command line by functions `add_..(CLI::App&, command_line&)`. When the
/// user picks one, it sets `chosen` to what it does, which returns the exit status or throws a
/// `failure`.
struct command_line {
  /// The first argument, known before the commands are added.
  std::string first_word;
  /// What stood behind "--".
  std::vector<std::string> tail;
  bool has_tail = false;
  std::function<int()> chosen;
};

struct program {
  std::string name;
  std::string version;
  /// One line.
  std::string description;
  /// Adds the commands.
  std::function<void(CLI::App&, command_line&)> fill;
  /// What stands under the help.
  std::string footer{};
};

[[nodiscard]] bool has_command(const CLI::App& app, const std::string& name);

/// All of `main`: returns the exit status. Whatever is wrong is one line on stderr.
[[nodiscard]] int run_program(const program& what, int argc, char** argv);

} // namespace paxtor::tools
