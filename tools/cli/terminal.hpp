#pragma once

/// \file
/// The controlling terminal, for job control.

#include <sys/types.h>

namespace paxtor::tools {

class terminal {
public:
  /// Opens /dev/tty, if there is one.
  terminal();
  ~terminal();
  terminal(const terminal&) = delete;
  terminal& operator=(const terminal&) = delete;

  /// Whether this process had a controlling terminal at the time of construction.
  [[nodiscard]] bool found() const { return tty_ >= 0; }

  /// Whether this process's group has the foreground now.
  [[nodiscard]] bool in_foreground() const;

  /// Gives the foreground to a group of this session. REQUIRES: SIGTTOU is blocked.
  void give_to(pid_t group) const;

  /// The foreground back to this process's group, if the group that has it is gone: a command that
  /// took it was killed. REQUIRES: SIGTTOU is blocked (class signals), or this stops the group.
  void take_back() const;

private:
  int tty_ = -1;
};

} // namespace paxtor::tools
