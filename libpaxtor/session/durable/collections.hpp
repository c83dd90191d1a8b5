#pragma once

/// \file
/// All that a durable instance keeps beside its value and its receipts: maps, alarms, its tag, and
/// durable messages. All but the single alarm are rows.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <paxtor/errc.hpp>

#include "libpaxtor/session/durable/alarm_queue.hpp"
#include "libpaxtor/session/durable/back_off.hpp"
#include "libpaxtor/session/durable/durable_settings.hpp"
#include "libpaxtor/session/durable/inbox.hpp"
#include "libpaxtor/session/durable/message_order.hpp"
#include "libpaxtor/session/durable/named_alarms.hpp"
#include "libpaxtor/session/durable/outbox.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::session {

/// Why a change of rows was not made. With an empty text it was made.
struct row_refusal {
  std::string why{};
  errc code = errc::invalid;
};

/// A durable_instance owns it, ends its turns and takes its changes. The turn_runner and the user's
/// code call the rest.
class collections {
public:
  collections(const registry::cell& stored, const durable_settings& settings, back_off pause = {});

  // -- during a turn ------------------------------------------------------------------------------
  [[nodiscard]] const row_table& table() const { return rows_; }
  [[nodiscard]] row_refusal put(const std::string& name, blob content, std::uint64_t schema = 0);
  [[nodiscard]] row_refusal erase(const std::string& name);
  /// REQUIRES: it begins with `registry::map_prefix`.
  void clear(std::string_view prefix) { rows_.clear(prefix); }
  /// Erases the maps, the alarms and the tag. Messages and jobs stay, because they were promised.
  /// They become one-way, because the handler of an answer would bring the key back.
  void erase_user_data();
  /// Why that would change too many rows for one turn.
  [[nodiscard]] row_refusal check_erase() const;
  /// A `due_ms` of 0 cancels it.
  void set_alarm(std::uint64_t due_ms);
  [[nodiscard]] std::uint64_t alarm_ms() const { return is_ringing_ ? 0 : alarm_ms_; }
  [[nodiscard]] row_refusal set_alarm(const named_alarm& alarm);
  [[nodiscard]] std::uint64_t alarm_ms(const std::string& kind, const std::string& id) const;
  [[nodiscard]] row_refusal set_tag(const std::string& text);
  [[nodiscard]] std::string tag() const;
  /// A full singleton can still send a few small messages, such as that it erases itself.
  [[nodiscard]] row_refusal send(outgoing_message message);
  /// C22: call it in the turn of a one-way message's answer, if that is an error. It keeps the
  /// message until an operator retries or drops it, and no limit refuses that. Returns the new id,
  /// since the receiver answers the old one with the same error. None: it was dropped already.
  std::optional<std::string> keep_refused(const outgoing_message& message,
                                          const std::string& error);
  /// Withdraws the requests and jobs whose answer would go to this handler with this id. Returns
  /// how many.
  std::size_t cancel(const std::string& handler, const std::string& id);
  /// Why that would change too many rows for one turn.
  [[nodiscard]] row_refusal check_cancel(const std::string& handler, const std::string& id) const;
  /// How many more bytes the rows may count.
  [[nodiscard]] std::size_t room() const;

  // -- turns that nobody has requested ------------------------------------------------------------
  /// The name that the next alarm has in the alarm_queue, if it is due. REQUIRES: the last turn has
  /// ended.
  [[nodiscard]] std::optional<std::string> due_alarm(std::uint64_t now_ms) const;
  /// Unsets that alarm, as a change of the present turn. The single alarm has no kind.
  [[nodiscard]] named_alarm take_due_alarm();
  /// That turn was undone.
  void on_alarm_failed(std::uint64_t now_ms);
  /// REQUIRES: the last turn has ended.
  [[nodiscard]] std::optional<outbox::attempt> take_try(std::uint64_t now_ms,
                                                        bool with_jobs = true);
  bool on_reply(std::uint64_t now_ms, const std::string& lane, const delivery_reply& reply,
                const outbox::outcome_handler& tell);
  void on_try_failed(std::uint64_t now_ms, const std::string& lane, const std::string& why,
                     bool may_have_run = true) {
    outbox_.on_failed(now_ms, lane, why, may_have_run);
  }
  /// A message has passed its deadline, or a withdrawn one needs its next step.
  [[nodiscard]] bool must_give_up(std::uint64_t now_ms) const;
  /// REQUIRES, for these three: the last turn has ended.
  void give_up_next(std::uint64_t now_ms, const outbox::job_recaller& recall,
                    const outbox::outcome_handler& tell);
  /// As outbox::save_next_error.
  bool save_next_error();
  /// Carries the order out for one of its messages. False: that one is gone.
  bool obey(std::uint64_t now_ms, const message_order& order, const std::string& name);
  void recall_jobs(std::uint64_t now_ms, const outbox::job_recaller& recall) {
    outbox_.recall_jobs(now_ms, recall);
  }
  [[nodiscard]] delivery_reply receive(std::uint64_t now_ms, const delivery& arrived,
                                       const inbox::handler& run);
  [[nodiscard]] bool runs_jobs() const { return outbox_.runs_jobs(); }
  [[nodiscard]] bool is_sending() const { return outbox_.is_sending(); }
  [[nodiscard]] bool awaits_sender() const { return inbox_.challenged_ms() != 0; }
  [[nodiscard]] bool has_withdrawn() const { return outbox_.has_withdrawn(); }
  [[nodiscard]] bool has_deliveries() const { return outbox_.has_deliveries(); }
  [[nodiscard]] bool needs_job_result(const std::string& lane) const {
    return outbox_.needs_job_result(lane);
  }

  // -- for an instance that its wake time has started (C19) ---------------------------------------
  /// When the actor's function must run, if no caller comes. `woken_for_ms` is the wake time of the
  /// cell. 1: at once. 0: never.
  [[nodiscard]] std::uint64_t function_due_ms(std::uint64_t woken_for_ms) const;
  /// Refused ones do not count.
  [[nodiscard]] bool has_messages() const { return !outbox_.is_empty(); }

  // -- for the durable_instance -------------------------------------------------------------------
  /// Ends the changes of the actor's function, as `end_turn`. If that function has postponed an
  /// alarm that is due, the alarm rings first: otherwise each start would postpone it again.
  [[nodiscard]] bool on_started(std::uint64_t now_ms, bool has_alarm_handler);
  /// True: the turn has changed something that needs a save.
  [[nodiscard]] bool end_turn();
  void undo_turn();
  [[nodiscard]] registry::cell_parts take_changes() { return rows_.take_changes(); }
  /// As registry::save::credit, for those changes.
  [[nodiscard]] std::size_t take_credit() { return std::exchange(credit_, 0); }
  void on_progress(const save_progress& progress);
  /// What the value and the receipts count.
  void set_other_bytes(std::size_t bytes) { other_bytes_ = bytes; }
  [[nodiscard]] bool needs_proof() const { return outbox_.needs_proof(); }
  /// As of the last `tick`: changes that only tidy up still wait for another save (C19).
  [[nodiscard]] bool awaits_other_save() const { return deferred_.due_ms() != 0; }
  /// No step that tidies up waits from now on.
  void stop_deferring();
  void tick(std::uint64_t now_ms, std::uint64_t ahead_ms = 0);
  /// When the instance has work. 0: never.
  [[nodiscard]] std::uint64_t next_wake_ms() const;
  /// As of the last `tick`.
  [[nodiscard]] registry::cell_extension extension() const;
  /// The pause for the next instance. It grows if an unrequested turn was `refused`, which
  /// would otherwise end every new instance before its first request.
  [[nodiscard]] back_off pause_after(std::uint64_t now_ms, bool refused) const;
  /// The same after a failed turn that was not undone. It grows if that turn `comes_again`.
  [[nodiscard]] back_off pause_after_turn(std::uint64_t now_ms, bool comes_again) const;

private:
  [[nodiscard]] row_refusal check_turn(const std::string& name, std::size_t bytes) const;
  /// These two take a name of the alarm_queue.
  [[nodiscard]] std::uint64_t due_ms_of(const std::string& name) const;
  void write_alarm(const std::string& name, std::uint64_t due_ms);
  /// A named alarm that the actor's function has cancelled does not ring, even if it is set again.
  void forget_if_cancelled(const std::string& name);
  /// The rows of the outbox that name a handler for their answer, as they would be without it.
  [[nodiscard]] std::vector<std::pair<std::string, blob>> requests_without_handlers() const;
  /// As outbox::on_changed, for any row.
  void follow(const std::string& name, std::uint64_t save);
  /// The same handler, with the room and the credit that its message frees (C18).
  [[nodiscard]] outbox::outcome_handler with_credit(const outbox::outcome_handler& tell);
  /// C18: a few small messages need no room.
  [[nodiscard]] bool has_reserve_for(const blob& content) const;
  /// Runs a handler that may take `bytes` of room, because its message frees them afterwards.
  template <class Handler>
  auto with_room_of_message(std::size_t bytes, const Handler& handler);
  /// Changes a row of the outbox, whose growth no limit may refuse.
  void rewrite(const std::function<void()>& change);

  durable_settings settings_;
  row_table rows_;
  std::uint64_t alarm_ms_;
  /// Set if this turn has changed the single alarm.
  std::optional<std::uint64_t> alarm_before_turn_ms_;
  /// Its handler runs, and has not set it. That handler does not see the time that follows.
  bool is_ringing_ = false;
  /// The outbox learns of that only at the end of the turn.
  bool has_erased_in_turn_ = false;
  alarm_queue alarms_;
  outbox outbox_;
  inbox inbox_;
  deferred_save deferred_;
  /// A sender waits for the save of a change that was deferred.
  bool owes_save_ = false;
  /// As in `after_refusal`.
  back_off pause_;
  save_progress progress_;
  /// The last save with the changes of an alarm, a message or an answer.
  std::uint64_t unrequested_save_ = 0;
  /// Not 0: hidden rows are left, and the singleton must run by then to erase them.
  std::uint64_t sweep_ms_ = 0;
  std::size_t other_bytes_ = 0;
  /// What the message whose handler runs will free.
  std::size_t room_of_message_ = 0;
  std::size_t credit_ = 0;
  bool started_ = false;
};

} // namespace paxtor::session
