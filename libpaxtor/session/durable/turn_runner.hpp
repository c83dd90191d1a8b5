#pragma once

/// \file
/// Takes every turn of a durable instance through the same steps (C16).

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/durable/durable_instance.hpp"
#include "libpaxtor/session/durable/turn.hpp"

namespace paxtor::session {

/// A handler that fails half-way must leave nothing behind, and no caller may see a change that a
/// crash could undo. So each turn takes these steps, whatever has caused it:
///
/// 1. Admit: an instance that closes, or has too many saves waiting, refuses it.
/// 2. Recognise a repeat, by its receipt or by the inbox.
/// 3. Run the user's code.
/// 4. Commit its changes to the next save, or undo them. A type that is not transactional ends its
///    instance in place of the undo.
/// 5. Hold the answer until that save is committed.
///
/// The driver calls `on_started` after the actor's function. It calls `settle` soon after that and
/// after each other input, and at `next_wake_ms`. Turns that come before then share a save.
class turn_runner {
public:
  /// REQUIRES: `driver` outlives this.
  turn_runner(turn_driver& driver, durable_instance instance)
      : driver_(&driver), instance_(std::move(instance)) {}

  [[nodiscard]] const durable_instance& instance() const { return instance_; }

  // -- for the user's code ------------------------------------------------------------------------
  // Changes outside a turn, as by the actor's function, are saved too, and cannot be undone.
  /// Call it for each change of the value or the rows. Calls that wait run again after it.
  void on_change() { ++changes_; }
  /// C21: this turn will be undone when its handler has returned. Returns why it cannot.
  /// `has_sent_request`: the handler has sent an ordinary request, and expects its response.
  [[nodiscard]] std::optional<problem> on_not_yet(bool has_sent_request = false);
  [[nodiscard]] bool is_not_yet() const { return turn_ && turn_->is_not_yet; }
  /// Call it before the value changes.
  void on_edit();
  /// Takes a change without `on_edit` for an edit. Each turn ends with this. Call it after the
  /// user's code that is no turn.
  void notice_edit();
  /// Call it before the value is reset. It erases the maps, the alarms and the tag.
  void on_erase();
  [[nodiscard]] collections& rows() { return instance_.rows(); }
  /// A row of a map has the schema of this build's saves. The cell needs it too, to keep older
  /// hosts away.
  void on_row_written();
  /// Returns the id of an action that runs when the changes so far are saved.
  [[nodiscard]] reply_id after_save();

  // -- inputs -------------------------------------------------------------------------------------
  /// `has_alarm_handler` is about the single alarm.
  void on_started(bool has_alarm_handler);
  [[nodiscard]] call_result on_call(const incoming_call& call, const call_handler& handler);
  /// Runs the timeout of the behavior, unless the instance closes.
  void on_timeout(const std::function<turn_result()>& handler);
  [[nodiscard]] delivery_result on_delivery(const delivery& arrived);
  /// Runs the handler of a `.then`.
  void on_response(const std::function<turn_result()>& handler);
  /// Returns false if a message of the try is left without a handled answer. `may_have_run` is
  /// about a try without a reply, as in outbox::on_failed.
  bool on_try_ended(const std::string& lane, const result<delivery_reply>& reply,
                    bool may_have_run = true);
  [[nodiscard]] order_result on_order(const message_order& order);
  /// As durable_instance::forget.
  void forget(std::string_view hint) { instance_.forget(hint); }
  void on_saved(index version);
  void on_save_failed(errc code, const std::string& why);

  // -- between turns ------------------------------------------------------------------------------
  /// Runs the alarms and deadlines that are due, begins the tries of the outbox, and saves.
  void settle();
  /// True if `settle` has work now, apart from what `next_wake_ms` announces.
  [[nodiscard]] bool wants_settle() const;
  /// The host's time of day. 0: never.
  [[nodiscard]] std::uint64_t next_wake_ms() const { return instance_.next_wake_ms(); }
  /// The instance waits for a response or a job.
  [[nodiscard]] bool awaits_results() const;
  /// Its host must not passivate it. A sender that is gone when its receiver starts must try again,
  /// and on a full host the two might never meet.
  [[nodiscard]] bool is_busy() const;

  // -- for waiting_calls --------------------------------------------------------------------------
  /// Grows with each change that is not undone.
  [[nodiscard]] std::uint64_t changes() const { return changes_; }
  /// Step 1: why no handler would run now.
  [[nodiscard]] std::optional<call_refusal> refusal_of(turn_cause cause) const;
  /// Step 5. Set: the reply must wait until turn_driver::send_reply names it.
  [[nodiscard]] std::optional<reply_id> hold_reply();

  // -- the end ------------------------------------------------------------------------------------
  /// Takes no more calls. An instance that `was_asked` to end waits up to `patience` for its
  /// results: their handlers may change the state, and nobody would ask again.
  void close(time_point now, duration patience, bool was_asked);
  /// Ask after `settle`, and from time to time while the instance closes.
  [[nodiscard]] bool may_exit(time_point now) const;

private:
  /// Each way in has one around the user's code. Its end keeps what the last turn has changed, with
  /// the receipt or the answer that was added behind it, and gives that turn's actions to the gate.
  class turn_scope {
  public:
    /// It first ends what the user's code has changed outside a turn.
    explicit turn_scope(turn_runner& runner);
    ~turn_scope();
    turn_scope(const turn_scope&) = delete;
    turn_scope& operator=(const turn_scope&) = delete;
    turn_scope(turn_scope&&) = delete;
    turn_scope& operator=(turn_scope&&) = delete;

  private:
    turn_runner* runner_;
  };

  /// The value before the first edit of a turn.
  struct not_edited {};
  struct as_saved {};
  struct not_kept {};
  using value_before = std::variant<not_edited, as_saved, blob, not_kept>;

  struct open_turn {
    std::size_t earlier_actions = 0;
    turn_cause cause = turn_cause::request;
    std::uint64_t earlier_changes = 0;
    std::uint64_t earlier_alarm_ms = 0;
    bool is_not_yet = false;
    value_before before{};
  };

  struct running {};
  struct closing {
    time_point awaits_results_until;
    /// It goes on with its durable messages until then. The rest waits for its next start.
    time_point sends_until;
    /// An instance that has erased its state also waits out their pauses until then. What is left
    /// would start it again, and its function may write.
    time_point empties_outbox_until;
  };
  /// A turn was not undone, or a save was refused. Nothing more may be saved.
  struct failed {};

  [[nodiscard]] bool has_failed() const { return std::holds_alternative<failed>(phase_); }
  [[nodiscard]] bool is_running() const { return std::holds_alternative<running>(phase_); }
  [[nodiscard]] std::uint64_t read_clocks();

  // Step 2. None: the key is fresh.
  [[nodiscard]] std::optional<call_result> recognise(const incoming_call& call,
                                                     std::uint64_t now_ms);
  /// The spelling under which the call's key may have a receipt.
  [[nodiscard]] std::optional<std::string> other_known_spelling(const incoming_call& call) const;
  // Steps 3 and 4.
  [[nodiscard]] turn_result run_turn(turn_cause cause, const std::function<turn_result()>& code);
  /// Ends the last turn, and begins a new save if the next one is full.
  void make_room_in_save();
  void begin_turn(turn_cause cause);
  [[nodiscard]] value_before keep_value();
  /// Names the work that this turn has ordered for later, for people. Null: there is none.
  [[nodiscard]] const char* ordered_work() const;
  [[nodiscard]] turn_result check_value();
  /// False: the value cannot be brought back.
  [[nodiscard]] bool undo_turn();
  // Step 5.
  void hold_actions();
  void release(const std::vector<reply_id>& replies);

  [[nodiscard]] result<blob> run_message(const delivery::message& message);
  /// As outbox::outcome_handler.
  [[nodiscard]] std::optional<problem> run_outcome(const outgoing_message& message,
                                                   message_outcome outcome, const blob& answer);
  void give_up_messages(std::uint64_t now_ms);
  void save_errors();
  void run_alarms(std::uint64_t now_ms);
  void run_action(reply_id action);

  /// The value has an edit that is not encoded yet, so a further change would not show.
  [[nodiscard]] bool awaits_encoding() const { return instance_.edited() && !encoded_; }
  /// Empty unless the value is edited.
  [[nodiscard]] result<blob> encoded_value();
  void save(std::uint64_t now_ms);
  void send_queued();

  turn_driver* driver_;
  durable_instance instance_;
  std::variant<running, closing, failed> phase_;
  std::optional<open_turn> turn_;
  /// The value, if it was encoded after its last edit.
  std::optional<blob> encoded_;
  std::uint64_t changes_ = 0;
  bool has_erased_ = false;
  /// Actions whose turn has not reached the gate yet, and those that wait in it.
  std::vector<reply_id> new_actions_;
  std::set<reply_id> held_actions_;
  std::uint64_t last_reply_ = 0;
};

} // namespace paxtor::session
