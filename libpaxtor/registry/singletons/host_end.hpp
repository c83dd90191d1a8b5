#pragma once

/// \file
/// R9: what the end of a host's session says about the singletons that it ran.

#include <cstdint>
#include <string_view>

#include <paxtor/reports.hpp>

namespace paxtor::registry {

enum class host_end : std::uint8_t {
  /// The node left, or an operator or Paxtor ended its process.
  harmless,
  /// The process got a signal such as SIGSEGV or SIGABRT, or ran out of memory.
  crash,
  /// The process has ended, with an exit status or in an unknown way.
  death,
  /// The node was silent. Its process may have ended up to a ttl ago, or may still live.
  silence,
};

/// All voters must agree on the result, so this function changes only with a feature level.
/// From level 2 on, only a singleton with a crash report can be blamed. For that one, every end is
/// a `crash` unless the node has closed its session itself.
[[nodiscard]] host_end classify_end(std::uint64_t level, end_reason reason,
                                    std::string_view detail);

} // namespace paxtor::registry
