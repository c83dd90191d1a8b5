#pragma once

/// \file
/// Runs the operator's filter of `paxtor state repair`.

#include <chrono>
#include <string>
#include <vector>

namespace paxtor::tools {

/// Runs `command` with `input` as its stdin, and returns its stdout. It has a process group of its
/// own, which is killed at the end. THROWS: a `failure` unless it exits with 0 within `timeout`, or
/// if it writes more than any form of `input` could need.
[[nodiscard]] std::string run_filter(std::vector<std::string> command, const std::string& input,
                                     std::chrono::milliseconds timeout);

} // namespace paxtor::tools
