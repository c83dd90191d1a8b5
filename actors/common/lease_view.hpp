#pragma once

/// \file
/// The node's lease as everybody may read it: `grant::valid()` without a lock and without a
/// message.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "actors/common/boot_clock.hpp"
#include "actors/common/fork_depth.hpp"
#include "actors/common/locked_calls.hpp"
#include "actors/common/own_promise.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"

namespace paxtor::detail {

/// One writer (the session agent), any number of readers. Shared by all grants of a node; lives as
/// long as the last of them.
///
/// I30 a reader never sees the fence time of one session together with the id of another.
class lease_view {
public:
  /// S11. REQUIRES: nobody reads yet.
  void rely_on(std::shared_ptr<const actors::own_promise> promise) {
    promise_ = std::move(promise);
  }

  /// The session is open; bounded owners are stopped at `fence_at` (F1: lease_end - margin).
  void publish(session_id session, time_point fence_at) noexcept {
    const auto now = session_.load(std::memory_order_relaxed);
    if (now != session.value) {
      // I30: between two sessions nothing is valid.
      session_.store(0);
      fence_ns_.store(0);
      session_.store(session.value);
    }
    fence_ns_.store(actors::to_ns(fence_at));
  }

  /// F1: the fence has fallen; bounded owners are being stopped.
  void fence() noexcept {
    session_.store(0);
    fence_ns_.store(0);
  }

  /// The node has left: nothing that it owned is owned any more.
  void leave() noexcept {
    left_.store(true);
    fence();
  }

  /// A bounded owner of `session` may still work.
  [[nodiscard]] bool valid(std::uint64_t session) const noexcept {
    if (session == 0 || session_.load() != session || is_forked())
      return false;
    const auto fence = fence_ns_.load();
    // I30: read again, as the fence may be that of a newer session.
    return session_.load() == session && ns_until(fence) > 0;
  }

  /// Nanoseconds until a bounded owner of `session` is stopped; 0 if it is not valid.
  [[nodiscard]] std::int64_t left_ns(std::uint64_t session) const noexcept {
    const auto fence = fence_ns_.load();
    // I30: `valid` reads the session after the fence.
    if (!valid(session))
      return 0;
    const auto left = ns_until(fence);
    return left > 0 ? left : 0;
  }

  /// The same two of the session that is open now.
  [[nodiscard]] bool valid() const noexcept { return valid(session_.load()); }
  [[nodiscard]] std::int64_t left_ns() const noexcept { return left_ns(session_.load()); }

  /// F5: silence takes nothing from a strict owner, so the loss of its session does not either.
  [[nodiscard]] bool strict_valid() const noexcept { return !left_.load() && !is_forked(); }

  /// C8: the cluster's time comes with the lease.
  void publish(wall_reading cluster_time) noexcept {
    cluster_ms_at_boot_.store(cluster_time.ms_at({}), std::memory_order_relaxed);
  }
  /// In ms since 1970. 0: it is not known.
  [[nodiscard]] std::uint64_t cluster_ms() const noexcept {
    return wall_reading{{}, cluster_ms_at_boot_.load()}.ms_at(actors::boot_now());
  }

  /// An orderly stop ends the grants of `with_lock` functions before it ends the lease.
  [[nodiscard]] actors::locked_calls& calls() const noexcept { return calls_; }

private:
  /// A child of `fork` has a copy of this, but no agent: it would not hear that the locks are gone.
  [[nodiscard]] bool is_forked() const noexcept { return actors::fork_depth() != fork_depth_; }

  [[nodiscard]] std::int64_t ns_until(std::int64_t fence) const noexcept {
    const auto now = actors::boot_ns();
    return (promise_ ? std::max(fence, promise_->fence_ns()) : fence) - now;
  }

  std::shared_ptr<const actors::own_promise> promise_;
  std::atomic<std::uint64_t> cluster_ms_at_boot_{0};
  std::atomic<std::uint64_t> session_{0};
  std::atomic<std::int64_t> fence_ns_{0};
  std::atomic<bool> left_{false};
  mutable actors::locked_calls calls_;
  std::uint64_t fork_depth_ = actors::fork_depth();
};

} // namespace paxtor::detail
