#pragma once

/// \file
/// What `joining` takes from a voter's store, and what it wants done. Plain data.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/lease_memory.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// What a voter or standby starts with.
struct voter_start {
  std::shared_ptr<const paxos::recovered> state;
  /// Includes the opening that loaded `state`.
  paxos::openings_note openings;
  /// The voters that found a cluster. A node that is not among them waits to be a standby.
  std::vector<std::string> initial_names;
  /// Where they are, by name, as far as known.
  std::map<std::string, std::string> addresses;
  /// REQUIRES: check_start_ttl has found nothing.
  lease_memory leases{};
  /// The node has set a damaged store aside, so it belongs to a cluster that exists already.
  bool replaces_damaged = false;
};

/// The voters by a store's content. Not known() before its cluster has formed.
[[nodiscard]] inline voters_now stored_voters(const paxos::recovered& state) {
  if (!state.formation || !state.formation->formed)
    return {};
  auto position = paxos::position_of(state, state.formation->voters);
  return {position.voters_since, std::move(position.voters)};
}

// -- orders for the owner of the store and the roles ----------------------------------------------

/// Make these writes durable, in order, and answer with `formation_stored`.
struct store_formation {
  std::vector<paxos::write> writes;
};
struct formation_stored {
  write_id upto;
};

/// Durably replace what the store remembers of other stores, and answer with `openings_stored`.
struct store_openings {
  std::vector<paxos::known_opening> known;
};
struct openings_stored {
  std::vector<paxos::known_opening> known;
};

/// Make this durable before the next order is carried out. It has no answer.
struct store_leases {
  lease_memory memory;
};

/// From the roles: the node's own log has reached this feature level.
struct level_applied {
  std::uint64_t level = 0;
};

/// Start acceptor, proposer and learner. It comes at most once.
struct start_roles {
  cluster_id cluster;
  std::shared_ptr<const paxos::recovered> state;
  /// The voters that the cluster was formed with.
  paxos::configuration founders;
  /// As in paxos::write_formation.
  bool legacy = false;
};

/// The store is blank although the cluster counts on it. The roles never start, and the node
/// continues as a client node.
struct retire_roles {
  std::string why;
};

/// Mark the store so that it never opens again, stop the roles, and end the node.
struct reject_store {
  std::string why;
  /// True: its cluster must not run beside another. False: it was restored or rolled back.
  bool second_cluster = false;
};

/// For the log and for status reports. It comes whenever it changes.
struct admission_status {
  paxos::formation::phase phase = paxos::formation::phase::gathering;
  cluster_id cluster;
  std::vector<std::string> waiting_for;
  std::uint64_t dropped_reports = 0;

  bool operator==(const admission_status&) const = default;
};

struct voter_order {
  std::variant<store_formation, store_openings, store_leases, start_roles, retire_roles,
               reject_store, admission_status>
    action;
};

// -- effects on the links -------------------------------------------------------------------------

/// Why a peer gets no link, and what it is told before the connection is cut.
struct link_refusal {
  std::string why;
  std::optional<frame> reply;
  /// It is worth a warning, because it lasts until an operator restarts a node.
  bool is_logged = false;
};

/// This node's hello has changed. `greet`: send it on every link and every open call.
struct hello_changed {
  bool greet = true;
};

/// End a link that was right when it was made: this node now knows its cluster.
struct refuse_link {
  node_id node;
  link_refusal refusal;
};

struct send_report {
  node_id node;
  paxos::formation_report report;
};

/// Keep calling this address for a while. The store names a voter there, and the list may not.
struct call_address {
  std::string address;
};

/// The voter set has changed, whichever peer reported it: keep calling these voters.
struct voters_changed {
  voters_now voters;
};

/// The node belongs to this cluster for good. `as_client`: no `start_roles` follows.
struct cluster_known {
  cluster_id cluster;
  bool as_client = false;
};

/// V3: a voter of the node's cluster has applied a level at which nodes serve. It comes once.
struct level_served {
  std::uint64_t level = 0;
};

/// The node is no voter after all. It comes with `retire_roles`.
struct became_client {};

// -- news for the operator; each text is one line with the cause and the next command -------------

/// There is no cluster for this node, or none that can go on. Empty: the obstacle has gone.
struct join_blocked {
  std::string why;
};

/// The listed voters belong to two clusters.
struct lists_two_clusters {
  std::string why;
};

/// This node's voters now belong to another cluster. Empty: they no longer do.
struct cluster_replaced {
  std::string why;
};

/// The initial voters were not restored from the same backup. It comes with each of their reports.
struct backups_differ {
  std::string why;
};

/// Two linked voters have this name. It comes with each of their reports.
struct duplicate_name {
  std::string name;
};

/// The voter listens this long for an older cluster before it founds one.
struct awaits_callers {
  duration wait;
};

/// A line for the log.
struct join_warning {
  std::string text;
  bool is_error = false;
};

using join_effect =
  std::variant<voter_order, hello_changed, refuse_link, send_report, call_address, voters_changed,
               cluster_known, level_served, became_client, join_blocked, lists_two_clusters,
               cluster_replaced, backups_differ, duplicate_name, awaits_callers, join_warning>;

} // namespace paxtor::session
