#pragma once

/// \file
/// The way of a user's message, and how long a node keeps an actor for its peers (R17, R19).
///
/// Routes belong to actors, not to nodes. A node that sends a handle *offers* itself as a way to
/// that actor. It then keeps the actor or its own proxy, and reports the actor's end, until the
/// peer *releases* the offer. So a route, a monitor and a reference are one record.
///
/// A node that gets a handle through a relay *claims* the actor on its wire to the actor's node.
/// Wires keep no common order, so the relay's offer stays until that claim has arrived. To learn
/// that, a node sends a numbered *probe* behind it, which the peer answers.

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace paxtor::session {

/// The bytes of a node id of CAF. Nodes outside the cluster have one too.
using node_key = std::array<std::uint64_t, 3>;

struct actor_key {
  node_key node{};
  std::uint64_t id = 0;

  auto operator<=>(const actor_key&) const = default;
};

/// How far an actor is from a node. Less is better.
struct route_cost {
  /// Part of the way is chosen by CAF or was never offered, and may lead back to this node.
  static constexpr std::uint8_t unknown_hops = 255;

  /// The way ends on a connection of a program.
  bool is_outside = false;
  std::uint8_t hops = 0;

  auto operator<=>(const route_cost&) const = default;
};

struct route_offer {
  actor_key actor;
  /// From the offering node.
  route_cost cost;
  /// It grows with each message of that node, and a release names it. 0: no release is expected.
  std::uint64_t serial = 0;
  /// The actor has sent the message, so the way works.
  bool is_sender = false;

  void fields(auto& archive) {
    archive(actor.node[0], actor.node[1], actor.node[2], actor.id, cost.is_outside, cost.hops,
            serial, is_sender);
  }
};

/// One for each node. A *way* is a peer with a wire, or this node's own key, which stands for the
/// program's connections.
class route_table {
public:
  /// For each peer, a position in the frames to it. The numbers grow, also from wire to wire.
  using marks = std::map<node_key, std::uint64_t>;

  struct output {
    /// Ask the peer to keep the actor, and to report its end.
    std::vector<std::pair<node_key, actor_key>> monitors;
    /// Report the actor's end to the peer.
    std::vector<std::pair<node_key, actor_key>> downs;
    /// End the proxy, or stop keeping the local actor.
    std::vector<actor_key> forgotten;
    /// Send these behind all else, and call `on_confirmed` with the answers.
    marks probes;
  };

  /// The serials to send back, by way and actor.
  using releases = std::map<node_key, std::map<actor_key, std::uint64_t>>;

  explicit route_table(const node_key& self) : self_(self) {}

  // -- ways ---------------------------------------------------------------------------------------

  /// `stays_inside`: the message must not take a connection of the program.
  [[nodiscard]] std::optional<node_key> way_to(const actor_key& actor, bool stays_inside) const;
  /// For a message to no actor in particular. It is always a peer.
  [[nodiscard]] std::optional<node_key> way_to_node(const node_key& node) const;
  /// nullopt: the actor is unknown.
  [[nodiscard]] std::optional<route_cost> cost_of(const actor_key& actor) const;
  /// Whether the actor is on a member to which this node has no wire.
  [[nodiscard]] bool is_relayed(const actor_key& actor) const;

  /// Returns the ways that led to this peer so far. Messages may still be on them.
  std::set<node_key> on_link_up(const node_key& peer);
  /// The peer's actors lose their way. Those that it holds stay until `on_peer_gone`, because it
  /// may have passed their handles on, and because a lost connection must not free a lock.
  void on_link_down(const node_key& peer);
  /// Ends the holds of the peer's lost wires. Returns the local actors that they had.
  std::vector<std::uint64_t> on_peer_gone(const node_key& peer);
  /// The local actors that lost wires of this peer have held, and that no wire holds now.
  [[nodiscard]] std::vector<std::uint64_t> stranded_by(const node_key& peer) const;
  void on_offer(const node_key& way, const route_offer& offer);
  /// The actor has ended, or with `is_unreachable`, `way` has only lost its own way to it.
  void on_down(const node_key& way, const actor_key& actor, bool is_unreachable);

  // -- references ---------------------------------------------------------------------------------

  /// The actor's handle goes to `peer`. Returns the cost to offer. nullopt: there is no way.
  std::optional<route_cost> on_sent(const node_key& peer, const actor_key& actor,
                                    std::uint64_t serial);
  /// False: there is no way. REQUIRES: a local actor exists.
  [[nodiscard]] bool on_monitor(const node_key& peer, const actor_key& actor);
  void on_release(const node_key& peer, const actor_key& actor, std::uint64_t serial);
  [[nodiscard]] bool is_held(const actor_key& actor) const;
  /// No actor of this node has the proxy any more. REQUIRES: not `is_held`.
  void on_unused(const actor_key& actor);

  // -- probes -------------------------------------------------------------------------------------

  void on_message_sent(const node_key& peer);
  /// Probes the wires that have new messages or claims. Returns all that is not confirmed yet.
  marks probe();
  void on_confirmed(const node_key& peer, std::uint64_t mark);

  [[nodiscard]] output take_output() { return std::exchange(output_, {}); }
  /// They may wait, so that one message carries many. It leaves those that wait for a claim.
  [[nodiscard]] releases take_releases();
  [[nodiscard]] bool empty() const {
    return routes_.empty() && releases_.empty() && claims_.empty();
  }

private:
  struct accepted_offer {
    node_key way{};
    std::uint64_t serial = 0;
  };

  struct route {
    /// It never grows, and each way has offered less. So ways and references form no ring.
    route_cost cost;
    /// The first one is used. A local actor has none.
    std::vector<accepted_offer> ways;
    /// For each peer that holds the actor, the serial of the last offer to it, or 0.
    std::map<node_key, std::uint64_t> holders;
    /// These peers held the actor when their wire ended.
    std::vector<node_key> lost_holders;

    [[nodiscard]] bool is_held() const { return !holders.empty() || !lost_holders.empty(); }
  };

  struct wire_marks {
    std::uint64_t sent = 0;
    std::uint64_t probed = 0;
    std::uint64_t confirmed = 0;
  };

  using route_map = std::map<actor_key, route>;
  using entry = route_map::value_type;

  [[nodiscard]] route_map::iterator find_or_add_local(const actor_key& actor);
  void add_way(entry& known, accepted_offer offer);
  void prefer_direct_way(entry& known);
  void release_ways(entry& known);
  [[nodiscard]] bool is_spent(const entry& known) const;
  void forget(route_map::iterator known);

  node_key self_;
  std::map<node_key, wire_marks> peers_;
  /// The marks of the claims that are not confirmed.
  std::map<actor_key, std::uint64_t> claims_;
  std::uint64_t last_mark_ = 0;
  route_map routes_;
  output output_;
  releases releases_;
};

} // namespace paxtor::session
