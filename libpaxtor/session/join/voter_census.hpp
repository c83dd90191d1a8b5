#pragma once

#include <algorithm>
#include <cstddef>
#include <set>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// Counts hellos from one cluster against the latest voter set that any of them reports. Pure.
class voter_census {
public:
  void count(const hello_frame& hello) {
    stores_.insert(hello.voter);
    if (hello.latest_voters().newer_than(latest_))
      latest_ = hello.latest_voters();
  }

  [[nodiscard]] const paxos::configuration& voters() const { return latest_.voters; }

  /// More than half of the voters have sent a hello. Standbys and replaced stores do not count.
  [[nodiscard]] bool has_majority() const {
    const auto heard = std::count_if(stores_.begin(), stores_.end(),
                                     [this](voter_id store) { return voters().contains(store); });
    return static_cast<std::size_t>(heard) >= voters().majority();
  }

private:
  std::set<voter_id> stores_;
  voters_now latest_;
};

} // namespace paxtor::session
