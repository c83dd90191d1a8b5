#pragma once

/// \file
/// What a node counts, as Prometheus reads it. docs/reference/metrics.md has the table.

#include <chrono>
#include <string>
#include <string_view>

#include "actors/agent/lease_view.hpp"
#include "actors/agent/name_table.hpp"
#include "net/peer_table.hpp"

namespace paxtor::http {

inline constexpr std::string_view metrics_type = "text/plain; version=0.0.4; charset=utf-8";

/// Where the numbers are. Nobody is asked: a page costs the node's actors nothing.
struct metrics_sources {
  net::peer_table& peers;
  const actors::name_table& names;
  const detail::lease_view& lease;
  std::chrono::milliseconds ttl;
  bool keeps_log; ///< it is a voter or a standby
};

[[nodiscard]] std::string metrics_page(const metrics_sources& from);

} // namespace paxtor::http
