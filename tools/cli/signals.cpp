#include "tools/cli/signals.hpp"

#include <cstdint>
#include <utility>

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "tools/cli/exit_status.hpp"
#include "tools/cli/inherited.hpp"

namespace paxtor::tools {

signals::signals(bool holds_lock) {
  sigset_t wanted;
  sigemptyset(&wanted);
  for (int number : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2}) {
    // A signal that is blocked arrives here even if it is ignored.
    if (!inherited::at_start().ignored(number))
      sigaddset(&wanted, number);
  }
  if (holds_lock) {
    sigaddset(&wanted, SIGCONT);
    sigaddset(&wanted, SIGTSTP);
  }
  fd_ = signalfd(-1, &wanted, SFD_CLOEXEC | SFD_NONBLOCK);
  sigaddset(&wanted, SIGPIPE);
  sigaddset(&wanted, SIGTTOU);
  if (holds_lock)
    sigaddset(&wanted, SIGTTIN);
  sigprocmask(SIG_BLOCK, &wanted, nullptr);
}

signals::~signals() {
  close(fd_);
}

signals::arrival signals::next() {
  signalfd_siginfo info;
  if (read(fd_, &info, sizeof info) != static_cast<ssize_t>(sizeof info))
    return {};
  if (info.ssi_signo == SIGTSTP) {
    // A shell takes over only when its whole job has stopped, which this process never does. The
    // rest of the pipeline must go on too. A script above it stops, and so brings the prompt back.
    if (getpgid(getppid()) == getpgrp())
      return next();
    kill(0, SIGCONT);
    return {.number = SIGCONT, .undoes_suspend = true};
  }
  return {static_cast<int>(info.ssi_signo), info.ssi_code == SI_KERNEL};
}

int signals::wait() {
  for (;;) {
    pollfd ready{fd_, POLLIN, 0};
    poll(&ready, 1, -1);
    if (const int number = take(); number != 0)
      return number;
  }
}

void die_of(int number) {
  // Whatever dumped core was the command, if anything.
  prctl(PR_SET_DUMPABLE, 0);
  std::signal(number, SIG_DFL);
  sigset_t one;
  sigemptyset(&one);
  sigaddset(&one, number);
  pthread_sigmask(SIG_UNBLOCK, &one, nullptr);
  raise(number);
  // The first process of a PID namespace does not die of signals.
  _exit(exit_signal + number);
}

impatience::impatience(signals& from, std::function<void()> last, std::function<bool(int)> ends)
    : stop_(eventfd(0, EFD_CLOEXEC)) {
  thread_ = std::thread([this, &from, last = std::move(last), ends = std::move(ends)] {
    for (;;) {
      pollfd ready[2] = {{from.fd(), POLLIN, 0}, {stop_, POLLIN, 0}};
      poll(ready, 2, -1);
      if (ready[1].revents != 0)
        return;
      const int number = from.take();
      if (number == 0 || number == SIGCONT || (ends && !ends(number)))
        continue;
      if (last)
        last();
      die_of(number);
    }
  });
}

impatience::~impatience() {
  const std::uint64_t one = 1;
  if (write(stop_, &one, sizeof one) == static_cast<ssize_t>(sizeof one))
    thread_.join();
  else
    thread_.detach();
  close(stop_);
}

} // namespace paxtor::tools
