#pragma once

/// \file
/// The order in which a busy server takes the steps of TLS handshakes. Pure.

#include <cstdint>
#include <iterator>
#include <set>

namespace paxtor::http {

/// It works in rounds. A round has the steps that were due at its start, so no flood of later
/// clients can keep one waiting.
///
/// Within a round the newest connection goes first. Go's pool cancels a handshake as soon as
/// another connection has served its call, and dials again for the next call. So the oldest one is
/// always about to be cancelled, and a pool that got only those would never grow.
class handshake_queue {
public:
  [[nodiscard]] bool empty() const { return this_round_.empty() && next_round_.empty(); }

  /// A later connection has a higher `id`.
  void push(std::uint64_t id) { next_round_.insert(id); }

  /// REQUIRES: not empty.
  [[nodiscard]] std::uint64_t pop() {
    if (this_round_.empty())
      this_round_.swap(next_round_);
    return this_round_.extract(std::prev(this_round_.end())).value();
  }

private:
  std::set<std::uint64_t> this_round_;
  std::set<std::uint64_t> next_round_;
};

} // namespace paxtor::http
