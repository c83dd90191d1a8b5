#pragma once

/// \file
/// The ways by which users' messages go to other nodes.

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <caf/actor.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/response_promise.hpp>

#include "libpaxtor/base/random.hpp"
#include "net/caf/remoting/wire.hpp"
#include "net/links/peer_table.hpp"
#include "net/transport/endpoint.hpp"

namespace paxtor::net {

/// CAF carries users' messages, over connections of its own: what users send delays no frame, and
/// a node that uses no singleton of another's has none. One is made when somebody here wants to
/// reach a linked node's host; then both nodes tell each other theirs. A ticket that goes by the
/// link proves that it is the same node. A part of the hub's actor; runs on its thread.
class user_wires {
public:
  using clock = std::chrono::steady_clock;

  struct services {
    /// Starts to connect: on_dialed or on_dial_failed tells how that went.
    std::function<void(node_id, std::uint64_t ticket, const endpoint&)> dial;
    /// The other node's host can be reached.
    std::function<void(node_id)> up;
    /// The connection is gone, and with it all handles of that node's actors.
    std::function<void(node_id)> lost;
  };

  user_wires(caf::event_based_actor* self, caf::actor broker, std::shared_ptr<peer_table> peers,
             std::shared_ptr<wire_table> table, services hub);

  /// REQUIRES: it is linked. `asked` hears why there is no way; empty: there is one.
  void want(node_id who, const endpoint& where, const caf::response_promise& asked);

  void on_dialed(node_id who, scribe_ptr scribe, std::uint64_t wire);
  void on_dial_failed(node_id who, const std::string& why);
  /// Another node tells its host. False: it is not linked, or speaks for somebody else.
  [[nodiscard]] bool on_told(node_id who, const caf::strong_actor_ptr& hub,
                             const caf::strong_actor_ptr& host);
  /// Another node's hub cannot be reached any more. False: it is none that is known here.
  bool on_down(const caf::actor_addr& hub);
  void again(node_id who);

  [[nodiscard]] bool is_up(node_id who) const;
  /// The link has ended, but the peer's lease may outlast that. So its way stays for now.
  void spare(const session::hello_frame& peer, clock::time_point last_heard);
  [[nodiscard]] bool is_spared(node_id who) const;
  /// Call it when a new link is in the peers.
  void on_linked(node_id who);
  /// Cuts the spared ways that have not come back in time. Before `awake_since`, this process may
  /// have stood still.
  void judge_spared(clock::time_point now, clock::time_point awake_since);
  /// Shuts the sockets of all spared ways down.
  void cut_spared();
  /// Ends the way to this node.
  void cut(node_id who);
  void clear();

private:
  /// A connection may come before its ticket, or cross the peer's.
  static constexpr int max_tries = 6;
  static constexpr std::chrono::milliseconds first_wait{10};

  struct reprieve {
    clock::time_point link_ended;
    clock::time_point since;
    std::chrono::milliseconds patience;
  };

  struct way {
    endpoint where;
    caf::strong_actor_ptr hub; ///< known: it is up
    caf::strong_actor_ptr host;
    std::optional<reprieve> spared;
    std::vector<caf::response_promise> asked;
    std::uint64_t ticket = 0;
    int tries = 0;
    bool busy = false;
    bool wanted = false; ///< by somebody here, not only by the other node
  };

  /// For an answer on a new wire, which may wait for a barrier.
  [[nodiscard]] std::chrono::milliseconds patience_with(node_id who) const;
  void dial(node_id who, way& one);
  void fail(node_id who, std::uint64_t wire, const std::string& why);
  void joined(node_id who, std::uint64_t wire, const caf::strong_actor_ptr& hub);
  void settle(way& one, const std::string& problem);

  caf::event_based_actor* self_;
  caf::actor broker_;
  std::shared_ptr<peer_table> peers_;
  std::shared_ptr<wire_table> table_;
  services hub_;
  generator random_;
  std::map<node_id, way> ways_;
};

} // namespace paxtor::net
