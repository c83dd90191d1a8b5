#pragma once

/// \file
/// The hub: the actor that makes and keeps a node's links. It listens, connects to the voters (and
/// to nodes that host a singleton somebody here talks to), reconnects, and forwards relayed frames.
/// It drives session::joining, which judges the hellos and decides on the node's cluster (L5).

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <caf/actor.hpp>
#include <caf/actor_system.hpp>
#include <caf/expected.hpp>
#include <caf/fwd.hpp>

#include <paxtor/message_type.hpp>

#include "libpaxtor/session/join/joining.hpp"
#include "libpaxtor/session/wire/address_probe.hpp"
#include "libpaxtor/session/wire/frame.hpp"
#include "net/caf/remoting/settle.hpp"
#include "net/caf/runtime/atoms.hpp"
#include "net/links/hub_counters.hpp"
#include "net/links/peer_table.hpp"
#include "net/transport/endpoint.hpp"

namespace paxtor::net {

struct hub_options {
  /// What this node says of itself. `endpoint` (after `listen`), `cluster` and what `store` knows
  /// are filled in.
  session::hello_frame self;
  /// For its hellos while it is a voter.
  std::string member_secret;
  /// As in `hub_contact`. Any thread calls it.
  std::function<void(const char* log_line)> on_dropped;
  /// Other nodes to stay connected with: the initial voters (name and address), this node left out.
  /// Once it is known who votes, these take their place.
  struct target {
    std::string name;
    endpoint address;
  };
  std::vector<target> targets;
  /// The local mailboxes that are told to peers. `hub` is filled in.
  mailboxes boxes;
  /// Gets all events below.
  caf::actor listener;
  /// On a voter or standby: its supervisor, and what its store held at the start.
  caf::actor voter;
  std::optional<session::voter_start> store;
  /// Waits between attempts to connect: doubled each time, with jitter.
  std::chrono::milliseconds reconnect_min{20};
  std::chrono::milliseconds reconnect_max{1000};
  /// Hubs of linked nodes tell each other that they live this often, where nothing else does.
  std::chrono::milliseconds ping_every{500};
  /// A link by which no byte came for longer is cut and made anew. So what waits for a frozen peer
  /// stays bounded. Its wire stays for the peer's ttl (session::spared_wire).
  std::chrono::milliseconds silent_after{2000};
  /// Until the other side takes a call.
  std::chrono::milliseconds dial_timeout{1000};
  /// Certificates; empty: plain TCP.
  tls_files tls;
  /// What renewed files must be good for.
  tls_needs needs;
  /// With TLS: a node speaks only under names that its certificate has.
  bool check_names = true;
  /// Without TLS: every account is admitted (net/transport/account_gate.hpp).
  bool insecure = false;
  /// Linked nodes at once, and as many guardians; voters are let in beyond.
  std::size_t max_links = 4096;
  /// L5: how long a voter with an empty store listens for an older cluster before it may found one.
  std::chrono::milliseconds founding_wait{0};
};

/// Messages from the hub to `listener`:
///   (link_up_atom, hello_frame) a link is up and the hellos agreed; again when the peer's hello
///                               has changed. The first one has this node's own hello: a node is
///                               linked to itself
///   (link_down_atom, hello_frame)  it is down: a hint, no proof (F4)
///   (refused_atom, why)         a peer refused us, or we it: one line that says what to do
///   (no_link_atom, voter, why)  the last attempt to link with this voter, of this name, failed
///   (voters_atom, voters_now)   the voter set has changed, whichever peer reported it
///   (cluster_is_atom, uint64)   the cluster of a client node (L5). On a voter or standby the
///                               supervisor tells it when the roles start
///   (hindered_atom, why)        there is no cluster for this node, or none that can go on; empty:
///                               nothing is in the way any more
///   (two_clusters_atom, why)    they are of two clusters: nothing is taken from any
///   (replaced_atom, why)        this node's voters now belong to another cluster; empty: they no
///                               longer do
///   (session::level_applied)    V3: a voter of the cluster has a level at which nodes serve
/// To `voter`: each session::voter_order, and (voters_atom, voters_now) as above.
/// Messages to the hub:
///   (link_to_atom, uint64 node, std::string endpoint)  connect to a node that hosts a singleton,
///                               and make a way for users' messages. Ask again while it is used:
///                               the hub reconnects for link_to_lasts after the last time it was
///                               asked. A request is answered with why there is none; empty: there
///                               is one, or another node answers there
///   (session::formation_stored), (session::openings_stored)  answers to a voter_order
///   (voters_atom, voters_now)   the voters by this node's own log
///   (session::address_probe)       the learner gets a session::probe_result
///   (cut_wires_atom)            cut all connections for users' messages that are open now
///   (session::level_applied)    the feature level by this node's own log
///   (status_atom)               answers hub_counters
///   (stop_atom)                 close the port and all links, and end
using link_up_atom = detail::atom<"pxLinkUp">;
using link_down_atom = detail::atom<"pxLinkDn">;
using refused_atom = detail::atom<"pxRefused">;
using no_link_atom = detail::atom<"pxNoLink">;
using link_to_atom = detail::atom<"pxLinkTo">;
using cluster_is_atom = detail::atom<"pxCluster">;
using hindered_atom = detail::atom<"pxHinder">;
using two_clusters_atom = detail::atom<"pxTwo">;
using replaced_atom = detail::atom<"pxReplaced">;
using voters_atom = detail::atom<"pxVoters">;
using cut_wires_atom = detail::atom<"pxCutWires">;
using status_atom = detail::atom<"pxStatus">;

/// Between hubs, by CAF: (host_atom, uint64 ticket, host), answered with the other node's host, or
/// refused. The only message that another node's hub can send to this one; all else that hubs say
/// are frames.
using host_atom = detail::atom<"pxHost">;
/// The hub's own: the next attempt for a connection for users' messages.
using users_again_atom = detail::atom<"pxAgain">;

/// hub_options::founding_wait without the option first_start.
inline constexpr auto usual_founding_wait = session::founding_guard::usual_wait;

/// How long a link_to is good for.
inline constexpr std::chrono::seconds link_to_lasts{60};
/// Targets of link_to at once; more are refused (and logged) until old ones are forgotten.
inline constexpr std::size_t max_link_to = 1024;

/// Accepted connections that have not said hello yet; more are turned away.
inline constexpr std::size_t max_ungreeted = 256;
/// How long both sides wait for the other's hello; then they cut the connection.
inline constexpr std::chrono::seconds hello_timeout{3};

/// Spawns the hub (detached, hidden).
/// ERRORS: an invalid handle if a certificate file cannot be used; check_tls says why.
[[nodiscard]] caf::actor spawn_hub(caf::actor_system& sys, std::shared_ptr<peer_table> peers,
                                   hub_options options);

/// ERRORS: errc::cannot_open: says which file cannot be used, and why.
[[nodiscard]] caf::error check_tls(const tls_files& files);

/// Waits while an outgoing connection of this host has the port, for `patience` at most.
void wait_for_port(const endpoint& where, std::chrono::milliseconds patience);

/// Opens the port, so that join can fail with cannot_open at once. `hub` serves it from now on.
/// Returns the port. ERRORS: errc::cannot_open: address in use, not an address of this machine.
[[nodiscard]] caf::expected<std::uint16_t> listen(const caf::actor& hub, const endpoint& where);

} // namespace paxtor::net

PAXTOR_MESSAGE_TYPE(paxtor::session::hello_frame)
PAXTOR_MESSAGE_TYPE(paxtor::session::voters_now)
PAXTOR_MESSAGE_TYPE(paxtor::session::voter_order)
PAXTOR_MESSAGE_TYPE(paxtor::session::formation_stored)
PAXTOR_MESSAGE_TYPE(paxtor::session::openings_stored)
PAXTOR_MESSAGE_TYPE(paxtor::session::level_applied)
PAXTOR_MESSAGE_TYPE(paxtor::session::address_probe)
PAXTOR_MESSAGE_TYPE(paxtor::session::probe_result)
