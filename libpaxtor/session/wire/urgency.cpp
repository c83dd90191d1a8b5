#include "libpaxtor/session/wire/urgency.hpp"

#include <cstddef>
#include <variant>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

namespace {

/// Longer frames are not decoded to find out. A relayed renewal has two names from a certificate.
constexpr std::size_t max_urgent_bytes = 2048;

template <class... Kinds>
bool is_any_of(const auto& message) {
  return (std::holds_alternative<Kinds>(message) || ...);
}

bool keeps_a_leader(const paxos::message& message) {
  // L7: a follower must get the offer behind the accepts, or it would apply before it has caught up.
  if (const auto* beat = std::get_if<paxos::heartbeat>(&message))
    return beat->offered_to.empty();
  return is_any_of<paxos::heartbeat_reply, paxos::prevote_request, paxos::prevote_reply>(message);
}

} // namespace

bool is_urgent(std::string_view bytes) {
  frame decoded;
  if (bytes.size() > max_urgent_bytes || decode_frame(bytes, decoded) != frame_error::none)
    return false;
  if (const auto* of_log = std::get_if<paxos_frame>(&decoded))
    return keeps_a_leader(of_log->what) && !canary("HEARTBEATS_WAIT_IN_LINE");
  if (canary("RENEWALS_WAIT_IN_LINE"))
    return false;
  if (const auto* request = std::get_if<node_frame>(&decoded))
    return is_any_of<renew, voter_report>(request->what);
  const auto* reply = std::get_if<voter_frame>(&decoded);
  return reply != nullptr && is_any_of<renewed>(reply->what);
}

bool reads_pieces(const hello_frame& hello) {
  return hello.newest_level != 0 && !canary("LONG_FRAMES_STAY_WHOLE");
}

} // namespace paxtor::session
