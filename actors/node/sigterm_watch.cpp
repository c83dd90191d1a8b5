#include "actors/node/sigterm_watch.hpp"

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <mutex>
#include <system_error>
#include <utility>

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "net/telemetry/log.hpp"

namespace paxtor::actors {

namespace {

/// What all watches of the process share. The signal handler uses only the atomics.
struct sigterm_state {
  /// Readable from the first SIGTERM on. It is never closed, since the handler may be using it.
  std::atomic<int> arrived{-1};
  std::atomic<bool> has_arrived{false};
  /// The process that made `arrived`. A forked child must not wake its parent.
  std::atomic<pid_t> process{0};
  std::mutex mutex;
  std::size_t watches = 0;
  struct sigaction earlier {};
};

constinit sigterm_state sigterm;

int make_event_descriptor() {
  const int result = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (result < 0)
    throw std::system_error{errno, std::generic_category(), "eventfd"};
  return result;
}

/// Safe in a signal handler.
[[noreturn]] void die_of_sigterm() {
  (void)std::signal(SIGTERM, SIG_DFL);
  sigset_t only;
  sigemptyset(&only);
  sigaddset(&only, SIGTERM);
  pthread_sigmask(SIG_UNBLOCK, &only, nullptr);
  (void)raise(SIGTERM);
  // The first process of a container does not die of signals. Shells give this status.
  _exit(128 + SIGTERM);
}

void handle_sigterm(int) {
  if (getpid() != sigterm.process || sigterm.has_arrived.exchange(true))
    die_of_sigterm();
  const int saved = errno;
  (void)eventfd_write(sigterm.arrived, 1);
  errno = saved;
}

void add_sigterm_watch() {
  const std::lock_guard guard{sigterm.mutex};
  if (sigterm.process != getpid()) {
    sigterm.arrived = make_event_descriptor();
    sigterm.process = getpid();
  }
  if (sigterm.watches++ > 0)
    return;
  struct sigaction ours {};
  ours.sa_handler = handle_sigterm;
  ours.sa_flags = SA_RESTART;
  sigaction(SIGTERM, &ours, &sigterm.earlier);
}

void remove_sigterm_watch() {
  const std::lock_guard guard{sigterm.mutex};
  if (--sigterm.watches > 0)
    return;
  struct sigaction next {};
  sigaction(SIGTERM, nullptr, &next);
  // A handler that the program has installed since stays.
  if (next.sa_handler == handle_sigterm) {
    next = sigterm.earlier;
    sigaction(SIGTERM, &next, nullptr);
  }
  if (!sigterm.has_arrived.exchange(false))
    return;
  eventfd_t ignored = 0;
  (void)eventfd_read(sigterm.arrived, &ignored);
  net::flush_log(std::chrono::milliseconds{500});
  if (next.sa_handler == SIG_DFL || next.sa_handler == SIG_IGN)
    die_of_sigterm();
  ::kill(getpid(), SIGTERM);
}

} // namespace

sigterm_watch::sigterm_watch(std::function<void()> on_sigterm) : stop_(make_event_descriptor()) {
  bool added = false;
  try {
    add_sigterm_watch();
    added = true;
    thread_ = std::thread{[stop = stop_, on_sigterm = std::move(on_sigterm)] {
      std::array<pollfd, 2> events{{{sigterm.arrived, POLLIN, 0}, {stop, POLLIN, 0}}};
      while (poll(events.data(), events.size(), -1) <= 0) {
        // It was interrupted.
      }
      if (events[0].revents != 0)
        on_sigterm();
      remove_sigterm_watch();
    }};
  } catch (const std::system_error&) {
    if (added)
      remove_sigterm_watch();
    close(stop_);
    throw;
  }
}

sigterm_watch::~sigterm_watch() {
  (void)eventfd_write(stop_, 1);
  // The program's own handler may run on that thread, and call exit().
  if (thread_.get_id() == std::this_thread::get_id())
    thread_.detach();
  else
    thread_.join();
  close(stop_);
}

} // namespace paxtor::actors
