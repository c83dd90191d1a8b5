#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "libpaxtor/base/time.hpp"

namespace paxtor::paxos {

/// A timer may repeat so many bytes. More are bulk data, which is repeated only if it is lost (F8).
inline constexpr std::size_t max_repeated_bytes = std::size_t{4} << 10U;

/// F8: tells lost data from slow data, for one peer. A probe is a small request that takes the same
/// way as the data, through the same links and disks, and overtakes nothing. So once a probe is
/// answered, every earlier request without an answer is lost. A wrong verdict costs only a copy.
class loss_probe {
public:
  /// The ids of probes are above all slots and all ids of requests. The peer echoes them.
  [[nodiscard]] static constexpr bool is_id(std::uint64_t number) { return number >= first_id; }

  /// The id of a probe that leaves now, unless the last one is younger than `pause`.
  [[nodiscard]] std::optional<std::uint64_t> start(time_point now, duration pause) {
    if (now < started_at_ + pause)
      return std::nullopt;
    started_at_ = now;
    return first_id + static_cast<std::uint64_t>(now.time_since_epoch().count());
  }

  void on_answer(std::uint64_t id) {
    const time_point sent_at{duration{static_cast<duration::rep>(id - first_id)}};
    if (sent_at <= started_at_)
      lost_before_ = std::max(lost_before_, sent_at);
  }

  /// True if the last probe has no answer yet.
  [[nodiscard]] bool is_open() const { return lost_before_ < started_at_; }

  /// An unanswered request is lost if it was last sent before this time.
  [[nodiscard]] time_point lost_before() const { return lost_before_; }

private:
  static constexpr std::uint64_t first_id = std::uint64_t{1} << 62U;

  time_point started_at_ = time_point::min();
  time_point lost_before_ = time_point::min();
};

} // namespace paxtor::paxos
