#pragma once

/// \file
/// The rows of named alarms (C13). As a row, an alarm is saved and undone with its turn.

#include <cstdint>
#include <optional>
#include <string>

#include "libpaxtor/base/result.hpp"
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

} // namespace paxtor::session
