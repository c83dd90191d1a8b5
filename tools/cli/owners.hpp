#pragma once

/// \file
/// Owners, times and saved state as people read them.

#include <optional>
#include <string>

#include <paxtor/reports.hpp>

#include "actors/common/report_text.hpp"

namespace paxtor::tools {

using actors::is_overdue;
using actors::show_age;
using actors::show_state_usage;

/// What `paxtor lock` says of itself: "backup.sh (pid 5694 on db1)". Not what stands behind the
/// command's name: that may be secret, and every node can read a note.
[[nodiscard]] std::string note_of(const std::string& command);

/// What it says of itself, or "actor 13".
[[nodiscard]] std::string name_of(const owner_info& who);

/// The same, and where it lives: "./backup.sh (pid 5694 on db1), node lock-db1-5694".
[[nodiscard]] std::string show_owner(const owner_info& who);

[[nodiscard]] wall_time now();

/// "03:12:11", with the date if that was not today; by this machine's time zone.
[[nodiscard]] std::string show_time(wall_time when);

/// ", since 03:12:11 (4 min 12 s)"; "" if it is not known.
[[nodiscard]] std::string show_since(const std::optional<wall_time>& when);

/// "03:12:11 (in 4 min 12 s)", or "(overdue by ...)". REQUIRES: the state has an alarm.
[[nodiscard]] std::string show_alarm(const stored_state& state);
/// The earliest of its alarms, named or not.
[[nodiscard]] std::optional<wall_time> first_alarm(const stored_state& state);
/// Says that it is near its limit, or has a stuck message. Empty: neither.
[[nodiscard]] std::string warning_of(const stored_state& state);

} // namespace paxtor::tools
