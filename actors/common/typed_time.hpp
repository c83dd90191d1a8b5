#pragma once

/// \file
/// A point in the past, as people type it on a command line or in a URL.

#include <cstdint>
#include <string>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor::actors {

/// How to read a time that names no zone.
enum class missing_zone : std::uint8_t { local, refused };

/// Reads a duration before `now` ("90min"), a date ("2026-01-31"), a date and time
/// ("2026-01-31 03:12", "2026-01-31T03:12:11.5+01:00") or a time of the local day ("03:12:11").
[[nodiscard]] result<wall_time> parse_past_time(const std::string& text, wall_time now,
                                                missing_zone zone);

} // namespace paxtor::actors
