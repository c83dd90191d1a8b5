#include "tools/lock_runner/guard_child.hpp"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actors/common/boot_clock.hpp"
#include "tools/cli/inherited.hpp"
#include "tools/lock_runner/guard.hpp"
#include "tools/lock_runner/kill_group.hpp"

namespace paxtor::tools {

namespace {

/// Between two looks at what does not end: what ends is told by SIGCHLD.
constexpr int shortest_pause_ms = 2;
constexpr int longest_pause_ms = 1000;
/// So often nothing is seen below us while something lives, before that is said.
constexpr int looks_in_vain = 8;
/// So often what was killed with its control group may be seen: 62 ms, less than any margin.
constexpr int looks_at_dying = 5;
constexpr int look_at_holder_ms = 50;
/// A wait stands still while the machine sleeps, and the deadline does not.
constexpr int look_at_clock_ms = 100;

/// Empty: these variables, each ended by a NUL, name no state file.
std::filesystem::path state_directory_in(const std::string& variables) {
  const auto at = ('\0' + variables).find('\0' + std::string{state_variable});
  if (at == std::string::npos)
    return {};
  return std::filesystem::path{variables.c_str() + at + state_variable.size()}.parent_path();
}

class guard_process {
public:
  guard_process(std::vector<std::string> command, guard_ends ends, const descendants& below)
      : command_(std::move(command)), ends_(ends), below_(below), holder_group_(getpgrp()) {}

  int run();

private:
  void hear();
  void take(const guard_order& order, const std::string& text);
  void start(const std::string& variables, bool share_group);
  [[noreturn]] void become_command(const std::string& variables, bool share_group, int errors);
  void started();
  /// Collects the dead. False: no descendant is left.
  bool reap();
  void stopped(int signal);
  /// The holder, if it was stopped along with its command: it would lose the lock.
  void wake_holder();
  [[nodiscard]] bool overdue() const { return deadline_.count() != 0 && boot_now() >= deadline_; }
  void signal_group(int number);
  void kill_everything();
  /// G6: moves guards and guardians out of the command's control group.
  void evict_helpers() const;
  void name(guard_event::kind what, const std::vector<process_facts>& refused);
  void tell(guard_event::kind what, std::int64_t value = 0, const std::array<char, 16>& name = {});
  [[nodiscard]] int patience() const;

  std::vector<std::string> command_;
  guard_ends ends_;
  const descendants& below_;
  pid_t holder_group_;
  order_reader orders_;
  pid_t self_ = getpid();
  pid_t pid_ = -1;
  pid_t group_ = -1;      ///< the command's
  int starting_ = -1;     ///< where a command says that it cannot be run; closes when it runs
  bool reaped_ = false;   ///< its number may be another process's
  boot_time deadline_{0}; ///< 0: none
  bool open_ = true;
  bool killed_ = false;
  bool failed_ = false; ///< the command could not be started
  int pause_ms_ = shortest_pause_ms;
  int in_vain_ = 0;
  int kills_ = 0;
  int looks_at_holder_ = 0;
  kill_group members_; ///< the command and all that it starts, if there can be one
  std::vector<std::pair<guard_event::kind, pid_t>> named_;
  std::filesystem::path state_directory_;
};

int guard_process::run() {
  // Terminal signals and group kills are for the command: the guard stands in a group of its own
  // and lets none of them end it.
  setpgid(0, 0);
  prctl(PR_SET_NAME, "paxtor-guard");
  // G1: at its deadline it has to run, however many want to. Without CAP_SYS_NICE, or a limit that
  // allows it, this is refused. What it starts runs as usual.
  const sched_param before_others{.sched_priority = 1};
  if (sched_getscheduler(0) == SCHED_OTHER)
    (void)sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &before_others);
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, nullptr);
  for (;;) {
    pollfd ready[3] = {
      {open_ ? ends_.in : -1, POLLIN, 0}, {ends_.signals, POLLIN, 0}, {starting_, POLLIN, 0}};
    poll(ready, 3, patience());
    signalfd_siginfo info;
    while (read(ends_.signals, &info, sizeof info) == static_cast<ssize_t>(sizeof info))
      pause_ms_ = shortest_pause_ms;
    if (ready[2].revents != 0)
      started();
    if (ready[0].revents != 0)
      hear();
    // G2: again and again, until none that it started is left.
    if (killed_ || overdue())
      kill_everything();
    if (looks_at_holder_ > 0)
      wake_holder();
    const bool alive = reap() && !(reaped_ && below_.only_guardians_left());
    if (!alive && (pid_ > 0 || !open_ || failed_ || killed_)) {
      // G5: before the event, at which the holder may end.
      const char yes = 1;
      while (write(ends_.gone, &yes, 1) < 0 && errno == EINTR)
        ;
      tell(guard_event::kind::all_gone, killed_ ? 1 : 0);
      // Only an empty control group can be removed.
      evict_helpers();
      // G7: nobody saves the state of a command that was killed.
      if (std::error_code ignored; (killed_ || !open_) && !state_directory_.empty())
        std::filesystem::remove_all(state_directory_, ignored);
      return 0;
    }
  }
}

int guard_process::patience() const {
  if (killed_)
    return pause_ms_;
  const auto longest = looks_at_holder_ > 0 ? look_at_holder_ms : look_at_clock_ms;
  if (deadline_.count() == 0)
    return looks_at_holder_ > 0 ? longest : -1;
  const auto left =
    std::chrono::ceil<std::chrono::milliseconds>(actors::timeout_before(deadline_ - boot_now()));
  return static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, longest));
}

void guard_process::hear() {
  char bytes[8192];
  const auto n = read(ends_.in, bytes, sizeof bytes);
  if (n < 0 && (errno == EINTR || errno == EAGAIN))
    return;
  if (n <= 0) {
    // G1: the holder is gone.
    open_ = false;
    if (pid_ > 0)
      kill_everything();
    return;
  }
  orders_.add({bytes, static_cast<std::size_t>(n)});
  guard_order order{};
  std::string text;
  for (;;) {
    switch (orders_.next(order, text)) {
      case order_reader::outcome::none:
        return;
      case order_reader::outcome::order:
        take(order, text);
        break;
      case order_reader::outcome::no_order:
        // G1: the deadlines and kills that would follow cannot be told from it any more.
        open_ = false;
        kill_everything();
        tell(guard_event::kind::confused);
        return;
    }
  }
}

void guard_process::take(const guard_order& order, const std::string& text) {
  switch (order.what) {
    case 'R':
      start(text, order.value != 0);
      break;
    case 'L':
      deadline_ = boot_time{order.value};
      break;
    case 'S':
      signal_group(static_cast<int>(order.value));
      break;
    default:
      kill_everything();
      break;
  }
}

void guard_process::start(const std::string& variables, bool share_group) {
  if (pid_ > 0 || failed_ || killed_)
    return;
  state_directory_ = state_directory_in(variables);
  // A later deadline may be told in the same breath.
  if (overdue())
    return kill_everything();
  int errors[2] = {-1, -1};
  const bool piped = pipe2(errors, O_CLOEXEC | O_NONBLOCK) == 0;
  pid_ = piped ? fork() : -1;
  if (pid_ == 0)
    become_command(variables, share_group, errors[1]);
  if (pid_ < 0) {
    tell(guard_event::kind::not_started, errno);
    failed_ = true;
    if (piped)
      close(errors[0]);
  } else {
    starting_ = errors[0];
  }
  if (piped)
    close(errors[1]);
}

void guard_process::started() {
  int problem = 0;
  const auto got = read(starting_, &problem, sizeof problem);
  // Stopped before it runs.
  if (got < 0 && (errno == EAGAIN || errno == EINTR))
    return;
  if (got != static_cast<ssize_t>(sizeof problem))
    problem = 0;
  close(std::exchange(starting_, -1));
  if (problem != 0) {
    tell(guard_event::kind::not_started, problem);
    pid_ = -1;
    failed_ = true;
    return;
  }
  group_ = getpgid(pid_);
  tell(guard_event::kind::started, pid_);
}

void guard_process::become_command(const std::string& variables, bool share_group, int errors) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != self_)
    _exit(126);
  // With a terminal as nice(1) has it: the shell sees one job, whose members may be other programs
  // of a pipeline, too.
  if (!share_group || setpgid(0, holder_group_) != 0)
    setpgid(0, 0);
  members_.enter();
  inherited::at_start().restore();
  for (std::size_t at = 0; at < variables.size();) {
    const char* variable = variables.c_str() + at;
    at += std::strlen(variable) + 1;
    putenv(const_cast<char*>(variable));
  }
  std::vector<char*> argv;
  for (auto& word : command_)
    argv.push_back(word.data());
  argv.push_back(nullptr);
  execvp(argv.front(), argv.data());
  const int problem = errno;
  if (write(errors, &problem, sizeof problem) < 0)
    _exit(126);
  _exit(127);
}

bool guard_process::reap() {
  for (;;) {
    int status = 0;
    const auto pid = waitpid(-1, &status, WNOHANG | WUNTRACED);
    if (pid < 0 && errno == EINTR)
      continue;
    if (pid < 0)
      return false;
    if (pid == 0)
      return true;
    if (pid != pid_)
      continue;
    if (starting_ >= 0)
      started();
    if (WIFSTOPPED(status)) {
      stopped(WSTOPSIG(status));
    } else {
      reaped_ = true;
      if (!failed_)
        tell(guard_event::kind::ended, status);
    }
  }
}

void guard_process::stopped(int signal) {
  // Ctrl-Z: the program cannot stop with its command, it would lose the lock; and a command that
  // sleeps on a lock keeps everybody waiting. So it goes on.
  if (signal == SIGTSTP)
    signal_group(SIGCONT);
  // Some programs stop their whole group, and nobody can block that.
  if (signal == SIGSTOP && getpgid(pid_) == holder_group_)
    looks_at_holder_ = 20;
  tell(guard_event::kind::suspended, signal);
}

void guard_process::wake_holder() {
  --looks_at_holder_;
  const auto holder = below_.look(getppid());
  // It lets the command go on, too.
  if (open_ && holder && holder->stopped)
    kill(holder->pid, SIGCONT);
}

void guard_process::signal_group(int number) {
  if (pid_ <= 0 || killed_)
    return;
  // It may have gone into a group of its own, as timeout and setsid do.
  if (!reaped_)
    group_ = getpgid(pid_);
  if (starting_ >= 0) {
    // As if it had come a moment later; nothing else waits meanwhile.
    kill(pid_, number);
    return;
  }
  // What the command has left behind holds the lock, whatever groups it is in (0: all).
  const bool ends = number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGTERM;
  const auto group = reaped_ && ends ? 0 : group_;
  // I110: as long as the command is not reaped, no other group can have its number.
  const bool own = group_ == pid_ && !reaped_;
  if (own)
    kill(-pid_, number);
  const auto seen = below_.send(own ? 0 : number, group);
  if (own)
    kill(-pid_, SIGCONT);
  else if (number != SIGCONT)
    below_.send(SIGCONT, group);
  if (seen)
    name(guard_event::kind::deaf, seen->refused);
}

void guard_process::kill_everything() {
  pause_ms_ = killed_ ? std::min(pause_ms_ * 2, longest_pause_ms) : shortest_pause_ms;
  killed_ = true;
  // At once for all of a group that may be many, if it is the command's own (I110).
  if (pid_ > 0 && !reaped_) {
    kill(pid_, SIGKILL);
    if (group_ == pid_)
      kill(-pid_, SIGKILL);
  }
  evict_helpers();
  members_.kill();
  const auto seen = below_.send(SIGKILL);
  if (!seen)
    return;
  if (!members_.made() || ++kills_ > looks_at_dying)
    name(guard_event::kind::refused, seen->refused);
  in_vain_ = seen->children.empty() ? in_vain_ + 1 : 0;
  // /proc is mounted with hidepid: it hides other users' processes.
  if (in_vain_ == looks_in_vain)
    name(guard_event::kind::refused, {process_facts{}});
}

void guard_process::evict_helpers() const {
  for (const auto pid : members_.processes())
    if (const auto facts = below_.look(pid); facts && facts->helper != helper_kind::none)
      members_.evict(pid);
}

void guard_process::name(guard_event::kind what, const std::vector<process_facts>& refused) {
  for (const auto& one : refused) {
    const std::pair told{what, one.pid};
    if (std::find(named_.begin(), named_.end(), told) != named_.end())
      continue;
    named_.push_back(told);
    tell(what, one.pid, one.name);
  }
}

void guard_process::tell(guard_event::kind what, std::int64_t value,
                         const std::array<char, 16>& name) {
  const guard_event event{what, value, name};
  // Shorter than PIPE_BUF: whole or not at all. Nobody reads: the holder is gone, or frozen with
  // more unread than anybody wants to know.
  while (write(ends_.out, &event, sizeof event) < 0 && errno == EINTR)
    ;
}

} // namespace

order_reader::outcome order_reader::next(guard_order& order, std::string& text) {
  if (held_.size() < sizeof order)
    return outcome::none;
  std::memcpy(&order, held_.data(), sizeof order);
  const bool zeros = order.unused[0] == 0 && order.unused[1] == 0 && order.unused[2] == 0;
  const bool plain = order.length == 0;
  const auto bounds = [&order](std::int64_t least, std::int64_t most) {
    return order.value >= least && order.value <= most;
  };
  const bool known = order.what == 'R'   ? order.length <= max_order_text && bounds(0, 1)
                     : order.what == 'L' ? plain && order.value > 0
                     : order.what == 'S' ? plain && bounds(1, NSIG - 1)
                     : order.what == 'K' ? plain && order.value == 0
                                         : false;
  if (!zeros || !known)
    return outcome::no_order;
  if (held_.size() < sizeof order + order.length)
    return outcome::none;
  text = held_.substr(sizeof order, order.length);
  // putenv and the walk over the variables need the last NUL.
  if (!text.empty() && text.back() != '\0')
    return outcome::no_order;
  held_.erase(0, sizeof order + order.length);
  return outcome::order;
}

int guard_main(std::vector<std::string> command, guard_ends ends,
               const descendants& below) noexcept {
  return guard_process{std::move(command), ends, below}.run();
}

} // namespace paxtor::tools
