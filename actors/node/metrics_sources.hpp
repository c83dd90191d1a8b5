#pragma once

/// \file
/// Where the metrics page finds a node's numbers.

#include <chrono>
#include <string>

#include "actors/common/lease_view.hpp"
#include "actors/common/type_meter.hpp"
#include "actors/singleton/name_table.hpp"
#include "net/links/peer_table.hpp"

namespace paxtor::http {

/// The page reads these directly, so a scrape costs the node's actors nothing.
struct metrics_sources {
  net::peer_table& peers;
  const actors::name_table& names;
  const detail::lease_view& lease;
  const actors::type_meters& types;
  const std::string& data_dir; ///< empty: it has none
  std::chrono::milliseconds ttl;
  bool keeps_log; ///< it is a voter or a standby
};

} // namespace paxtor::http
