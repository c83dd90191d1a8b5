#pragma once

/// \file
/// L5: which cluster a node joins when it has no store that says so, and whether that cluster still
/// has a quorum. Pure.

#include <map>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// What is known of one entry of a node's --voters list. The node itself may be one of them.
struct given_voter {
  std::string name;
  /// It is linked, or a call to it has failed: there is no answer to wait for at the moment.
  bool asked = false;
  /// The cluster that it belongs to; not valid() if it does not answer, or knows of none.
  cluster_id cluster{};
  /// With `cluster`: its own --voters list and the cluster's founders, by name.
  std::vector<std::string> list{};
  /// With `cluster`: the voters, as far as it knows.
  voters_now voters{};
  /// The node and the store that answer for it; not valid() if none does.
  node_id node{};
  voter_id voter{};
};

struct cluster_choice {
  /// valid(): the node belongs to this cluster.
  cluster_id taken;
  /// Not empty: the listed voters belong to two clusters. One line that names both.
  std::string conflict;
  /// Not empty: one cluster is known, but too few of the listed voters confirm it. One line with
  /// the cause and the next command.
  std::string waiting;
};

/// A node joins a cluster that more than half of its listed voters belong to. A voter that the
/// cluster has replaced (a voter of the cluster lists it, and it no longer votes) does not count
/// once it was asked. So a list of three, two of which were replaced, still leads to the cluster.
[[nodiscard]] cluster_choice choose_cluster(const std::vector<given_voter>& given);

/// One line with the cause and the next command if voters have restarted without their stores and
/// the other linked voters are no majority; else empty. `linked`: the stores of the voters and
/// standbys that this node is linked with, and its own, by node name.
[[nodiscard]] std::string lost_majority(const voters_now& now,
                                        const std::map<std::string, voter_id>& linked);

/// For messages: "'a', 'b'".
[[nodiscard]] std::string quoted_names(const std::vector<std::string>& names);

/// For messages: the voters as --voters takes them, "a=HOST:PORT,b=HOST:PORT". An address that is
/// not known stays a placeholder.
[[nodiscard]] std::string as_voter_list(const paxos::configuration& voters);

} // namespace paxtor::session
