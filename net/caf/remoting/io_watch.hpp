#pragma once

/// \file
/// Notices that CAF's I/O thread, which carries all users' messages of a node, has stopped working.
/// It runs every `inspect`, so a user's code can block it.

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include <caf/actor.hpp>

namespace paxtor::net {

/// The thread counts as stalled when it has not finished one message for this long.
inline constexpr std::chrono::seconds io_stalls_after{10};

/// It judges progress, not delay, so a long backlog is no stall. It counts checks, not the clock,
/// so a process that was frozen has none either. Not thread-safe.
class io_watch {
public:
  static constexpr std::chrono::seconds interval{1};

  /// REQUIRES: `broker` is the result of `broker_of`, and not null.
  explicit io_watch(caf::actor broker) : broker_(std::move(broker)) {}

  /// Call it once in each `interval`. True if `stalled` has changed.
  [[nodiscard]] bool check();

  [[nodiscard]] bool stalled() const { return waited_ >= io_stalls_after; }

private:
  caf::actor broker_;
  std::optional<std::uint64_t> progress_;
  std::chrono::seconds waited_{0};
};

} // namespace paxtor::net
