#include "net/guardian/ward.hpp"

#include <array>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <optional>
#include <string_view>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "net/transport/channel.hpp"

namespace paxtor::guardian {

namespace {

/// linux/pidfd.h of kernels from 6.15 on: what of the process is known once it has been reaped.
struct pidfd_info_v1 {
  std::uint64_t mask;
  std::uint64_t cgroupid;
  std::uint32_t pid, tgid, ppid, ruid, rgid, euid, egid, suid, sgid, fsuid, fsgid;
  std::int32_t exit_code;
};
static_assert(sizeof(pidfd_info_v1) == 64);
constexpr std::uint64_t info_exit = 1U << 3;
constexpr unsigned long get_info = _IOWR(0xFF, 11, pidfd_info_v1);

std::string read_file(const std::string& path) {
  return read_file_at(AT_FDCWD, path);
}

std::string status_text_of(int pidfd) {
  return read_file("/proc/" + std::to_string(pid_behind(pidfd)) + "/status");
}

/// The last field of /proc/PID/stat of a process that waits to be reaped.
std::optional<int> status_of_zombie(int pidfd) {
  const auto pid = pid_behind(pidfd);
  if (pid <= 0)
    return std::nullopt;
  const auto stat = read_file("/proc/" + std::to_string(pid) + "/stat");
  // Not reaped up to here: then the number was still this process's while it was read.
  if (pid_behind(pidfd) != pid)
    return std::nullopt;
  const auto name_end = stat.rfind(')');
  const auto last = stat.find_last_of(" ", stat.find_last_not_of(" \n"));
  if (name_end == std::string::npos || last == std::string::npos || last < name_end
      || stat.compare(name_end, 3, ") Z") != 0)
    return std::nullopt;
  return std::atoi(stat.c_str() + last + 1);
}

std::optional<int> status_of_reaped(int pidfd) {
  pidfd_info_v1 info{};
  info.mask = info_exit;
  if (::ioctl(pidfd, get_info, &info) != 0 || (info.mask & info_exit) == 0)
    return std::nullopt;
  return info.exit_code;
}

} // namespace

int open_pidfd(pid_t process) {
  return static_cast<int>(::syscall(SYS_pidfd_open, process, 0));
}

long pid_behind(int pidfd) {
  const auto text = read_file("/proc/self/fdinfo/" + std::to_string(pidfd));
  const auto at = text.find("Pid:");
  return at == std::string::npos ? -1 : std::strtol(text.c_str() + at + 4, nullptr, 10);
}

void send_signal(int pidfd, int number) {
  ::syscall(SYS_pidfd_send_signal, pidfd, number, nullptr, 0);
}

std::string read_file_at(int folder, const std::string& path) {
  const net::channel file{::openat(folder, path.c_str(), O_RDONLY | O_CLOEXEC)};
  std::string text;
  std::array<char, 4096> part{};
  for (ssize_t got = 0; (got = ::read(file.fd(), part.data(), part.size())) > 0;)
    text.append(part.data(), static_cast<std::size_t>(got));
  return text;
}

bool can_run(int pidfd) {
  // The line is missing once the process has given up its memory.
  return status_text_of(pidfd).find("\nCoreDumping:\t0") != std::string::npos;
}

bool is_stopped(int pidfd) {
  const auto status = status_text_of(pidfd);
  return status.find("\nState:\tT") != std::string::npos
         || status.find("\nState:\tt") != std::string::npos;
}

int open_own_memory() {
  // The file keeps to the memory that the process had when it was opened.
  net::channel maps{::open("/proc/self/maps", O_RDONLY | O_CLOEXEC)};
  return maps.fd() < 0 || is_memory_gone(maps.fd()) ? -1 : maps.release();
}

bool is_memory_gone(int memory) {
  char byte = 0;
  return ::lseek(memory, 0, SEEK_SET) == 0 && ::read(memory, &byte, 1) == 0;
}

std::string words_of_status(int status) {
  if (WIFEXITED(status))
    return "exited with status " + std::to_string(WEXITSTATUS(status));
  const auto number = WTERMSIG(status);
  const char* name = ::sigabbrev_np(number);
  return "killed by signal " + std::to_string(number)
         + (name != nullptr ? " (SIG" + std::string{name} + ")" : "");
}

std::string how_it_ended(int pidfd, std::uint64_t oom_kills_before) {
  auto status = status_of_zombie(pidfd);
  if (!status)
    status = status_of_reaped(pidfd);
  if (!status)
    return "the process has ended; its exit status is unknown";
  const bool killed = WIFSIGNALED(*status) && WTERMSIG(*status) == SIGKILL;
  return words_of_status(*status)
         + (killed && oom_kills() > oom_kills_before ? ", perhaps out of memory" : "");
}

std::uint64_t oom_kills() {
  std::ifstream counters{"/proc/vmstat"};
  counters.imbue(std::locale::classic());
  std::string name;
  for (std::uint64_t value = 0; counters >> name >> value;)
    if (name == "oom_kill")
      return value;
  return 0;
}

} // namespace paxtor::guardian
