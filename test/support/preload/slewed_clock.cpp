// CLOCK_MONOTONIC and CLOCK_BOOTTIME as NTP slews them, with their timers: README.md.

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <ctime>

#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <sys/timerfd.h>

namespace {

constexpr std::int64_t ns_per_second = 1'000'000'000;

template <class Function>
Function* next_symbol(const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

std::int64_t to_ns(const timespec& time) {
  return time.tv_sec * ns_per_second + time.tv_nsec;
}

timespec to_timespec(std::int64_t ns) {
  return {.tv_sec = ns / ns_per_second, .tv_nsec = ns % ns_per_second};
}

int real_gettime(clockid_t clock, timespec* time) {
  static auto* const real = next_symbol<int(clockid_t, timespec*)>("clock_gettime");
  return real(clock, time);
}

std::int64_t real_ns(clockid_t clock) {
  timespec now{};
  real_gettime(clock, &now);
  return to_ns(now);
}

double rate() {
  static const char* const text = std::getenv("PAXTOR_TEST_CLOCK_RATE");
  static const double result = text != nullptr ? std::strtod(text, nullptr) : 1.0;
  return result;
}

std::atomic<std::int64_t> suspended_ns{0};

std::int64_t slewed_ns(clockid_t clock) {
  static const auto start = real_ns(CLOCK_MONOTONIC);
  const auto elapsed = static_cast<double>(real_ns(CLOCK_MONOTONIC) - start);
  return start + static_cast<std::int64_t>(elapsed * rate())
         + (clock == CLOCK_BOOTTIME ? suspended_ns.load() : 0);
}

/// The time on the real clock at which the slewed one shows `deadline`.
timespec real_deadline(clockid_t clock, const timespec& deadline) {
  const auto left = static_cast<double>(to_ns(deadline) - slewed_ns(clock));
  return to_timespec(real_ns(clock) + (left > 0 ? static_cast<std::int64_t>(left / rate()) : 0));
}

} // namespace

/// For a test to call: the machine was suspended for this long.
extern "C" void paxtor_test_suspend(std::int64_t ns) {
  suspended_ns += ns;
}

extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  static const char* const ahead = std::getenv("PAXTOR_TEST_WALL_AHEAD_SECONDS");
  if (clock == CLOCK_REALTIME && ahead != nullptr) {
    *time = to_timespec(real_ns(clock) + std::strtoll(ahead, nullptr, 10) * ns_per_second);
    return 0;
  }
  if (clock != CLOCK_MONOTONIC && clock != CLOCK_MONOTONIC_COARSE && clock != CLOCK_BOOTTIME)
    return real_gettime(clock, time);
  *time = to_timespec(slewed_ns(clock));
  return 0;
}

// The watchdog has the only timerfd, and it is on CLOCK_BOOTTIME.
extern "C" int timerfd_settime(int fd, int flags, const itimerspec* value,
                               itimerspec* old) noexcept {
  static auto* const real =
    next_symbol<int(int, int, const itimerspec*, itimerspec*)>("timerfd_settime");
  auto slewed = *value;
  if (const auto ns = to_ns(value->it_value); ns != 0)
    slewed.it_value = (flags & TFD_TIMER_ABSTIME) != 0
                        ? real_deadline(CLOCK_BOOTTIME, value->it_value)
                        : to_timespec(static_cast<std::int64_t>(static_cast<double>(ns) / rate()));
  return real(fd, flags, &slewed, old);
}

extern "C" int poll(pollfd* fds, nfds_t count, int timeout_ms) {
  static auto* const real = next_symbol<int(pollfd*, nfds_t, int)>("poll");
  return real(fds, count, timeout_ms > 0 ? static_cast<int>(timeout_ms / rate()) : timeout_ms);
}

// CAF's timers wait here.
extern "C" int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex,
                                      clockid_t clock, const timespec* deadline) {
  static auto* const real =
    next_symbol<int(pthread_cond_t*, pthread_mutex_t*, clockid_t, const timespec*)>(
      "pthread_cond_clockwait");
  const auto until = clock == CLOCK_MONOTONIC ? real_deadline(clock, *deadline) : *deadline;
  return real(condition, mutex, clock, &until);
}
