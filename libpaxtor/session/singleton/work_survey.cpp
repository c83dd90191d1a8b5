#include "libpaxtor/session/singleton/work_survey.hpp"

#include <vector>

#include "libpaxtor/base/text.hpp"

namespace paxtor::session {

namespace {

/// Each pass follows a job one more step to a sibling or a parent. Without a bound, a child that
/// keeps itself busy would hold up every move.
constexpr int survey_passes_with_children = 3;

} // namespace

bool needs_another_pass(const survey_result& result, const instance_reading& reading) {
  return result.found == 0 && reading.has_children && result.pass < survey_passes_with_children;
}

bool has_awaiting_child(const instance_reading& reading) {
  return reading.has_children && (reading.has_held_requests || reading.children_are_blocked);
}

work_kinds work_that_counts(work_kinds found, const instance_reading& reading) {
  const auto owed = reading.owes_replies ? work_kind::owed_replies : 0;
  // Behind the survey, a message from a handle is either skipped, or has come by a passage.
  if (!reading.quits_when_ready)
    return found | owed | (reading.has_unhandled_messages ? work_kind::skipped_messages : 0);
  // R20: it may wait for a reply after its exit message, when no passage can help any more.
  return owed | (reading.has_held_requests ? work_kind::own_requests : 0);
}

std::string cost_of_move(const instance_reading& reading) {
  if (reading.runs_jobs)
    return "a job of it runs";
  return reading.holds_lock ? "it or one of its children holds a lock" : "";
}

std::string describe_work_kinds(work_kinds work, const instance_reading& reading,
                                bool is_called_back) {
  std::vector<std::string> parts;
  const auto add = [&](work_kinds kinds, const char* text) {
    if ((work & kinds) != 0)
      parts.emplace_back(text);
  };
  add(work_kind::owed_replies, "replies that it owes");
  add(work_kind::own_requests, reading.has_held_requests
                                 ? "a request of its own to a singleton that moves or starts"
                                 : "a reply or lock that it has asked for");
  add(work_kind::streams, "an open stream");
  add(work_kind::skipped_messages, "messages that it has skipped");
  add(work_kind::messages, "messages that keep coming");
  if (parts.empty())
    return reading.has_children ? "a backlog or an await in it or its children"
                                : "its backlog, or an await";
  if (is_called_back)
    parts.emplace_back("its handle holds back a singleton's request (if that is a call back, let "
                       "it go to the instance, and not to the named handle)");
  const bool option_helps = work != work_kind::owed_replies && !reading.quits_when_ready;
  return join_text(parts, ", and ")
         + (option_helps
              ? " (if that never ends, as in a poller, give its type the option quits_when_ready)"
              : "");
}

} // namespace paxtor::session
