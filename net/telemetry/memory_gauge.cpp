#include "net/telemetry/memory_gauge.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <ctime>
#include <mutex>
#include <new>
#include <utility>

#include <malloc.h>
#include <unistd.h>

#include "net/telemetry/log.hpp"
#include "net/telemetry/process_limits.hpp"

/// Null unless the process uses the tcmalloc of gperftools.
// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" [[gnu::weak]] void MallocExtension_ReleaseFreeMemory();

namespace paxtor::net::memory_gauge {

namespace {

/// Each message reads this, so it shares no cache line with what is written often.
struct alignas(64) published_verdict {
  std::atomic<duration> next_reading = duration::zero();
  std::atomic<std::uint64_t> longest = session::backlog_allowance::unlimited;
  std::atomic<std::uint64_t> floor = 0;
  std::atomic<std::uint64_t> room = 0;
  std::atomic<std::uint64_t> growths = 0;
  std::atomic<std::uint64_t> measure_from = UINT64_MAX;
};
constinit published_verdict published;

/// It can be negative for a moment, if a thread that removes overtakes one that adds.
constinit std::atomic<std::int64_t> backlog_units = 0;

constexpr std::chrono::seconds shortage_lines_apart{10};

duration coarse_now() {
  timespec now{};
  ::clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
  return std::chrono::seconds{now.tv_sec} + std::chrono::microseconds{now.tv_nsec / 1000};
}

bool is_short() {
  return session::backlog_allowance{published.longest.load(std::memory_order_relaxed)}.is_short();
}

void return_freed_memory() {
  if (MallocExtension_ReleaseFreeMemory != nullptr)
    MallocExtension_ReleaseFreeMemory();
#ifdef __GLIBC__
  ::malloc_trim(0);
#endif
}

class sampler {
public:
  /// Never destroyed: a program's actor system may be a global that ends after this would.
  static sampler& of_process() {
    static auto& only = *new sampler;
    return only;
  }

  /// Other senders wait meanwhile, so that none goes on by an old verdict.
  void read_if_due() {
    std::unique_lock guard{mutex_};
    const auto now = coarse_now();
    if (now < published.next_reading.load())
      return;
    read();
    if (!wants_trim_ || now < next_trim_)
      return;
    wants_trim_ = false;
    next_trim_ = duration::max();
    guard.unlock();
    return_freed_memory();
    guard.lock();
    next_trim_ = now + std::max<duration>(std::chrono::seconds{1}, 50 * (coarse_now() - now));
    read();
  }

  void read_from(reader source) {
    const std::lock_guard guard{mutex_};
    source_ = std::move(source);
    shortages_ = log_limiter{shortage_lines_apart};
    read();
  }

private:
  void read() {
    const auto backlogs = all_backlogs();
    const auto now = measure(backlogs);
    const auto verdict = rule_.on_reading(now, backlogs);
    wants_trim_ = wants_trim_ || verdict.wants_trim;
    if (verdict.allowance.is_short() && !is_short())
      shortages_.log(level::warn, "memory is short, so long queues will refuse messages",
                     {{"used_mib", now.used >> 20U}, {"free_mib", now.room >> 20U}});
    published.floor = verdict.floor;
    published.longest = verdict.allowance.longest;
    published.measure_from = verdict.has_grown ? 1 : is_short() ? least_backlog : UINT64_MAX;
    published.room = now.room;
    published.growths += verdict.has_grown ? 1 : 0;
    published.next_reading = coarse_now() + verdict.next_reading;
  }

  /// Without an answer from the kernel, the counts are the best that is known.
  session::memory_reading measure(std::uint64_t backlogs) {
    try {
      if (const auto known = source_ ? source_() : read_memory()) {
        last_ = *known;
        last_backlogs_ = backlogs;
      }
    } catch (const std::bad_alloc&) {
      return {last_.used, 0};
    }
    const auto more = std::min(backlogs - std::min(backlogs, last_backlogs_), last_.room);
    return {last_.used + more, last_.room - more};
  }

  std::mutex mutex_;
  reader source_;
  session::memory_rule rule_;
  session::memory_reading last_{
    0, static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE))};
  std::uint64_t last_backlogs_ = 0;
  bool wants_trim_ = false;
  duration next_trim_{};
  log_limiter shortages_{shortage_lines_apart};
};

} // namespace

session::backlog_allowance allowance() {
  if (coarse_now() >= published.next_reading.load(std::memory_order_relaxed))
    sampler::of_process().read_if_due();
  const session::backlog_allowance last{published.longest.load(std::memory_order_acquire)};
  return last.is_short() ? last.with_floor(published.floor, all_backlogs()) : last;
}

std::uint64_t measure_from() {
  return published.measure_from.load(std::memory_order_relaxed);
}

std::uint64_t room() {
  return published.room;
}

std::uint64_t growths() {
  return published.growths.load(std::memory_order_relaxed);
}

void on_queue_changed(std::uint64_t before, std::uint64_t after) {
  if (const auto more = after / least_backlog - before / least_backlog; more != 0)
    backlog_units.fetch_add(static_cast<std::int64_t>(more), std::memory_order_relaxed);
}

std::uint64_t all_backlogs() {
  const auto units = std::max<std::int64_t>(backlog_units.load(std::memory_order_relaxed), 0);
  return static_cast<std::uint64_t>(units) * least_backlog;
}

void read_from(reader source) {
  sampler::of_process().read_from(std::move(source));
}

} // namespace paxtor::net::memory_gauge
