#pragma once

#include <csignal>
#include <thread>
#include <vector>

#include <paxtor/cluster.hpp>

namespace paxtor::tools {

/// While it lives, a closed pipe, Ctrl-C, SIGTERM or SIGHUP first closes the node's session, which
/// takes a second at most, and then ends the process by that signal. Otherwise the session would
/// expire, and the cluster would report a lost node.
///
/// It leaves out the signals that are ignored, handled or blocked, as by a `signals`. So only the
/// first of several objects has an effect.
class leave_on_signal {
public:
  explicit leave_on_signal(const cluster& node);
  /// It does not return if one of the signals has come.
  ~leave_on_signal();
  leave_on_signal(const leave_on_signal&) = delete;
  leave_on_signal& operator=(const leave_on_signal&) = delete;

private:
  std::vector<int> caught_;
  std::thread thread_;
};

} // namespace paxtor::tools
