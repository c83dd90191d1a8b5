#include "actors/node/sigterm_watch.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <climits>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <mutex>
#include <stdexcept>
#include <utility>

#include <linux/futex.h>
#include <poll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "actors/common/boot_clock.hpp"
#include "net/telemetry/log.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::actors {

namespace {

/// `timeout` signals its child and then its process group, and a wrapper may pass on a Ctrl-C that
/// the terminal has also sent to the program. Signals this close together are one request.
constexpr std::chrono::nanoseconds signal_echo_time = std::chrono::milliseconds{50};
/// How long the end of the process waits for whoever reads its log.
constexpr std::chrono::milliseconds last_log_patience{500};

/// What all watches of the process share about one signal.
struct watched_signal {
  const int number;
  std::atomic<bool> has_arrived{false};
  std::atomic<std::size_t> watches{0};
  std::atomic<bool> is_insisted_on{false};
  /// The last watch has removed the handler, which may still run on some thread.
  std::atomic<bool> is_given_back{false};
  /// Written only while the handler is not installed.
  struct sigaction earlier {};
};

constinit watched_signal watched_sigterm{.number = SIGTERM};
constinit watched_signal watched_sigint{.number = SIGINT};
constexpr std::array watched_stop_signals{&watched_sigterm, &watched_sigint};
/// 0: no signal has arrived.
constinit std::atomic<std::int64_t> first_signal_ns{0};
constinit std::mutex watched_signals_mutex;
/// The process that has the watches. A forked child has none of their threads.
constinit std::atomic<pid_t> watching_process{0};

enum class exit_kind : std::uint8_t { none, drains, is_too_late };

/// What a thread that calls `exit` shares with the watches. That thread takes no lock and allocates
/// nothing, because many programs call `exit` in a signal handler.
struct watched_exit {
  std::atomic<exit_kind> kind{exit_kind::none};
  /// The watches whose threads have not finished.
  std::atomic<std::size_t> watches{0};
  /// The longest of any watch.
  std::atomic<std::chrono::milliseconds> patience{};
};

constinit watched_exit watched_process_exit;

/// Counts the calls of `take_default_signals`.
constinit std::atomic<std::uint32_t> signal_take_requests{0};

/// A futex on which all watches wait. A descriptor could never be closed, since a handler may be
/// using it, and a signal handler may not call `notify_all`.
constinit std::atomic<std::uint32_t> signal_watch_wakeups{0};

/// Safe in a signal handler.
void wake_signal_watches() {
  ++signal_watch_wakeups;
  syscall(SYS_futex, &signal_watch_wakeups, FUTEX_WAKE_PRIVATE, INT_MAX, nullptr, nullptr, 0);
}

/// Returns at once if the count is not `seen` any more, and may return early.
void await_signal_watch_wakeup(std::uint32_t seen) {
  syscall(SYS_futex, &signal_watch_wakeups, FUTEX_WAIT_PRIVATE, seen, nullptr, nullptr, 0);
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

struct sigaction present_action(int number) {
  struct sigaction result {};
  sigaction(number, nullptr, &result);
  return result;
}

void install_watch_handler(int number, void (*handler)(int)) {
  struct sigaction action {};
  action.sa_handler = handler;
  action.sa_flags = SA_RESTART;
  sigaction(number, &action, nullptr);
}

/// Unlike SIG_IGN, a handler is not inherited by a program that the drain starts.
void pass_over_sigpipe(int /*number*/) {}

/// Ctrl-C also ends the reader in `program | tee log`. A failed write must not end the drain.
void suspend_default_sigpipe() {
  if (present_action(SIGPIPE).sa_handler == SIG_DFL)
    install_watch_handler(SIGPIPE, pass_over_sigpipe);
}

void restore_default_sigpipe() {
  if (present_action(SIGPIPE).sa_handler == pass_over_sigpipe)
    install_watch_handler(SIGPIPE, SIG_DFL);
}

void await_watches_at_exit(exit_kind kind) {
  auto& shared = watched_process_exit;
  auto expected = exit_kind::none;
  if (getpid() != watching_process || shared.watches == 0
      || !shared.kind.compare_exchange_strong(expected, kind))
    return;
  const auto patience = kind == exit_kind::drains ? shared.patience.load() : last_log_patience;
  const auto start = std::chrono::steady_clock::now();
  suspend_default_sigpipe();
  wake_signal_watches();
  // This thread may hold a mutex that a watch needs.
  while (shared.watches > 0
         && std::chrono::floor<std::chrono::milliseconds>(std::chrono::steady_clock::now() - start)
              < patience)
    poll(nullptr, 0, 1);
  restore_default_sigpipe();
}

/// `exit` destroys the thread-local objects of its thread before any static one. A function of
/// `atexit` would run after the end of each static that a singleton has made since `join`. Only the
/// main thread can have this object, because the end of any other thread would look like `exit`.
struct main_thread_exit_hook {
  main_thread_exit_hook() = default;
  ~main_thread_exit_hook() { await_watches_at_exit(exit_kind::drains); }
  main_thread_exit_hook(const main_thread_exit_hook&) = delete;
  main_thread_exit_hook& operator=(const main_thread_exit_hook&) = delete;
  main_thread_exit_hook(main_thread_exit_hook&&) = delete;
  main_thread_exit_hook& operator=(main_thread_exit_hook&&) = delete;
};

/// Before `main`, since any thread may call `join`.
[[gnu::constructor]] void hook_exit_of_main_thread() {
  if (gettid() == getpid()) {
    thread_local const main_thread_exit_hook hook;
  }
}

/// Requires `watched_signals_mutex`.
void prepare_process_for_watches() {
  [[maybe_unused]] static const int once =
    std::atexit([] { await_watches_at_exit(exit_kind::is_too_late); });
  if (watching_process == getpid())
    return;
  for (auto* watched : watched_stop_signals) {
    watched->watches = 0;
    watched->has_arrived = false;
  }
  first_signal_ns = 0;
  watched_process_exit.kind = exit_kind::none;
  watched_process_exit.watches = 0;
  watching_process = getpid();
}

void handle_watched_signal(int number);

void take_watched_signal(watched_signal& watched) {
  const auto handler = present_action(watched.number).sa_handler;
  // The program's own handler calls the one that it has replaced, and expects nothing of it. With
  // SA_RESETHAND, the action is the default by then.
  const bool is_chained =
    handler != handle_watched_signal && (handler != SIG_DFL || !watched.is_given_back);
  if (is_chained && !watched.is_insisted_on)
    return;
  if (getpid() == watching_process && watched.watches > 0) {
    const auto now = boot_ns();
    if (std::int64_t first = 0; !first_signal_ns.compare_exchange_strong(first, now)) {
      if (now - first > signal_echo_time.count())
        die_of_watched(watched.number);
      return;
    }
    suspend_default_sigpipe();
    watched.has_arrived = true;
    wake_signal_watches();
    // The last watch may have ended meanwhile.
    if (watched.watches > 0 || !watched.has_arrived.exchange(false))
      return;
    restore_default_sigpipe();
  }
  // No node of this process waits for it, so it takes its usual course.
  if (watched.earlier.sa_handler == SIG_DFL)
    die_of_watched(watched.number);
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
  const auto present = present_action(watched.number);
  const bool is_installed = present.sa_handler == handle_watched_signal;
  if (!insists && (is_installed ? watched.earlier : present).sa_handler != SIG_DFL)
    return false;
  if (insists)
    watched.is_insisted_on = true;
  // A handler of the program that has replaced this one may call it, so it is not replaced in turn.
  if ((watched.watches++ > 0 && present.sa_handler != SIG_DFL) || is_installed)
    return true;
  watched.earlier = present;
  install_watch_handler(watched.number, handle_watched_signal);
  watched.is_given_back = false;
  return true;
}

void remove_signal_watch(watched_signal& watched) {
  std::unique_lock guard{watched_signals_mutex};
  if (--watched.watches > 0)
    return;
  watched.is_insisted_on = false;
  const bool has_arrived = watched.has_arrived.exchange(false);
  if (has_arrived)
    net::flush_log(last_log_patience);
  // A handler that the program has installed since stays.
  if (present_action(watched.number).sa_handler == handle_watched_signal) {
    watched.is_given_back = true;
    sigaction(watched.number, &watched.earlier, nullptr);
  }
  if (!has_arrived)
    return;
  if (const auto next = present_action(watched.number).sa_handler;
      next == SIG_DFL || next == SIG_IGN)
    die_of_watched(watched.number);
  restore_default_sigpipe();
  first_signal_ns = 0;
  guard.unlock();
  ::kill(getpid(), watched.number);
}

} // namespace

sigterm_watch::sigterm_watch(settings chosen) : settings_(std::move(chosen)) {
  {
    const std::lock_guard guard{watched_signals_mutex};
    prepare_process_for_watches();
    auto& shared = watched_process_exit;
    shared.patience = shared.watches++ == 0
                        ? settings_.exit_patience
                        : std::max(shared.patience.load(), settings_.exit_patience);
  }
  take_requests_ = signal_take_requests;
  take_signals(settings_.insists);
  try {
    // It blocks all signals, so that a program that waits for them with `sigwait` gets them.
    thread_ = net::quiet_thread([this] {
      await_stop();
      finish();
    });
  } catch (const std::runtime_error&) {
    finish();
    throw;
  }
}

sigterm_watch::~sigterm_watch() {
  is_ending_ = true;
  wake_signal_watches();
  thread_.join();
}

void sigterm_watch::take_default_signals() {
  ++signal_take_requests;
  wake_signal_watches();
}

void sigterm_watch::take_signals(bool insists) {
  for (std::size_t i = 0; i < has_taken_.size(); ++i) {
    auto& watched = *watched_stop_signals.at(i);
    // A watch counts once.
    if (add_signal_watch(watched, insists && watched.number == SIGTERM)
        && std::exchange(has_taken_.at(i), true))
      remove_signal_watch(watched);
  }
}

void sigterm_watch::await_stop() {
  while (true) {
    const auto wakeups = signal_watch_wakeups.load();
    // First, so that a signal that came before the destructor gets its drain.
    const bool is_ending = is_ending_;
    for (std::size_t i = 0; i < has_taken_.size(); ++i) {
      if (has_taken_.at(i) && watched_stop_signals.at(i)->has_arrived) {
        settings_.on_stop(watched_stop_signals.at(i)->number);
        return;
      }
    }
    if (const auto kind = watched_process_exit.kind.load(); kind != exit_kind::none) {
      if (kind == exit_kind::drains)
        settings_.on_stop(0);
      else
        settings_.on_late_exit();
      net::flush_log(last_log_patience);
      return;
    }
    if (is_ending)
      return;
    if (const auto latest = signal_take_requests.load();
        std::exchange(take_requests_, latest) != latest)
      take_signals(false);
    await_signal_watch_wakeup(wakeups);
  }
}

void sigterm_watch::finish() {
  for (std::size_t i = 0; i < has_taken_.size(); ++i)
    if (has_taken_.at(i))
      remove_signal_watch(*watched_stop_signals.at(i));
  --watched_process_exit.watches;
}

} // namespace paxtor::actors
