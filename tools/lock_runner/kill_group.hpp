#pragma once

/// \file
/// A control group for a command: who may write to it may kill all that is in it, also what runs as
/// another user.

#include <string>
#include <vector>

#include <sys/types.h>

namespace paxtor::tools {

/// A group of cgroup v2 below this process's own, where that was delegated to this user (as
/// `systemd-run --user --scope` does). Root needs none, and has none. Gone with this, if it is
/// empty.
class kill_group {
public:
  kill_group();
  ~kill_group();
  kill_group(const kill_group&) = delete;
  kill_group& operator=(const kill_group&) = delete;

  [[nodiscard]] bool made() const { return !path_.empty(); }

  /// This process moves into it, and with it all that it starts. False: it may not.
  bool enter() const;

  /// The processes in it and in the groups below it.
  [[nodiscard]] std::vector<pid_t> processes() const;

  /// Moves a process out of it, into the group of this process.
  void evict(pid_t pid) const;

  /// SIGKILL to all that are in it. They may take a moment to end.
  void kill() const;

private:
  [[nodiscard]] bool write(const char* file, const char* text) const;

  std::string path_;
};

} // namespace paxtor::tools
