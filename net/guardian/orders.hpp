#pragma once

/// \file
/// What a node and its guardian tell each other, over a socketpair of whole packets (codec.hpp).
/// Never by argument or environment: others on the host can read those, and a secret is among it.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "net/transport/tls.hpp"

namespace paxtor::guardian {

/// The descriptor that a guardian finds its end of the socketpair at.
inline constexpr int order_fd = 3;
/// The most bytes of one packet, either way.
inline constexpr std::size_t max_packet = std::size_t{64} << 10;
/// The most descriptors that an end has to wait for.
inline constexpr std::size_t max_awaited = 16;
inline constexpr std::size_t max_descriptors = max_awaited + 3;

/// A voter as a guardian reaches it: all addresses of its host in numbers, for a resolver can hang,
/// and a guardian has no time for that.
struct voter_address {
  std::string name;
  std::vector<std::string> hosts;
  std::uint16_t port = 0;

  void fields(auto& archive) { archive(name, hosts, port); }
  bool operator==(const voter_address&) const = default;
};

/// Node -> guardian. The first one comes with descriptors (SCM_RIGHTS): the pidfd of the node's
/// process, those that `has_page` and `has_memory` announce, then those that its end has to wait
/// for. A later one without descriptors brings other addresses.
struct ward_order {
  std::string node_name;
  node_id node;
  std::string secret;
  std::vector<voter_address> voters;
  net::tls_files tls;
  /// Only the guardian can prove what frees the node's strict locks (F5).
  bool strict = false;
  /// A `shared_page`.
  bool has_page = false;
  /// From `open_own_memory`.
  bool has_memory = false;
  /// All owners of the node have ended, and the cluster has not heard that. The guardian reports it
  /// now, although the process lives on.
  bool has_left = false;

  /// An order without a secret is not whole.
  void fields(auto& archive) {
    archive(node_name, node, voters, tls, strict, secret, has_page, has_memory, has_left);
  }
};

/// Guardian -> node, as raw bytes: the spawned process has forked the guardian, and ends. So a
/// program that waits for all its children does not wait for the guardian.
struct fork_note {
  /// As in `crash_note`.
  std::uint64_t mark = 0xc1c1c1c1c1c1c1c1;
  std::int64_t pid = 0;
};

/// Node -> guardian: the session was closed in good order; nothing is to be reported.
inline constexpr std::string_view bye = "bye";

/// Node -> guardian: a singleton has crashed the process (R9). These raw bytes are the packet,
/// because the heap of that process may be locked or corrupt.
struct crash_note {
  /// No encoded order begins so: msgpack never uses the byte 0xc1.
  std::uint64_t mark = 0xc1c1c1c1c1c1c1c1;
  /// As registry::certify_end::culprit_hash.
  std::uint64_t culprit_hash = 0;
};

/// Guardian -> node.
struct report {
  /// Links to voters, and how many there should be.
  std::size_t linked = 0;
  std::size_t voters = 0;
  /// One line for the node's log; may be empty.
  std::string line;
  bool warn = false;

  void fields(auto& archive) { archive(linked, voters, line, warn); }
};

} // namespace paxtor::guardian
