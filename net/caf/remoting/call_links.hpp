#pragma once

/// \file
/// The part of the broker that sends and receives batches of calls and other messages (R15).

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include <caf/node_id.hpp>

#include "libpaxtor/session/singleton/call_batch.hpp"
#include "libpaxtor/session/singleton/open_requests.hpp"
#include "net/caf/bytes/user_content.hpp"
#include "net/caf/remoting/calls.hpp"
#include "net/caf/remoting/hang_ups.hpp"
#include "net/caf/remoting/wire_broker.hpp"
#include "net/caf/runtime/wake_batch.hpp"
#include "net/caf/runtime/weak_timer.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::net {

/// Runs on the broker's thread only.
///
/// A plain message names its sender by an id, and the other node makes a proxy for that. A call has
/// only a number. The caller's node remembers its sender, and on the host's node, one actor stands
/// for all callers of a link.
class call_links {
public:
  /// What it needs of its broker.
  class broker_side : public wire_broker {
  public:
    using wire_broker::wire_broker;

    /// Like `flush`, but without a turn of the event loop if the socket has room.
    virtual void flush_at_once(caf::io::connection_handle connection) = 0;
    /// Chooses its way. It comes back to `add_message` if that is a batch.
    virtual void send_message(call_order::message& order, const backlog* queue) = 0;
    /// For a `message` or `stage_reply` from `peer`. `offered`: the handles of its batch.
    virtual void deliver_item(const caf::node_id& peer, const session::call_item& envelope,
                              const session::call_item& item, const passed_handles& offered,
                              executor* wakes) = 0;
  };

  explicit call_links(broker_side& broker) : broker_(&broker), wakes_(broker.system()) {}

  void carry_out(call_order::any& order);
  /// Sends what has been gathered. Call it when the mailbox has no more orders.
  void flush();
  /// Call it before any other message to that node. That may end an instance, whose last save
  /// should erase the receipts.
  void release_hints_for(const caf::node_id& node);
  /// REQUIRES: `node` has a direct wire.
  void add_message(const caf::node_id& node, const session::call_item& envelope,
                   const session::call_item& item, const wire_broker::passed_handles& handles);

  /// REQUIRES: `from` is linked directly. ERRORS: throws if the batch is malformed.
  void receive(const caf::node_id& from, std::string_view batch,
               const wire_broker::passed_handles& offered);
  /// R8: answers the calls that are open there.
  void on_link_ended(const caf::node_id& node);

private:
  struct open_call {
    caf::strong_actor_ptr sender;
    caf::message_id id;
    /// Null for a first call.
    caf::strong_actor_ptr front{};
    /// Only of a first call, until the host has taken or returned it.
    std::function<void(bool)> settle{};
    std::chrono::steady_clock::time_point since = std::chrono::steady_clock::now();
  };

  struct link {
    caf::io::connection_handle connection;
    session::node_key peer;
    /// The sender of all calls that come by this link.
    caf::strong_actor_ptr caller;
    session::call_batcher outgoing{};
    /// Those of each batch in `outgoing`. The last batches may have no entry.
    std::vector<wire_broker::passed_handles> handles{};
    session::open_requests<std::uint64_t, open_call> open{};
    /// It belongs to the next question.
    offered_call offered{};
    /// These two belong to the next call.
    session::call_deadline deadline{};
    std::shared_ptr<session::call_notes> notes{};
    /// It belongs to the next message.
    session::call_item envelope{};
    hang_ups waits{};
  };

  struct written_content {
    std::string_view bytes;
    wire_broker::passed_handles handles;
  };

  /// Null: there is no connection.
  [[nodiscard]] link* link_to(const caf::node_id& node);
  /// Also null if the link by which this proxy came has ended.
  [[nodiscard]] link* link_of(const caf::strong_actor_ptr& host);

  /// Returns its number.
  [[nodiscard]] std::uint64_t open(link& to, open_call call);
  void give_up(const std::vector<open_call>& calls, const char* cause) const;

  void send(call_order::release_hints order);
  void send(call_order::call& order, const backlog* queue);
  void send(call_order::hint& order);
  void send(call_order::first_call& order);
  void send(call_order::answer& order, const backlog* queue);
  void add(link& to, const session::call_item& item,
           const wire_broker::passed_handles& handles = {});
  /// To the last batch.
  static void add_handles(link& to, const wire_broker::passed_handles& handles);
  void add_terms(link& to, const session::call_terms& terms);
  void release_hints(link& to);
  /// The result is valid until the next call. nullopt: whoever waits for `about` has got an error.
  [[nodiscard]] std::optional<written_content> write(const caf::message& content,
                                                     lost_message about);

  void read_batch(link& by, const caf::node_id& from, std::string_view batch,
                  const wire_broker::passed_handles& offered);
  static void on_note(link& from, const session::call_item& item);
  [[nodiscard]] static arrival take_arrival(link& from, const session::call_item& call);
  void on_call(link& from, const caf::node_id& node, const session::call_item& item);
  void on_hint(const session::call_item& item);
  void on_first_call(link& from, const caf::node_id& node, const session::call_item& item);
  void on_question(link& from, const caf::node_id& node, const session::call_item& item);
  void on_answer(link& from, const caf::node_id& node, const session::call_item& item);
  /// nullopt: as with `write`.
  [[nodiscard]] std::optional<caf::message> read(const caf::node_id& node, std::string_view bytes,
                                                 lost_message about);
  /// Null unless a host of this node has given that actor out, and it runs.
  [[nodiscard]] caf::strong_actor_ptr find_front(caf::actor_id id) const;
  void answer(const caf::strong_actor_ptr& sender, caf::message_id id, caf::error why) const;

  broker_side* broker_;
  /// Of the batch that is being read.
  wake_batch wakes_;
  std::unordered_map<caf::node_id, link> links_;
  /// Those that have batches.
  std::vector<link*> to_flush_;
  std::uint64_t last_number_ = 0;
  byte_buffer written_;
  weak_timer hint_timer_;
  bool is_timer_set_ = false;
  log_limiter refused_;
};

} // namespace paxtor::net
