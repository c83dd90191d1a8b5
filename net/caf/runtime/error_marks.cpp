#include "net/caf/runtime/error_marks.hpp"

#include <paxtor/error.hpp>

namespace paxtor::net {

namespace {

constexpr const char* lost_reply_mark = "the request was handled, but its reply ";
constexpr const char* no_room_mark =
  "the singleton has no room for another idempotency key: try again later, shorten "
  "durable_options::remember, or use more singletons";

} // namespace

error_mark mark_of(const caf::error& error) {
  const auto has = [&error](errc code, const char* mark) {
    return code_of(error) == code && describe(error).starts_with(to_string(code) + ": " + mark);
  };
  if (has(errc::outcome_unknown, lost_reply_mark))
    return error_mark::lost_reply;
  return has(errc::overloaded, no_room_mark) ? error_mark::no_room_for_key : error_mark::none;
}

bool is_lost_reply_text(const std::string& text) {
  return text.starts_with(describe(lost_reply({})));
}

caf::error lost_reply(const std::string& why) {
  return make_error(errc::outcome_unknown, lost_reply_mark + why);
}

caf::error no_room_for_key() {
  return make_error(errc::overloaded, no_room_mark);
}

} // namespace paxtor::net
