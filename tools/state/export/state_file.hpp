#pragma once

/// \file
/// The JSON lines that `paxtor state export` writes and `import` reads. docs/operate/saved-state.md
/// describes the format.

#include <cstdint>
#include <optional>
#include <string>

#include <paxtor/reports.hpp>

#include "tools/state/export/state_digests.hpp"

namespace paxtor::tools {

inline constexpr const char* export_format = "paxtor-state";
inline constexpr int export_version = 1;
/// A field of the first line. No double holds its value, so it shows whether a tool rounds.
inline constexpr const char* rounding_probe_field = "rounding_probe";
inline constexpr std::uint64_t rounding_probe = 1'111'111'111'111'111'111;

/// Whether the cluster acts on this state by itself, now or later.
[[nodiscard]] inline bool has_wake_time(const stored_state& state) {
  return state.alarm || state.tidy_at || state.wake_at;
}

/// Whether it stands for a line with "erased". No saved state is empty.
[[nodiscard]] inline bool is_erasure(const stored_state& state) {
  return state.parts.empty() && !has_wake_time(state);
}

/// The first line of an export. A file that has it must also have the last line. `is_live`: the
/// states may change while they are read. Then call it before the first is read.
[[nodiscard]] std::string first_export_line(std::optional<wall_time> moment = std::nullopt,
                                            bool is_live = false);
[[nodiscard]] std::string last_export_line(const digest_writer& digests);

/// Its line, and those of its rows, without the last line break. REQUIRES: `state` has its parts.
[[nodiscard]] std::string export_line(const stored_state& state);

} // namespace paxtor::tools
