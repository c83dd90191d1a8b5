#pragma once

/// \file
/// F10: what a guardian kills when its ward's lease runs out.

#include <chrono>
#include <optional>

namespace paxtor::guardian {

/// The cluster may grant a ward's locks to others a hundredth of the ttl after its lease's end.
/// That is too short to find and kill processes on a busy machine, so the killing begins a quarter
/// of the margin before that end. The owners have lost their locks a whole margin before it (F1).
class lease_rule {
public:
  using duration = std::chrono::nanoseconds;

  /// The ward's page. Both times are on the lease clock.
  struct sight {
    duration now{};
    /// Zero: the ward has never had a lease, or cannot lose it.
    duration lease_end{};
    duration margin{};
    bool has_owners = false;
  };

  struct verdict {
    /// Kill what was started under its bounded locks, and the ward if it is stopped.
    bool is_due = false;
    /// Kill the ward in any case.
    bool is_overdue = false;
    duration next_look_in{};
  };

  /// The ward's own watchdog names the keys when it ends the process, so it gets this time first.
  static constexpr std::chrono::milliseconds watchdog_patience{500};

  [[nodiscard]] verdict judge(const sight& seen);

private:
  /// When it first saw owners without a lease.
  std::optional<duration> expired_since_;
};

} // namespace paxtor::guardian
