#pragma once

/// \file
/// The inside of a `durable<T>`.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <caf/actor.hpp>
#include <caf/behavior.hpp>
#include <caf/response_promise.hpp>
#include <nlohmann/json.hpp>

#include <paxtor/durable.hpp>
#include <paxtor/singleton_context.hpp>

#include "actors/common/instance_state.hpp"
#include "actors/common/mistakes.hpp"
#include "actors/durable/courier.hpp"
#include "actors/durable/save_messages.hpp"
#include "actors/durable/value_format.hpp"
#include "libpaxtor/session/durable/durable_instance.hpp"
#include "libpaxtor/session/durable/unknown_data.hpp"
#include "net/caf/handler_call.hpp"
#include "net/caf/open_request.hpp"
#include "net/caf/weak_timer.hpp"

namespace paxtor::detail {

/// Throws state_error if the change was refused.
void require(const session::row_refusal& refusal);

/// The argument with its default values, as JSON text. Empty: the call takes none.
[[nodiscard]] std::string example_argument(const durable_call& offer);

/// Drives session::durable_instance, on the actor's own turns. A change makes the actor send itself
/// a message, which saves. So the state is encoded between handlers, and once for all the messages
/// that were in the mailbox. Saves go straight to the node's agent.
class durable_core {
public:
  using named_alarm_handler = std::function<void(const std::string& id, wall_time due)>;

  durable_core(durable_actor& self, durable_setup setup, std::shared_ptr<instance_state> instance,
               const actors::durable_start& start);

  /// ERRORS: throws actors::unreadable_state.
  void load_value();
  [[nodiscard]] caf::behavior make_behavior();
  void on_exit();

  // The calls of durable_actor.
  void note_edit();
  void erase();
  void after_save(std::function<void()> action);
  void on_alarm(std::function<void(wall_time)> handler);
  void on_alarm(const std::string& kind, named_alarm_handler handler);
  void set_alarm(std::uint64_t due_ms);
  void quit(caf::error reason);
  [[nodiscard]] std::uint64_t alarm_ms() const { return rules_.alarm_ms(); }
  [[nodiscard]] std::uint64_t now_ms() const { return clock_->now_ms(); }
  [[nodiscard]] const singleton_context& context() const { return context_; }
  [[nodiscard]] const std::set<std::string>& interface() const { return setup_.interface; }
  [[nodiscard]] state_room room() const;
  [[nodiscard]] courier& messages() { return courier_; }
  void keep_until_exit(std::shared_ptr<void> object) { kept_ = std::move(object); }

  // For its maps and its courier.
  [[nodiscard]] const durable_setup& setup() const { return setup_; }
  [[nodiscard]] session::collections& rows() { return rules_.rows(); }
  /// The same, for a change by the user's code.
  [[nodiscard]] session::collections& edit_rows();
  /// The user's code may get a state_error from now on, so each turn must be ready to be undone.
  void use_rows() { turn_.keeps_copy = uses_rows_ = true; }
  /// A row has the schema of this build's saves. The cell needs it too, to keep older hosts away.
  void raise_schema();
  [[nodiscard]] actors::value_format format_of(const std::string* map,
                                               session::unknown_data::round_trip convert) const;
  /// Runs `handler` in a new turn. Returns why that was undone, or an empty text.
  [[nodiscard]] std::string run_turn(const std::function<void()>& handler);
  void warn(const std::string& text, const std::string& why) const;

private:
  /// What undoing the present turn needs beside session::durable_instance::undo_turn.
  struct turn {
    /// It copies a struct with unsaved edits before it edits that too.
    bool keeps_copy = false;
    bool had_edits = false;
    bool was_erased = false;
    std::size_t actions = 0;
    bool has_edited = false;
    std::optional<std::pair<nlohmann::json, session::unknown_data>> copy{};
    /// Set in the handler of a `.then`.
    caf::message_id response{};
  };

  /// A reply, or else an action of `after_save`.
  struct held {
    caf::response_promise promise{};
    caf::message reply{};
    std::function<void()> action{};
    /// When the handler of the reply began.
    actors::type_meter::clock::time_point since{};
    /// The reply is an error in the form of a call with JSON.
    bool call_failed = false;
  };

  /// Returns the host's time of day, and tells the rules how far the cluster's differs.
  [[nodiscard]] std::uint64_t read_clocks();
  [[nodiscard]] caf::behavior own_handlers();
  /// Calls `on_message`, and counts the message, its time and its error.
  void measure_message(net::handler_call& call, caf::behavior& handlers);
  void on_message(net::handler_call& call, caf::behavior& handlers);
  void on_delivery(net::handler_call& call, caf::behavior& handlers);
  void on_json_call(net::handler_call& call, caf::behavior& handlers);
  /// `key` may be empty. `is_repeat`: the reply comes from that key's receipt.
  [[nodiscard]] caf::message answer_json_call(const std::string& name, const std::string& argument,
                                              const std::string& key, caf::behavior& handlers,
                                              bool& is_repeat);
  /// As handler_call::invoke. Also false if the turn was undone, and `call` is answered.
  [[nodiscard]] bool run_handler(net::handler_call& call, caf::behavior& handlers);
  /// Tells the host if a handler has sent a request. `settle` notices when all are answered.
  void note_own_requests();
  /// CAF's own error would not say what is missing.
  void refuse_unmatched_key(net::handler_call& call);
  /// False: no handler may run, and `call` has the reply.
  [[nodiscard]] bool check_key(net::handler_call& call, const once& key,
                               session::request_hash request, std::uint64_t now);
  [[nodiscard]] std::optional<blob> packed(const std::optional<caf::message>& reply) const;
  [[nodiscard]] caf::message unpacked(const std::optional<blob>& reply) const;
  /// True if somebody would get the reply.
  [[nodiscard]] bool has_receiver(const net::handler_call& call) const;
  void admit_reply(net::handler_call& call);
  void hold_reply(session::reply_id id, net::handler_call& call);
  /// Counts the reply, and lets it leave.
  void send_reply(held& answer);
  void admit_actions();
  void run_action(const std::function<void()>& action);

  void begin_turn(bool keeps_copy);
  /// The user's code is about to change something.
  void note_change();
  [[nodiscard]] bool checks_size() const { return was_too_large_ || rules_.is_near_limit(); }
  /// Near the limit, it throws state_error if this turn has made the struct too large.
  void check_turn_size();
  /// False: it has no copy of the struct, and has done nothing.
  bool undo_turn();
  /// The rest of `run_turn`, for a turn that has begun.
  [[nodiscard]] std::string finish_turn(const std::function<void()>& handler);

  /// Makes sure that `settle` runs after the current handler.
  void settle_soon();
  /// Between handlers: runs a due alarm, saves, sets the timer, and ends the actor if it may.
  void settle();
  void run_alarm(std::uint64_t now);
  void run_named_alarms(std::uint64_t now);
  void set_timer(std::uint64_t now, bool awaits_replies);
  [[nodiscard]] result<blob> encode_value();
  [[nodiscard]] actors::value_format format_of_struct() const;
  void save(std::uint64_t now);
  void send_save(std::optional<registry::save> command);
  void on_save_result(const session::save_result& outcome);
  void release(const std::vector<session::reply_id>& replies);
  /// The memory is ahead of the cell for good, so the instance ends.
  void on_refused(errc code, const std::string& why);
  void break_promises(const caf::error& why);

  durable_actor* self_;
  durable_setup setup_;
  std::shared_ptr<instance_state> instance_;
  singleton_context context_;
  caf::actor agent_;
  std::shared_ptr<const actors::time_of_day> clock_;
  std::shared_ptr<actors::shared_alarm_pauses> pauses_;
  std::shared_ptr<const std::atomic<std::uint64_t>> level_;
  std::chrono::milliseconds reply_patience_;
  bool verifies_saves_;
  actors::mistake_reporter mistakes_;
  std::shared_ptr<actors::type_meter> meter_;
  actors::type_meter::clock::time_point handler_began_{};
  /// The schema of its saves.
  std::uint64_t write_schema_;
  session::durable_instance rules_;
  courier courier_;
  /// A save of an instance just before this one was too large.
  bool was_too_large_;
  bool uses_rows_;
  turn turn_;
  /// The struct, if it was encoded after its last edit.
  std::optional<blob> encoded_;

  session::unknown_data unknown_;
  bool erased_ = false;
  bool warned_of_reused_key_ = false;
  std::map<session::reply_id, held> held_;
  std::uint64_t last_reply_ = 0;
  /// Of the request whose handler runs.
  net::answer_path answer_path_;
  /// Of `after_save`, in a handler that has not been settled yet.
  std::vector<std::function<void()>> actions_;
  /// Shared, because a handler may replace itself.
  std::shared_ptr<std::function<void(wall_time)>> alarm_handler_;
  std::map<std::string, std::shared_ptr<named_alarm_handler>> named_alarm_handlers_;
  std::shared_ptr<void> kept_;
  /// An instance that ends goes on with its durable messages until then.
  time_point sends_until_{};
  bool settles_soon_ = false;
  net::weak_timer timer_;
  /// The time of day for which the latest timer is set, and its number. 0: none.
  std::uint64_t timer_ms_ = 0;
  std::uint64_t timer_number_ = 0;
  caf::error exit_reason_;
};

} // namespace paxtor::detail
