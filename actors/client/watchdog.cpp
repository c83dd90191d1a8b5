#include "actors/client/watchdog.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <limits>
#include <system_error>
#include <utility>

#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "actors/common/boot_clock.hpp"
#include "libpaxtor/base/canary.hpp"
#include "net/telemetry/log.hpp"
#include "net/transport/descriptors.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::actors {

namespace {

constexpr std::int64_t never = std::numeric_limits<std::int64_t>::max();

} // namespace

watchdog::watchdog(std::string node, std::function<void()> on_expiry,
                   std::shared_ptr<const own_promise> promise)
    : node_(std::move(node)),
      on_expiry_(std::move(on_expiry)),
      promise_(std::move(promise)),
      due_ns_(never),
      wake_ns_(never) {
  timer_ = net::above_standard(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK));
  wakeup_ = net::above_standard(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  speaking_ = net::above_standard(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  const auto close_all = [this] {
    for (const auto fd : {timer_, wakeup_, speaking_})
      ::close(fd);
  };
  if (timer_ < 0 || wakeup_ < 0 || speaking_ < 0) {
    const auto code = errno;
    close_all();
    throw std::system_error(code, std::generic_category(), "watchdog");
  }
  if (canary("WATCHDOG_WITHOUT_THREAD"))
    return;
  try {
    second_ = net::quiet_thread([this] { outlive(); });
    thread_ = net::quiet_thread([this] { run(); });
  } catch (...) {
    stop();
    close_all();
    throw;
  }
}

watchdog::~watchdog() {
  stop();
  for (const auto fd : {timer_, wakeup_, speaking_})
    ::close(fd);
}

void watchdog::stop() noexcept {
  stop_.store(true);
  poke(wakeup_);
  poke(speaking_);
  for (auto* one : {&thread_, &second_})
    if (one->joinable())
      one->join();
}

void watchdog::update(time_point lease_end, std::uint64_t guarded) noexcept {
  const auto& page = *page_;
  if (!promise_)
    page->lease_end_ns.store(to_ns(lease_end), std::memory_order_release);
  if (counts_owners_)
    page->owners.store(guarded, std::memory_order_release);
  const auto due = guarded > 0 ? to_ns(lease_end) : never;
  due_ns_.store(due);
  // I31: run() publishes when it wakes, then reads this again; so one of the two sees the other. A
  // lease is mostly renewed, then there is nothing to do: the thread wakes at the old end and sets
  // its timer anew.
  if (wake_ns_.load() > due)
    poke(wakeup_);
  if (canary("WATCHDOG_WITHOUT_THREAD") && due <= boot_ns())
    bite(boot_ns() - due);
}

void watchdog::poke(int eventfd) noexcept {
  const std::uint64_t one = 1;
  // Fails only if the counter is full: then the thread is being woken already.
  [[maybe_unused]] const auto written = ::write(eventfd, &one, sizeof(one));
}

void watchdog::run() noexcept {
  pthread_setname_np(pthread_self(), "px.watchdog");
  while (!stop_.load()) {
    auto due = due_ns_.load();
    wake_ns_.store(due);
    // I31: what was stored before this line is seen here, what comes after it pokes.
    if (const auto again = due_ns_.load(); again < due) {
      due = again;
      wake_ns_.store(due);
    }
    // One look at one value: whoever disarms it has it disarmed before another end can be read.
    if (const auto end = due_ns_.load(), now = boot_ns(); end <= now) {
      due = promise_ ? promise_->lease_end_ns() : end;
      if (due <= now && !counts_owners_ && (*page_)->owners == 0) {
        due = now + std::chrono::nanoseconds{words_patience}.count();
      } else if (due <= now) {
        if (on_expiry_)
          return on_expiry_();
        bite(now - end);
      }
    }
    itimerspec spec{};
    if (due != never) {
      // The timer's own clock is read first, so a pause or suspend here makes it fire earlier.
      const auto base = kernel_clock_ns(CLOCK_BOOTTIME);
      const auto timeout = timeout_before(std::chrono::nanoseconds{due - boot_ns()});
      // A time in the past fires at once; all zeros would disarm it.
      const auto at = base + std::max<std::int64_t>(timeout.count(), 1);
      spec.it_value.tv_sec = static_cast<time_t>(at / 1'000'000'000);
      spec.it_value.tv_nsec = static_cast<long>(at % 1'000'000'000);
    }
    ::timerfd_settime(timer_, TFD_TIMER_ABSTIME, &spec, nullptr);
    std::array<pollfd, 2> fds{{{timer_, POLLIN, 0}, {wakeup_, POLLIN, 0}}};
    ::poll(fds.data(), fds.size(), -1);
    std::uint64_t ignored = 0;
    [[maybe_unused]] auto n = ::read(wakeup_, &ignored, sizeof(ignored));
    n = ::read(timer_, &ignored, sizeof(ignored));
  }
}

void watchdog::outlive() noexcept {
  pthread_setname_np(pthread_self(), "px.watchdog2");
  pollfd spoken{speaking_, POLLIN, 0};
  while (::poll(&spoken, 1, -1) < 1) {
  }
  if (stop_.load())
    return;
  ::poll(nullptr, 0, static_cast<int>(words_patience.count()));
  ::_exit(watchdog_exit_status);
}

void watchdog::bite(std::int64_t late_ns) noexcept {
  constexpr std::size_t max_bytes = 3072;
  std::array<char, max_bytes> line{};
  const auto size = std::snprintf(
    line.data(), line.size(),
    "paxtor watchdog: node=%.200s owners=%llu late_us=%lld: the lease has expired, but lock owners "
    "or singletons are still running: exiting (status %d), because the cluster may now grant their "
    "locks to others",
    node_.c_str(), static_cast<unsigned long long>((*page_)->owners.load()),
    static_cast<long long>(late_ns / 1000), watchdog_exit_status);
  // From here on this process has words_patience left.
  poke(speaking_);
  if (size > 0) {
    auto bytes = std::min(static_cast<std::size_t>(size), line.size() - 1);
    bytes += keys_.write({line.data() + bytes, line.size() - 1 - bytes});
    std::array<char, (2 * max_bytes) + 128> buffer{};
    const auto formatted = net::format_last_line({line.data(), bytes}, buffer);
    [[maybe_unused]] const auto n =
      ::write(last_line_descriptor, formatted.data(), formatted.size());
  }
  ::_exit(watchdog_exit_status);
}

} // namespace paxtor::actors
