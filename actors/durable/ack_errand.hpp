#pragma once

/// \file
/// Takes a delivery that has only acks to its receiver, and starts no singleton for that (C19).

#include <functional>
#include <memory>
#include <optional>

#include <caf/actor_addr.hpp>
#include <caf/message.hpp>

#include "actors/common/instance_state.hpp"
#include "libpaxtor/session/durable/delivery.hpp"

namespace paxtor::detail {

/// (delivery_atom, an encoded session::delivery) is a request to the receiver. Its reply is
/// (delivery_atom, an encoded session::delivery_reply).
using delivery_atom = atom<"pxDelivery">;

[[nodiscard]] caf::message request_of_delivery(const session::delivery& content);
[[nodiscard]] result<session::delivery_reply> reply_of_delivery(const caf::message& values);

/// R23: asks for the spelling of `name` that names the singleton of this type. `done` gets none if
/// there is no other one. It is not called if the node has left.
void ask_for_twin(const actors::message_post& post, const caf::actor_addr& agent, const term& name,
                  const std::string& type, std::function<void(result<std::optional<term>>)> done);

/// An instance that this node is connected to gets the acks as usual. Without an instance, the
/// errand erases the answers from the saved state itself. Each step runs on the thread that has
/// answered the one before.
class ack_errand : public std::enable_shared_from_this<ack_errand> {
public:
  struct order {
    term receiver;
    registry::singleton_spec spec;
    session::delivery content;
    /// As outbox::message_try::repeats_acks.
    bool is_repeat = false;
    /// Called once, unless the node leaves.
    std::function<void(result<session::delivery_reply>)> done;
  };

  ack_errand(std::shared_ptr<const actors::message_post> post, caf::actor_addr agent, order task)
      : post_(std::move(post)), agent_(std::move(agent)), task_(std::move(task)) {}

  /// REQUIRES: a shared_ptr owns this.
  void begin();

private:
  using step = void (ack_errand::*)(const caf::message&);

  [[nodiscard]] actors::message_post::reply_handler then(step next);
  void on_instance_replied(const caf::message& reply);
  void read_state();
  void on_state(const caf::message& reply);
  /// The answers are in the state of the singleton that has received the messages.
  void follow_twin();
  void on_location(const caf::message& reply);
  void on_saved(const caf::message& reply);
  /// By an ordinary handle, which starts the receiver if it does not run.
  void deliver_by_name();
  void on_delivered(const caf::message& reply);

  std::shared_ptr<const actors::message_post> post_;
  caf::actor_addr agent_;
  order task_;
  /// An instance has refused the acks or was lost, so it is probably ending.
  bool has_met_instance_ = false;
  bool has_followed_twin_ = false;
  registry::save save_;
};

} // namespace paxtor::detail
