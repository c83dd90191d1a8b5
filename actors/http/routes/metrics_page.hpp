#pragma once

/// \file
/// What a node counts, as Prometheus reads it. docs/reference/metrics.md has the table.

#include <string>
#include <string_view>

#include "actors/http/server/refusals.hpp"
#include "actors/node/metrics_sources.hpp"

namespace paxtor::http {

inline constexpr std::string_view metrics_type = "text/plain; version=0.0.4; charset=utf-8";

[[nodiscard]] std::string metrics_page(const metrics_sources& from, const server_counts& http);

} // namespace paxtor::http
