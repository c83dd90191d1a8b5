#pragma once

/// \file
/// A voter as actors: one detached actor per role (acceptor, proposer, learner, storage) and one
/// that makes snapshots, and the supervisor that starts and stops them, tells them who votes, and
/// says how they are.

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <caf/actor.hpp>
#include <caf/actor_system.hpp>
#include <caf/expected.hpp>

#include <paxtor/message_type.hpp>

#include "actors/common/time_of_day.hpp"
#include "actors/roles/role_messages.hpp"
#include "actors/roles/voter_counters.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/session/join/join_messages.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"
#include "libpaxtor/storage/store.hpp"
#include "net/links/peer_table.hpp"

namespace paxtor::actors {

/// To `listener`, once: (formed_atom, cluster id as uint64, the founders as a voters_now); or
/// (outsider_atom, why): the store has lost what it promised, so this node never votes and goes on
/// as a client node; or (condemned_atom, why): the others remember what the store has lost, so it
/// was restored or rolled back, and the node must end.
using condemned_atom = detail::atom<"pxCondemn">;
using formed_atom = detail::atom<"pxFormed">;
using outsider_atom = detail::atom<"pxOutside">;

struct voter_setup {
  /// This node's name, and the names of all initial voters. A node that is not among them is a
  /// standby: it follows the log of a cluster that has formed.
  std::string name;
  std::vector<std::string> initial_names;
  /// Where the initial voters are, by name.
  std::map<std::string, std::string> addresses;
  std::shared_ptr<net::peer_table> peers;
  std::shared_ptr<storage::store> store;
  paxos::timing times;
  paxos::limits bounds;
  session::lease_options leases;
  std::uint64_t seed = 0;
  caf::actor listener;
  /// How much is kept of what has happened, and where ("": in memory). 0: nothing.
  struct {
    std::uint64_t bytes = 0;
    std::string directory{};
  } history{};
  std::shared_ptr<const time_of_day> clock = std::make_shared<time_of_day>();
  /// F4: the seal of this process; empty if it has none.
  paxos::process_seal seal{};
  registry::cell_limits cell_limits{};
  /// As in session::voter_start.
  bool replaces_damaged = false;
};

/// All take (net::stop_atom) through `supervisor`, which stops the roles and ends. `supervisor`
/// also takes the hub's orders (hub_options::voter), and answers (net::status_atom) with
/// `voter_counters`.
struct voter_handles : colleagues {
  voter_id id;
  /// Move it to hub_options::store: it keeps the store's whole content in memory.
  session::voter_start start;
  /// The cluster and its voters as the store has them; not valid() and not known() if it has none.
  cluster_id cluster;
  session::voters_now stored;
  /// What keeps the log, for people.
  std::string store;
};

/// Spawned before the hub, so that hub_options.boxes can name the roles. Before formation the roles
/// drop what they get.
/// ERRORS: errc::cannot_open: the store cannot be read, is another node's, or needs a longer ttl.
[[nodiscard]] caf::expected<voter_handles> spawn_voter(caf::actor_system& sys, voter_setup setup);

/// L7: prepares the voter to stop. If it leads, this blocks until a follower has taken over, or the
/// offer has run out, and for `patience` at most.
void retire_voter(const voter_handles& voter, std::chrono::milliseconds patience);

} // namespace paxtor::actors
