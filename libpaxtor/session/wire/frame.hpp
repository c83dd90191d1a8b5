#pragma once

/// \file
/// The wire: versioned, length-bounded frames, independent of what carries them.
/// Bytes: magic 'P' 'X', version, number of the frame, the msgpack of its struct, then what the
/// version adds. How frames change from version to version: docs/internals/versions.md.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/formation.hpp"
#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/paxos/openings.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"
#include "libpaxtor/session/wire/messages.hpp"
#include "libpaxtor/session/wire/versions.hpp"

namespace paxtor::session {

/// L9: a voter that advertises a host name may be found at this address.
struct address_hint {
  std::string name;
  voter_id voter;
  std::string address; ///< IP address and port

  bool operator==(const address_hint&) const = default;
  void fields(auto& archive) { archive(name, voter, address); }
};

/// First on every link, both ways, and the same in all versions but for new fields at the end: who
/// meets a build that is too old or too new can still say so. judge_hello says which
/// fields must agree.
struct hello_frame {
  std::string cluster_name;
  cluster_id cluster; ///< not valid() until formed, or on a client node that never joined
  node_id node;
  std::string node_name;
  voter_id voter;       ///< of a voter or a standby; not valid() on a client node
  std::string endpoint; ///< host:port where this node listens, or empty
  std::uint64_t ttl_us = 0;
  std::vector<std::string> initial_voters; ///< names; empty on client nodes
  version_range versions;                  ///< what this node reads
  voters_now voters{};                     ///< who votes, as far as this node knows
  paxos::openings_note openings{};         ///< of voters' stores (L5)
  std::uint32_t caf_version = 0;           ///< 1706 for 0.17.6
  /// The voters by the sender's store at its start. They may be old, so no node follows them.
  voters_now stored{};
  paxos::configuration listed{}; ///< the sender's --voters list, without ids
  /// From a voter, for `paxtor status`, as of this hello: nodes whose --voters list is out of date,
  /// and its warnings about other clusters.
  std::vector<std::string> outdated{};
  std::vector<std::string> warnings{};
  /// For `paxtor status`: how many certificates the sender's revocation lists have, and a digest of
  /// them. The digest is 0 without TLS.
  std::uint64_t revoked_count = 0;
  std::uint64_t revoked_digest = 0;
  /// V3: the highest feature level of the sender's build. 0: it is older than 0.3.0.
  std::uint64_t newest_level = 0;
  /// From a voter: the cluster's feature level, if it has learned one. The level never falls.
  std::optional<std::uint64_t> level{};
  /// Random bytes of a voter's process, which readers do not get. With them, two nodes recognize
  /// each other as members on a connection of their program.
  std::string member_secret{};
  /// Always set: a node of 0.9.0 sends requests for passages and reports of overflows only then.
  bool opens_passages = false;
  /// L9, from a voter: where it is, and the voters that it is linked with.
  std::vector<address_hint> hints{};
  /// L9: the sender follows a hint, and wants a link only with this voter.
  voter_id meant_for{};
  /// L5: the cluster that an operator has replaced with the sender's, by force or from a backup.
  cluster_id predecessor{};
  [[nodiscard]] const voters_now& latest_voters() const {
    return stored.newer_than(voters) ? stored : voters;
  }
  /// A voter whose log is new: the voter of its name is still the one with the lost log.
  [[nodiscard]] bool awaits_vote() const;
  void fields(auto& archive) {
    archive(cluster_name, cluster, node, node_name, voter, endpoint, ttl_us, initial_voters,
            versions, voters, openings, caf_version, stored, listed, outdated, warnings,
            revoked_count, revoked_digest, newest_level, level, member_secret,
            unless_default{opens_passages}, unless_default{hints}, unless_default{meant_for},
            unless_default{predecessor});
  }
};

/// The hello was refused: one line that says what to do.
struct refuse_frame {
  std::string why;
  void fields(auto& archive) { archive(why); }
};

struct formation_frame {
  paxos::formation_report report;
  void fields(auto& archive) { archive(report); }
};

struct paxos_frame {
  cluster_id cluster;
  voter_id from;
  voter_id to;
  paxos::role to_role = paxos::role::acceptor;
  paxos::message what;
  void fields(auto& archive) { archive(cluster, from, to, to_role, what); }
};

/// S6: what the certificate of a linked node says. Both are empty without one.
struct certificate_identity {
  /// Empty: it names no operator.
  std::string operator_name;
  std::string subject;
};

/// Node -> voter. `relayed_by` is valid() when a voter that does not lead passes it on; at most
/// once.
struct node_frame {
  cluster_id cluster;
  node_id from;
  voter_id relayed_by;
  node_message what;
  /// S6: the operator that the certificate of `from` names; empty: none. The voter that gets the
  /// frame from the node sets it, whatever the node wrote.
  std::optional<std::string> operator_name{};
  /// That certificate's subject, set in the same way.
  std::string certificate_name{};
  /// The ttl of the voter in `relayed_by`. Only a leader of 0.9.0 reads it.
  std::uint64_t relay_ttl_ms = 0;
  void fields(auto& archive) {
    archive(cluster, from, relayed_by, what, unless_default{operator_name},
            unless_default{certificate_name}, unless_default{relay_ttl_ms});
  }
};

/// Voter -> node, perhaps through the voter that relayed.
struct voter_frame {
  cluster_id cluster;
  voter_id from;
  node_id to;
  voter_message what;
  void fields(auto& archive) { archive(cluster, from, to, what); }
};

/// Append only: the position is the number on the wire.
using frame =
  std::variant<hello_frame, refuse_frame, formation_frame, paxos_frame, node_frame, voter_frame>;

/// A paxos message to several voters has the same bytes for all of them if `to` is left out.
/// `version` is one that all who read it have told in their hellos; by default the lowest that this
/// build writes: what guardians, relays and those behind them read.
/// I61 a build writes no version that it does not read.
[[nodiscard]] std::string encode_frame(const frame& what,
                                       std::uint8_t version = own_versions().min);

enum class frame_error : std::uint8_t { none, too_large, not_ours, other_version, malformed };

/// Total: any bytes give a frame or an error, never an exception.
[[nodiscard]] frame_error decode_frame(std::string_view bytes, frame& out);

/// Whether a frame may come straight from this node, and this voter if it is one. A voter speaks
/// for itself, and passes on what nodes and voters say to each other; any other node for itself
/// alone. True if it is no frame: its reader says what is wrong with it.
[[nodiscard]] bool may_come_from(std::string_view bytes, node_id node, voter_id voter);

/// F7: true for an encoded frame that leases depend on, and that overtakes all others on a link.
[[nodiscard]] bool is_urgent(std::string_view bytes);

/// The version that these bytes say they have; 0 if they are no frame.
[[nodiscard]] std::uint8_t version_in(std::string_view bytes);

[[nodiscard]] std::string_view to_string(frame_error what);

} // namespace paxtor::session
