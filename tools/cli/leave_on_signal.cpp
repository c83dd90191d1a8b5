#include "tools/cli/leave_on_signal.hpp"

#include <atomic>
#include <mutex>
#include <system_error>

#include <fcntl.h>
#include <semaphore.h>
#include <unistd.h>

#include "tools/cli/before_leaving.hpp"
#include "tools/cli/deferred_signals.hpp"
#include "tools/cli/signals.hpp"

namespace paxtor::tools {

namespace {

/// What a signal handler shares with the thread.
struct leave_request {
  /// The first signal, or 0.
  std::atomic<int> number{0};
  sem_t wake{};
};

leave_request& pending_leave() {
  static constinit leave_request request;
  return request;
}

void request_leave(int number) {
  int none = 0;
  if (pending_leave().number.compare_exchange_strong(none, number))
    ::sem_post(&pending_leave().wake);
}

bool would_end_process(int number) {
  sigset_t blocked;
  ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
  struct sigaction action {};
  ::sigaction(number, nullptr, &action);
  return action.sa_handler == SIG_DFL && sigismember(&blocked, number) == 0;
}

/// The command's requests fail from now on, which is nothing to tell its user.
void discard_all_output() {
  const int nowhere = ::open("/dev/null", O_WRONLY | O_CLOEXEC);
  ::dup2(nowhere, STDOUT_FILENO);
  ::dup2(nowhere, STDERR_FILENO);
}

} // namespace

leave_on_signal::leave_on_signal(const cluster& node) {
  for (const int number : {SIGPIPE, SIGINT, SIGTERM, SIGHUP})
    if (would_end_process(number))
      caught_.push_back(number);
  if (caught_.empty())
    return;
  ::sem_init(&pending_leave().wake, 0, 0);
  try {
    thread_ = std::thread{[leaving = node]() mutable {
      while (::sem_wait(&pending_leave().wake) != 0) {
      }
      if (const int number = pending_leave().number; number != 0) {
        discard_all_output();
        before_leaving::run_all();
        leaving.leave();
        const std::lock_guard guard{deferred_signals::mutex()};
        die_of(number);
      }
    }};
  } catch (const std::system_error&) {
    return; // At the limit of threads, the command itself matters more.
  }
  struct sigaction action {};
  action.sa_handler = request_leave;
  action.sa_flags = SA_RESTART;
  for (const int number : caught_)
    ::sigaction(number, &action, nullptr);
}

leave_on_signal::~leave_on_signal() {
  if (!thread_.joinable())
    return;
  for (const int number : caught_)
    (void)std::signal(number, SIG_DFL);
  ::sem_post(&pending_leave().wake);
  thread_.join();
}

} // namespace paxtor::tools
