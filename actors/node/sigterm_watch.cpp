#include "actors/node/sigterm_watch.hpp"

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <stdexcept>
#include <system_error>
#include <utility>
#include <vector>

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "actors/common/boot_clock.hpp"
#include "net/telemetry/log.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::actors {

namespace {

/// `timeout` signals its child and then its process group, and a wrapper may pass on a Ctrl-C that
/// the terminal has also sent to the program. Signals this close together are one request.
constexpr std::chrono::nanoseconds signal_echo_time = std::chrono::milliseconds{50};

/// What all watches of the process share about one signal.
struct watched_signal {
  const int number;
  /// Readable from the signal's arrival on. It is never closed, since the handler may be using it.
  std::atomic<int> arrived{-1};
  std::atomic<bool> has_arrived{false};
  /// The process that made `arrived`. A forked child must not wake its parent.
  std::atomic<pid_t> process{0};
  std::atomic<std::size_t> watches{0};
  std::atomic<bool> is_insisted_on{false};
  /// Written only while the handler is not installed.
  struct sigaction earlier {};
};

constinit watched_signal watched_sigterm{.number = SIGTERM};
constinit watched_signal watched_sigint{.number = SIGINT};
/// 0: no signal has arrived.
constinit std::atomic<std::int64_t> first_signal_ns{0};
constinit std::mutex watched_signals_mutex;

int make_event_descriptor() {
  const int result = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (result < 0)
    throw std::system_error{errno, std::generic_category(), "eventfd"};
  return result;
}

/// Safe in a signal handler.
[[noreturn]] void die_of_watched(int number) {
  (void)std::signal(number, SIG_DFL);
  sigset_t only;
  sigemptyset(&only);
  sigaddset(&only, number);
  pthread_sigmask(SIG_UNBLOCK, &only, nullptr);
  (void)raise(number);
  // The first process of a container does not die of signals. Shells give this status.
  _exit(128 + number);
}

struct sigaction present_action(const watched_signal& watched) {
  struct sigaction result {};
  sigaction(watched.number, nullptr, &result);
  return result;
}

void handle_watched_signal(int number);

void take_watched_signal(watched_signal& watched) {
  const auto handler = present_action(watched).sa_handler;
  // The program's own handler calls the one that it has replaced, and expects nothing of it.
  if (handler != handle_watched_signal && handler != SIG_DFL && !watched.is_insisted_on)
    return;
  if (getpid() == watched.process && watched.watches > 0) {
    const auto now = boot_ns();
    if (std::int64_t first = 0; !first_signal_ns.compare_exchange_strong(first, now)) {
      if (now - first > signal_echo_time.count())
        die_of_watched(watched.number);
      return;
    }
    watched.has_arrived = true;
    (void)eventfd_write(watched.arrived, 1);
    // The last watch may have ended meanwhile.
    if (watched.watches > 0 || !watched.has_arrived.exchange(false))
      return;
  }
  // No node of this process waits for it, so it takes its usual course.
  sigaction(watched.number, &watched.earlier, nullptr);
  (void)raise(watched.number);
}

void handle_watched_signal(int number) {
  const int saved = errno;
  take_watched_signal(number == SIGTERM ? watched_sigterm : watched_sigint);
  errno = saved;
}

/// False: the signal is the program's own.
bool add_signal_watch(watched_signal& watched, bool insists) {
  const std::lock_guard guard{watched_signals_mutex};
  if (watched.process != getpid()) {
    watched.arrived = make_event_descriptor();
    watched.watches = 0;
    watched.has_arrived = false;
    first_signal_ns = 0;
    watched.process = getpid();
  }
  const auto present = present_action(watched);
  const bool is_installed = present.sa_handler == handle_watched_signal;
  if (!insists && (is_installed ? watched.earlier : present).sa_handler != SIG_DFL)
    return false;
  if (insists)
    watched.is_insisted_on = true;
  // A handler of the program that has replaced this one may call it, so it is not replaced in turn.
  if (watched.watches++ > 0 || is_installed)
    return true;
  watched.earlier = present;
  struct sigaction ours {};
  ours.sa_handler = handle_watched_signal;
  ours.sa_flags = SA_RESTART;
  sigaction(watched.number, &ours, nullptr);
  return true;
}

void remove_signal_watch(watched_signal& watched) {
  std::unique_lock guard{watched_signals_mutex};
  if (--watched.watches > 0)
    return;
  watched.is_insisted_on = false;
  const bool has_arrived = watched.has_arrived.exchange(false);
  if (has_arrived)
    net::flush_log(std::chrono::milliseconds{500});
  // A handler that the program has installed since stays.
  if (present_action(watched).sa_handler == handle_watched_signal)
    sigaction(watched.number, &watched.earlier, nullptr);
  if (!has_arrived)
    return;
  if (const auto next = present_action(watched).sa_handler; next == SIG_DFL || next == SIG_IGN)
    die_of_watched(watched.number);
  eventfd_t ignored = 0;
  (void)eventfd_read(watched.arrived, &ignored);
  first_signal_ns = 0;
  guard.unlock();
  ::kill(getpid(), watched.number);
}

/// Returns the signal, or 0 if `stop` has become readable first.
int await_watched_signal(const std::vector<watched_signal*>& taken, int stop) {
  std::array<pollfd, 3> events{{{-1, POLLIN, 0}, {-1, POLLIN, 0}, {stop, POLLIN, 0}}};
  for (std::size_t i = 0; i < taken.size(); ++i)
    events.at(i).fd = taken[i]->arrived;
  while (poll(events.data(), events.size(), -1) <= 0) {
    // It was interrupted.
  }
  for (std::size_t i = 0; i < taken.size(); ++i)
    if (events.at(i).revents != 0)
      return taken[i]->number;
  return 0;
}

} // namespace

sigterm_watch::sigterm_watch(bool insists, std::function<void(int)> on_signal)
    : stop_(make_event_descriptor()) {
  std::vector<watched_signal*> taken;
  try {
    for (auto* watched : {&watched_sigterm, &watched_sigint})
      if (add_signal_watch(*watched, insists && watched == &watched_sigterm))
        taken.push_back(watched);
    if (taken.empty())
      return;
    // It blocks all signals, so that a program that waits for them with `sigwait` gets them.
    thread_ = net::quiet_thread([stop = stop_, taken, on_signal = std::move(on_signal)] {
      if (const int number = await_watched_signal(taken, stop); number != 0)
        on_signal(number);
      for (auto* watched : taken)
        remove_signal_watch(*watched);
    });
  } catch (const std::runtime_error&) {
    for (auto* watched : taken)
      remove_signal_watch(*watched);
    close(stop_);
    throw;
  }
}

sigterm_watch::~sigterm_watch() {
  (void)eventfd_write(stop_, 1);
  if (thread_.joinable())
    thread_.join();
  close(stop_);
}

} // namespace paxtor::actors
