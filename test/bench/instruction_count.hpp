#pragma once

/// \file
/// Counts the instructions of a process. Unlike its time, that hardly varies on a busy machine.

#include <cstdint>
#include <optional>
#include <vector>

#include <sys/types.h>

#include "net/transport/channel.hpp"

namespace paxtor::tools {

/// Covers the threads that the process has now, while they are outside the kernel.
class instruction_count {
public:
  explicit instruction_count(pid_t process);

  /// Since its construction. None: the machine has no such counter, or does not allow it.
  [[nodiscard]] std::optional<std::uint64_t> read() const;

private:
  std::vector<net::channel> counters_;
};

} // namespace paxtor::tools
