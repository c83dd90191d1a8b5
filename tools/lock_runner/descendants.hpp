#pragma once

/// \file
/// The processes below this one: signals for them, and only for them. A process that is a subreaper
/// (PR_SET_CHILD_SUBREAPER) is found above all that its children ever start.

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

namespace paxtor::tools {

/// A process that frees the locks of another Paxtor process after that one's death. It runs none
/// of the user's code, and ends by itself.
enum class helper_kind : std::uint8_t { none, guard, guardian };

/// What /proc/PID/stat says of a process.
struct process_facts {
  pid_t pid = 0;
  pid_t parent = 0;
  pid_t group = 0;
  bool ended = false; ///< waits to be reaped
  bool stopped = false;
  std::array<char, 16> name{};
  helper_kind helper = helper_kind::none;
};

/// I110 A signal goes to a process only if it was proved to be a descendant at that moment: a child
///      of ours is one until we reap it; a child of a proved one is one if its pidfd was open
///      before /proc named its parent, and if that parent had not been reaped by then.
class descendants {
public:
  /// Keeps /proc open, so that an umount of it later changes nothing.
  descendants();
  ~descendants();
  descendants(const descendants&) = delete;
  descendants& operator=(const descendants&) = delete;

  /// Empty, or one line: /proc is missing, or is that of another PID namespace, whose numbers mean
  /// other processes.
  [[nodiscard]] std::string problem() const;

  struct sweep {
    std::vector<pid_t> children;          ///< those directly below, also ended ones
    std::vector<process_facts> refused;   ///< live ones that this user may not signal
    std::vector<pid_t> guards;            ///< of nested `paxtor lock` commands
    std::vector<process_facts> guardians; ///< they got no signal
    std::vector<process_facts> others;    ///< all but the guardians, at any depth
  };

  /// Nothing: there is no such process, or no /proc.
  [[nodiscard]] std::optional<process_facts> look(pid_t pid) const;

  /// Whether the process has the thread of a node's watchdog.
  [[nodiscard]] bool runs_node(pid_t pid) const;

  /// Sends `number` (0: only tries whether it may) to all but `spared` and what is below those;
  /// with a `group` only to members of that process group. A process that lives through the call is
  /// seen, or else its nearest ancestor below us: no children means that none is left. nullopt:
  /// /proc cannot be used, nothing was done.
  /// G6: guardians are left out altogether, and a guard gets SIGCONT in place of SIGKILL.
  std::optional<sweep> send(int number, pid_t group = 0,
                            const std::vector<pid_t>& spared = {}) const;

  /// True if this process has children and all of them are guardians: then it has no other
  /// descendant. REQUIRES: no other thread reaps children.
  [[nodiscard]] bool only_guardians_left() const;

  /// SIGKILL to all but `spared` until there is none left. Returns those that may not be killed,
  /// when no others are left. Without /proc it does nothing.
  std::vector<process_facts> kill_all(const std::vector<pid_t>& spared = {}) const;

private:
  [[nodiscard]] std::string read(const char* file) const;
  using children = std::multimap<pid_t, pid_t>; ///< by parent

  [[nodiscard]] std::optional<std::vector<pid_t>> numbers_in(const char* folder) const;
  /// Of all processes there are.
  [[nodiscard]] std::optional<children> all() const;
  /// Those of `parent`, as the kernel lists them: at once, but it may leave out some while others
  /// end; and none if it was built without such lists (CONFIG_PROC_CHILDREN).
  void add_children(pid_t parent, children& to) const;
  /// `seen`: null to ask for each one's children.
  sweep send(int number, pid_t group, const std::vector<pid_t>& spared, const children* seen) const;

  int proc_ = -1;
  bool usable_ = false;
};

} // namespace paxtor::tools
