#pragma once

/// \file
/// What people type: times, lists, names with typos.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/result.hpp"

namespace paxtor {

/// "500ms", "3s", "1.5s", "2min", "1h", "7d"; a plain number is seconds.
result<std::chrono::milliseconds> parse_duration(std::string_view text);

/// `time` as `parse_duration` reads it, in the largest unit that it is a multiple of: "3s", "60s",
/// "5min".
[[nodiscard]] std::string duration_text(std::chrono::milliseconds time);

/// "64MiB", "500KiB", "2GiB": in bytes.
result<std::uint64_t> parse_bytes(std::string_view text);

/// The entry of `known` that `typed` was probably meant to be; empty if none is near. Near
/// means two edits, or one for every `letters_per_edit` letters.
[[nodiscard]] std::string nearest(std::string_view typed, const std::vector<std::string>& known,
                                  std::size_t letters_per_edit = 2);

/// `text` without the blanks around it.
[[nodiscard]] std::string_view trimmed(std::string_view text);

/// Whether it has one of U+0000 to U+001F and U+007F to U+009F, in UTF-8 or as a single byte.
[[nodiscard]] bool has_control_character(std::string_view text);

/// `text` with its control characters as \xHH, and with invisible ones, such as a right-to-left
/// override, as \uHHHH. What others have written must not steer a terminal, reorder a line, or
/// begin a line of its own.
[[nodiscard]] std::string printable(std::string_view text);

/// The same for one line of JSON, which keeps its value: all these characters become \uHHHH.
[[nodiscard]] std::string printable_json(std::string_view json);

/// `text` as one word of a shell's command, for advice that people paste. It is `printable`, and
/// has quotes only if it needs them.
[[nodiscard]] std::string shell_word(std::string_view text);

/// `text` without its middle if it is very long. For an error that quotes its input.
[[nodiscard]] std::string shortened(std::string_view text);

/// The parts between `at`, without the blanks around each; empty parts are left out.
[[nodiscard]] std::vector<std::string> split(std::string_view text, char at);
[[nodiscard]] std::string join_text(const std::vector<std::string>& parts,
                                    std::string_view between);

} // namespace paxtor
