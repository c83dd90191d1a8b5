#pragma once

/// \file
/// CAF's broker, made independent of the middleman. It runs on our event loop, ignores the
/// program's `middleman` options, and finds the actors that the program's ports must not serve.
/// `broker.cpp` adds how messages are written and read.

#include <cstdint>
#include <set>
#include <string_view>

#include <caf/io/network/multiplexer.hpp>

#include "net/caf/remoting/bridged_broker.hpp"
#include "net/caf/remoting/hidden_actors.hpp"

namespace paxtor::net {

class wire_broker : public bridged_broker {
public:
  /// REQUIRES: the system's config has our `middleman` options meanwhile.
  wire_broker(caf::actor_config& cfg, caf::io::network::multiplexer* loop);

#if CAF_VERSION_MAJOR < 1
  void launch(executor* unit, bool lazy, bool hide) override;
  using bridged_broker::enqueue;
  void enqueue(caf::mailbox_element_ptr element, executor* context) override;
#endif

  void on_exit() override;
  handle make_proxy(caf::node_id node, caf::actor_id id) override;
  void proxy_announced(const caf::node_id& node, caf::actor_id id) override;
  void learned_new_node_directly(const caf::node_id& node, bool was_indirect) override;
  void learned_new_node_indirectly(const caf::node_id& node) override;
  void handle_heartbeat() override;

  [[nodiscard]] hidden_actors& local_actors() {
    return local_actors_;
  }

  /// Call it for the bytes of each message that goes out.
  void borrow_handles_in(std::string_view bytes);

protected:
  /// Also sets the handler for down messages.
  [[nodiscard]] caf::message_handler wire_handlers();

  handle transit_receiver(const caf::node_id& node, caf::actor_id id) override;

  /// Call it for each payload before it is read. Returns the peer, if its handshake has come.
  caf::node_id begin_payload(caf::io::new_data_msg& data);

  /// The peer that gets the messages for this remote actor; invalid if there is none.
  [[nodiscard]] caf::node_id next_hop(const handle& proxy);

  /// Ends the proxies of nodes that no connection leads to.
  void forget_unreachable_nodes();
  [[nodiscard]] std::size_t known_nodes() const {
    return known_nodes_.size();
  }

private:
  void on_accepted(caf::io::scribe_ptr wire, const handle& hub);
  void on_new_proxy(const handle& proxy);
  void on_down(caf::down_msg& down);
  [[nodiscard]] byte_buffer server_handshake(const caf::node_id& node, caf::actor_id hub);

  [[maybe_unused]] caf::io::network::multiplexer* loop_;
  hidden_actors local_actors_;
  std::set<caf::node_id> known_nodes_;
  /// The peer whose payload is being read.
  caf::node_id current_peer_;
};

} // namespace paxtor::net
