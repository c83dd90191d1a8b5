#include "net/caf/runtime/error_marks.hpp"

#include <utility>

#include <paxtor/error.hpp>

#include "net/caf/runtime/actor_types.hpp"

namespace paxtor::net {

namespace {

constexpr const char* lost_reply_mark = "the request was handled, but its reply ";
constexpr const char* no_room_mark =
  "the singleton has no room for another idempotency key: try again later, shorten "
  "durable_options::remember, or use more singletons";
constexpr const char* not_yet_mark =
  "the handler cannot answer yet, and nothing has changed: to wait for it, use request_once, "
  "request_retrying or a call with JSON, on a node of 0.9.0 or later";
constexpr const char* wait_timed_out_mark =
  "the handler cannot answer yet, and nothing has changed: send the request again to wait longer";
constexpr const char* too_many_waiters_mark = "too many calls wait for this key to change";
constexpr const char* ending_mark = "the instance was ending: resend the request";

} // namespace

error_mark mark_of(const caf::error& error) {
  const auto has = [&error](errc code, const char* mark) {
    return code_of(error) == code && describe(error).starts_with(to_string(code) + ": " + mark);
  };
  if (has(errc::outcome_unknown, lost_reply_mark))
    return error_mark::lost_reply;
  if (has(errc::busy, not_yet_mark))
    return error_mark::not_yet;
  if (has(errc::timed_out, wait_timed_out_mark))
    return error_mark::wait_timed_out;
  if (has(errc::overloaded, too_many_waiters_mark))
    return error_mark::too_many_waiters;
  return has(errc::overloaded, no_room_mark) ? error_mark::no_room_for_key : error_mark::none;
}

caf::error lost_reply(const std::string& why) {
  return make_error(errc::outcome_unknown, lost_reply_mark + why);
}

caf::error ended_before_save() {
  return make_error(errc::outcome_unknown,
                    "the singleton ended before it knew that its state was saved: check before you "
                    "resend the request, or use an idempotency key");
}

caf::error no_room_for_key() {
  return make_error(errc::overloaded, no_room_mark);
}

caf::error handler_says_not_yet() {
  return make_error(errc::busy, not_yet_mark);
}

caf::error wait_timed_out() {
  return make_error(errc::timed_out, wait_timed_out_mark);
}

caf::error too_many_waiters(std::size_t limit) {
  return make_error(errc::overloaded, too_many_waiters_mark
                                        + ("; the limit is " + std::to_string(limit))
                                        + ": try again in a second, or spread them over more keys");
}

caf::error instance_is_ending() {
  return make_error(errc::not_delivered, ending_mark);
}

caf::error corrected_reply(const caf::error& reply) {
  if (code_of(reply) != errc::not_delivered)
    return {};
  // It loses its mark, because the caller may be an instance that passes it on.
  if (describe(reply).ends_with(ending_mark))
    return make_error(errc::not_delivered, "the singleton was ending: resend the request");
  return make_error(errc::outcome_unknown,
                    "the singleton got the request, and says that a later step was not delivered: "
                    "check before you resend it");
}

void correct_reply([[maybe_unused]] const caf::strong_actor_ptr& sender,
                   [[maybe_unused]] caf::message_id id, [[maybe_unused]] content& values) {
#if CAF_VERSION_MAJOR >= 1
  if (id.is_response() && sender && values.match_elements<caf::error>() && is_instance(*sender))
    if (auto error = corrected_reply(values.get_as<caf::error>(0)))
      values = caf::make_message(std::move(error));
#endif
}

} // namespace paxtor::net
