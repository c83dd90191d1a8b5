#pragma once

/// \file
/// What an instance that has failed hands to the next one on its node (C5, C13).

#include <cstddef>
#include <cstdint>
#include <map>

#include "libpaxtor/base/term.hpp"
#include "libpaxtor/session/durable/back_off.hpp"

namespace paxtor::session {

struct after_refusal {
  /// Holds back all alarms, durable messages and jobs.
  back_off pause{};
};

/// An instance ends when its save is refused, or a failed turn is not undone. If an alarm is the
/// cause, every new instance would run it first and end too, so the singleton would answer nothing.
///
/// An entry that is lost costs one more instance. So keys are kept as hashes, and their number is
/// bounded.
class recent_refusals {
public:
  static constexpr std::size_t max_kept = 100'000;

  /// The default value erases the entry.
  void remember(const term& name, const after_refusal& next);
  [[nodiscard]] after_refusal find(const term& name) const;

private:
  std::map<std::uint64_t, after_refusal> by_key_;
};

} // namespace paxtor::session
