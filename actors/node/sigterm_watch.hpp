#pragma once

/// \file
/// Lets a node drain before SIGTERM, SIGINT or `exit` ends its process.

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <thread>

namespace paxtor::actors {

/// While it lives, SIGTERM or SIGINT makes its thread call `on_stop`. It takes only a signal that
/// has its default action, and a handler that the program installs later replaces it. Each node of
/// a process has a watch. When all of them are done, the signal is raised again with the action
/// that it had before. A second signal ends the process at once, but a SIGPIPE does not.
///
/// `exit` on the main thread also calls `on_stop`, and waits for it before it destroys any static.
class sigterm_watch {
public:
  /// The watch calls one of the functions, once at most.
  struct settings {
    /// Take SIGTERM whatever its action is, because the program has asked for that.
    bool insists = false;
    /// Gets the signal, or 0 for `exit`.
    std::function<void(int)> on_stop = [](int) {};
    /// Another thread has called `exit`, which may have destroyed statics already.
    std::function<void()> on_late_exit = [] {};
    /// How long `exit` waits for `on_stop`.
    std::chrono::milliseconds exit_patience{0};
  };

  /// Throws std::runtime_error if no thread is left.
  explicit sigterm_watch(settings chosen);
  /// Waits for an `on_stop` that runs. The last one restores the signals' earlier actions.
  ~sigterm_watch();
  sigterm_watch(const sigterm_watch&) = delete;
  sigterm_watch& operator=(const sigterm_watch&) = delete;
  sigterm_watch(sigterm_watch&&) = delete;
  sigterm_watch& operator=(sigterm_watch&&) = delete;

  /// Makes each watch take the signals that the program has reset to their default action. The
  /// kernel reports no such change. Does not wait.
  static void take_default_signals();

private:
  void take_signals(bool insists);
  void await_stop();
  void finish();

  settings settings_;
  /// The calls of `take_default_signals` that it has seen.
  std::uint32_t take_requests_ = 0;
  std::atomic<bool> is_ending_ = false;
  /// SIGTERM and SIGINT. Only the thread uses it once that runs.
  std::array<bool, 2> has_taken_{};
  std::thread thread_;
};

} // namespace paxtor::actors
