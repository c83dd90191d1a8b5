#include "actors/roles/voter_actor.hpp"

#include <future>
#include <utility>

#include <caf/send.hpp>

#include "actors/roles/acceptor_actor.hpp"
#include "actors/roles/durable/cell_reader_actor.hpp"
#include "actors/roles/durable/cell_repair.hpp"
#include "actors/roles/history_actor.hpp"
#include "actors/roles/learner_actor.hpp"
#include "actors/roles/proposer_actor.hpp"
#include "actors/roles/snapshot_actor.hpp"
#include "actors/roles/storage_actor.hpp"
#include "actors/roles/supervisor_actor.hpp"
#include "libpaxtor/session/join/ttl_guard.hpp"
#include "libpaxtor/session/voter/new_cluster.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::actors {

caf::expected<voter_handles> spawn_voter(caf::actor_system& sys, voter_setup setup) {
  auto store = std::make_shared<store_access>(std::move(setup.store));
  auto loaded = store->load();
  if (!loaded.outcome.ok())
    return make_error(errc::cannot_open, loaded.outcome.why);
  auto state = std::make_shared<paxos::recovered>(std::move(loaded.state));
  if (!session::can_go_on(*state))
    return make_error(errc::cannot_open,
                      store->describe()
                        + " was written by another version of paxtor, whose snapshots this version "
                          "cannot read: run that version, or move the directory away");
  // A directory that was swapped with another node's: its voter would be looked for there.
  if (const auto known = session::name_of(*state); !known.empty() && known != setup.name)
    return make_error(errc::cannot_open, store->describe() + " belongs to node '" + known
                                           + "', and this node is named '" + setup.name
                                           + "': give each node its own directory, or start it as "
                                           + known);
  if (const auto why = session::check_start_ttl(store->leases(), setup.leases.ttl); !why.empty())
    return make_error(errc::cannot_open, why);
  registry::cell_storage cells;
  try {
    cells = open_cells(*store, *state, setup.cell_limits, net::logger{setup.name});
  } catch (const registry::cell_store_error& error) {
    return make_error(errc::cannot_open, error.what());
  }
  role_setup role{setup.name, state->self, setup.peers, store, setup.clock, setup.seal, cells};
  voter_handles result;
  result.id = state->self;
  result.store = store->describe();
  result.stored = session::stored_voters(*state);
  if (result.stored.known())
    result.cluster = state->formation->cluster;
  // A store that an operator has restored from a backup is meant to found a cluster.
  const bool replaces_damaged = setup.replaces_damaged && !state->seed;
  result.start = {std::move(state),           store->openings(), std::move(setup.initial_names),
                  std::move(setup.addresses), store->leases(),   replaces_damaged};
  if (!store->in_place())
    result.storage = net::spawn_own_thread<storage_actor>(sys, setup.name, store, setup.peers);
  result.snapshots = net::spawn_own_thread<snapshot_actor>(sys, setup.name, cells);
  result.cell_reader = net::spawn_own_thread<cell_reader_actor>(sys, role);
  if (setup.history.bytes > 0)
    result.history =
      net::spawn_own_thread<history_actor>(sys, role, setup.history.directory, setup.history.bytes);
  result.acceptor = net::spawn_own_thread<acceptor_actor>(sys, role, setup.bounds);
  result.learner = net::spawn_own_thread<learner_actor>(sys, role, setup.times, setup.bounds);
  result.proposer = net::spawn_own_thread<proposer_actor>(sys, role, setup.times, setup.bounds,
                                                          setup.leases, setup.seed);
  supervisor_actor::setup inside;
  inside.name = setup.name;
  inside.self = result.id;
  inside.cluster = result.cluster;
  inside.opening = result.start.openings.own.number;
  inside.peers = std::move(setup.peers);
  inside.store = std::move(store);
  inside.roles = result;
  inside.listener = std::move(setup.listener);
  result.supervisor = net::spawn_own_thread<supervisor_actor>(sys, std::move(inside));
  return result;
}

void retire_voter(const voter_handles& voter, std::chrono::milliseconds patience) {
  auto done = std::make_shared<std::promise<void>>();
  const auto retired = done->get_future();
  caf::anon_send(voter.proposer, retire_order{std::move(done)});
  (void)retired.wait_for(patience);
}

} // namespace paxtor::actors
