#pragma once

/// \file
/// What the program's exit status tells scripts. Kept in step with docs/reference/cli.md and
/// `paxtor --help`.

#include <stdexcept>
#include <string>

#include <caf/error.hpp>

namespace paxtor::tools {

enum exit_status : int {
  exit_ok = 0,
  /// It failed, and stderr says how: no such entry, deadlock, no host.
  exit_failure = 1,
  /// The command line, a config file, the environment, a key or a value is wrong (sysexits:
  /// EX_USAGE).
  exit_usage = 64,
  /// This node cannot join, or cannot open an address or file (EX_UNAVAILABLE).
  exit_unavailable = 69,
  /// The deadline passed (EX_TEMPFAIL).
  exit_timed_out = 75,
  /// `paxtor lock`: the lock was lost while the command ran; the command was killed.
  exit_lock_lost = 76,
  /// `paxtor lock --try`: somebody else holds or waits for the key. `paxtor call`: the handler has
  /// said "not yet" until the timeout.
  exit_busy = 77,
  /// The program that this one runs or becomes cannot be run, or is not found; as shells have it.
  exit_cannot_run = 126,
  exit_not_found = 127,
  /// Plus the number of the signal that ended the command, or this program.
  exit_signal = 128,
};

/// The status for an error of a request or of `join`.
[[nodiscard]] int status_of(const caf::error& err);

/// Prints "paxtor: WHAT" on stderr and returns `status`.
int complain(const std::string& what, int status);

/// The same for an error: its description and its status.
int complain(const caf::error& err);

/// Shows what std::cout holds: before a node leaves, which may take a while. Why that failed, now
/// or at an earlier call; empty: all is said.
const std::string& flush_output();

/// Ends a command: whoever runs it gives this to `complain`, when all that the command had is gone.
struct failure : std::runtime_error {
  failure(const std::string& what, int with) : std::runtime_error(what), status(with) {}
  explicit failure(const caf::error& err);

  int status;
};

/// From here on the process ends with a line when there is no memory left, in whatever thread: CAF
/// would take the exception for an actor's own, and the others would wait for that actor.
void end_without_memory();

/// Prints "paxtor: WHAT" on stderr if stderr takes it at once, else drops it: for those that must
/// not wait for a terminal that is stopped, or for a pipe that nobody reads.
void mention(const std::string& what);

} // namespace paxtor::tools
