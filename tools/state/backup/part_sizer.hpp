#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

namespace paxtor::tools {

/// Chooses the size of a download's next part. The parts share a link with the node's lease
/// renewals, so each may fill it only briefly. A long round trip fills no link, so only the time
/// beyond that of the fastest part counts.
class part_sizer {
public:
  static constexpr std::uint64_t min_bytes = 4U << 10U;

  explicit part_sizer(std::uint64_t max_bytes) : max_bytes_(max_bytes) {}

  [[nodiscard]] std::uint64_t bytes() const { return is_probing_ ? min_bytes : bytes_; }

  /// A part of `bytes()` has arrived, so long after its request.
  void on_part(std::chrono::nanoseconds elapsed) {
    using namespace std::chrono_literals;
    fastest_ = is_probing_ ? elapsed : std::min(fastest_, elapsed);
    if (std::exchange(is_probing_, false))
      return;
    // TCP needs one more round trip to widen its window for a larger part.
    const auto allowed = std::clamp<std::chrono::nanoseconds>(fastest_, 200ms, 500ms);
    is_probing_ = elapsed - fastest_ > allowed;
    bytes_ = std::clamp(is_probing_ ? bytes_ / 2 : bytes_ * 2, min_bytes, max_bytes_);
  }

private:
  std::uint64_t max_bytes_;
  std::uint64_t bytes_ = 2 * min_bytes;
  /// After a slow part, a small one measures the round trip anew: the leader may have changed.
  bool is_probing_ = true;
  std::chrono::nanoseconds fastest_{};
};

} // namespace paxtor::tools
