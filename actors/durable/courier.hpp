#pragma once

/// \file
/// Carries the durable messages and jobs of one instance. session::outbox and session::inbox have
/// the rules.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include <caf/actor_control_block.hpp>
#include <caf/behavior.hpp>
#include <caf/error.hpp>
#include <caf/message.hpp>

#include <paxtor/durable.hpp>

#include "actors/common/instance_state.hpp"
#include "actors/common/type_meter.hpp"
#include "actors/durable/ack_errand.hpp"
#include "actors/durable/save_messages.hpp"
#include "libpaxtor/session/durable/turn.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::detail {

/// It belongs to a durable_core, and runs on that actor's turns.
class courier {
public:
  struct answer_handlers {
    /// False: it does not take these values.
    std::function<bool(caf::message&)> on_value;
    std::function<void(const caf::error&)> on_error;
  };

  courier(durable_actor& self, durable_core& core, const actors::durable_start& start)
      : self_(&self),
        core_(&core),
        post_(start.post),
        agent_(start.agent),
        reports_(start.reports),
        meter_(start.meters->at(start.type)),
        log_(start.node) {}

  // The calls of durable_actor. They throw state_error.
  /// `message` has only its receiver.
  void queue(session::outgoing_message message, const answer_to* answer, const caf::message& body);
  void queue_job(const answer_to& job, const caf::message& args);
  void on_answer(const std::string& name, answer_handlers handlers);
  [[nodiscard]] const std::string& answer_id() const { return answer_id_; }

  // As in session::turn_driver.
  [[nodiscard]] std::optional<problem> send_try(const session::outbox::attempt& next);
  [[nodiscard]] std::variant<session::message_answer, session::turn_failure>
  run_message(const session::delivery::message& message);
  [[nodiscard]] session::turn_result run_answer(const session::outgoing_message& message,
                                                const blob& answer);
  [[nodiscard]] session::turn_result run_no_answer(const session::outgoing_message& message,
                                                   bool may_have_run);
  [[nodiscard]] bool recall_job(const std::string& id);

  /// A one-way message has no handler for its answer, and so no run.
  [[nodiscard]] static trace_context trace_of_answer(const session::outgoing_message& message) {
    return message.answer_handler.empty() ? trace_context{} : trace_context{message.trace};
  }

  void on_job_ended(const actors::job_ended& ended);
  /// Drops the results of jobs whose handlers have succeeded. Returns whether any is left.
  bool keep_needed_results();
  /// The bytes in which a message or an answer is saved. ERRORS: its size, or one of its types.
  [[nodiscard]] result<blob> pack(const caf::message& values) const;
  /// The same for bytes that a handler must get. ERRORS: also if they could not be read again.
  [[nodiscard]] result<blob> pack_verified(const caf::message& values) const;
  /// Drops all that may hold handles.
  void on_exit();

private:
  struct known_receiver {
    term name;
    blob encoded_spec;
    registry::singleton_spec spec;
    /// A name without a handle would be resolved for each try.
    caf::strong_actor_ptr handle;
  };

  struct job_result {
    std::string lane;
    caf::message values;
  };

  /// Null: its key or its spec is malformed.
  [[nodiscard]] known_receiver* receiver_of(const session::outbox::message_try& next);
  /// Both return why the try cannot begin.
  [[nodiscard]] std::optional<problem> send(const std::string& lane,
                                            const session::outbox::message_try& next);
  [[nodiscard]] std::optional<problem> start_job(const std::string& lane,
                                                 const session::outbox::job_try& next);
  /// Gives what `read` returns to the handlers of the message's answer. `read` may throw.
  [[nodiscard]] session::turn_result run_outcome(const session::outgoing_message& message,
                                                 const std::function<caf::message()>& read);
  /// Returns why no handler takes the values. It throws what the handler throws.
  [[nodiscard]] std::optional<problem> handle_answer(const session::outgoing_message& message,
                                                     caf::message values);
  /// The sender of a one-way message has no handler, so operators hear what has become of it.
  /// A refused one is kept for them (C22).
  void on_one_way_answer(const session::outgoing_message& message, const blob& answer);
  /// Names a one-way message, with its sender.
  [[nodiscard]] std::string describe_one_way(const session::outgoing_message& message) const;
  /// For a request or a job whose sender has erased itself since.
  void report_unheard(const std::string& failure);
  /// Tells operators, once the drop is saved and so final. `outcome` is as in "has not run".
  void report_drop(const session::outgoing_message& message, const char* outcome);
  /// Puts the text into the history of this singleton, and into that of all refusals if it is one.
  void report(const std::string& text, bool is_refusal) const;
  /// An import can give two singletons jobs with the same id.
  [[nodiscard]] std::string id_in_pool(const std::string& id) const;

  durable_actor* self_;
  durable_core* core_;
  std::shared_ptr<const actors::message_post> post_;
  caf::actor_addr agent_;
  std::shared_ptr<actors::report_budget> reports_;
  std::shared_ptr<actors::type_meter> meter_;
  net::logger log_;
  /// Shared, because a handler may replace itself.
  std::map<std::string, std::shared_ptr<answer_handlers>> answer_handlers_;
  std::string answer_id_;
  /// By the id of the job, until their handler has succeeded.
  std::map<std::string, job_result> job_results_;
  /// The ids of the jobs that wait in the pool, or run.
  std::set<std::string> submitted_jobs_;
  /// The latest receivers, by their keys.
  std::map<std::string, known_receiver> receivers_;
};

} // namespace paxtor::detail
