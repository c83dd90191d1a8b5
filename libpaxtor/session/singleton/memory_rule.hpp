#pragma once

/// \file
/// R21: decides from the real memory of a process how long its backlogs may be.

#include <algorithm>
#include <cstdint>
#include <limits>

#include "libpaxtor/base/time.hpp"

namespace paxtor::session {

/// What the kernel says, in bytes.
struct memory_reading {
  /// The resident memory of this process, without files.
  std::uint64_t used = 0;
  /// How much more it can get, by the nearest of its limits.
  std::uint64_t room = 0;
};

/// Holds for every queue of the process, until the next reading.
struct backlog_allowance {
  static constexpr std::uint64_t unlimited = std::numeric_limits<std::uint64_t>::max();

  /// A queue that counts so many bytes takes nothing more, unless the floor covers it.
  std::uint64_t longest = unlimited;
  /// The floor covers a queue that counts less than this.
  std::uint64_t floor_left = 0;

  /// Call it for each message, with the sum of all counts. A queue may count as much of the `floor`
  /// as all queues together leave. So a flood stops at half of it, and leaves room for quiet keys.
  [[nodiscard]] backlog_allowance with_floor(std::uint64_t floor, std::uint64_t backlogs) const {
    return {longest, floor - std::min(floor, backlogs)};
  }

  [[nodiscard]] bool is_short() const { return longest != unlimited; }
  /// Only the reserve is left.
  [[nodiscard]] bool is_exhausted() const { return longest == 0; }
  /// An empty queue always has room for a message.
  [[nodiscard]] bool has_room(std::uint64_t queue) const {
    return queue == 0 || queue < std::max(longest, floor_left);
  }
  /// For a message that moves on from another queue, and so has its memory already.
  [[nodiscard]] backlog_allowance for_admitted() const {
    return {is_exhausted() && floor_left == 0 ? 0 : unlimited};
  }
};

/// Nobody knows what a waiting message really takes: it may grow when it is decoded, or share its
/// content. So the backlogs are charged with all that the process has grown since it last had none.
/// Memory is *short* once that is as much as the room which is left above a reserve.
///
/// Then a queue may only count a small part of that room. If the counts are much too low, the room
/// shrinks until this stops the longest queue. So they decide whom to refuse, but no wrong count
/// can fill the memory.
///
/// The growth may as well be the program's own data, or memory that its allocator keeps. So all
/// queues share a *floor*, in which their counts are trusted. It is as large as that room, and so
/// shrinks with it. It ends only if the process keeps growing into the second half of the reserve
/// while messages wait: first for the long queues, and in the last quarter for all.
class memory_rule {
public:
  /// The reserve is this part of all that the process has or can get. It takes what comes between
  /// two readings, and the protocol's own messages.
  static constexpr std::uint64_t reserve_divisor = 20;
  static constexpr std::uint64_t max_memory_reserve = std::uint64_t{256} << 20U;
  static constexpr std::uint64_t short_queue_divisor = 16;
  /// Near the reserve, the floor is half of all room, and at least this.
  static constexpr std::uint64_t min_floor = std::uint64_t{2} << 20U;
  /// Counts up to this part of the room are no backlog. Otherwise a few stuck messages would be
  /// charged with all that the program's own data grows.
  static constexpr std::uint64_t no_backlog_divisor = 1024;
  /// Readings are so frequent that this rate, 8 GB a second, cannot fill the room between two.
  static constexpr std::uint64_t bytes_per_microsecond = 8000;

  struct verdict {
    backlog_allowance allowance;
    std::uint64_t floor = 0;
    duration next_reading{};
    /// The process has grown notably, so count the backlogs that are costly to count.
    bool has_grown = false;
    /// The allocator should return its free memory, which would else look like the program's data.
    bool wants_trim = false;
  };

  /// `backlogs`: the sum of the counts.
  [[nodiscard]] verdict on_reading(memory_reading now, std::uint64_t backlogs);

private:
  /// The least use since the process last had no backlog, and since the last `has_grown`.
  std::uint64_t without_backlog_ = std::numeric_limits<std::uint64_t>::max();
  std::uint64_t before_growth_ = std::numeric_limits<std::uint64_t>::max();
};

} // namespace paxtor::session
