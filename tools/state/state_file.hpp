#pragma once

/// \file
/// The JSON lines that `paxtor state export` writes and `import` reads. docs/operate/saved-state.md
/// describes the format.

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <optional>
#include <string>

#include <paxtor/reports.hpp>

#include "tools/state/state_digests.hpp"
#include "tools/state/state_spool.hpp"

namespace paxtor::tools {

/// The first line of an export. A file that has it must also have the last line.
[[nodiscard]] std::string first_export_line(std::optional<wall_time> moment = std::nullopt);
[[nodiscard]] std::string last_export_line(const digest_writer& digests);

/// Its line, and those of its rows, without the last line break. REQUIRES: `state` has its parts.
[[nodiscard]] std::string export_line(const stored_state& state);

/// Checks all states, in any layout that `json_record_reader` reads, and adds them to `spool` and
/// `digests`. `on_progress` gets the bytes that were read so far. Returns whether the input has
/// the last line of an export.
/// THROWS: a `failure` that names `name` and the first wrong line.
bool read_export(std::istream& input, const std::string& name, state_spool& spool,
                 digest_checker& digests, const std::function<void(std::uint64_t)>& on_progress);

} // namespace paxtor::tools
