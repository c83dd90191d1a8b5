#pragma once

/// \file
/// A process whose end its guardian waits for, seen through a pidfd: no number that the kernel
/// could give to another process meanwhile.

#include <cstdint>
#include <string>

#include <sys/types.h>

namespace paxtor::guardian {

/// pidfd_open(2), whose header in glibc 2.36 is C only. -1 with errno. The descriptor is not
/// inherited by programs that this one runs.
[[nodiscard]] int open_pidfd(pid_t process);

/// The number in /proc of the process behind it, as long as nobody has reaped the process; else -1.
[[nodiscard]] long pid_behind(int pidfd);

void send_signal(int pidfd, int number);

/// A file of /proc, by a path that may be relative to `folder`. Empty if it cannot be read.
[[nodiscard]] std::string read_file_at(int folder, const std::string& path);

/// Whether a signal or a debugger has stopped the process.
[[nodiscard]] bool is_stopped(int pidfd);

/// False for a process that exits or writes a core dump, and if /proc does not tell.
[[nodiscard]] bool can_run(int pidfd);

/// A descriptor for `is_memory_gone`, of the calling process. -1: /proc does not offer one.
[[nodiscard]] int open_own_memory();

/// True if no thread uses that memory any more: the process has ended, or has called exec.
[[nodiscard]] bool is_memory_gone(int memory);

/// "killed by signal 9 (SIGKILL)", "exited with status 70". `status` is as wait(2) has it.
[[nodiscard]] std::string words_of_status(int status);

/// How the process behind `pidfd` ended, as words_of_status; or that it is not known how.
/// R9 reads this text at level 1: see host_end.hpp. A SIGKILL gets ", perhaps out of memory"
/// if the kernel has ended a process for that reason since `oom_kills` was `oom_kills_before`.
/// REQUIRES: the pidfd is readable (all threads of the process are gone).
[[nodiscard]] std::string how_it_ended(int pidfd, std::uint64_t oom_kills_before);

/// How many processes the kernel has ended for lack of memory; 0 if it does not say.
[[nodiscard]] std::uint64_t oom_kills();

} // namespace paxtor::guardian
