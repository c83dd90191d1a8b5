#pragma once

/// \file
/// Notices a disk that neither finishes a write nor reports an error.

#include <chrono>
#include <cstdint>
#include <utility>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::actors {

/// A write that takes so long counts as a stall: the voter logs it, and is not ready.
inline constexpr std::chrono::seconds disk_stalls_after{5};
/// The voter ends its process when the others have gone on without it for so long: what it cannot
/// write would fill its memory. If they stand still too, it stays, and so do all leases.
inline constexpr std::chrono::seconds disk_is_lost_after{60};

/// Counts looks, not the clock: a process that was frozen during a write has no stalled disk.
class disk_watch {
public:
  enum class news : std::uint8_t { none, stalled, recovered, lost };

  /// `every`: the time between two looks.
  explicit disk_watch(std::chrono::milliseconds every) : every_(every) {}

  /// `write`: the number of the write that is under way; 0: none.
  [[nodiscard]] news look(std::uint64_t write, slot decided_upto) {
    const auto was_stalled = waited_ >= disk_stalls_after;
    waited_ = write != 0 && write == write_ ? waited_ + every_ : std::chrono::milliseconds{0};
    write_ = write;
    const auto others_go_on = std::exchange(decided_upto_, decided_upto) != decided_upto;
    if (waited_ < disk_stalls_after) {
      left_behind_ = {};
      return was_stalled ? news::recovered : news::none;
    }
    if (!was_stalled)
      return news::stalled;
    if (others_go_on)
      left_behind_ += every_;
    return left_behind_ >= disk_is_lost_after ? news::lost : news::none;
  }

  /// How long the write under way has taken, at least.
  [[nodiscard]] std::chrono::milliseconds waited() const { return waited_; }

private:
  std::chrono::milliseconds every_;
  std::chrono::milliseconds waited_{0};
  /// The part of it in which the others have decided something.
  std::chrono::milliseconds left_behind_{0};
  std::uint64_t write_ = 0;
  slot decided_upto_;
};

} // namespace paxtor::actors
