#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace paxtor::tools {

/// Chooses the size of a download's next part. The parts share a link with the node's lease
/// renewals, so each may fill it only briefly. A long round trip fills no link, so only the time
/// beyond that of the fastest part counts.
class part_sizer {
public:
  static constexpr std::uint64_t min_bytes = 4U << 10U;

  explicit part_sizer(std::uint64_t max_bytes) : max_bytes_(max_bytes) {}

  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

  /// A part of `bytes()` has arrived, so long after its request.
  void on_part(std::chrono::nanoseconds elapsed) {
    using namespace std::chrono_literals;
    // The smallest part measures the round trip anew, because a new leader may be further away.
    fastest_ = bytes_ == min_bytes ? elapsed : std::min(fastest_, elapsed);
    // TCP needs one more round trip to widen its window for a larger part.
    const auto allowed = std::clamp<std::chrono::nanoseconds>(fastest_, 200ms, 500ms);
    bytes_ =
      std::clamp(elapsed - fastest_ > allowed ? bytes_ / 2 : bytes_ * 2, min_bytes, max_bytes_);
  }

private:
  std::uint64_t max_bytes_;
  std::uint64_t bytes_ = min_bytes;
  std::chrono::nanoseconds fastest_{};
};

} // namespace paxtor::tools
