#pragma once

/// \file
/// A point in the past, as people type it on a command line or in a URL.

#include <cstdint>
#include <string>
#include <vector>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor::actors {

/// How to read a time that names no zone.
enum class missing_zone : std::uint8_t { local, refused };

/// Reads a duration before `now` ("90min", "1h 30m ago"), a date ("2026-01-31"), a date and time
/// ("2026-01-31 03:12", "2026-01-31T03:12:11.5+01:00") or a time of the local day ("03:12:11").
/// It also reads Unix times, and the forms of common tools ("Sat Jan 31 03:12:11 UTC 2026").
[[nodiscard]] result<wall_time> parse_past_time(const std::string& text, wall_time now,
                                                missing_zone zone);

/// The same in the local zone, but it does not guess where summer time begins or ends. A time that
/// the clocks have shown twice, or have skipped, has two readings. The earlier one comes first.
[[nodiscard]] result<std::vector<wall_time>> readings_of_past_time(const std::string& text,
                                                                   wall_time now);

/// Not empty if people may mean something else than these functions read: "1M" is a minute.
[[nodiscard]] std::string warning_about_past_time(const std::string& text);

} // namespace paxtor::actors
