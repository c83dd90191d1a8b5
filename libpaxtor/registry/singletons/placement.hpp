#pragma once

/// \file
/// R5: where a singleton goes, decided inside apply from replicated state alone.

#include <cstdint>
#include <span>
#include <string>

#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::registry {

struct session;
class sessions;

/// The rendezvous score of a name on a node: of the sessions that come into question (choose_host)
/// the one with the highest hosts it. When a node leaves, only its own names move.
[[nodiscard]] std::uint64_t rendezvous_score(std::uint64_t name_hash, std::uint64_t node_hash);

/// What a singleton asks of its host.
struct host_needs {
  const singleton_spec& spec;
  cell_format format{};
  /// C18: it may go beyond a host's capacity, by `spare_room`.
  bool takes_spare_room = false;
};

/// Senders that wait for their receivers may fill a host. So many receivers can start all the same.
[[nodiscard]] constexpr std::uint64_t spare_room(std::uint64_t capacity) {
  return capacity < 10 ? 1 : capacity / 10;
}

/// The highest schema of a type that `host` reads. 0: the type is not durable there.
[[nodiscard]] std::uint64_t highest_schema(const session& host, const std::string& type);

/// R22: true if the type is durable on `host`, or has the option `rebalance` there.
[[nodiscard]] bool allows_rebalance(const session& host, const std::string& type);

/// R22: the sizes of the hosts' shares, relative to each other. A weight is the host's capacity.
/// A host without one counts as the largest. Below level 5 all weights are equal.
class host_weights {
public:
  /// No cluster has more singletons. It keeps products of weights and counts within 64 bits.
  static constexpr std::uint64_t max_weight = std::uint64_t{1} << 20U;

  /// Costs O(sessions).
  explicit host_weights(const sessions& among);
  [[nodiscard]] std::uint64_t of(const session& host) const;
  /// Weighted rendezvous hashing: whether the name prefers `host` to `other`.
  [[nodiscard]] bool ranks_higher(std::uint64_t name_hash, const session& host,
                                  const session& other) const;

private:
  std::uint64_t largest_ = 1;
};

/// True if one more singleton would fill a host, which then passivates instances that are in use.
[[nodiscard]] constexpr bool is_nearly_full(std::uint64_t load, std::uint64_t capacity) {
  return capacity != 0 && load + 1 >= capacity;
}

/// See `schema_tag` and `extended_cells_tag`.
[[nodiscard]] bool reads_schema(const session& who, const host_needs& needs);

/// True if `who` is open, hosts the type, reads the schema, carries the wanted labels and has room.
[[nodiscard]] bool can_host(const session& who, const host_needs& needs);

/// How many messages of the callers' interface `host` is not known to handle.
[[nodiscard]] std::size_t unhandled_messages(const session& host, const host_needs& needs);

/// True if `who` runs a voter or a standby.
[[nodiscard]] bool votes(const session& who);

/// Hosts that one singleton should keep away from.
struct host_filter {
  /// These are never chosen.
  std::span<const session_id> excluded{};
  /// These are chosen only if no other can host it, and then the last one first.
  std::span<const session_id> avoided{};
  /// Only the drained hosts that are a last resort are chosen.
  bool wants_last_resort = false;
};

/// The session that shall host `name`, or null if none can. Those that are drained get nothing, and
/// those that vote only what no other can host. Among the rest, the fewest `unhandled_messages`
/// win, and then, from level 5 on, those that are not nearly full. Costs O(sessions).
[[nodiscard]] const session* choose_host(const sessions& among, const term& name,
                                         const host_needs& needs, const host_filter& filter = {});

/// For people: why no node can host a singleton, and what to do.
[[nodiscard]] std::string describe_no_host(const sessions& among, const host_needs& needs);

} // namespace paxtor::registry
