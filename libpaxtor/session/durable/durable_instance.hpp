#pragma once

/// \file
/// The rules of one instance of a durable singleton: its saves, replies, alarm and receipts.

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <paxtor/errc.hpp>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/result.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/cell.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/durable/alarm_pauses.hpp"
#include "libpaxtor/session/durable/collections.hpp"
#include "libpaxtor/session/durable/receipts.hpp"
#include "libpaxtor/session/durable/reply_gate.hpp"

namespace paxtor::session {

/// The driver keeps the user's value, and encodes it only when a save needs it. It runs one *turn*
/// (a handler) at a time, and takes a save only between turns. So a turn is saved whole or not at
/// all. Times in `_ms` are the host's time of day, since 1970.
///
/// - Before each turn: `end_turn`. If `is_save_full`: `queue_save`, and send what `take_queued`
///   returns. Call that after each `on_saved` too.
/// - At the start: the actor's function, which may do what a handler may; `on_started`.
/// - A request: `check_key` if it has a key; the handler, which may call `on_edit` and `set_alarm`;
///   `record` if it has a key; `admit`.
/// - At `next_wake_ms`: `tick`, and `take_due_alarm`. If that returns a time: the handler, and then
///   `on_alarm_done` or `on_alarm_failed`.
/// - After any of these, or later: if `wants_save` and not `skip_save`, pass `take_save` to the
///   node's save_queue. Its result leads to `on_saved`, or else to `pause_after_refusal`, `abandon`
///   and the end of the instance.
/// - To end in good order: `close`, and go on saving until `may_exit`.
class durable_instance {
public:
  /// What happens to a request with an idempotency key.
  enum class key_status : std::uint8_t {
    fresh,    ///< run its handler
    repeated, ///< do not run it: reply with `reply_of`, through `admit_repeat`
    reused,   ///< a different request has had its key: refuse it, or treat it as repeated
    no_room,  ///< refuse it as overloaded
    expired,  ///< refuse it: it may have run, and its receipt be gone
    invalid,  ///< the key is empty or too long
  };

  /// `pause` is from the node's alarm_pauses. It counts only if the alarm has not moved since.
  durable_instance(term name, token grant, const registry::cell& stored, durable_settings settings,
                   const alarm_pause& pause = {});

  /// The value of the last save that was taken, and its schema. Empty: there is none.
  [[nodiscard]] const blob& value() const { return value_; }
  [[nodiscard]] std::uint64_t schema() const { return schema_; }

  // -- during a turn ------------------------------------------------------------------------------
  void on_edit();
  /// 0 cancels the alarm.
  void set_alarm(std::uint64_t due_ms);
  [[nodiscard]] std::uint64_t alarm_ms() const { return alarm_ms_; }
  [[nodiscard]] collections& rows() { return rows_; }
  [[nodiscard]] const collections& rows() const { return rows_; }
  /// Keeps the changes of the turn. `admit`, `tick` and the calls that take a save do that too.
  void end_turn();
  /// Drops them, except those of the value, which the driver must undo. REQUIRES: no `record`.
  void undo_turn();

  // -- sizes (C7, C11) ----------------------------------------------------------------------------
  /// The cluster's feature level has extended cells, so receipts may take more than 1 MiB.
  void allow_extension() { may_extend_ = true; }
  /// Why a save with this value would be refused. Empty: it fits.
  [[nodiscard]] std::string check_size(const blob& encoded) const;
  /// As registry::is_near_limit.
  [[nodiscard]] bool is_near_limit() const;
  /// So many saves are queued that the driver should refuse requests, and run no other turns.
  [[nodiscard]] bool is_backlogged() const { return queued_bytes_ >= max_queued_save_bytes; }

  // -- requests that count once (C6) --------------------------------------------------------------
  /// C8: call it with each reading of the host's clock. A receipt is then kept until both clocks
  /// say that it has expired, so a host with a wrong clock lets no request count twice.
  /// `cluster_ms` is 0 if it is not known.
  void on_clocks_read(std::uint64_t now_ms, std::uint64_t cluster_ms);
  /// A request may say when it expires; 0: never. Its receipt is kept at least until then, so no
  /// copy can run again, however long it has waited somewhere.
  [[nodiscard]] key_status check_key(std::uint64_t now_ms, std::string_view key,
                                     std::uint64_t expires_ms = 0, request_hash request = {});
  /// True for a key of `request_once`, which is never on two requests, and so needs no hash.
  [[nodiscard]] bool is_drawn(std::string_view key) const { return is_drawn_for(name_, key); }
  /// The handler of a fresh key has run.
  void record(std::uint64_t now_ms, const std::string& key, std::uint64_t expires_ms,
              std::optional<blob> reply, request_hash request = {});
  /// REQUIRES: the key is `repeated`. nullopt: the reply is not known.
  [[nodiscard]] const std::optional<blob>& reply_of(std::string_view key) const;
  /// Takes a hint of `drawn_keys`, or a key of which no copy exists. This causes no save.
  void forget(std::string_view hint);

  // -- replies (C4) -------------------------------------------------------------------------------
  /// As reply_gate::admit.
  [[nodiscard]] bool admit(reply_id reply, bool lease_valid);
  /// A repeat waits only for its receipt, so the refusal of a later save does not concern it.
  [[nodiscard]] bool admit_repeat(reply_id reply, std::string_view key);

  // -- time (C5) ----------------------------------------------------------------------------------
  /// The actor's function has run. If it has postponed the alarm that the instance was started for,
  /// that one rings first: otherwise each start would postpone it again, and it would never ring.
  void on_started(std::uint64_t now_ms);
  /// 0: never.
  [[nodiscard]] std::uint64_t next_wake_ms() const;
  /// The earliest time for which the cluster would start the singleton. 0: none.
  [[nodiscard]] std::uint64_t first_alarm_ms() const {
    return registry::wake_time(alarm_ms_, rows_.extension().wake_ms);
  }
  void tick(std::uint64_t now_ms);
  /// Unsets an alarm that is due, and returns its time.
  [[nodiscard]] std::optional<std::uint64_t> take_due_alarm(std::uint64_t now_ms);
  void on_alarm_done();
  /// Undoes the turn, and pauses. REQUIRES: the driver has undone the handler's edits.
  void on_alarm_failed(std::uint64_t now_ms, std::uint64_t due_ms);

  // -- saves (C3) ---------------------------------------------------------------------------------
  [[nodiscard]] bool wants_save() const { return gate_.wants_save(); }
  /// The value in memory may differ from `value()`.
  [[nodiscard]] bool edited() const { return edited_; }
  /// `encoded` is the value now, or empty to erase it. It is ignored unless `edited()`.
  /// REQUIRES: wants_save(). ERRORS: the cell would be too large; treat that as a refusal.
  [[nodiscard]] result<registry::save> take_save(std::uint64_t now_ms, const blob& encoded);
  /// Call it before `take_save`, with the same value. If that save would change nothing, this takes
  /// its place, and returns the replies that leave now. They rest on the lease, like a read's.
  [[nodiscard]] std::optional<std::vector<reply_id>> skip_save(const blob& encoded);
  /// Another turn might not fit into the next save.
  [[nodiscard]] bool is_save_full() const;
  /// As `take_save`, also while a save is open. If the cell would be too large, it does nothing:
  /// a refusal now would also reach the callers of the open save.
  void queue_save(std::uint64_t now_ms, const blob& encoded);
  /// The oldest queued save, unless one is open.
  [[nodiscard]] std::optional<registry::save> take_queued();
  /// Returns the replies that leave now.
  [[nodiscard]] std::vector<reply_id> on_saved(index version);
  /// A save has failed with `code`. Returns the pause with which the next instance begins. It is a
  /// new and longer one if the save was refused for nothing but the changes of an alarm.
  [[nodiscard]] alarm_pause pause_after_refusal(std::uint64_t now_ms, errc code) const;
  /// Returns the replies that wait. Their callers get an error.
  [[nodiscard]] std::vector<reply_id> abandon() { return gate_.abandon(); }
  /// That error's code, if a save has failed with `code`.
  [[nodiscard]] static errc code_for_callers(errc code);

  // -- the end ------------------------------------------------------------------------------------
  /// From now on no alarm is due. Until `patient_until`, the instance still waits for the
  /// replies to its own requests: their handlers may change the state, and nobody would ask again.
  void close(time_point patient_until = {});
  [[nodiscard]] bool closing() const { return closing_; }
  [[nodiscard]] bool may_exit(time_point now = {}, bool awaits_replies = false) const;

private:
  /// What `undo_turn` brings back beside the rows.
  struct turn_start {
    std::uint64_t alarm_ms = 0;
    std::uint64_t later_alarm_ms = 0;
    bool edited = false;
  };

  [[nodiscard]] bool may_extend() const { return may_extend_ || rows_.table().bytes() > 0; }
  [[nodiscard]] std::optional<registry::cell_extension> extension() const;
  void tell_progress();
  [[nodiscard]] std::size_t bytes_beside_receipts(const blob& encoded) const;
  [[nodiscard]] bool changes_value(const blob& encoded) const;
  [[nodiscard]] std::uint64_t alarm_runs_at() const;
  [[nodiscard]] alarm_pause longer_pause(std::uint64_t now_ms, std::uint64_t due_ms) const;

  term name_;
  token grant_;
  durable_settings settings_;
  reply_gate gate_;
  receipts receipts_;
  collections rows_;
  turn_start turn_;
  std::list<registry::save> queued_;
  std::size_t queued_bytes_ = 0;
  /// Set while a save is open: the alarm that it has.
  std::optional<std::uint64_t> open_alarm_ms_;
  bool may_extend_ = false;
  index version_;
  blob value_;
  std::uint64_t schema_;
  /// Parts that this build does not know. They stay as they are.
  std::size_t foreign_bytes_ = 0;
  bool edited_ = false;
  bool closing_ = false;
  time_point patient_until_{};
  std::uint64_t alarm_ms_;
  /// What the actor's function has set, while `alarm_ms_` is the alarm of the start. 0: nothing.
  std::uint64_t later_alarm_ms_ = 0;
  /// As in the last save that was taken.
  std::uint64_t saved_alarm_ms_;
  std::uint64_t tidy_ms_;
  std::optional<registry::cell_extension> saved_extension_;
  /// That time has passed, and the next save must move it.
  bool tidy_is_due_ = false;
  /// How far the host's clock is ahead of the cluster's time, or behind it. One of them is 0.
  std::uint64_t ahead_ms_ = 0;
  std::uint64_t behind_ms_ = 0;
  /// It stays until the changes of the alarm are committed.
  alarm_pause pause_;
  /// As in the last save that was committed.
  std::uint64_t committed_alarm_ms_;
  /// Whether only alarms have made the changes since the last save, and those of the open save.
  bool only_alarm_changed_ = false;
  bool only_alarm_sent_ = false;
  /// Of the alarm whose handler runs: no request had changed anything before.
  bool alarm_is_alone_ = false;
};

} // namespace paxtor::session
