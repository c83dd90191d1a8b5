#include "libpaxtor/session/durable/message_state.hpp"

#include <initializer_list>
#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

message_state state_after(message_state state, message_event event) {
  using enum message_state;
  const auto step = [state](std::initializer_list<std::pair<message_state, message_state>> steps) {
    for (const auto& [from, to] : steps)
      if (from == state)
        return to;
    return state;
  };
  const bool awaits_word = outcome_of(state) == message_outcome::open || state == overdue;
  const auto on_word = [&](message_state next) {
    return awaits_word && state != answered ? next : state;
  };
  switch (event) {
    case message_event::try_begins:
      return step({{unsent, in_flight}});
    case message_event::try_ended:
      if (!canary("LOST_TRY_HAS_NOT_RUN"))
        return step({{in_flight, in_doubt}, {recalled, asking}});
      [[fallthrough]];
    case message_event::try_refused:
      return step({{in_flight, unsent}, {recalled, never_sent}});
    case message_event::answer_arrives:
      return on_word(is_waiting(state) ? has_answer : has_run);
    case message_event::denial_arrives:
      return on_word(never_ran);
    case message_event::doubtful_denial_arrives:
      return on_word(unknown);
    case message_event::given_up:
      return step({{unsent, never_sent},
                   {in_flight, canary("OPEN_TRY_HAS_NOT_RUN") ? never_sent : recalled},
                   {in_doubt, asking},
                   {has_answer, canary("GIVING_UP_LOSES_ANSWER") ? unknown : has_run}});
    case message_event::patience_ends:
      return step({{recalled, overdue}, {asking, overdue}});
    case message_event::answer_dropped:
      break;
  }
  return step({{has_run, unknown}});
}

message_outcome outcome_of(message_state state) {
  switch (state) {
    case message_state::has_answer:
    case message_state::has_run:
      return message_outcome::answer;
    case message_state::never_sent:
    case message_state::never_ran:
      return message_outcome::not_run;
    case message_state::overdue:
    case message_state::unknown:
      return message_outcome::unknown;
    case message_state::unsent:
    case message_state::in_flight:
    case message_state::in_doubt:
    case message_state::recalled:
    case message_state::asking:
    case message_state::answered:
      break;
  }
  return message_outcome::open;
}

} // namespace paxtor::session
