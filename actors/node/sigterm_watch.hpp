#pragma once

/// \file
/// The handler of SIGTERM for node_options::drain_on_sigterm.

#include <functional>
#include <thread>

namespace paxtor::actors {

/// While it lives, SIGTERM makes its thread call `on_sigterm`. A process has one for each node with
/// the option. When all of them are done, the signal is raised again with the action that it had
/// before the first of them. A second SIGTERM ends the process at once.
class sigterm_watch {
public:
  /// Throws std::system_error if no descriptor or thread is left.
  explicit sigterm_watch(std::function<void()> on_sigterm);
  /// Waits for an `on_sigterm` that runs. The last one restores the signal's earlier action.
  ~sigterm_watch();
  sigterm_watch(const sigterm_watch&) = delete;
  sigterm_watch& operator=(const sigterm_watch&) = delete;
  sigterm_watch(sigterm_watch&&) = delete;
  sigterm_watch& operator=(sigterm_watch&&) = delete;

private:
  /// Readable when the destructor runs.
  int stop_;
  std::thread thread_;
};

} // namespace paxtor::actors
