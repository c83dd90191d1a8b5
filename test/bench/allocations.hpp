#pragma once

/// \file
/// Counts the calls of `malloc` in this program and in the copies of it that it starts, including
/// the calls of their shared libraries. Each thread has a counter of its own in shared memory.

#include <cstddef>
#include <cstdint>
#include <optional>

namespace paxtor::tools {

/// Begins to count, here and in the processes that start from now on. It sets an environment
/// variable, so call it before any thread starts. Throws std::system_error.
void start_allocation_count();

/// Takes part in the count of the parent process, if there is one. Call it first in `main`.
void join_allocation_count();

/// The calls of all processes so far. It is unknown if fewer than `processes` take part, or if a
/// preloaded allocator serves `new` without `malloc`.
[[nodiscard]] std::optional<std::uint64_t> counted_allocations(std::size_t processes);

} // namespace paxtor::tools
