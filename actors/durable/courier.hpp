#pragma once

/// \file
/// Carries the durable messages and jobs of one instance. session::outbox and session::inbox have
/// the rules.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include <caf/actor_control_block.hpp>
#include <caf/behavior.hpp>
#include <caf/error.hpp>
#include <caf/message.hpp>

#include <paxtor/durable.hpp>

#include "actors/common/instance_state.hpp"
#include "actors/durable/save_messages.hpp"
#include "libpaxtor/session/durable/outbox.hpp"

namespace paxtor::detail {

/// (delivery_atom, an encoded session::delivery) is a request to the receiver. Its reply is
/// (delivery_atom, an encoded session::delivery_reply).
using delivery_atom = atom<"pxDelivery">;

/// It belongs to a durable_core, and runs on that actor's turns.
class courier {
public:
  struct answer_handlers {
    /// False: it does not take these values.
    std::function<bool(caf::message&)> on_value;
    std::function<void(const caf::error&)> on_error;
  };

  courier(durable_actor& self, durable_core& core, actors::post_to_name post)
      : self_(&self), core_(&core), post_(std::move(post)) {}

  // The calls of durable_actor. They throw state_error.
  /// `message` has only its receiver.
  void queue(session::outgoing_message message, const answer_to* answer, const caf::message& body);
  void queue_job(const answer_to& job, const caf::message& args);
  void on_answer(const std::string& name, answer_handlers handlers);
  [[nodiscard]] const std::string& answer_id() const { return answer_id_; }

  /// Begins the tries that are due.
  void send_due(std::uint64_t now_ms, bool with_jobs);
  void on_try_ended(const actors::try_ended& ended);
  /// Runs the messages of a delivery, and returns its reply.
  [[nodiscard]] caf::message receive(const std::string& bytes, caf::behavior& handlers);
  /// Drops all that may hold handles.
  void on_exit();

private:
  /// Both return why the try cannot begin, or an empty text.
  [[nodiscard]] std::string send(const session::outbox::attempt& next);
  [[nodiscard]] std::string start_job(const session::outbox::attempt& next);
  /// Throws if the answer cannot be handled.
  void handle_answer(const session::outgoing_message& message, const blob& answer);

  durable_actor* self_;
  durable_core* core_;
  actors::post_to_name post_;
  /// Shared, because a handler may replace itself.
  std::map<std::string, std::shared_ptr<answer_handlers>> answer_handlers_;
  std::string answer_id_;
  /// The handles of the latest receivers. A name without a handle would be resolved for each try.
  std::map<std::string, caf::strong_actor_ptr> receivers_;
};

} // namespace paxtor::detail
