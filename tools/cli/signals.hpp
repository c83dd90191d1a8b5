#pragma once

/// \file
/// Signals as events: blocked in the whole program, read where they are wanted.

#include <functional>
#include <thread>
#include <vector>

#include <csignal>

namespace paxtor::tools {

/// Blocks the signals that end or steer the program (HUP INT QUIT TERM USR1 USR2), but for those
/// that it was started with as ignored: these stay ignored. Blocks PIPE, and TTOU, so that a line
/// of its own does not stop the program in the background (stty tostop). Make one before any thread
/// is started, so that all inherit it.
class signals {
public:
  /// `holds_lock`: CONT is taken as well, and TSTP (Ctrl-Z) and TTIN (the command reads the
  /// terminal in the background, and the whole group gets it) are blocked, because a program that
  /// is stopped loses its lock.
  explicit signals(bool holds_lock = false);
  ~signals();
  signals(const signals&) = delete;
  signals& operator=(const signals&) = delete;

  /// Readable when a signal waits.
  [[nodiscard]] int fd() const { return fd_; }

  struct arrival {
    int number = 0;         ///< 0: there is none
    bool by_kernel = false; ///< as of a key at the terminal, which the whole group gets
    /// A SIGCONT that this process has sent to its job, in answer to Ctrl-Z.
    bool undoes_suspend = false;
  };
  [[nodiscard]] arrival next();

  /// The next signal's number; 0 if there is none.
  [[nodiscard]] int take() { return next().number; }

  /// Waits for a signal.
  [[nodiscard]] int wait();

private:
  int fd_ = -1;
};

/// Ends the process by this signal, without a core file, so that the shell that waits for it sees
/// what ended it: 128 + number, and the end of its own loop after Ctrl-C.
[[noreturn]] void die_of(int number);

/// While it lives, a signal ends the process at once, by that signal. For calls that block where
/// nothing is held yet (joining) or nothing is left to lose (leaving).
class impatience {
public:
  /// `last`: done before the process ends, on a thread of its own. `ends`: whether a signal ends
  /// it; all but CONT if there is no such function.
  explicit impatience(signals& from, std::function<void()> last = {},
                      std::function<bool(int)> ends = {});
  ~impatience();
  impatience(const impatience&) = delete;
  impatience& operator=(const impatience&) = delete;

private:
  int stop_ = -1;
  std::thread thread_;
};

} // namespace paxtor::tools
