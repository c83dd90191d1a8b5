#include "actors/guardian/guardian_program.hpp"

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <paxtor/config.hpp>

#include "net/guardian/orders.hpp"
#include "net/guardian/ward.hpp"
#include "net/transport/descriptors.hpp"

namespace paxtor::actors {

namespace {

constexpr const char* program_name = "paxtor-guardian";
constexpr int end_timeout_ms = 1000;
/// Where Paxtor was installed.
std::atomic<const char*> program_folder{PAXTOR_BINDIR};

bool can_run(const std::filesystem::path& file) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(file, ignored) && ::access(file.c_str(), X_OK) == 0;
}

/// What posix_spawn is told; freed at the end.
struct spawn_plan {
  spawn_plan() {
    ::posix_spawn_file_actions_init(&files);
    ::posix_spawnattr_init(&attributes);
  }
  ~spawn_plan() {
    ::posix_spawn_file_actions_destroy(&files);
    ::posix_spawnattr_destroy(&attributes);
  }
  spawn_plan(const spawn_plan&) = delete;
  spawn_plan& operator=(const spawn_plan&) = delete;

  /// Returns 0 or an errno.
  int arrange(int socket) {
    sigset_t all;
    sigset_t handled;
    sigfillset(&all);
    sigfillset(&handled);
    // Blocked until it has decided which to take: a Ctrl-C, or a service manager that stops all
    // processes of a service, must not end it before its ward.
    const std::array<int, 9> steps{
      ::posix_spawnattr_setsigmask(&attributes, &all),
      ::posix_spawnattr_setsigdefault(&attributes, &handled),
      ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF
                                                | POSIX_SPAWN_SETSID),
      ::posix_spawn_file_actions_adddup2(&files, socket, guardian::order_fd),
      ::posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0),
      ::posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0),
      ::posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0),
      ::posix_spawn_file_actions_addclosefrom_np(&files, guardian::order_fd + 1),
      0};
    for (const auto problem : steps)
      if (problem != 0)
        return problem;
    return 0;
  }

  posix_spawn_file_actions_t files{};
  posix_spawnattr_t attributes{};
};

} // namespace

std::string find_program(const std::string& name) {
  namespace fs = std::filesystem;
  std::vector<fs::path> folders;
  std::error_code failed;
  if (const auto self = fs::read_symlink("/proc/self/exe", failed); !failed)
    folders.push_back(self.parent_path());
  std::string path = std::getenv("PATH") != nullptr ? std::getenv("PATH") : "";
  for (std::size_t at = 0; at < path.size();) {
    const auto end = std::min(path.find(':', at), path.size());
    folders.emplace_back(path.substr(at, end - at));
    at = end + 1;
  }
  for (const auto& folder : folders)
    // A relative folder of PATH depends on where the program was started.
    if (folder.is_absolute() && can_run(folder / name))
      return (folder / name).string();
  return {};
}

std::string find_guardian(const std::string& wanted, std::string& why) {
  if (!wanted.empty()) {
    if (can_run(wanted))
      return std::filesystem::absolute(wanted).string();
    why = "'" + wanted + "' is not an executable program: correct paxtor.guardian-program";
    return {};
  }
  auto found = find_program(program_name);
  const std::string folder = program_folder.load();
  const auto installed = std::filesystem::path{folder} / program_name;
  if (found.empty() && can_run(installed))
    found = installed.string();
  if (found.empty())
    why = std::string{"no "} + program_name + " next to this program, in PATH or in " + folder
          + ": install it, or set paxtor.guardian-program";
  return found;
}

bool guardian_possible(std::string& why) {
  if (::getpid() == 1) {
    why = "this process is PID 1 of its PID namespace, so the kernel would kill a guardian "
          "together with it: start it with 'paxtor run -- PROGRAM'";
    return false;
  }
  const auto fd = guardian::open_pidfd(::getpid());
  if (fd < 0) {
    why = std::string{"no pidfd_open ("} + std::strerror(errno)
          + "): it needs Linux 5.3, and a sandbox that allows it";
    return false;
  }
  ::close(fd);
  return true;
}

std::unique_ptr<guardian_child> guardian_child::start(const std::string& program,
                                                      std::string& why) {
  int ends[2] = {-1, -1};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
    why = std::string{"cannot create a socket pair: "} + std::strerror(errno);
    return nullptr;
  }
  for (auto& end : ends)
    end = net::above_standard(end);
  spawn_plan plan;
  auto problem = plan.arrange(ends[1]);
  pid_t pid = -1;
  if (problem == 0) {
    std::string name = program;
    std::string word = "guard"; // so that `paxtor` itself can be given as the program
    std::array<char*, 3> argv{name.data(), word.data(), nullptr};
    problem =
      ::posix_spawn(&pid, program.c_str(), &plan.files, &plan.attributes, argv.data(), environ);
  }
  ::close(ends[1]);
  if (problem != 0) {
    ::close(ends[0]);
    why = "cannot start " + program + ": " + std::strerror(problem);
    return nullptr;
  }
  const auto pidfd = guardian::open_pidfd(pid);
  return std::unique_ptr<guardian_child>{new guardian_child{pid, pidfd, ends[0]}};
}

guardian_child::~guardian_child() {
  ::close(socket_);
  if (pidfd_ >= 0)
    ::close(pidfd_);
}

bool guardian_child::send(const std::string& packet, const std::vector<int>& descriptors) {
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int) * guardian::max_descriptors)> control{};
  iovec part{const_cast<char*>(packet.data()), packet.size()};
  msghdr message{};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  if (!descriptors.empty()) {
    const auto bytes = sizeof(int) * descriptors.size();
    message.msg_control = control.data();
    message.msg_controllen = CMSG_SPACE(bytes);
    auto* head = CMSG_FIRSTHDR(&message);
    head->cmsg_level = SOL_SOCKET;
    head->cmsg_type = SCM_RIGHTS;
    head->cmsg_len = CMSG_LEN(bytes);
    std::memcpy(CMSG_DATA(head), descriptors.data(), bytes);
  }
  return ::sendmsg(socket_, &message, MSG_NOSIGNAL | MSG_DONTWAIT) >= 0;
}

bool guardian_child::receive(std::string& packet) {
  packet.resize(guardian::max_packet);
  const auto size = ::recv(socket_, packet.data(), packet.size(), MSG_DONTWAIT);
  packet.resize(size > 0 ? static_cast<std::size_t>(size) : 0);
  if (guardian::fork_note note; !has_forked_ && packet.size() == sizeof(note)) {
    std::memcpy(&note, packet.data(), sizeof(note));
    if (note.mark == guardian::fork_note{}.mark) {
      packet.clear();
      follow_fork(static_cast<pid_t>(note.pid));
    }
  }
  // ECONNRESET comes once, before the last packets of a guardian that has not read all orders.
  return size > 0 || (size < 0 && (errno == EAGAIN || errno == EINTR || errno == ECONNRESET));
}

void guardian_child::follow_fork(pid_t guardian) {
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
  ::close(pidfd_);
  has_forked_ = true;
  pid_ = guardian;
  pidfd_ = guardian::open_pidfd(guardian);
  // If it has ended already, its number may be another process's by now.
  if (pollfd hung_up{socket_, 0, 0}; ::poll(&hung_up, 1, 0) != 0)
    ::close(std::exchange(pidfd_, -1));
}

std::string guardian_child::end() {
  pollfd note{socket_, POLLIN, 0};
  std::string ignored;
  while (!has_forked_ && ::poll(&note, 1, end_timeout_ms) == 1 && receive(ignored)) {
  }
  pollfd ended{pidfd_, POLLIN, 0};
  if (pidfd_ >= 0 && ::poll(&ended, 1, end_timeout_ms) == 0) {
    guardian::send_signal(pidfd_, SIGKILL);
    ::poll(&ended, 1, end_timeout_ms);
  }
  siginfo_t info{};
  if (has_forked_) {
    if (pidfd_ < 0)
      return "ended";
    auto how = guardian::how_it_ended(pidfd_, guardian::oom_kills());
    // It comes back to a process that is a subreaper.
    ::waitid(P_PIDFD, static_cast<id_t>(pidfd_), &info, WEXITED | WNOHANG);
    return how;
  }
  // There was no descriptor left for one: nothing tells when it ends by itself.
  if (pidfd_ < 0)
    ::kill(pid_, SIGKILL);
  // A program that waits for any child, or ignores SIGCHLD, may have reaped it: ECHILD.
  while (::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED) != 0)
    if (errno != EINTR)
      return "ended";
  const auto status = info.si_code == CLD_EXITED ? (info.si_status & 0xff) << 8 : info.si_status;
  return guardian::words_of_status(status);
}

} // namespace paxtor::actors

namespace paxtor::detail {

bool set_program_folder(const char* folder) {
  actors::program_folder = folder;
  return true;
}

} // namespace paxtor::detail
