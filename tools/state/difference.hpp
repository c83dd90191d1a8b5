#pragma once

/// \file
/// The difference of two saved states of one key, for operators. These functions are pure.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include <paxtor/reports.hpp>

namespace paxtor::tools {

/// One thing that was added, removed or changed.
struct difference_item {
  /// One of type, schema, tag, stopped, value, alarm, message, job, row, idempotency_key, answer,
  /// part, tidy_at and spec.
  std::string part;
  /// Null if a state has only one such part. A row has [map, key], and a named alarm [kind, id].
  nlohmann::json name;
  /// A JSON pointer to the place that differs. Empty: the whole.
  std::string path;
  /// None: that state lacks it.
  std::optional<nlohmann::json> before;
  std::optional<nlohmann::json> after;
};

struct state_difference {
  enum class kind : std::uint8_t { unchanged, created, changed, erased };

  kind change = kind::unchanged;
  /// Items with the same `part` follow each other.
  std::vector<difference_item> items;

  [[nodiscard]] bool empty() const { return change == kind::unchanged; }
};

/// Compares all that an import takes from an export, so neither `version` nor `at`. A null pointer
/// means that the key has no state. It accepts any bytes. REQUIRES: the states have all their
/// parts.
[[nodiscard]] state_difference difference_of(const stored_state* before, const stored_state* after);

/// "unchanged", "created", "changed" or "erased".
[[nodiscard]] const char* name_of_change(state_difference::kind change);

/// Short lines that are safe for a terminal, such as `value /cents: 500 -> 700`. Each `part` gets
/// at most `max_per_part` lines and one that counts the rest, so many rows cannot hide an alarm.
/// Idempotency keys and answers are only counted.
[[nodiscard]] std::vector<std::string> difference_lines(const state_difference& difference,
                                                        std::size_t max_per_part = 10);

/// An array with all items: objects with `part`, and with `name`, `path`, `before` and `after`
/// where they apply.
[[nodiscard]] nlohmann::json difference_json(const state_difference& difference);

} // namespace paxtor::tools
