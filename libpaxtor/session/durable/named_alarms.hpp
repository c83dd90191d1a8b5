#pragma once

/// \file
/// The named alarms of one instance (C13). Each is a row, so it is saved and undone with its turn.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "libpaxtor/base/result.hpp"
#include "libpaxtor/session/durable/durable_settings.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::session {

struct named_alarm {
  std::string kind;
  std::string id;
  std::uint64_t due_ms = 0;
};

/// The name of its row. ERRORS: the kind or the id is too long, or no text.
[[nodiscard]] result<std::string> name_of_alarm(const std::string& kind, const std::string& id);
[[nodiscard]] blob content_of_alarm(std::uint64_t due_ms);
/// None if there is no such row, or it is no alarm.
[[nodiscard]] std::optional<named_alarm> read_alarm(const row_table& rows, const std::string& name);

/// Orders the alarms by time, and pauses those whose handler fails. It follows the rows as they are
/// at the end of each turn.
class named_alarms {
public:
  /// Call it for each row at the start, and for each that a turn has changed.
  void on_changed(const row_table& rows, const std::string& name);

  /// The earliest time that an alarm is set to, and the earliest at which one runs. 0: none.
  [[nodiscard]] std::uint64_t first_due_ms() const;
  [[nodiscard]] std::uint64_t next_run_ms() const;

  /// After it has rung, the alarm is set to `due_ms`. False: it is not due by `soon_ms`, or this
  /// would not postpone it, and nothing has changed.
  bool set_after_ringing(const std::string& name, std::uint64_t soon_ms, std::uint64_t due_ms);
  /// Unsets the next alarm that is due, as a change of the present turn.
  [[nodiscard]] std::optional<named_alarm> take_due(row_table& rows, std::uint64_t now_ms);
  /// That turn was undone.
  void pause_next(std::uint64_t now_ms, const durable_settings& settings);
  /// If the clock was set back since a pause began, that pause begins anew.
  void tick(std::uint64_t now_ms);

private:
  struct timer {
    std::uint64_t due_ms = 0;
    std::uint64_t runs_ms = 0;
    std::uint64_t pause_ms = 0;
    std::uint64_t afterwards_ms = 0;
  };

  std::map<std::string, timer> by_name_;
  std::set<std::pair<std::uint64_t, std::string>> by_run_;
  std::multiset<std::uint64_t> due_times_;
  /// No pause began later.
  std::uint64_t paused_at_ms_ = 0;
};

} // namespace paxtor::session
