#pragma once

/// \file
/// Times and sizes as people read them, in the warnings of a report and on a terminal.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include <paxtor/reports.hpp>

namespace paxtor::actors {

/// "350 ms", "3.2 s", "4 min 12 s", "2 d 3 h": for people.
[[nodiscard]] std::string show_duration(std::chrono::microseconds time);

/// "812 bytes", "3.2 KiB", "256 MiB": for people.
[[nodiscard]] std::string show_size(std::uint64_t bytes);

/// How long ago that was, "4 min 12 s"; "-" if it is not known. Clocks differ: never negative.
[[nodiscard]] std::string show_age(const std::optional<wall_time>& when);

/// True if the alarm is later than a start or a fail-over can explain, by this machine's clock.
[[nodiscard]] bool is_overdue(const std::optional<wall_time>& alarm);

/// "12 keys, 3.2 KiB of 256 MiB (0 %)".
[[nodiscard]] std::string show_state_usage(const cluster_counts& counts);

} // namespace paxtor::actors
