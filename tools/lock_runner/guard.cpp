#include "tools/lock_runner/guard.hpp"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <set>

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actors/common/boot_clock.hpp"
#include "tools/cli/inherited.hpp"
#include "tools/lock_runner/guard_child.hpp"

namespace paxtor::tools {

namespace {

/// How often a guard that may have been stopped is looked at.
constexpr std::chrono::milliseconds look_at_guard_every{50};

void never_block(int fd) {
  fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK);
}

} // namespace

boot_time boot_now() {
  return boot_time{actors::boot_ns()};
}

bool guard::only_daemons_left(pid_t command) const {
  const auto seen = below_.send(0);
  if (!seen)
    return false;
  // This process may have inherited other children. A parent comes before its children.
  std::set<pid_t> guarded{pid_};
  bool has_daemon = false;
  for (const auto& process : seen->others) {
    if (!guarded.contains(process.parent))
      continue;
    guarded.insert(process.pid);
    if (process.ended)
      continue;
    // The command began in our session, and may have opened one of its own.
    const auto session = getsid(process.pid);
    if (session < 0 || session == getsid(0) || session == command)
      return false;
    has_daemon = true;
  }
  return has_daemon;
}

bool guard::start(std::vector<std::string> command, std::string& why) {
  // The command gets what this process was started with, and descriptors 0 to 2 are none of ours.
  (void)inherited::at_start();
  int to_guard[2] = {-1, -1};
  int from_guard[2] = {-1, -1};
  int gone[2] = {-1, -1};
  if (pipe2(to_guard, O_CLOEXEC) != 0 || pipe2(from_guard, O_CLOEXEC) != 0
      || pipe2(gone, O_CLOEXEC) != 0) {
    why = std::string{"cannot create a pipe: "} + std::strerror(errno);
    return false;
  }
  sigset_t child;
  sigemptyset(&child);
  sigaddset(&child, SIGCHLD);
  // Made here, where it can still be said that there is none left. Who reads it gets its own
  // signals.
  const int signals = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
  if (signals < 0) {
    why = std::string{"cannot create a signal descriptor: "} + std::strerror(errno);
    return false;
  }
  for (const int fd : {to_guard[0], to_guard[1], from_guard[1]})
    never_block(fd);
  // Of a shell that has become this program. To find none takes long.
  if (siginfo_t any{}; waitid(P_ALL, 0, &any, WEXITED | WNOHANG | WNOWAIT) == 0)
    if (const auto seen = below_.send(0))
      before_ = seen->children;
  // G4: if the guard dies, its orphans come to this process.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  pid_ = fork();
  if (pid_ < 0) {
    why = std::string{"cannot fork: "} + std::strerror(errno);
    return false;
  }
  if (pid_ == 0) {
    close(to_guard[1]);
    close(from_guard[0]);
    close(gone[0]);
    _exit(guard_main(std::move(command), {to_guard[0], from_guard[1], gone[1], signals}, below_));
  }
  close(signals);
  close(to_guard[0]);
  close(from_guard[1]);
  close(gone[1]);
  in_ = from_guard[0];
  out_ = to_guard[1];
  gone_ = gone[0];
  return true;
}

guard::~guard() {
  if (gone_ >= 0)
    close(gone_);
  if (pid_ < 0)
    return;
  unsent_.clear();
  close(out_);
  while (next(std::chrono::hours{1}))
    ;
  close(in_);
}

void guard::send(char what, std::int64_t value, const std::string& text) {
  const guard_order order{what, {}, static_cast<std::uint32_t>(text.size()), value};
  unsent_.append(reinterpret_cast<const char*>(&order), sizeof order);
  unsent_ += text;
  flush();
}

void guard::flush() {
  // SIGPIPE is blocked or ignored by the holder; a guard that is gone shows at in_.
  while (!unsent_.empty()) {
    const auto n = write(out_, unsent_.data(), unsent_.size());
    if (n < 0 && errno == EINTR)
      continue;
    if (n <= 0)
      return;
    unsent_.erase(0, static_cast<std::size_t>(n));
  }
}

void guard::run(const std::vector<std::string>& variables, bool share_group) {
  std::string text;
  for (const auto& variable : variables)
    text += variable + '\0';
  send('R', share_group ? 1 : 0, text);
}

bool guard::keep_until(boot_time deadline) {
  // A later deadline that waits behind others would be told again and again.
  if (!unsent_.empty())
    return false;
  send('L', deadline.count());
  return true;
}

void guard::signal(int number) {
  send('S', number);
}

void guard::kill_all() {
  send('K', 0);
}

void guard::continue_guard(bool wait) {
  int status = 0;
  const auto seen = reaped_ ? 0 : waitpid(pid_, &status, (wait ? 0 : WNOHANG) | WUNTRACED);
  if (seen == pid_ && WIFSTOPPED(status))
    kill(pid_, SIGCONT);
  else if (seen == pid_ || (seen < 0 && errno == ECHILD))
    reaped_ = true;
}

guard_event guard::guard_lost() {
  if (spared_)
    before_.push_back(spared_());
  const auto left = below_.kill_all(before_);
  pid_ = -1;
  if (left.empty())
    return guard_event{guard_event::kind::lost, 0};
  return guard_event{guard_event::kind::lost, left.front().pid, left.front().name};
}

std::optional<guard_event> guard::next(std::chrono::milliseconds patience) {
  if (pid_ < 0)
    return std::nullopt;
  const auto start = boot_now();
  for (;;) {
    continue_guard();
    flush();
    const auto left =
      std::chrono::ceil<std::chrono::milliseconds>(start + boot_time{patience} - boot_now());
    const auto slice = std::clamp(left, std::chrono::milliseconds{0}, look_at_guard_every);
    pollfd ready{in_, POLLIN, 0};
    const auto n = poll(&ready, 1, static_cast<int>(slice.count()));
    if (n > 0)
      break;
    if (left <= look_at_guard_every && n == 0)
      return std::nullopt;
  }
  guard_event event{};
  const auto got = read(in_, &event, sizeof event);
  // G4: killed from outside. What it guarded is ours now.
  if (got != static_cast<ssize_t>(sizeof event))
    return guard_lost();
  if (event.what == guard_event::kind::all_gone) {
    while (!reaped_)
      continue_guard(true);
    pid_ = -1;
  }
  return event;
}

} // namespace paxtor::tools
