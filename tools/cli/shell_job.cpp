#include "tools/cli/shell_job.hpp"

#include <array>
#include <csignal>

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace paxtor::tools {

namespace {

/// SIGRTMAX from the init ends it. That is the last of all pending signals to be taken.
[[noreturn]] void relay_job_signals(pid_t init) {
  ::prctl(PR_SET_NAME, "paxtor-relay");
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  sigset_t all;
  sigfillset(&all);
  while (::getppid() == init) {
    siginfo_t info{};
    const int number = ::sigwaitinfo(&all, &info);
    if (number == SIGRTMAX && info.si_pid == init)
      break;
    if (number > 0)
      ::kill(init, number);
  }
  ::_exit(0);
}

void move_to_new_group() {
  if (::getpgrp() != ::getpid()) {
    ::setpgid(0, 0);
    return;
  }
  // The leader of a group cannot found another, so a child does that.
  const auto founder = ::fork();
  if (founder == 0)
    ::_exit(0);
  if (founder < 0)
    return;
  ::setpgid(founder, founder);
  ::setpgid(0, founder);
  ::waitpid(founder, nullptr, 0);
}

/// Returns true when this process is continued. False: the kernel has refused to stop it, because
/// its shell is gone.
bool stop_until_continued(int number) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  ::kill(::getpid(), number);
  ::sigprocmask(SIG_UNBLOCK, &set, nullptr);
  ::sigprocmask(SIG_BLOCK, &set, nullptr);
  ::sigpending(&set);
  return sigismember(&set, SIGCONT) == 1;
}

} // namespace

shell_job::shell_job() : group_(::getpgrp()) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0)
    return;
  lifeline_ = net::channel{ends[0]};
  const net::channel relays_end{ends[1]};
  const auto init = ::getpid();
  relay_ = ::fork();
  if (relay_ == 0)
    relay_job_signals(init);
  if (relay_ < 0)
    return;
  ::fcntl(lifeline_.fd(), F_SETOWN, init);
  ::fcntl(lifeline_.fd(), F_SETSIG, SIGCONT);
  ::fcntl(lifeline_.fd(), F_SETFL, O_ASYNC);
  move_to_new_group();
}

bool shell_job::contains(pid_t process) const {
  return ::getpgid(process) == group_;
}

void shell_job::follow_stop(int number) const {
  if (group_ == 0)
    return;
  const bool has_shell = group_ != ::getsid(0);
  // A script has stopped with its group.
  if (has_shell && contains(::getppid()))
    return;
  const bool has_stopped = has_shell && stop_until_continued(number == SIGSTOP ? SIGTSTP : number);
  // Nobody could undo this Ctrl-Z. After SIGTTIN or SIGTTOU the program would only stop again.
  if (!has_stopped && number == SIGTSTP)
    ::kill(-group_, SIGCONT);
}

void shell_job::end_relay() const {
  if (relay_ < 0)
    return;
  ::fcntl(lifeline_.fd(), F_SETFL, 0);
  // A relay that has died is reaped already, and its id may be another process's.
  if (::waitpid(relay_, nullptr, WNOHANG) != 0)
    return;
  ::kill(relay_, SIGRTMAX);
  ::kill(relay_, SIGCONT); // It may be stopped.
  ::waitpid(relay_, nullptr, 0);
}

} // namespace paxtor::tools
