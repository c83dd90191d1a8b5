#include "libpaxtor/session/voter/leader_timers.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

void leader_timers::begin_epoch() {
  reaping_ = false;
  clock_told_.reset();
}

void leader_timers::on_applied(const applied_note& note) {
  needs_clock_ = note.needs_clock;
  next_wake_ms_ = note.next_wake_ms;
  // D3: erasing receipts changes cells, and it can wait.
  next_receipt_expiry_ms_ = note.merges_lag ? 0 : note.next_receipt_expiry_ms;
  to_reap_ = note.standing.phase != registry::cluster_phase::legacy
             && ((note.to_reap && !canary("REST_IS_NOT_REAPED"))
                 || note.reaped_at_once != io_.options.reaped_at_once);
  if (std::exchange(reap_at_once_, false) && io_.barrier_passed())
    reap();
  if (note.balance && io_.barrier_passed())
    proposals_.propose(*note.balance);
}

void leader_timers::on_reaped(const registry::reaped& done) {
  reaping_ = false;
  grants_since_tick_ += done.grants;
  // Grants go at the pace of ticks, or the answers to their nodes' renewals would wait behind them.
  // Freeing what nobody waits for burdens no node, and a wanted key may lie behind all of it.
  const bool few_grants =
    2 * grants_since_tick_ < io_.options.reaped_at_once || canary("REAPS_FLOOD_HEIRS");
  reap_at_once_ = done.only_freed && few_grants && !canary("EACH_REAP_WAITS_FOR_TICK");
}

void leader_timers::tick(time_point now, std::uint64_t unix_ms) {
  grants_since_tick_ = 0;
  unix_ms_ = unix_ms;
  cluster_ms_ = io_.options.shared_clock ? unix_ms : lessor_.cluster_ms(now);
  reap();
  advance_clock(now);
}

void leader_timers::reap() {
  if (reaping_)
    return; // One at a time, so that other commands stand between.
  const auto unix_ms = std::exchange(unix_ms_, 0);
  const auto cluster_ms = std::exchange(cluster_ms_, 0);
  const bool wakes = next_wake_ms_ != 0 && next_wake_ms_ <= unix_ms;
  const bool expires = next_receipt_expiry_ms_ != 0 && next_receipt_expiry_ms_ <= cluster_ms;
  if (!(to_reap_ || wakes || expires))
    return;
  reaping_ = true;
  proposals_.propose(
    registry::reap{io_.options.reaped_at_once, wakes ? unix_ms : 0, expires ? cluster_ms : 0});
}

void leader_timers::advance_clock(time_point now) {
  if (!needs_clock_) {
    clock_told_.reset();
    return;
  }
  const auto ttls = lessor_.ttls_in_use();
  // The registry must tell half a ttl from a sixth, to judge the end of a host.
  const auto step = std::min(ttls.shortest / 6, duration{std::chrono::seconds{1}});
  if (!clock_told_)
    clock_told_ = now;
  if (now - *clock_told_ < step)
    return;
  const auto in_ms = [this](duration time) {
    const auto scaled = time * io_.options.clock_speed;
    return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(scaled).count());
  };
  const auto elapsed = std::min(now - *clock_told_, io_.options.ttl);
  clock_told_ = now;
  proposals_.propose(
    registry::advance_clock{io_.leadership.at, in_ms(elapsed), in_ms(ttls.longest)});
}

} // namespace paxtor::session
