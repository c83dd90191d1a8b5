#pragma once

/// \file
/// The node's links to other nodes, as its actors see them: who is reachable, and where frames go.
/// The hub (hub.hpp) keeps it up to date; role actors and the agent send through it without a hop
/// of their own.

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <caf/actor.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/fwd.hpp>
#include <caf/message.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/session/wire/frame.hpp"
#include "net/telemetry/metrics.hpp"
#include "net/transport/connection.hpp"

namespace paxtor::net {

/// Routes through a relay that are remembered at once; more are forgotten, oldest node id first.
inline constexpr std::size_t max_routes = 4096;

/// The mailboxes of this node that frames are addressed to. Handles are null where it has no such
/// role. The agent gets each voter_frame; acceptor, proposer and learner each paxos_frame to their
/// role, and the proposer each node_frame too.
struct mailboxes {
  std::array<caf::strong_actor_ptr, mailbox_count> all;
  /// Gives handles of singletons: by CAF's own messages, so no frame is for it.
  caf::strong_actor_ptr host;

  auto& operator[](mailbox which) { return all[static_cast<std::size_t>(which)]; }
  const auto& operator[](mailbox which) const { return all[static_cast<std::size_t>(which)]; }
};

/// What is known of a linked node.
struct peer {
  session::hello_frame hello;
  /// Null: it is this node.
  connection_ptr link;
  /// Its host actor, if there is a way for users' messages.
  caf::strong_actor_ptr host;
};

/// Thread-safe; shared by all actors of a node. Sending never blocks: what cannot be sent is
/// dropped (the protocol expects loss) and counted. A node is always linked to itself: frames to
/// its own voter or agent go to the local mailboxes.
class peer_table {
public:
  /// One CAF message that carries `bytes`; made once, sent to many.
  [[nodiscard]] static caf::message wrap(std::string bytes);

  /// A frame that has arrived, or one to this node itself. False: there is no such mailbox.
  bool deliver(mailbox to, const caf::message& wrapped) const;

  /// A frame to one role of a voter. False if there is no link to it now.
  bool to_voter(voter_id to, paxos::role role, const caf::message& wrapped) const;

  /// The version of frames for all of these voters: the lowest that one of them needs. Who is not
  /// linked gets nothing, so does not count.
  [[nodiscard]] std::uint8_t version_for(const std::vector<voter_id>& all) const;
  [[nodiscard]] std::uint8_t version_for(voter_id voter) const;
  /// For a node's agent; the lowest that this build writes if it is not linked here (it is reached
  /// through a relay) or is a guardian.
  [[nodiscard]] std::uint8_t version_for(node_id node) const;

  /// A frame to a node's agent: directly if linked, else through the voter that relayed its last
  /// message (that voter's hub passes it on). False if there is neither.
  bool to_node(node_id to, const caf::message& wrapped, leaves when = leaves::now) const;

  /// As to_node, but only if it is linked with this very node: a relay never relays to a relay.
  bool to_linked(node_id to, const caf::message& wrapped) const;

  /// A frame to another node's hub. False if there is no link.
  bool to_hub(node_id to, const caf::message& wrapped) const;

  /// A node's message came through `relay` (not valid(): directly).
  void note_route(node_id node, voter_id relay);

  /// The peer if it is linked; this node is found too.
  [[nodiscard]] std::optional<peer> find(node_id node) const;
  [[nodiscard]] std::optional<peer> find(voter_id voter) const;
  /// Copies no hello, as `find` would.
  [[nodiscard]] caf::strong_actor_ptr host_of(node_id node) const;

  /// S6: what the certificate of a linked node, or of this one, says.
  [[nodiscard]] session::certificate_identity identity_of(node_id node) const;

  /// S9: this node has a reader's certificate.
  [[nodiscard]] bool is_reader() const;

  /// Why this node does not use the certificate files on its disk; empty: it does.
  [[nodiscard]] std::string refused_renewal() const;

  /// By this node's revocation lists.
  [[nodiscard]] revoked_set revoked() const;

  /// All linked nodes but this one.
  [[nodiscard]] std::vector<peer> all() const;

  /// From the hellos of the linked voters, and of this node.
  [[nodiscard]] std::vector<std::string> member_secrets() const;

  /// This node; empty before its hub runs.
  [[nodiscard]] session::hello_frame self() const;
  [[nodiscard]] mailboxes own() const;

  /// What this node counts; of all its actors.
  [[nodiscard]] metrics& numbers() { return numbers_; }

  /// Linked nodes but this one, and bytes that wait for them to take them.
  struct load {
    std::size_t links = 0;
    std::size_t unsent_bytes = 0;
  };
  [[nodiscard]] load current_load() const;

  /// Frames that had nowhere to go.
  [[nodiscard]] std::uint64_t dropped() const;

  // -- the hub's ----------------------------------------------------------------------------------
  void set_self(session::hello_frame hello, mailboxes own);
  void set_certificate(certificate_state own);
  /// Again when its hello changes. Its host stays known.
  void linked(peer who);
  void unlinked(node_id node);
  /// There is a way for users' messages to this linked node, or (null) no more.
  void set_host(node_id node, caf::strong_actor_ptr host);
  /// A guardian. Frames to this id go to `who` from now on; the newest of one id wins. A node is
  /// never hidden by a guardian.
  void guardian_linked(node_id id, connection_ptr who);
  /// If it is still `who` that is known by this id.
  void guardian_unlinked(node_id id, const connection_ptr& who);
  /// The hub has ended: forgets everything, this node's mailboxes too.
  void clear();

private:
  /// Where a frame goes: to a mailbox of this node, or by a connection.
  struct way {
    caf::strong_actor_ptr own;
    connection_ptr link;
    mailbox to = mailbox::none;
  };
  [[nodiscard]] way way_to(const peer* who, mailbox to) const;
  [[nodiscard]] way linked_way(node_id to) const;
  template <class Find>
  [[nodiscard]] bool send(Find way_there, const caf::message& wrapped,
                          leaves when = leaves::now) const;
  [[nodiscard]] const peer* lookup(node_id node) const;
  [[nodiscard]] const peer* lookup(voter_id voter) const;

  mutable metrics numbers_;
  mutable std::mutex mutex_;
  peer self_;
  mailboxes own_;
  certificate_state certificate_;
  std::map<node_id, peer> nodes_;
  std::map<voter_id, node_id> voters_;
  std::map<node_id, voter_id> routes_;
  std::map<node_id, connection_ptr> guardians_;
  mutable std::uint64_t dropped_ = 0;
};

} // namespace paxtor::net
