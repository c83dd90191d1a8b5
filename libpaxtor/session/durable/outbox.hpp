#pragma once

/// \file
/// The sender's side of durable messages and jobs (C14).

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "libpaxtor/base/result.hpp"
#include "libpaxtor/session/durable/back_off.hpp"
#include "libpaxtor/session/durable/deferred_save.hpp"
#include "libpaxtor/session/durable/delivery.hpp"
#include "libpaxtor/session/durable/message_state.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::session {

/// C19: so long a step that only tidies up waits for a save or a delivery that can carry it.
inline constexpr std::uint64_t tidy_delay_ms = 2000;
/// The same for the mark that a one-way message has arrived. Operators and followers see that one.
inline constexpr std::uint64_t mark_delay_ms = 50;
/// A message that is larger, together with its answer, frees its room at once.
inline constexpr std::size_t max_delayed_ack_bytes = std::size_t{4} << 10U;

struct outbox_limits {
  /// Of one delivery, which has one message at least.
  std::size_t delivery_messages = 256;
  std::size_t delivery_bytes = std::size_t{256} << 10U;
  /// Tries that are under way at once. Messages and jobs each get so many.
  std::size_t open_tries = 256;
  /// After a try has failed.
  back_off_limits pauses{10, 30'000};
  /// A sender that has ended is started again after at most so long. Each time costs a save, so
  /// it grows to the second value while the newest message gets older.
  std::uint64_t wake_every_ms = 10'000;
  std::uint64_t longest_sleep_ms = 300'000;
  std::uint64_t stuck_after_ms = 60'000;
  /// So long a withdrawn message waits for its receiver's word, or a job for its result.
  std::uint64_t withdrawal_ms = 5000;
  /// A message's error is saved once it is this old, and changes at most this often.
  std::uint64_t saves_error_after_ms = 1000;
  std::uint64_t tidies_after_ms = tidy_delay_ms;
  std::uint64_t marks_after_ms = mark_delay_ms;
  /// By the name of a job: its first pause, in place of that in `pauses`.
  std::map<std::string, std::uint64_t> first_job_pauses_ms{};
};

/// How far an instance's saves have come. The numbers are those of reply_gate.
struct save_progress {
  std::uint64_t next = 1;
  std::uint64_t committed = 0;
  /// Of the cell after the committed save.
  index version{};
};

/// The messages to one receiver form a *lane*, and so does each job. A lane has one try under way
/// at most, which begins with its oldest message. So messages keep their order without sequence
/// numbers, which would go back when the sender is erased or imported.
///
/// It follows the rows as they are at the end of each turn. A message leaves only when it is saved.
///
/// **Outcomes (C17).** Each row has a `message_state`, and what its sender hears follows from that
/// alone. A message that is given up leaves the order of its lane, and holds up nothing.
///
/// **Tidying up (C19).** The receiver must forget an answered message: it gets an *ack*. The ack of
/// a message whose first try was answered is delayed, so that the lane's next delivery can carry
/// it.
///
/// **Refused messages (C22)** are in no lane and have no timer. They only count as stuck.
class outbox {
public:
  /// These are as in `outgoing_message`.
  struct message_try {
    std::string receiver;
    blob spec;
    delivery content;
    /// It has only acks, and an earlier try has left them pending. The driver starts no receiver
    /// for acks, and so needs to know if one that runs has been doing so for a while.
    bool repeats_acks = false;
  };
  struct job_try {
    std::string name;
    std::string id;
    blob arguments;
    std::string trace{};
  };
  /// The job has run, and the handler of its result has failed. The driver has kept that result.
  struct job_result_try {
    std::string id;
  };

  /// The driver answers each with one call of `on_reply` or `on_failed`.
  struct attempt {
    std::string lane;
    std::variant<message_try, job_try, job_result_try> what;
  };
  /// Begins a turn, tells the sender's handler the outcome, and leaves the turn open. Returns why
  /// it has undone the turn instead. Without an answer, the message's `error` is its last failure.
  using outcome_handler = std::function<std::optional<problem>(
    const outgoing_message&, message_outcome outcome, const blob& answer)>;
  /// True: the job has waited for a thread, and will neither begin nor end.
  using job_recaller = std::function<bool(const std::string& id)>;

  /// `nonce` is random, and makes the ids of this instance's messages unique.
  outbox(std::uint64_t nonce, outbox_limits limits) : nonce_(nonce), limits_(std::move(limits)) {}

  // -- outbox.cpp: its rows and its lanes ---------------------------------------------------------
  /// Returns the name and content of the row for a new message.
  [[nodiscard]] std::pair<std::string, blob> make_row(outgoing_message message);
  /// The id that `make_row` has given last.
  [[nodiscard]] std::string latest_id() const;
  /// Call it for each row at the start, with a `save` of 0, and for each that a turn has changed.
  /// `save` has the row.
  void on_changed(const row_table& rows, const std::string& name, std::uint64_t save);
  void on_progress(const save_progress& progress);
  /// Ends the pauses that hold back the message in this row.
  void retry_now(std::uint64_t now_ms, const std::string& name);
  /// It has no work. It may have refused messages.
  [[nodiscard]] bool is_empty() const { return entries_.empty(); }

  // -- outbox_tries.cpp ---------------------------------------------------------------------------
  /// When `take_try` has work. 0: not before the next save or reply.
  [[nodiscard]] std::uint64_t next_try_ms() const;
  [[nodiscard]] std::optional<attempt> take_try(std::uint64_t now_ms, bool with_jobs);
  /// Returns false if a message of the try is left without a handled answer.
  bool on_reply(row_table& rows, deferred_save& deferred, std::uint64_t now_ms,
                const std::string& lane_name, const delivery_reply& reply,
                const outcome_handler& tell);
  /// Without `may_have_run`, the try has not reached its receiver and never will, or its job has
  /// not begun.
  void on_failed(std::uint64_t now_ms, const std::string& lane_name, const std::string& why,
                 bool may_have_run = true);
  /// Ends the tries of the jobs that wait for a thread.
  void recall_jobs(std::uint64_t now_ms, const job_recaller& recall);
  [[nodiscard]] bool runs_jobs() const { return jobs_.open > 0; }
  /// A try is under way, or waits only for a save.
  [[nodiscard]] bool is_sending() const {
    return messages_.open > 0 || !lanes_awaiting_save_.empty();
  }
  /// The same, or a message or an ack waits for its time.
  [[nodiscard]] bool has_deliveries() const { return is_sending() || !messages_.ready.empty(); }
  /// A receiver has challenged it, so the next save must reach the log even if it changes nothing.
  [[nodiscard]] bool needs_proof() const { return proof_save_ >= progress_.next; }

  // -- outbox_outcomes.cpp ------------------------------------------------------------------------
  /// The rows of the waiting messages whose answer would go to this handler with this id, also
  /// those of the present turn.
  [[nodiscard]] std::vector<std::string>
  find_requests(const row_table& rows, const std::string& handler, const std::string& id) const;
  /// When `give_up_next` has work. 0: not before the next reply.
  [[nodiscard]] std::uint64_t next_give_up_ms() const;
  /// Takes one step for the message that is due. REQUIRES: the last turn has ended.
  void give_up_next(row_table& rows, std::uint64_t now_ms, const job_recaller& recall,
                    const outcome_handler& tell);
  [[nodiscard]] bool has_withdrawn() const { return !withdrawn_.empty(); }
  /// The driver must keep the result of this lane's job.
  [[nodiscard]] bool needs_job_result(const std::string& lane_name) const;

  // -- outbox_tidying.cpp -------------------------------------------------------------------------
  /// No ack is delayed from now on.
  void stop_delaying_acks();
  /// A handler of the sender is still to hear the outcome of a request or a job.
  [[nodiscard]] bool needs_handlers() const;

  // -- outbox_reports.cpp -------------------------------------------------------------------------
  /// Writes the error of one failed try into its message's row. False: none is left to write.
  bool save_next_error(row_table& rows);
  /// Brings the next three up to date. The host's clock is `ahead_ms` ahead of the cluster's.
  void tick(std::uint64_t now_ms, std::uint64_t ahead_ms);
  [[nodiscard]] std::uint64_t next_tick_ms() const { return next_tick_ms_; }
  /// These two are as in registry::cell_extension.
  [[nodiscard]] std::uint64_t wake_ms() const;
  [[nodiscard]] const std::string& stuck() const { return stuck_; }

private:
  struct entry {
    outgoing_message message;
    std::uint64_t save = 0;
    message_state state = message_state::unsent;
    /// Once it has arrived. The driver keeps the result of a job.
    blob answer{};
    /// Of one that is given up: why its lane had failed last.
    std::string last_failure{};
    /// Of one that is given up: when it is overdue. 0: not set yet.
    std::uint64_t overdue_ms = 0;
    /// These two are set when the handler of its outcome has failed.
    back_off pause{};
    std::string handler_error{};
    /// Its place in `deadlines_` or `withdrawn_`. 0: it has none.
    std::uint64_t due_ms = 0;
    /// Of an answered one: nobody waits for it to go.
    bool delays_ack = false;
  };

  /// A row in a try. It may change or go while the try is under way.
  struct sent_row {
    std::string name;
    /// It was sent in `delivery::answered`, and so gets no answer.
    bool was_answered = false;
  };

  struct lane {
    bool is_job = false;
    /// The names of its rows, each in one of these. Those in the first ask their receiver.
    std::set<std::string> asking{};
    std::set<std::string> waiting{};
    std::set<std::string> answered{};
    /// These are given up, and need no try.
    std::set<std::string> decided{};
    /// The acks get a try of their own at this time, or at once if one of them is urgent.
    std::uint64_t ack_ms = 0;
    bool has_urgent_ack = false;
    /// The last try has left its acks pending.
    bool repeats_acks = false;
    /// Its place in its queue. 0: it has none.
    std::uint64_t ready_ms = 0;
    /// Those of the try that is under way. Empty: there is none.
    std::vector<sent_row> sent{};
    back_off pause{};
    std::string last_error{};
    std::uint64_t challenge = 0;
    /// No try leaves before this save is committed.
    std::uint64_t challenge_save = 0;
    /// The same for waiting messages, and a save that gives one up or erases it without an answer.
    /// A crash could bring that one back, to run after those behind it.
    std::uint64_t leaving_save = 0;

    [[nodiscard]] bool has_only_acks() const { return asking.empty() && waiting.empty(); }
    [[nodiscard]] bool needs_try() const { return !has_only_acks() || !answered.empty(); }
    [[nodiscard]] std::set<std::string>& names_in(message_state state);
    /// Never 0, which stands for no time.
    [[nodiscard]] std::uint64_t retry_ms() const {
      const bool delays = has_only_acks() && !has_urgent_ack;
      return std::max<std::uint64_t>({pause.until_ms(), delays ? ack_ms : 0, 1});
    }
  };

  /// Slow jobs must not hold up messages, so each kind of lane has one of these.
  struct lane_queue {
    /// The lanes that may have something to send, by `ready_ms`.
    std::set<std::pair<std::uint64_t, std::string>> ready;
    std::size_t open = 0;
  };

  [[nodiscard]] lane_queue& queue_of(const lane& known) { return known.is_job ? jobs_ : messages_; }
  /// No canonical key begins with a space.
  [[nodiscard]] static std::string lane_of(const outgoing_message& message,
                                           const std::string& name) {
    return message.is_job() ? ' ' + name : message.receiver;
  }

  // outbox.cpp
  /// Keeps `refused_` and `refusal_causes_` up to date. Without a `message`, the row is gone.
  void follow_refusal(const std::string& name, const std::optional<outgoing_message>& message);
  /// Takes the row out of its lane and its timer, or puts it in.
  void unlink(const std::string& name, entry& known);
  void link(const std::string& name, entry& known);
  /// Changes the state of a row that is linked.
  void apply(const std::string& name, entry& known, message_event event);
  /// Gives it its place in its queue, or erases it if it is empty, unless a try is under way.
  void schedule(const std::string& lane_name);
  /// Schedules those that have a place in their queue.
  void reorder_lanes();
  /// As back_off::follow_clock, for all lanes.
  void follow_clock(std::uint64_t now_ms);

  // outbox_tries.cpp
  [[nodiscard]] std::uint64_t next_try_ms(const lane_queue& queue) const;
  /// The message whose type the next try asks for. REQUIRES: the lane needs a try.
  [[nodiscard]] const entry& head_of(const lane& known) const;
  /// Its `sent` stays empty if nothing is saved that it could send.
  [[nodiscard]] delivery fill_delivery(lane& known);
  [[nodiscard]] attempt make_try(const std::string& lane_name, delivery content) const;
  /// `why` is empty unless the try has failed. `failed_row` is the row that it has failed for.
  void close_try(std::uint64_t now_ms, const std::string& lane_name, const std::string& why,
                 const std::string& failed_row, bool may_have_run = true);

  // outbox_outcomes.cpp
  /// Its receiver, or its job, has replied with these bytes.
  void hear(const std::string& name, entry& known, const blob& answer);
  /// Puts it into `deadlines_` or `withdrawn_`, as it is now.
  void plan_give_up(const std::string& name, entry& known);
  /// Tells the sender the outcome of a message that is given up. If that fails, it pauses.
  bool tell_given_up(row_table& rows, std::uint64_t now_ms, const std::string& name,
                     const outcome_handler& tell);

  // outbox_tidying.cpp
  /// Adds the lane's acks to a delivery that has all else.
  void add_acks(lane& known, delivery& next);
  /// The handler of this waiting message's answer has succeeded. `was_smooth`: at its first try.
  void mark_answered(row_table& rows, deferred_save& deferred, std::uint64_t now_ms,
                     const std::string& name, bool was_smooth);
  /// The receiver has replied to the acks of the try that is under way.
  void on_acks_replied(row_table& rows, deferred_save& deferred, std::uint64_t now_ms, lane& known,
                       bool is_pending);

  // outbox_reports.cpp
  void note_error(std::uint64_t now_ms, const std::string& name, const back_off& pause,
                  const std::string& why);
  [[nodiscard]] std::string describe_oldest(std::uint64_t now_ms) const;
  /// Empty if no message is refused.
  [[nodiscard]] std::string describe_refused() const;
  /// As many causes of refusals as a stuck text may name.
  [[nodiscard]] std::set<std::string> some_refusal_causes() const;

  std::uint64_t nonce_;
  outbox_limits limits_;
  save_progress progress_;
  std::uint64_t last_number_ = 0;
  std::uint64_t proof_save_ = 0;
  std::map<std::string, entry> entries_;
  /// The error of each refused message, by the name of its row. `entries_` has none of these.
  std::map<std::string, std::string> refused_;
  /// How many of those errors have each cause.
  std::map<std::string, std::size_t> refusal_causes_;
  /// `stuck_` does not tell of the latest change of these two.
  bool has_new_refusals_ = false;
  std::map<std::string, lane> lanes_;
  lane_queue messages_;
  lane_queue jobs_;
  std::set<std::string> lanes_awaiting_save_;
  /// The names of rows, by their `due_ms`.
  std::set<std::pair<std::uint64_t, std::string>> deadlines_;
  std::set<std::pair<std::uint64_t, std::string>> withdrawn_;
  /// The errors that `save_next_error` will write, by the name of the row.
  std::map<std::string, std::string> unsaved_errors_;
  /// No pause has begun later.
  std::uint64_t closed_at_ms_ = 0;
  bool delays_acks_ = true;
  std::uint64_t next_tick_ms_ = 0;
  std::uint64_t wake_ms_ = 0;
  std::string stuck_;
  /// Otherwise `stuck_` tells only of refused messages.
  bool describes_oldest_ = false;
};

} // namespace paxtor::session
