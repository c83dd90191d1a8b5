#pragma once

/// \file
/// CAF's broker, made independent of the middleman. It runs on our event loop, ignores the
/// program's `middleman` options, and finds the actors that the program's ports must not serve.
/// It drives `session::route_table` in place of CAF's routes and monitors (`wire_routes.cpp`).
/// `wire_peers.cpp` has the life of a wire. `broker.cpp` adds how messages are written and read.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include <caf/io/network/multiplexer.hpp>

#include "libpaxtor/session/wire/idle_sweep.hpp"
#include "libpaxtor/session/wire/route_table.hpp"
#include "libpaxtor/session/wire/wire_waits.hpp"
#include "net/caf/remoting/bridged_broker.hpp"
#include "net/caf/remoting/hidden_actors.hpp"
#include "net/caf/remoting/modules.hpp"
#include "net/caf/remoting/proxies.hpp"
#include "net/caf/remoting/sent_actors.hpp"
#include "net/caf/remoting/unsent_frames.hpp"
#include "net/caf/remoting/wire_flush.hpp"
#include "net/caf/runtime/backlog.hpp"
#include "net/caf/runtime/weak_timer.hpp"

namespace paxtor::net {

class wire_broker : public bridged_broker {
public:
  /// A handle that goes with a frame: of a local actor, or a proxy of this broker.
  struct passed_handle {
    handle actor;
    bool is_sender = false;

    bool operator==(const passed_handle&) const = default;
  };
  using passed_handles = std::vector<passed_handle>;

  /// REQUIRES: the system's config has our `middleman` options meanwhile.
  wire_broker(caf::actor_config& cfg, caf::io::network::multiplexer* loop, sent_actors* sent);

#if CAF_VERSION_MAJOR < 1
  void launch(executor* unit, bool lazy, bool hide) override;
  using bridged_broker::enqueue;
  void enqueue(caf::mailbox_element_ptr element, executor* context) override;
#endif

  void on_exit() override;
  handle make_proxy(caf::node_id node, caf::actor_id id) override;
  void purge_state(const caf::node_id& node) override;
  void learned_new_node_directly(const caf::node_id& node, bool was_indirect) override;
  void learned_new_node_indirectly(const caf::node_id& /*node*/) override {}

  [[nodiscard]] hidden_actors& local_actors() {
    return local_actors_;
  }

  /// Grows with each message and each handle, so a long list is not taken for a blocked thread.
  /// Any thread.
  [[nodiscard]] std::uint64_t progress() const {
    return progress_.load(std::memory_order_relaxed);
  }

  /// Whether the wire takes no message that has waited in `queue`. That is null for a message which
  /// must not be refused.
  [[nodiscard]] bool is_full(const session::node_key& peer, const backlog* queue);

  /// Adds the handles of a message that was just written.
  void pass_handles(const caf::message& content, const written_handles& written,
                    passed_handles& handles);
  /// Appends a frame to the wire, if that is up. The caller flushes it.
  void append_frame(const session::node_key& peer, frame_header header, std::string_view payload,
                    const passed_handles& handles);

  /// For errors. Without a wire to that node, it is its id.
  [[nodiscard]] std::string name_of_node(const caf::node_id& node);

protected:
  struct peer_wire {
    session::node_key peer{};
    caf::io::connection_handle connection;
    /// The peer's id in the cluster.
    std::uint64_t node = 0;
    linked_member member{};
    /// While these are on their way, frames wait in `held`.
    session::wire_barriers barriers{};
    int sweeps_waited = 0;
    unsent_frames held{};
  };

  /// At most one is set.
  struct next_hop {
    peer_wire* wire = nullptr;
    /// The proxy of the program's broker.
    handle borrowed{};
  };

  void note_progress() {
    progress_.fetch_add(1, std::memory_order_relaxed);
  }
  /// Also sets the handler for down messages.
  [[nodiscard]] caf::message_handler wire_handlers();
  /// Call it after each turn of the broker.
  void end_turn();
  /// The last handle of an actor runs its destructor, which may take any time. So a thread of the
  /// scheduler drops these after this turn (F6).
  void drop_elsewhere(handle actor, caf::message content = {});

  // -- sending ------------------------------------------------------------------------------------

  [[nodiscard]] next_hop hop_to(const session::actor_key& actor, bool stays_inside);
  [[nodiscard]] next_hop hop_to_node(const caf::node_id& node);
  /// The same for a frame from a peer, which never goes back there.
  [[nodiscard]] next_hop hop_for_transit(const frame_header& header, const frame_ends& ends);
  [[nodiscard]] bool is_outside(const handle& actor) const;

  /// No frame, and no report of an actor's end, may overtake the messages that wait in a batch.
  virtual void flush_batches() = 0;

  /// Call it before CAF writes the handle.
  void pass_handle(const handle& actor, bool is_sender, passed_handles& handles);
  void send_frame(peer_wire* wire, const frame_header& header, std::string_view payload,
                  const passed_handles& handles = {});

  // -- receiving ----------------------------------------------------------------------------------

  /// Call it for each payload before it is read. It takes the offers off, and returns their
  /// handles. ERRORS: throws if they are malformed.
  [[nodiscard]] passed_handles begin_payload(caf::io::new_data_msg& data);
  /// For a handle that has come from the current peer without an offer. Null: there is no way.
  handle learn_handle(const caf::node_id& node, caf::actor_id id);
  void on_monitor(const frame_ends& ends, caf::actor_id id);
  void on_remote_down(const frame_ends& ends, caf::actor_id id, const caf::error& reason);
  void on_notice(const frame_ends& ends, std::string_view bytes);
  /// For `frame_flag::unverified`. Tells `deliver` whether a client has got the handle of this
  /// local actor, at once or when the notice of that comes.
  void verify(caf::actor_id id, std::size_t bytes, std::function<void(bool)> deliver);

private:
  struct unverified_frame {
    caf::actor_id receiver = 0;
    std::size_t bytes = 0;
    std::function<void(bool)> deliver;
    int sweeps_waited = 0;
  };

  /// A peer whose wire has ended, and that is not gone yet.
  struct lost_peer {
    std::uint64_t node = 0;
    linked_member member;
    int sweeps_unlinked = 0;
    /// Since the last `report_stranded`.
    int sweeps_back = 0;
    bool has_warned = false;
  };

  /// Finds the actors that only the peer's dead handles keep alive.
  void report_stranded(const session::node_key& peer, lost_peer& lost);

  struct open_flush {
    flush_order order;
    session::last_probes probes;
  };

  /// The exit reason of a proxy that has lost its last way.
  [[nodiscard]] static const caf::error& no_way_left();

  struct kept_actor {
    handle actor;
    bool is_lent = false;
  };

  [[nodiscard]] bool serves_instance(caf::actor_id id) const override {
    return local_actors_.has_instance(id);
  }
  void on_lent(caf::actor_id id);
  void deliver_unverified(bool is_lent, const std::function<bool(unverified_frame&)>& is_due);
  void on_accepted(caf::io::scribe_ptr wire, const handle& hub);
  [[nodiscard]] byte_buffer server_handshake(const caf::node_id& node, caf::actor_id hub);
  /// Null unless it is up.
  [[nodiscard]] peer_wire* wire_to(const std::optional<session::node_key>& peer);
  [[nodiscard]] std::vector<session::route_offer> make_offers(const peer_wire& wire,
                                                              const passed_handles& handles);
  [[nodiscard]] passed_handles take_offers(const peer_wire& wire, byte_buffer& payload);

  /// Returns the actor's proxy.
  handle accept_offer(const session::node_key& way, const session::route_offer& offer);
  handle learn_handle(const session::node_key& peer, const caf::node_id& node, caf::actor_id id);
  /// Offers the program's connections as a way. Returns our proxy, or null.
  handle borrow(const handle& proxy, bool is_sender);
  void keep(const handle& actor);
  void stop_keeping(const session::actor_key& actor);
  void on_down(const caf::down_msg& down);
  void carry_out(const caf::error& reason);
  void send_down(const session::node_key& peer, const session::actor_key& actor,
                 const caf::error& reason);
  [[nodiscard]] byte_buffer notice_bytes(const session::node_key& goal, const route_notice& notice);
  void send_notice(peer_wire* wire, const session::node_key& goal, const route_notice& notice);
  /// Does nothing while a barrier is open.
  void send_held_frames(peer_wire& wire);
  void give_up_barrier(peer_wire& wire, const session::node_key& relay);
  session::route_table::marks send_probes();
  void begin_flush(const flush_order& order);
  void end_flushes();
  void sweep_peers();
  void invite(const session::node_key& node);
  void sweep();
  void sweep_proxies();
  void send_releases();

#if CAF_VERSION_MAJOR < 1
  caf::io::network::multiplexer* loop_;
#endif
  sent_actors* sent_;
  hidden_actors local_actors_;
  session::node_key self_;
  session::route_table routes_;
  std::map<session::node_key, peer_wire> wires_;
  std::map<session::node_key, lost_peer> lost_peers_;
  std::vector<open_flush> flushes_;
  /// The local actors that peers hold, and the borrowed proxies. This broker monitors them.
  std::map<session::actor_key, kept_actor> kept_;
  session::idle_sweep<session::actor_key> idle_proxies_;
  /// Proxies of members' actors that have lost their way.
  proxy_census cut_off_;
  std::set<session::node_key> invited_;
  std::vector<unverified_frame> unverified_;
  std::size_t unverified_bytes_ = 0;
  std::vector<std::pair<handle, caf::message>> to_drop_;
  std::uint64_t last_serial_ = 0;
  std::atomic<std::uint64_t> progress_ = 0;
  weak_timer sweep_timer_;
  bool is_sweep_due_ = false;
};

} // namespace paxtor::net
