#pragma once

/// \file
/// Notices integers of 54 to 64 bits that have passed through a double, as in `jq` 1.6 and
/// JavaScript. It compares texts, so a number may move anywhere: to another field, a row's key or a
/// string. Digits that stay in strings are never likely to be rounded. These functions are pure.

#include <optional>
#include <string>
#include <string_view>

namespace paxtor::tools {

inline constexpr const char* rounding_advice =
  "use a tool that keeps 64-bit integers, such as Python or sed";

/// Whether the export that begins with this text has been through a tool that rounds.
[[nodiscard]] bool has_rounded_probe(std::string_view text);

struct rounding_clues {
  /// As `has_rounded_probe`.
  bool tool_rounds = false;
  /// The filter's command line. A number that stands there is meant.
  std::string typed{};
  /// Off for texts of different times, whose hexadecimal bytes have new digits by chance.
  bool searches_strings = true;
};

struct rounded_number {
  /// As in "9007199254740993 to 9007199254740992", or "a number to 9007199254740992".
  std::string text;
  /// False: it is new, and ends as a double does. An exact tool computes such a one now and then.
  bool is_likely = false;
};

/// A likely one, if there is any.
[[nodiscard]] std::optional<rounded_number>
find_rounded(std::string_view before, std::string_view after, const rounding_clues& clues);

} // namespace paxtor::tools
