#pragma once

/// \file
/// The guard of `paxtor lock`: a small process of its own that runs the command and sees to it that
/// nothing the command started outlives the lock, whatever becomes of the process that holds it.
///
///   paxtor lock (holds the lock)  --pipe-->  guard  --fork-->  command
///
/// G1 The guard kills everything the command started when it is told to, when the pipe closes (the
///    holder's process is gone), when something comes through the pipe that is no order, and when
///    the deadline it was told has passed with no later one (the holder is frozen).
/// G2 "Everything" is all descendants: the guard is their subreaper (PR_SET_CHILD_SUBREAPER), so
///    those that leave the command's process group, as timeout(1) does, come back to it.
/// G3 `all_gone` is told only when no descendant is alive. One that this user may not kill is
///    named, and waited for; where a control group was delegated to this user, it may (kill_group).
/// G4 The command dies with the guard (PR_SET_PDEATHSIG), and the holder then kills the rest as
///    their next subreaper. A guard that is stopped (SIGSTOP) is continued by the holder.
/// G5 With `all_gone`, and only then, one byte goes into a pipe that nobody else can write to: the
///    holder's guardian waits for it before it tells the cluster that the holder has died.
/// G6 The guardian of a node inside the command, and the guard of a nested `paxtor lock`, are not
///    killed: they prove that the inner owner is gone, which frees its locks. Such a guard ends by
///    itself and is waited for. A guardian may outlive the lock, and counts as no descendant.
/// G7 A guard that has killed the command removes the directory of its `state_variable`, because
///    the holder may not live to do that.
///
/// Neither waits for the other: both ends of the pipes never block.
///
/// It is forked before the program starts any thread, so it may use the whole of libc.

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <sys/types.h>

#include "tools/lock_runner/descendants.hpp"

namespace paxtor::tools {

/// The lease clock (actors/common/boot_clock.hpp).
using boot_time = std::chrono::nanoseconds;
[[nodiscard]] boot_time boot_now();

/// Begins the variable with the path of the command's state file, which has a directory of its own.
inline constexpr std::string_view state_variable = "PAXTOR_STATE=";

/// What the guard tells the holder.
struct guard_event {
  enum class kind : std::uint8_t {
    started,     ///< value: the command's process id
    not_started, ///< value: errno of execvp
    ended,       ///< value: the command's wait status; background children may still run
    suspended,   ///< value: the signal that stopped it
    deaf,        ///< value: a process that this user may not signal; `name` is its name. Told once
                 ///< for each
    refused,     ///< the same of one that may not be killed; 0 if /proc hides it
    confused,    ///< something came that is no order; everything is killed
    all_gone,    ///< G3; value: 1 if the guard had to kill
    lost,        ///< the guard itself is gone, and what it guarded, but for the process `value` if
                 ///< that is not 0; made by the holder's end of the pipe
  };
  kind what;
  std::int64_t value = 0;
  std::array<char, 16> name{};
};

/// The holder's end.
class guard {
public:
  /// Why nothing could be guarded here, as one line; empty: it can.
  [[nodiscard]] std::string problem() const { return below_.problem(); }

  /// True if the command has left processes behind, and all are daemons: they have left its
  /// session. `command` is the process id that it had.
  [[nodiscard]] bool only_daemons_left(pid_t command) const;

  /// Forks the guard for `command`. REQUIRES: one thread. Returns false and sets `why`.
  [[nodiscard]] bool start(std::vector<std::string> command, std::string& why);

  /// As the end of the holder would: the guard kills and ends. Waits until it has, and all else is
  /// gone.
  ~guard();

  guard() = default;
  guard(const guard&) = delete;
  guard& operator=(const guard&) = delete;

  /// Runs the command with these additional variables, each NAME=VALUE. `share_group`: in the
  /// process group of this process, so that job control sees one job; else in a group of its own.
  void run(const std::vector<std::string>& variables, bool share_group = false);

  /// G1: kill at this time unless a later one is told before. False: the guard does not read at the
  /// moment, and was told nothing.
  bool keep_until(boot_time deadline);

  /// To all processes of the command's group, and SIGCONT after it: a group whose processes are all
  /// stopped takes no SIGTERM until it goes on.
  void signal(int number);
  void kill_all();

  /// G5: the pipe's other end; for node_options::guardian_awaits.
  [[nodiscard]] int gone_fd() const { return gone_; }

  /// A child of this process that is none of the command's, and is not killed in its stead (G4).
  void spare(std::function<pid_t()> whom) { spared_ = std::move(whom); }

  /// Becomes readable when there is an event.
  [[nodiscard]] int fd() const { return in_; }
  /// REQUIRES: called again and again, at least every 50 ms, while the command runs: it is what
  /// continues a guard that is stopped, and sends what did not fit into the pipe.
  [[nodiscard]] std::optional<guard_event> next(std::chrono::milliseconds patience);

private:
  void send(char what, std::int64_t value, const std::string& text = {});
  void flush();
  /// `wait`: blocks until the guard stops or ends.
  void continue_guard(bool wait = false);
  guard_event guard_lost();

  descendants below_;
  std::string unsent_;
  pid_t pid_ = -1;
  bool reaped_ = false;
  int in_ = -1;
  int out_ = -1;
  int gone_ = -1;
  std::vector<pid_t> before_; ///< children that are none of the command's
  std::function<pid_t()> spared_;
};

} // namespace paxtor::tools
