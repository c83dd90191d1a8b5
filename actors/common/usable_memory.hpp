#pragma once

#include <cstdint>
#include <string>

namespace paxtor::actors {

/// The bytes that this process may use: the least of the machine's memory, the limits of its
/// control groups, `ulimit -v` and `ulimit -d`. `root` stands before /proc and /sys.
[[nodiscard]] std::uint64_t usable_memory(const std::string& root = {});

} // namespace paxtor::actors
