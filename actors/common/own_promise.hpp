#pragma once

/// \file
/// S11: session::sole_voter for the threads of a node. It takes no lock.

#include <atomic>

#include "actors/common/boot_clock.hpp"
#include "libpaxtor/session/wire/sole_voter.hpp"

namespace paxtor::actors {

class own_promise final : public session::sole_voter {
public:
  own_promise(node_id self, duration ttl, duration margin)
      : self_(self), ttl_(ttl), margin_(margin) {}

  [[nodiscard]] node_id node() const override { return self_; }

  /// These two are for threads that wake from a pause before the agent does.
  [[nodiscard]] std::int64_t lease_end_ns() const { return to_ns(renewed_at(boot_now()) + ttl_); }
  [[nodiscard]] std::int64_t fence_ns() const {
    return to_ns(renewed_at(boot_now()) + ttl_ - margin_);
  }

private:
  [[nodiscard]] time_point until() const override { return until_.load(); }
  void replace(time_point expected, time_point next) override {
    until_.compare_exchange_strong(expected, next);
  }

  node_id self_;
  duration ttl_;
  duration margin_;
  std::atomic<time_point> until_{not_yet};
};

} // namespace paxtor::actors
