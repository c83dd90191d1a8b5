#pragma once

/// \file
/// What people read of one saved state: its value, named alarms and maps. It is pure.

#include <cstddef>

#include <nlohmann/json_fwd.hpp>

#include <paxtor/reports.hpp>

namespace paxtor::http {

/// Of each map, and of the named alarms.
inline constexpr std::size_t max_rows_in_view = 20;

/// The answer of /api/v1/state. `state` has the first page of its parts.
[[nodiscard]] nlohmann::json view_of_state(const stored_state& state);

} // namespace paxtor::http
