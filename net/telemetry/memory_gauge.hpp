#pragma once

/// \file
/// Drives session::memory_rule for this process. It has no thread: whoever is about to queue a
/// message takes the reading that is due. Any thread may call these functions.

#include <cstdint>
#include <functional>
#include <optional>

#include "libpaxtor/session/singleton/memory_rule.hpp"

namespace paxtor::net::memory_gauge {

/// A queue below this is no backlog, and so it never writes to the process's sum.
inline constexpr std::uint64_t least_backlog = 4096;

/// Call it before each message that is queued. It usually costs one look at a coarse clock.
[[nodiscard]] session::backlog_allowance allowance();

/// A sender measures the content of its message if its queue counts so many bytes. That costs time,
/// so no queue does unless memory is short or has just grown.
[[nodiscard]] std::uint64_t measure_from();
/// As of the last reading.
[[nodiscard]] std::uint64_t room();
/// How many readings have found that the process has grown.
[[nodiscard]] std::uint64_t growths();

/// Every queue calls it when its count changes.
void on_queue_changed(std::uint64_t before, std::uint64_t after);
/// The sum of the counts, each rounded down to a multiple of `least_backlog`.
[[nodiscard]] std::uint64_t all_backlogs();

using reader = std::function<std::optional<session::memory_reading>()>;
/// For tests: takes a reading from `source`, and all later ones. Null stands for the kernel.
void read_from(reader source);

} // namespace paxtor::net::memory_gauge
