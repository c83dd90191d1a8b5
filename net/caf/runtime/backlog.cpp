#include "net/caf/runtime/backlog.hpp"

#include <algorithm>

#include <caf/system_messages.hpp>

#include <paxtor/error.hpp>

#include "net/caf/runtime/atoms.hpp"
#include "net/caf/runtime/open_request.hpp"

namespace paxtor::net {

namespace {

/// The process's sum counts whole pages of each backlog, so short ones never write to it. It can
/// be negative for a moment, if a thread that removes overtakes one that adds.
constexpr std::uint64_t backlog_page_bytes = 4096;
constinit std::atomic<std::int64_t> backlog_pages = 0;

void count_pages(std::uint64_t before, std::uint64_t after) {
  if (const auto more = after / backlog_page_bytes - before / backlog_page_bytes; more != 0)
    backlog_pages.fetch_add(static_cast<std::int64_t>(more), std::memory_order_relaxed);
}

} // namespace

bool steers_actor(const caf::mailbox_element& message) {
#if CAF_VERSION_MAJOR < 1
  if (message.mid.is_stream_message())
    return true;
#endif
  return message.mid.is_response() || message.content().match_elements<caf::exit_msg>()
         || message.content().match_elements<caf::down_msg>();
}

bool is_lost_silently(const caf::mailbox_element& message) {
  return !wants_answer(message) && !steers_actor(message)
         && !message.content().match_elements<forget_key_atom, std::string>();
}

void backlog::add(std::uint64_t bytes) {
  const auto before = bytes_.fetch_add(bytes, std::memory_order_relaxed);
  count_pages(before, before + bytes);
}

void backlog::remove(std::uint64_t bytes) {
  const auto before = bytes_.fetch_sub(bytes, std::memory_order_acq_rel);
  count_pages(before, before - bytes);
  if (before == bytes)
    delete this;
}

std::uint64_t backlog::all_bytes() {
  const auto pages = std::max<std::int64_t>(backlog_pages.load(std::memory_order_relaxed), 0);
  return static_cast<std::uint64_t>(pages) * backlog_page_bytes;
}

void backlog::turn_away(caf::mailbox_element& message, executor* context) const {
  const auto* remedy = settings_->bound.limits_each_mailbox() && has_room()
                         ? "raise handle_buffer on its host"
                         : "give its host more memory";
  const auto why = key_.empty()
                     ? "the link to the singleton's host is full: reduce the send rate"
                     : "the mailbox of " + key_ + " is full: reduce the send rate, or " + remedy;
  if (is_lost_silently(message))
    settings_->on_dropped(key_.empty() ? "null" : key_, 1, why);
  if (!wants_answer(message))
    return;
  auto sender = message.sender; // The answer takes it along, and this may be its last reference.
  refuse(message, make_error(errc::overloaded, why), context);
  message.sender = std::move(sender);
}

} // namespace paxtor::net
