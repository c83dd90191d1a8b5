#pragma once

/// \file
/// The guardian as a process that this one has started.

#include <memory>
#include <string>
#include <vector>

#include <sys/types.h>

namespace paxtor::actors {

/// The file of a program that comes with this one: beside it, or in PATH. Empty: there is none.
[[nodiscard]] std::string find_program(const std::string& name);

/// The file to run: `wanted` if it is not empty, else paxtor-guardian beside this program, in PATH,
/// or where it was to be installed. Empty with `why`.
[[nodiscard]] std::string find_guardian(const std::string& wanted, std::string& why);

/// False with `why` if a guardian could not see this process end, or not outlive it.
[[nodiscard]] bool guardian_possible(std::string& why);

/// A running guardian. Owns its end of the socketpair, and nothing else: the process outlives this
/// object unless it is told `end`.
class guardian_child {
public:
  /// Spawned, not forked: this process has threads. The child gets its end of the socketpair, and
  /// no other descriptor, signal handler, argument or terminal of ours. Null with `why`.
  [[nodiscard]] static std::unique_ptr<guardian_child> start(const std::string& program,
                                                             std::string& why);
  ~guardian_child();
  guardian_child(const guardian_child&) = delete;
  guardian_child& operator=(const guardian_child&) = delete;

  /// That of the spawned process, until `has_forked`.
  [[nodiscard]] pid_t pid() const { return pid_; }
  /// `receive` has got the guardian's `fork_note`, so this process has no child of it any more.
  [[nodiscard]] bool has_forked() const { return has_forked_; }
  /// Readable when the guardian says something, or is gone.
  [[nodiscard]] int socket() const { return socket_; }

  /// One packet with descriptors. False: it is gone.
  bool send(const std::string& packet, const std::vector<int>& descriptors);
  /// One packet. False: it is gone. Empty: nothing now.
  bool receive(std::string& packet);

  /// Waits until it has ended, for a second; then ends it (SIGKILL). Reaps it. Says how it ended.
  std::string end();

private:
  guardian_child(pid_t pid, int pidfd, int socket) : pid_(pid), pidfd_(pidfd), socket_(socket) {}

  void follow_fork(pid_t guardian);

  pid_t pid_;
  int pidfd_;
  int socket_;
  bool has_forked_ = false;
};

} // namespace paxtor::actors
