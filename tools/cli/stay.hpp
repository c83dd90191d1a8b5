#pragma once

/// \file
/// Commands that go on until a signal ends them.

#include <chrono>
#include <functional>
#include <string_view>

#include "tools/cli/client.hpp"
#include "tools/cli/signals.hpp"

namespace paxtor::tools {

/// Joins and does `work(node, stop)` until that returns the number of the signal that ended it, or
/// none, or throws a `failure`, which is told at once. Leaves the cluster in good order, then ends
/// as the signal wants, so that a shell's loop ends with it; a second signal does not wait for
/// that. Returns the exit status.
int stay_until_signal(const settings& given, const char* tool,
                      const std::function<int(client&, signals&)>& work);

/// Writes `text` to stdout; no text: only looks who reads. The number of the signal that ended the
/// program while the reader stood still; SIGPIPE if it has ended, as `head` does; else 0.
/// THROWS: failure, if stdout takes nothing: a full disk.
[[nodiscard]] int write_out(signals& stop, std::string_view text);

/// Waits for a signal that ends a program, at most for `time`; 0: only looks. Its number, or 0.
[[nodiscard]] int wait_for_end(signals& stop, std::chrono::milliseconds time);

} // namespace paxtor::tools
