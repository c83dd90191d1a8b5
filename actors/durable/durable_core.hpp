#pragma once

/// \file
/// The inside of a `durable<T>`.

#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>

#include <caf/actor.hpp>
#include <caf/behavior.hpp>
#include <caf/response_promise.hpp>

#include <paxtor/durable.hpp>
#include <paxtor/singleton_context.hpp>

#include "actors/common/instance_state.hpp"
#include "actors/common/mistakes.hpp"
#include "actors/durable/courier.hpp"
#include "actors/durable/request_timer.hpp"
#include "actors/durable/save_messages.hpp"
#include "actors/durable/turn_tracer.hpp"
#include "actors/durable/value_format.hpp"
#include "libpaxtor/session/durable/pending_timers.hpp"
#include "libpaxtor/session/durable/turn_runner.hpp"
#include "libpaxtor/session/durable/unknown_data.hpp"
#include "libpaxtor/session/durable/waiting_calls.hpp"
#include "net/caf/durable/handler_call.hpp"
#include "net/caf/durable/promise_catcher.hpp"
#include "net/caf/runtime/weak_timer.hpp"

namespace paxtor::detail {

/// An instance to its behavior, where only a catch-all takes it.
using catch_all_probe_atom = atom<"pxCatchAll">;

/// An instance to itself: one of its waiting calls is due.
using wait_timer_atom = atom<"pxWaitDue">;

/// Throws state_error if the change was refused.
void require(const session::row_refusal& refusal);

/// The argument with its default values, as JSON text. Empty: the call takes none.
[[nodiscard]] std::string example_argument(const durable_call& offer);

/// Converts between CAF and the session::turn_runner, which has the rules. It calls the user's
/// handlers, encodes the state, and delivers replies.
///
/// A change makes the actor send itself a message, which settles. So the messages that were in the
/// mailbox share a save, unless they take long. Saves go straight to the node's agent.
class durable_core final : private session::turn_driver {
public:
  using named_alarm_handler = std::function<void(const std::string& id, wall_time due)>;

  durable_core(durable_actor& self, durable_setup setup, std::shared_ptr<instance_state> instance,
               const actors::durable_start& start);

  /// ERRORS: throws actors::unreadable_state.
  void load_value(void* state, const direct_codec* codec, image_walker walk);
  [[nodiscard]] caf::behavior make_behavior();
  /// Ends the user's code that is no turn: the actor's function, or whatever CAF itself calls.
  void after_callback();
  void on_exit();

  // The calls of durable_actor.
  void note_edit();
  void erase();
  void after_save(std::function<void()> action);
  [[nodiscard]] caf::error not_yet();
  [[nodiscard]] caf::strong_actor_ptr& current_sender() {
    return promises_.sender_of(*self_->current_mailbox_element());
  }
  void set_fallback(caf::behavior handlers) { fallback_ = std::move(handlers); }
  void on_alarm(std::function<void(wall_time)> handler);
  void on_alarm(const std::string& kind, named_alarm_handler handler);
  void set_alarm(std::uint64_t due_ms);
  void quit(caf::error reason);
  [[nodiscard]] std::uint64_t now_ms() const { return clock_->now_ms(); }
  [[nodiscard]] const singleton_context& context() const { return context_; }
  [[nodiscard]] const std::set<std::string>& interface() const { return setup_.interface; }
  [[nodiscard]] state_room room() const;
  [[nodiscard]] courier& messages() { return courier_; }
  void keep_until_exit(std::shared_ptr<void> object) { kept_ = std::move(object); }

  // For its maps and its courier.
  [[nodiscard]] const durable_setup& setup() const { return setup_; }
  [[nodiscard]] bool verifies_saves() const { return verifies_saves_; }
  [[nodiscard]] session::turn_runner& turns() { return turns_; }
  [[nodiscard]] session::collections& rows() { return turns_.rows(); }
  /// The same, for a change by the user's code.
  [[nodiscard]] session::collections& edit_rows();
  [[nodiscard]] actors::value_format format_of(const std::string* map,
                                               session::unknown_data::round_trip convert,
                                               const direct_codec* codec) const;
  /// Runs the handler that takes `values`. If there is none, it drops the key that they begin
  /// with, or else puts `key` in front of them, and looks again. Returns what the handler has
  /// returned, as in net::handler_call. ERRORS: no handler takes them. It throws what that throws.
  [[nodiscard]] result<std::optional<caf::message>> call_handler(caf::message values,
                                                                 const once* key);
  [[nodiscard]] actors::turn_tracer& tracer() { return tracer_; }
  /// Since when the current message has been in the mailbox. None: that is not known.
  [[nodiscard]] std::optional<actors::request_timer::moment> queued_since() const {
    return request_timer_.waits_since();
  }
  /// Call it in the `catch` around the user's code.
  [[nodiscard]] session::turn_failure caught(std::string subject);
  [[nodiscard]] caf::error error_of(const session::turn_failure& failure) const;
  /// Counts it as an error of the type, and keeps it for `why`.
  void count_failure(std::string text);
  /// The same for a one-way message of this instance that its receiver has refused.
  void count_refused_message(std::string text);
  /// For `paxtor why`, with this thread's trace.
  void note_failed_handler(std::string text);
  void warn(const std::string& text, const std::string& why) const;

private:
  struct held_reply {
    caf::response_promise promise;
    caf::message values{};
    /// When its handler began.
    actors::type_meter::clock::time_point since{};
    /// It has been counted as an error already.
    bool is_error = false;
    std::optional<actors::request_timer::handled_request> timed{};
  };

  /// The handler of a call has returned.
  struct handler_reply {
    /// None: it has made a promise, or has delegated.
    std::optional<caf::message> values{};
    bool has_receiver = true;
  };
  using handler_result = std::variant<handler_reply, session::turn_failure>;

  /// All that differs between a message, a call with JSON, and a call that waits.
  struct call_to_run {
    const session::incoming_call& incoming;
    const trace_context& trace;
    /// Calls the handler, and throws what that throws. Empty: the call takes a turn without one.
    std::function<handler_result()> invoke;
    /// Names the call if it has thrown.
    std::function<std::string()> subject;
  };
  struct finished_call {
    session::call_result result;
    /// The handler's. It counts only if the call was `handled`.
    std::optional<caf::message> reply{};
  };

  /// What a run of a call has come to.
  struct call_answer {
    caf::message values;
    std::optional<session::reply_id> held{};
    bool is_error = false;
  };
  /// Runs a call whose promise is made. None: its handler has said "not yet".
  using call_runner = std::function<std::optional<call_answer>()>;
  struct json_call;
  class waiting_call;

  /// Few instances have waiting calls.
  struct waiting_room {
    session::waiting_calls calls;
    net::weak_timer timer{};
    session::pending_timers pending{};
  };

  // -- durable_core.cpp: the actor's life, its value and its saves --------------------------------
  [[nodiscard]] caf::behavior own_handlers();
  /// Passes the messages to `own_handlers` and `on_message`.
  [[nodiscard]] caf::behavior intercepted_handlers();
  void run_function();
  /// C19: an instance that is started only to send or to tidy up leaves the actor's function out,
  /// which could bring erased state back.
  [[nodiscard]] bool postpones_function() const { return function_due_ms_.has_value(); }
  void run_postponed_function();
  /// Returns the time that the start has taken.
  actors::request_times end_start(actors::request_timer::moment began);
  /// Ends each message: throws what has made a turn fatal, and sees that `settle` follows.
  /// Unless it `is_handled`, CAF goes on to its other handlers.
  void after_message(bool is_handled);
  /// Makes sure that `settle` runs after the current handler.
  void settle_soon();
  void settle();
  /// Keeps a save and its replies from waiting behind a long mailbox.
  void catch_up_if_due();
  /// Takes the outcome of the open save, if it has come, and settles.
  void catch_up();
  void set_timer();
  /// Throws what `from_json` or `upgrade` throws.
  void decode_value(const blob& encoded, std::uint64_t schema);
  [[nodiscard]] actors::value_format format_of_struct() const;
  /// By their bytes, because JSON takes -0.0 for 0.0, and 1.0 for 1.
  [[nodiscard]] bool is_default(const nlohmann::json& value) const;
  /// With `omits_default`, the default value has no bytes.
  [[nodiscard]] result<blob> encode_struct(bool omits_default);
  /// CAF destroys an actor only with its last handle, which a timer may hold for hours. This runs
  /// after the functors that the user has attached, because those may still read the state.
  void free_state();
  void break_promises(const caf::error& why);

  [[nodiscard]] session::clock_reading read_clocks() override;
  [[nodiscard]] bool has_lease() override { return instance_->valid(); }
  [[nodiscard]] bool awaits_responses() override;
  [[nodiscard]] result<blob> encode_value() override;
  [[nodiscard]] bool restore_value(const blob& encoded, std::uint64_t schema) override;
  void send_save(registry::save command) override;
  void on_save_refused(errc code, const std::string& why,
                       const session::after_refusal& next) override;

  // -- durable_edits.cpp: changes without `edit()` ------------------------------------------------
  /// The struct as it is now is what `encoded` stands for. `is_fingerprint`: those are its bytes.
  void remember_struct(const blob& encoded, bool is_fingerprint);
  /// False: the struct has a part that only its `to_json` can see.
  [[nodiscard]] bool copy_to_image();
  /// The struct's bytes in this program's schema, without unknown data. They begin with the reason
  /// if it cannot be saved.
  [[nodiscard]] blob fingerprint(bool omits_default) const;

  [[nodiscard]] bool has_unannounced_edit() override;

  // -- durable_turns.cpp: the user's code, and its failures ---------------------------------------
  /// The user's code is about to change something.
  void note_change();
  /// Call it in a turn, before the behavior gets a message that has an idempotency key. If there is
  /// a problem, the turn must fail with it.
  [[nodiscard]] std::optional<problem> admit_keyed_message();
  [[nodiscard]] bool invoke_fallback(net::handler_call& call);
  /// Runs a handler that no request has caused. It is recorded if it is slow, because requests wait
  /// behind it.
  [[nodiscard]] session::turn_result run_timed(const char* subject,
                                               const std::function<session::turn_result()>& code);
  /// `erasures` is as of the end of the turn that has sent the request.
  void on_response(net::handler_call& call, caf::behavior& handlers, std::uint64_t erasures);
  /// The current turn has stored something. Durable messages and jobs do not count.
  [[nodiscard]] bool has_written_state();
  void on_timeout();

  [[nodiscard]] session::turn_result run_alarm(const session::named_alarm& alarm) override;
  [[nodiscard]] session::turn_result run_action(session::reply_id action) override;
  void drop_action(session::reply_id action) override { actions_.erase(action); }
  void keep_requests() override;
  void drop_requests() override;
  void on_turn_undone(session::turn_cause cause, const session::turn_failure& failure) override;
  void on_fatal_turn(session::turn_cause cause, const session::turn_failure& failure,
                     const session::after_refusal& next) override;

  // -- durable_requests.cpp: messages, and their replies ------------------------------------------
  /// Runs the message, and measures its time.
  void on_message(net::handler_call& call);
  void on_plain_message(net::handler_call& call);
  [[nodiscard]] session::incoming_call describe_message(const net::content& message) const;
  /// The reply to a request that no handler has answered. REQUIRES: the instance goes on.
  [[nodiscard]] caf::message reply_without_handler(const session::incoming_call& incoming,
                                                   const session::call_result& result);
  /// Names the span of the current turn, if it has one.
  void describe_span(const net::message_shape& shape, const std::optional<caf::message>& reply);
  /// Takes a call through its turn.
  [[nodiscard]] finished_call run_call(const call_to_run& call);
  /// Counts a reply that is an error, unless the failure of its turn has been counted.
  void count_error_reply(const session::call_result& result);
  /// Calls the handler of the current message, which has no idempotency key. That copies nothing.
  [[nodiscard]] handler_result invoke_in_place(net::handler_call& call);
  void on_delivery(net::handler_call& call);
  void on_order(net::handler_call& call);
  [[nodiscard]] caf::error error_of(session::call_refusal refusal, const std::string& key) const;
  [[nodiscard]] std::optional<blob> packed(const std::optional<caf::message>& reply) const;
  [[nodiscard]] caf::message unpacked(const std::optional<blob>& reply) const;
  /// Sends the reply now, or when `send_reply` names `held`.
  void reply(held_reply answer, std::optional<session::reply_id> held);
  /// Gives the gate what promises and delegates have sent. Call it between turns.
  void hold_promised_replies();
  void send_reply(session::reply_id id) override;
  void record_if_slow(std::optional<actors::request_timer::handled_request> request,
                      actors::request_timer::moment now);

  // -- durable_calls.cpp: calls with JSON ---------------------------------------------------------
  void on_json_call(net::handler_call& call);
  /// None: its handler has said "not yet".
  [[nodiscard]] std::optional<call_answer> run_json_call(const json_call& call);

  // -- durable_waiters.cpp: calls that wait (C21) -------------------------------------------------
  [[nodiscard]] trace_context trace_of_request() const {
    return terms_.notes ? trace_context{terms_.notes->trace} : trace_context{};
  }
  /// The caller of the current request waits if its handler says "not yet".
  [[nodiscard]] bool asks_to_wait() const;
  void on_waiting_request(net::handler_call& call);
  [[nodiscard]] std::optional<call_answer> run_request(const caf::message& values,
                                                       const session::incoming_call& incoming,
                                                       const trace_context& trace);
  /// Takes the current request. `shape` is that of its handler's message.
  void add_waiter(const net::message_shape& shape, call_runner run);
  void on_hint(const std::string& hint);
  /// Calls `action` with the waiting calls, if there are any, and sees that they are woken in time.
  void with_waiters(const std::function<void(session::waiting_calls&)>& action);
  void settle_waiters();
  [[nodiscard]] bool has_waiters() const { return waiters_ && !waiters_->calls.empty(); }

  // -- the courier's ------------------------------------------------------------------------------
  [[nodiscard]] std::variant<session::message_answer, session::turn_failure>
  run_message(const session::delivery::message& message) override {
    return courier_.run_message(message);
  }
  [[nodiscard]] session::turn_result run_answer(const session::outgoing_message& message,
                                                const blob& answer) override {
    const actors::turn_tracer::run traced{tracer_, courier::trace_of_answer(message),
                                          span_kind::answer};
    return run_timed("an answer", [&] { return courier_.run_answer(message, answer); });
  }
  [[nodiscard]] session::turn_result run_no_answer(const session::outgoing_message& message,
                                                   bool may_have_run) override {
    const actors::turn_tracer::run traced{tracer_, courier::trace_of_answer(message),
                                          span_kind::answer};
    return run_timed("an answer", [&] { return courier_.run_no_answer(message, may_have_run); });
  }
  [[nodiscard]] bool recall_job(const std::string& id) override { return courier_.recall_job(id); }
  [[nodiscard]] result<blob> pack_refusal(const session::turn_failure& limit) override {
    return courier_.pack(caf::make_message(error_of(limit)));
  }
  [[nodiscard]] std::optional<problem> send_try(const session::outbox::attempt& next) override {
    return courier_.send_try(next);
  }

  durable_actor* self_;
  durable_setup setup_;
  std::shared_ptr<instance_state> instance_;
  singleton_context context_;
  caf::actor agent_;
  std::shared_ptr<const actors::time_of_day> clock_;
  std::shared_ptr<actors::shared_refusals> refusals_;
  std::chrono::milliseconds reply_patience_;
  bool verifies_saves_;
  actors::mistake_reporter mistakes_;
  std::shared_ptr<actors::type_meter> meter_;
  session::turn_runner turns_;
  courier courier_;
  actors::turn_tracer tracer_;
  session::unknown_data unknown_;
  /// The user's struct, which `self_` owns. The codec is null if that needs a JSON tree.
  void* struct_ = nullptr;
  const direct_codec* struct_codec_ = nullptr;
  image_walker walk_struct_ = nullptr;
  /// The struct as of its last known change. The image is much faster to compare.
  std::string image_;
  bool has_image_ = false;
  blob fingerprint_;

  // The user's code.
  /// As collections::function_due_ms. None: the function is not postponed.
  std::optional<std::uint64_t> function_due_ms_;
  caf::behavior handlers_;
  caf::behavior fallback_;
  /// Whether `handlers_` has one.
  enum class catch_all : std::uint8_t { unknown, probing, absent, present };
  catch_all catch_all_ = catch_all::unknown;
  /// By kind, and the single alarm has none. Shared, because a handler may replace itself.
  std::map<std::string, std::shared_ptr<named_alarm_handler>> alarm_handlers_;
  std::map<session::reply_id, std::function<void()>> actions_;
  std::shared_ptr<void> kept_;
  /// The calls of `erase` that are not undone: now, and when the current turn began.
  std::uint64_t erasures_ = 0;
  std::uint64_t erasures_before_turn_ = 0;
  /// The current turn has edited the struct, or set the single alarm.
  bool has_written_ = false;
  /// What the latest turn has thrown, and what ends the actor after this message.
  std::exception_ptr thrown_;
  std::exception_ptr fatal_;
  bool has_had_fatal_turn_ = false;
  /// The error of the latest turn that has refused by throwing it.
  caf::error refusal_;

  // Replies.
  std::map<session::reply_id, held_reply> held_;
  net::promise_catcher promises_;
  std::map<session::reply_id, session::promised_replies::entry> held_promises_;
  std::unique_ptr<waiting_room> waiters_;
  bool is_running_waiters_ = false;
  /// These are of the message whose handler runs.
  session::call_terms terms_;
  actors::type_meter::clock::time_point handler_began_{};
  actors::request_timer request_timer_;

  std::shared_ptr<actors::save_slot> save_slot_ = std::make_shared<actors::save_slot>();
  /// Until then, saves wait for their turn in the mailbox.
  std::chrono::steady_clock::time_point catches_up_at_{};
  bool settles_soon_ = false;
  net::weak_timer timer_;
  session::pending_timers pending_timers_;
  caf::error exit_reason_;
};

} // namespace paxtor::detail
