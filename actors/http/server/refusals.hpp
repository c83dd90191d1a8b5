#pragma once

/// \file
/// Why a server turns clients away, and how often it has.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace paxtor::http {

/// The cause of a status 503. All but the first are limits.
enum class refusal_reason : std::uint8_t {
  /// The cluster, a host or this node cannot serve now.
  unavailable,
  connections,
  /// The bodies that arrive, or the answers that wait for their clients.
  buffers,
  queries,
  streams,
  /// A key or its host is overloaded.
  calls,
};

/// For the log and the metrics, in the order of `refusal_reason`.
inline constexpr std::array<std::string_view, 6> refusal_reason_names{
  "unavailable", "connections", "buffers", "queries", "streams", "calls"};

/// The server's loop writes them, and any thread may read them.
struct server_counts {
  /// By `refusal_reason`.
  std::array<std::atomic<std::uint64_t>, refusal_reason_names.size()> refused{};
  /// Connections that were kept open, and had to make room.
  std::atomic<std::uint64_t> idle_closed = 0;
};

} // namespace paxtor::http
