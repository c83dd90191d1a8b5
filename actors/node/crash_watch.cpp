#include "actors/node/crash_watch.hpp"

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <mutex>
#include <utility>
#include <vector>

#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "net/transport/quiet_thread.hpp"

namespace paxtor::actors {

namespace {

/// The crashed thread counts pauses, so a stall of the whole process does not use up this time.
constexpr int crash_patience_ms = 2000;

struct fatal_signal {
  int number;
  const char* name;
  struct sigaction earlier {};
  /// Our handler is the signal's action, or a later handler of the program may call it.
  bool installed = false;
};

constinit std::array<fatal_signal, 6> fatal_signals{{{SIGSEGV, "SIGSEGV"},
                                                     {SIGABRT, "SIGABRT"},
                                                     {SIGBUS, "SIGBUS"},
                                                     {SIGFPE, "SIGFPE"},
                                                     {SIGILL, "SIGILL"},
                                                     {SIGTRAP, "SIGTRAP"}}};

enum class crash_phase : std::uint8_t { none, claimed, described, reported };

/// What a crashed thread shares with the thread that reports for it.
struct crash_state {
  /// The process that has the reporting thread; 0: none. A forked child must not wait for it.
  std::atomic<pid_t> process{0};
  std::atomic<crash_phase> phase{crash_phase::none};
  crash_site site;
  sem_t wake{};

  /// Held while a watch is added or removed, and taken before the other mutex.
  std::mutex setup_mutex;
  std::thread reporter;
  std::mutex callbacks_mutex;
  std::vector<const crash_watch::callback*> callbacks;
};

/// The first watch makes it. It is never destroyed, since `exit` may come while watches live.
crash_state& shared_crash_state() {
  static auto& state = *new crash_state;
  return state;
}

/// Safe in a signal handler. A thread that crashes later waits too, or it would end the process
/// before the report is out.
void await_crash_report(const char* cause) {
  auto& state = shared_crash_state();
  if (state.process != ::getpid())
    return;
  const auto actor = net::actor_of_this_thread();
  if (auto expected = crash_phase::none;
      actor.id != 0 && state.phase.compare_exchange_strong(expected, crash_phase::claimed)) {
    state.site = {std::this_thread::get_id(), actor, cause};
    state.phase = crash_phase::described;
    ::sem_post(&state.wake);
  }
  if (state.phase == crash_phase::none)
    return;
  for (int waited = 0; waited < crash_patience_ms && state.phase != crash_phase::reported; ++waited)
    ::poll(nullptr, 0, 1);
}

/// A signal from `kill` hits any thread, so it says nothing about the actor that runs there.
bool is_own_fault(const siginfo_t& info) {
  return info.si_code > 0 || (info.si_code == SI_TKILL && info.si_pid == ::getpid());
}

void handle_fatal_signal(int number, siginfo_t* info, void* /*context*/) {
  const int saved = errno;
  for (const auto& fatal : fatal_signals) {
    if (fatal.number != number)
      continue;
    if (info != nullptr && is_own_fault(*info))
      await_crash_report(fatal.name);
    ::sigaction(number, &fatal.earlier, nullptr);
  }
  // The signal is blocked until this handler returns, so it comes again at the faulting code.
  if (::syscall(SYS_rt_tgsigqueueinfo, ::getpid(), ::gettid(), number, info) != 0)
    (void)::raise(number);
  errno = saved;
}

void run_crash_reporter() {
  ::pthread_setname_np(::pthread_self(), "px.crash");
  auto& state = shared_crash_state();
  while (state.process != 0 && state.phase != crash_phase::described)
    ::sem_wait(&state.wake);
  if (state.phase != crash_phase::described)
    return;
  const std::lock_guard guard{state.callbacks_mutex};
  for (const auto* callback : state.callbacks) {
    try {
      (*callback)(state.site);
    } catch (...) {
      // No memory is left. The process must still die of its first fault.
    }
  }
  state.phase = crash_phase::reported;
}

void install_crash_handlers() {
  struct sigaction ours {};
  ours.sa_sigaction = handle_fatal_signal;
  ours.sa_flags = SA_SIGINFO | SA_ONSTACK;
  for (auto& fatal : fatal_signals)
    if (!std::exchange(fatal.installed, true))
      ::sigaction(fatal.number, &ours, &fatal.earlier);
}

void remove_crash_handlers() {
  for (auto& fatal : fatal_signals) {
    struct sigaction current {};
    ::sigaction(fatal.number, nullptr, &current);
    // A handler that the program has installed since stays.
    if (current.sa_sigaction != handle_fatal_signal)
      continue;
    ::sigaction(fatal.number, &fatal.earlier, nullptr);
    fatal.installed = false;
  }
}

} // namespace

crash_watch::crash_watch(callback on_crash) : on_crash_(std::move(on_crash)) {
  auto& state = shared_crash_state();
  [[maybe_unused]] static const int set_up_once = [&state] {
    ::sem_init(&state.wake, 0, 0);
    return std::atexit([] { await_crash_report("exit"); });
  }();
  const std::scoped_lock guard{state.setup_mutex, state.callbacks_mutex};
  if (!state.reporter.joinable()) {
    state.process = ::getpid();
    state.reporter = net::quiet_thread(run_crash_reporter);
    install_crash_handlers();
  }
  state.callbacks.push_back(&on_crash_);
}

crash_watch::~crash_watch() {
  auto& state = shared_crash_state();
  const std::lock_guard setup{state.setup_mutex};
  {
    const std::lock_guard guard{state.callbacks_mutex};
    std::erase(state.callbacks, &on_crash_);
    if (!state.callbacks.empty())
      return;
  }
  remove_crash_handlers();
  state.process = 0;
  ::sem_post(&state.wake);
  state.reporter.join();
}

} // namespace paxtor::actors
