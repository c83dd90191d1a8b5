#pragma once

/// \file
/// F2: the thread that ends the process rather than let an owner outlive its lease.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "actors/client/guarded_keys.hpp"
#include "actors/common/own_promise.hpp"
#include "libpaxtor/base/time.hpp"
#include "net/guardian/lease_page.hpp"

namespace paxtor::actors {

/// The exit status of a process that its watchdog has ended.
inline constexpr int watchdog_exit_status = 70;

/// How long the last words may take. Less than the leader's tick, for as long as that it waits
/// beyond a lease.
inline constexpr std::chrono::milliseconds words_patience{10};

/// A plain thread that depends on no scheduler, no socket, no lock and no allocation: it sleeps in
/// poll() on a timer of CLOCK_BOOTTIME, and at lease_end, while armed, writes one line to stderr
/// and calls _exit(watchdog_exit_status). A second thread does the latter if the line is not
/// written within `words_patience`: nobody may read that pipe, or the terminal is stopped. Owned by
/// the node; `update` is called by the session agent alone.
///
/// I31 `update(end, n)` with n > 0 returns only after the thread is sure to look again no later
///     than `end`: so it is called before an owner is told of its grant.
class watchdog {
public:
  /// `node` is named in the last words. ERRORS: throws std::system_error if the kernel has no timer
  /// left to give. The test kit gives `on_expiry`: the thread calls it in place of the exit, and
  /// ends.
  explicit watchdog(std::string node, std::function<void()> on_expiry = {},
                    std::shared_ptr<const own_promise> promise = nullptr);
  ~watchdog();

  watchdog(const watchdog&) = delete;
  watchdog& operator=(const watchdog&) = delete;

  /// As many bounded owners and singletons live here, and must not do so at `lease_end`; while it
  /// is armed, there is at least one.
  void update(time_point lease_end, std::uint64_t guarded) noexcept;

  /// From now on the caller counts the owners in the page: those that a program's threads have
  /// taken and not released. The agent may be far behind those threads. REQUIRES: nothing is owned.
  void leave_count_to_caller() noexcept { counts_owners_ = false; }
  /// What the guardian sees of the lease (F10).
  [[nodiscard]] const std::shared_ptr<guardian::shared_page>& page() const { return page_; }

  /// All watchdogs of this process write their last line there. It is stderr at first.
  static inline std::atomic<int> last_line_descriptor{2};

  /// The keys for its last line.
  [[nodiscard]] guarded_keys& keys() { return keys_; }

  /// Ends the thread. REQUIRES: nothing bounded is left, or the process is about to end.
  /// Idempotent.
  void stop() noexcept;

private:
  void run() noexcept;
  [[noreturn]] void bite(std::int64_t late_ns) noexcept;
  void outlive() noexcept;
  static void poke(int eventfd) noexcept;

  std::string node_;
  guarded_keys keys_;
  std::function<void()> on_expiry_;
  /// S11: null unless the node is alone.
  std::shared_ptr<const own_promise> promise_;
  int timer_ = -1;
  int wakeup_ = -1;
  int speaking_ = -1;
  /// The end of the lease while armed, else never: one value, so that no end is taken for that of
  /// another state.
  std::atomic<std::int64_t> due_ns_;
  std::atomic<bool> stop_{false};
  std::shared_ptr<guardian::shared_page> page_ = std::make_shared<guardian::shared_page>();
  std::atomic<bool> counts_owners_{true};
  /// When the thread will look by itself.
  std::atomic<std::int64_t> wake_ns_;
  std::thread thread_;
  std::thread second_;
};

} // namespace paxtor::actors
