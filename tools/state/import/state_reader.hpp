#pragma once

/// \file
/// Reads the file of an import, or the output of a repair's filter.

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <string>

#include "tools/state/export/state_digests.hpp"
#include "tools/state/import/state_spool.hpp"

namespace paxtor::tools {

/// Checks all states, in any layout that `json_record_reader` reads, and adds them to `spool` and
/// `digests`. `on_progress` gets the bytes that were read so far. Returns whether the input has
/// the last line of an export.
/// THROWS: a `failure` that names `name` and the first wrong line.
bool read_export(std::istream& input, const std::string& name, state_spool& spool,
                 digest_checker& digests, const std::function<void(std::uint64_t)>& on_progress);

} // namespace paxtor::tools
