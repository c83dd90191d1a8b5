#pragma once

/// \file
/// What a host reads in an instance, and what counts as work.

#include <cstdint>

namespace paxtor::session {

/// The bits of what an actor has left to do. 0: nothing.
using work_kinds = unsigned;
namespace work_kind {
inline constexpr work_kinds messages = 1;
inline constexpr work_kinds skipped_messages = 2;
inline constexpr work_kinds own_requests = 4;
inline constexpr work_kinds streams = 8;
inline constexpr work_kinds owed_replies = 16;
} // namespace work_kind

/// An instance's alarm, and the host's time of day. Both are in ms since 1970.
struct alarm_reading {
  std::uint64_t due_ms = 0; ///< 0: no alarm is set
  std::uint64_t now_ms = 0;
};

/// What has ended with an instance.
struct lost_work {
  /// One-way messages from handles that it had not handled, and those that its children had not.
  std::uint64_t messages = 0;
  /// If it had not finished when it was asked to exit, it has lost more than its callers are told:
  /// the work of its children, or a reply, lock or stream that it waited for.
  bool own_work = false;
};

/// What a check has found in an instance and its children.
enum class work_left : std::uint8_t {
  none,
  /// Messages that they have not got to yet. Also the answer while a check has no result.
  backlog,
  /// They wait for another actor, for example for its reply.
  waiting,
};

} // namespace paxtor::session
