#include "tools/state/import/filter_process.hpp"

#include <array>
#include <cerrno>
#include <csignal>
#include <string_view>

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "net/transport/channel.hpp"
#include "tools/cli/before_leaving.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

namespace {

[[noreturn]] void throw_filter_errno(int code) {
  throw failure{"cannot run the filter: " + net::errno_text(code), exit_cannot_run};
}

/// A file in memory, and no pipe, so that the filter may read as little and as late as it likes.
net::channel filter_input_file(std::string_view content) {
  net::channel file{::memfd_create("paxtor-export", MFD_CLOEXEC)};
  if (file.fd() < 0)
    throw_filter_errno(errno);
  for (std::size_t done = 0; done < content.size();) {
    const auto written =
      ::pwrite(file.fd(), &content[done], content.size() - done, static_cast<off_t>(done));
    if (written < 0)
      throw_filter_errno(errno);
    done += static_cast<std::size_t>(written);
  }
  return file;
}

class filter_group {
public:
  filter_group(std::vector<std::string>& command, int input, int output) {
    std::vector<char*> argv(command.size() + 1);
    for (std::size_t i = 0; i < command.size(); ++i)
      argv[i] = command[i].data();
    posix_spawn_file_actions_t files{};
    posix_spawnattr_t attributes{};
    ::posix_spawn_file_actions_init(&files);
    ::posix_spawnattr_init(&attributes);
    int error = 0;
    for (const int code : {::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP),
                           ::posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO),
                           ::posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO)})
      error = error != 0 ? error : code;
    if (error == 0)
      error = ::posix_spawnp(&pid_, argv.front(), &files, &attributes, argv.data(), environ);
    ::posix_spawn_file_actions_destroy(&files);
    ::posix_spawnattr_destroy(&attributes);
    if (error != 0)
      throw_filter_errno(error);
  }

  ~filter_group() {
    kill();
    ::waitpid(pid_, nullptr, 0);
  }
  filter_group(const filter_group&) = delete;
  filter_group& operator=(const filter_group&) = delete;

  void kill() const {
    ::kill(pid_, SIGKILL);
    ::kill(-pid_, SIGKILL);
  }

  /// False: it still runs. THROWS: a `failure` if it has failed.
  [[nodiscard]] bool has_succeeded() const {
    // It is not reaped yet, so that no other process can get its id before `kill`.
    siginfo_t end{};
    ::waitid(P_PID, static_cast<id_t>(pid_), &end, WEXITED | WNOHANG | WNOWAIT);
    if (end.si_pid != 0 && end.si_status != 0)
      throw failure{(end.si_code == CLD_EXITED ? "the filter has exited with status "
                                               : "the filter was killed by signal ")
                      + std::to_string(end.si_status),
                    exit_failure};
    return end.si_pid != 0;
  }

private:
  pid_t pid_ = 0;
};

} // namespace

std::string run_filter(std::vector<std::string> command, const std::string& input,
                       std::chrono::milliseconds timeout) {
  constexpr int poll_ms = 5;
  // Indentation makes JSON several times as long.
  const auto max_bytes = (8 * input.size()) + (std::size_t{64} << 20U);
  const auto input_file = filter_input_file(input);
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0)
    throw_filter_errno(errno);
  const net::channel reading_end{ends[0]};
  const filter_group filter{command, input_file.fd(), net::channel{ends[1]}.fd()};
  const before_leaving on_signal{[&filter] { filter.kill(); }};
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  std::string output;
  std::vector<char> buffer(std::size_t{64} << 10U);
  // After the end of the output, the descriptor is negative, and `poll` only waits.
  for (pollfd source{reading_end.fd(), POLLIN, 0}; !filter.has_succeeded() || source.fd >= 0;) {
    if (std::chrono::steady_clock::now() >= deadline)
      throw failure{"the filter has not finished within the --filter-timeout of "
                      + duration_text(timeout),
                    exit_timed_out};
    if (::poll(&source, 1, poll_ms) <= 0)
      continue;
    const auto count = ::read(source.fd, buffer.data(), buffer.size());
    if (count < 0)
      throw_filter_errno(errno);
    if (count == 0)
      source.fd = -1;
    output.append(buffer.data(), static_cast<std::size_t>(count));
    if (output.size() > max_bytes)
      throw failure{"the filter has written more than " + show_size(max_bytes), exit_failure};
  }
  return output;
}

} // namespace paxtor::tools
