#pragma once

/// \file
/// The handler of SIGTERM and SIGINT, with which a node drains before its process ends.

#include <functional>
#include <thread>

namespace paxtor::actors {

/// While it lives, SIGTERM or SIGINT makes its thread call `on_signal`. It takes only a signal that
/// has its default action, and a handler that the program installs later replaces it. Each node of
/// a process has a watch. When all of them are done, the signal is raised again with the action
/// that it had before. A second signal ends the process at once.
class sigterm_watch {
public:
  /// `insists`: it takes SIGTERM whatever its action is, because the program has asked for that.
  /// Throws std::runtime_error if no descriptor or thread is left.
  sigterm_watch(bool insists, std::function<void(int)> on_signal);
  /// Waits for an `on_signal` that runs. The last one restores the signals' earlier actions.
  ~sigterm_watch();
  sigterm_watch(const sigterm_watch&) = delete;
  sigterm_watch& operator=(const sigterm_watch&) = delete;
  sigterm_watch(sigterm_watch&&) = delete;
  sigterm_watch& operator=(sigterm_watch&&) = delete;

private:
  /// Readable when the destructor runs.
  int stop_;
  /// None if the program has both signals for itself.
  std::thread thread_;
};

} // namespace paxtor::actors
