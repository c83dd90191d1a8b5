#pragma once

/// \file
/// The process group in which `paxtor run` was started at a terminal. A terminal serves one group,
/// which may also hold a script or the rest of a pipeline. So the program stays in that group, and
/// has the keyboard and the job's signals as it would without an init. The init leaves the group.
/// A child, the relay, takes its place there, and sends it each signal that the job gets.

#include <sys/types.h>

#include "net/transport/channel.hpp"

namespace paxtor::tools {

/// REQUIRES: this process has one thread, blocks all signals, and does not lead its session.
class shell_job {
public:
  /// Leaves the group, unless no process can be started.
  shell_job();

  /// The sender of the job's signals.
  [[nodiscard]] pid_t relay() const { return relay_; }
  [[nodiscard]] bool contains(pid_t process) const;

  /// The signal `number` has stopped the program. A shell watches only its own children, so this
  /// process stops too if it is one, until the job is continued or killed.
  void follow_stop(int number) const;

  /// Returns when the relay has sent all that it had, and is gone.
  void end_relay() const;

private:
  pid_t group_; ///< 0 if it is outside this PID namespace
  pid_t relay_ = -1;
  /// The end of a pipe from the relay. If that dies, the kernel sends SIGCONT to this process.
  net::channel lifeline_;
};

} // namespace paxtor::tools
