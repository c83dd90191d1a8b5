#pragma once

#include <atomic>
#include <cstdint>
#include <pthread.h>

namespace paxtor::actors {

/// Returns a number that is larger in a child of `fork` than it was in its parent. Unlike `getpid`,
/// it takes no system call.
[[nodiscard]] inline std::uint64_t fork_depth() noexcept {
  static std::atomic<std::uint64_t> depth{0};
  [[maybe_unused]] static const int registration =
    ::pthread_atfork(nullptr, nullptr, [] { ++depth; });
  return depth.load(std::memory_order_relaxed);
}

} // namespace paxtor::actors
