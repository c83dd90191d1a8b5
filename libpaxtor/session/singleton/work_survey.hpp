#pragma once

/// \file
/// What a host reads in an instance, and what counts as work. Only an actor itself can see its
/// skipped messages, its own requests and its streams. So a *survey* asks the instance, and then
/// each child, behind the messages in their mailboxes. Idle checks and hand-overs make surveys.

#include <cstdint>
#include <string>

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
  /// They wait for another actor, for example for its reply, or the instance keeps sending
  /// messages to itself. Neither can be told from work without end.
  waiting,
};

/// Why an instance does not get to a survey.
enum class stall_cause : std::uint8_t {
  await,   ///< It awaits a reply, and takes no message meanwhile.
  handler, ///< One of its handlers does not return.
  child,   ///< Either holds for one of its children.
};

/// What the driver can see of an instance at once, without asking it.
struct instance_reading {
  bool is_durable = false;
  /// As in actor_type_options.
  bool quits_when_ready = false;
  /// It has adopted a child, which may have ended since.
  bool has_children = false;
  bool owes_replies = false;
  /// Messages from handles are in its mailbox.
  bool has_unhandled_messages = false;
  /// A measure of those messages and of the replies that it owes. Each one that is done lowers it.
  std::uint64_t open_work = 0;
  /// R20: a request of it or of a child waits in a handle.
  bool has_held_requests = false;
  bool runs_jobs = false;
  /// A message has come since the last `check_idle`.
  bool has_new_message = false;
  /// A durable instance waits for the reply to a request of its own.
  bool awaits_replies = false;
  alarm_reading alarm{};

  // These cost more to read, and only `host::on_work_read` and `cost_of_move` need them.
  /// It or a child holds a lock. This matters only for an offer.
  bool holds_lock = false;
  /// It neither runs nor waits for a thread.
  bool is_blocked = false;
  /// The same for all its children. This matters only if it is blocked during a survey.
  bool children_are_blocked = false;
};

/// One pass of a survey. The driver answers with `host::on_surveyed`, unless the instance ends.
struct survey_order {
  bool is_for_hand_over = false;
  int pass = 1;
  bool asks_children = false;
  /// Messages that come behind the question to the instance are work too.
  bool counts_new_messages = false;
  /// C21: first tell the instance to return its waiting calls. They are replies that it owes, and
  /// the next instance can take them over.
  bool returns_waiters = false;
};

struct survey_result {
  /// These two repeat the order.
  bool is_for_hand_over = false;
  int pass = 1;
  work_kinds found = 0;
  /// The open requests of the instance and its children.
  std::uint64_t awaited_replies = 0;
};

[[nodiscard]] bool needs_another_pass(const survey_result& result, const instance_reading& reading);

/// Whether a child seems to be in an `.await`, where it never gets to a survey. REQUIRES: a survey
/// is under way, and the instance is blocked.
[[nodiscard]] bool has_awaiting_child(const instance_reading& reading);

/// Takes the result of a survey, and adds and removes what the instance's type says.
[[nodiscard]] work_kinds work_that_counts(work_kinds found, const instance_reading& reading);

/// R22: what the instance would lose in a move, for people. Empty: nothing.
[[nodiscard]] std::string cost_of_move(const instance_reading& reading);

/// For people: this work, and what to do if it never ends. `is_called_back`: a handle holds back a
/// singleton's request to the instance (R20).
[[nodiscard]] std::string describe_work_kinds(work_kinds work, const instance_reading& reading,
                                              bool is_called_back);

} // namespace paxtor::session
