#pragma once

/// \file
/// What `paxtor lock` does while its command runs: looks at the lease, passes signals on, and hears
/// the guard.

#include <string>
#include <vector>

#include <paxtor/paxtor.hpp>

#include "tools/cli/signals.hpp"
#include "tools/cli/terminal.hpp"
#include "tools/lock_runner/guard.hpp"

namespace paxtor::tools {

/// How it ended, to be said once the lock has been given back.
struct verdict {
  int status = 0;
  std::string line; ///< for stderr; may be empty
  int signal = 0;   ///< the signal that ended the command, to die of; or 0
  /// The command, or work that it has left in its session, got a signal that asks it to end. So it
  /// may not be done, whatever its status.
  bool interrupted = false;
};

class supervision {
public:
  supervision(guard& child, signals& incoming, const grant& held, bool strict)
      : child_(child), incoming_(incoming), held_(held), strict_(strict) {}

  /// Runs the command under the grant until nothing of it is left. Ends the process with status 76,
  /// and leaves the session to its lease, if the lock is lost and something is left that may not be
  /// killed: a node that left in good order would say that nothing of it is left. Never waits for
  /// stderr.
  [[nodiscard]] verdict run(const std::string& command, const std::vector<std::string>& variables);

private:
  void extend();
  void look_at_lease();
  void look_at_terminal();
  void look_for_daemons();
  void pass_signals_on();
  void note_signal(int number);
  /// Whether keys at the terminal reach the command, too: it may have left this process's group.
  [[nodiscard]] bool has_keys() const;
  void on_event(const guard_event& event, const std::string& command);
  void on_stop(int number);
  [[nodiscard]] std::string words_of_loss() const;
  [[noreturn]] void give_up(const std::string& line) const;

  guard& child_;
  signals& incoming_;
  const grant& held_;
  const bool strict_;
  const terminal terminal_;
  pid_t command_ = 0; ///< once it has started; -1: it has ended
  pid_t ended_command_ = 0;
  bool only_daemons_left_ = false;
  boot_time looked_for_daemons_{0};
  bool lost_ = false;
  bool gone_ = false;
  bool interrupted_ = false;
  bool confused_ = false; ///< the guard kills for want of orders, not of a lease
  std::string refused_;   ///< the first process that may not be killed
  verdict result_;
  boot_time told_{0};
  boot_time suspended_at_{0};

  bool stopped_ = false;        ///< until it is continued by us
  bool was_foreground_ = false; ///< when it was looked at last, while the command is stopped
  boot_time not_before_{0};     ///< when it may be continued again
};

} // namespace paxtor::tools
