#pragma once

/// \file
/// All that a durable instance keeps in rows: maps, named alarms, its tag, and durable messages.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include <paxtor/errc.hpp>

#include "libpaxtor/session/durable/alarm_pauses.hpp"
#include "libpaxtor/session/durable/durable_settings.hpp"
#include "libpaxtor/session/durable/inbox.hpp"
#include "libpaxtor/session/durable/named_alarms.hpp"
#include "libpaxtor/session/durable/outbox.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::session {

/// Why a change of rows was not made. With an empty text it was made.
struct row_refusal {
  std::string why{};
  errc code = errc::invalid;
};

/// A durable_instance owns it, ends its turns and takes its changes. The driver calls the rest.
///
/// - A named alarm: begin a turn; `take_due_alarm`; the handler. If that fails, undo the turn, and
///   call `on_alarm_failed`.
/// - Between turns: send what `take_try` returns. Each try ends with `on_reply` or `on_try_failed`.
/// - A delivery: `receive`, and pass its result through the reply gate.
class collections {
public:
  collections(const registry::cell& stored, const durable_settings& settings,
              retry_pause pause = {});

  // -- during a turn ------------------------------------------------------------------------------
  [[nodiscard]] const row_table& table() const { return rows_; }
  [[nodiscard]] row_refusal put(const std::string& name, blob content, std::uint64_t schema = 0);
  [[nodiscard]] row_refusal erase(const std::string& name);
  /// REQUIRES: it begins with `registry::map_prefix`.
  void clear(std::string_view prefix) { rows_.clear(prefix); }
  /// Erases the maps, the named alarms and the tag. Messages stay, because they were promised.
  void erase_user_data();
  /// A `due_ms` of 0 cancels it.
  [[nodiscard]] row_refusal set_alarm(std::uint64_t now_ms, const named_alarm& alarm);
  [[nodiscard]] std::uint64_t alarm_ms(const std::string& kind, const std::string& id) const;
  [[nodiscard]] row_refusal set_tag(const std::string& text);
  [[nodiscard]] std::string tag() const;
  [[nodiscard]] row_refusal send(outgoing_message message);
  /// How many more bytes the rows may count.
  [[nodiscard]] std::size_t room() const;

  // -- turns that nobody has requested ------------------------------------------------------------
  /// The actor's function has run. Until then it cannot postpone an alarm that is due.
  void on_started() { started_ = true; }
  [[nodiscard]] bool has_due_alarm(std::uint64_t now_ms) const;
  [[nodiscard]] std::optional<named_alarm> take_due_alarm(std::uint64_t now_ms);
  void on_alarm_failed(std::uint64_t now_ms);
  /// REQUIRES: the last turn has ended.
  [[nodiscard]] std::optional<outbox::attempt> take_try(std::uint64_t now_ms,
                                                        bool with_jobs = true);
  void on_reply(std::uint64_t now_ms, const std::string& lane, const delivery_reply& reply,
                const outbox::answer_handler& run);
  void on_try_failed(std::uint64_t now_ms, const std::string& lane, const std::string& why) {
    outbox_.on_failed(now_ms, lane, why);
  }
  [[nodiscard]] delivery_reply receive(std::uint64_t now_ms, const delivery& arrived,
                                       const inbox::handler& run);
  [[nodiscard]] bool runs_jobs() const { return outbox_.runs_jobs(); }
  [[nodiscard]] bool is_sending() const { return outbox_.is_sending(); }

  // -- for the durable_instance -------------------------------------------------------------------
  /// True: the turn has changed rows.
  [[nodiscard]] bool end_turn();
  void undo_turn() { rows_.undo_turn(); }
  [[nodiscard]] registry::cell_parts take_changes() { return rows_.take_changes(); }
  void on_progress(const save_progress& progress);
  /// What the value and the receipts count.
  void set_other_bytes(std::size_t bytes) { other_bytes_ = bytes; }
  [[nodiscard]] bool needs_proof() const { return outbox_.needs_proof(); }
  void tick(std::uint64_t now_ms, std::uint64_t ahead_ms = 0);
  /// When the instance has work. 0: never.
  [[nodiscard]] std::uint64_t next_wake_ms() const;
  /// As of the last `tick`.
  [[nodiscard]] registry::cell_extension extension() const;
  /// The pause for the next instance. It grows if an unrequested turn was `refused`, which
  /// would otherwise end every new instance before its first request.
  [[nodiscard]] retry_pause pause_after(std::uint64_t now_ms, bool refused) const;

private:
  [[nodiscard]] row_refusal check_turn(const std::string& name, std::size_t bytes) const;
  void follow(const std::string& name, std::uint64_t save);

  durable_settings settings_;
  row_table rows_;
  named_alarms alarms_;
  outbox outbox_;
  inbox inbox_;
  retry_pause pause_;
  save_progress progress_;
  /// The last save with the changes of a named alarm, a message or an answer.
  std::uint64_t unrequested_save_ = 0;
  /// Not 0: hidden rows are left, and the singleton must run by then to erase them.
  std::uint64_t sweep_ms_ = 0;
  std::size_t other_bytes_ = 0;
  bool started_ = false;
};

} // namespace paxtor::session
