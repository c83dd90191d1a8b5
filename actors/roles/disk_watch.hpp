#pragma once

/// \file
/// Notices a disk that neither finishes a write nor reports an error.

#include <chrono>
#include <cstdint>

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
    if (waited_ < disk_stalls_after)
      return was_stalled ? news::recovered : news::none;
    if (!was_stalled || decided_upto == stalled_at_) {
      stalled_at_ = decided_upto;
      lost_at_ = waited_ + disk_is_lost_after;
    }
    return !was_stalled ? news::stalled : waited_ >= lost_at_ ? news::lost : news::none;
  }

  /// How long the write under way has taken, at least.
  [[nodiscard]] std::chrono::milliseconds waited() const { return waited_; }

private:
  std::chrono::milliseconds every_;
  std::chrono::milliseconds waited_{0};
  std::chrono::milliseconds lost_at_{0};
  std::uint64_t write_ = 0;
  slot stalled_at_;
};

} // namespace paxtor::actors
