#pragma once

/// \file
/// Starts voters and other nodes as child processes. The demo, the benchmarks, the cluster tests
/// and the storm all do it here.

#include <map>
#include <memory>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "test/support/processes/process.hpp"

namespace paxtor::tools {

/// Where the nodes of a test listen.
class address_book {
public:
  /// Returns "HOST:PORT". A node that has no address yet gets a free port on loopback.
  const std::string& of(const std::string& name);

  /// Without `address`, the node moves to another free port.
  void set(const std::string& name, std::string address = {});

  /// Returns the value of --voters for these nodes: "a=127.0.0.1:20001,b=...".
  [[nodiscard]] std::string voters(const std::vector<std::string>& names);

private:
  std::map<std::string, std::string> addresses_;
};

struct node_launch {
  std::string program;
  /// `node`, or a command that takes a node's options and prints the same first line.
  std::string command = "node";
  std::string name;
  std::string voters;
  /// Empty: a voter keeps its store in memory.
  std::string data_dir{};
  std::vector<std::string> flags{};
  /// A command that runs the program, for example in a network namespace.
  std::vector<std::string> wrapper{};
};

/// Starts the node, and does not wait for it. Throws std::system_error.
[[nodiscard]] std::unique_ptr<process> launch(const node_launch& node,
                                              const process_options& options);

/// Waits until the node has joined, and returns the line in which it says so. Throws
/// std::runtime_error with what the node said instead.
nlohmann::json await_ready(process& node, const std::string& name, milliseconds patience);

} // namespace paxtor::tools
