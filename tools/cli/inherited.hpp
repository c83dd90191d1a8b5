#pragma once

/// \file
/// What the program was started with, for the command that it runs: under `paxtor lock` a command
/// sees the same signals and descriptors as under nice(1). Limits, umask and directory are left
/// alone, so they pass through by themselves.

#include <csignal>

namespace paxtor::tools {

class inherited {
public:
  /// The first call remembers what this process was started with and makes the process fit for
  /// itself: 0 to 2 are open (net/transport/descriptors.hpp), SIGCHLD is not ignored, because
  /// waitpid(2) tells nothing about children of a process that ignores it, and SIGXFSZ is, so that
  /// a file that may not grow (ulimit -f) is an error with a line. `main` calls it before anything
  /// else.
  static const inherited& at_start();

  /// Whether the signal was ignored, as nohup(1) and a shell's `&` leave it.
  [[nodiscard]] bool ignored(int number) const { return sigismember(&ignored_, number) == 1; }

  /// In a child, before exec: dispositions, mask, closed descriptors and nice value as they were.
  /// Async-signal-safe.
  void restore() const;

private:
  inherited();

  sigset_t ignored_{};
  sigset_t mask_{};
  unsigned closed_ = 0; ///< bits 1 << descriptor
  int nice_ = 0;
};

} // namespace paxtor::tools
