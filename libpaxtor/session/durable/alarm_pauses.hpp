#pragma once

/// \file
/// The pauses of alarms that have failed, which a node hands from one instance to the next (C5).

#include <cstddef>
#include <cstdint>
#include <map>

#include "libpaxtor/base/term.hpp"

namespace paxtor::session {

struct retry_pause {
  std::uint64_t length_ms = 0;
  std::uint64_t until_ms = 0;
};

/// The alarm that is set for `due_ms` has failed, and does not run again before `until_ms`.
struct alarm_pause {
  std::uint64_t due_ms = 0;
  std::uint64_t length_ms = 0;
  std::uint64_t until_ms = 0;
  /// Holds back all named alarms and durable messages, whatever `due_ms` is.
  retry_pause rows{};
  /// A value was too large. An instance that starts before this time checks each turn's size.
  std::uint64_t checks_size_until_ms = 0;
};

/// An instance ends when its save is refused. If an alarm's changes are the cause, every new
/// instance would run that alarm first and end too, so the singleton would answer nothing.
///
/// A pause that is lost costs one more instance. So keys are kept as hashes, and their number is
/// bounded.
class alarm_pauses {
public:
  static constexpr std::size_t max_kept = 100'000;

  /// A pause without a length erases the entry.
  void remember(const term& name, const alarm_pause& pause);
  [[nodiscard]] alarm_pause find(const term& name) const;

private:
  std::map<std::uint64_t, alarm_pause> pauses_;
};

} // namespace paxtor::session
