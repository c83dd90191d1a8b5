#pragma once

#include <cstdint>
#include <optional>

namespace paxtor {

/// What a voter's store remembers, so that a restart with another ttl is safe (S8).
struct lease_memory {
  /// The longest ttl that the voter has run with below feature level 2. 0: none is known.
  std::uint64_t ttl_ms = 0;
  /// The highest feature level that the voter has applied. None: it has not learned one yet.
  std::optional<std::uint64_t> level{};

  bool operator==(const lease_memory&) const = default;
  void fields(auto& archive) { archive(ttl_ms, level); }
};

} // namespace paxtor
