#pragma once

/// \file
/// The two halves of the service: hosts run its singletons, and gateways call them.

#include <chrono>
#include <cstdint>
#include <deque>
#include <vector>

#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

namespace rehearsal {

/// A message of the flood. It grows much when it is decoded, which fills a host at little cost.
struct article {
  /// An empty one takes a byte on the wire, and over 600 in memory.
  std::vector<std::deque<int>> sections;
  /// After this time the indexer skips its work, so that the day can go on.
  std::int64_t useful_until_us = 0;
};

/// The time that the indexer takes for an article.
inline constexpr std::chrono::milliseconds indexing_time{20};

void add_singleton_types(caf::actor_system_config& config);

/// Its messages are the driver's orders, as strings.
[[nodiscard]] caf::actor spawn_gateway(caf::actor_system& system);

} // namespace rehearsal

PAXTOR_MESSAGE(rehearsal::article, sections, useful_until_us)
