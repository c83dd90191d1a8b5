#include "libpaxtor/session/wire/frame.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"

namespace paxtor::session {

namespace {

constexpr std::size_t header_bytes = 4;

constexpr std::string_view magic = "PX";

/// Decodes `body` as alternative number `which`, if there is such a one.
template <std::size_t... Is>
bool decode_alternative(std::size_t which, std::string_view body, frame& out,
                        std::index_sequence<Is...>) {
  return ((which == Is && decode(body, out.template emplace<Is>())) || ...);
}

/// False for what msgpack lets through but no sender of ours makes.
bool sane(const frame& what) {
  // Local messages never cross the wire, and an enum arrives as any integer.
  const auto* one = std::get_if<paxos_frame>(&what);
  return one == nullptr || (one->to_role <= paxos::role::learner && !paxos::is_local(one->what));
}

template <class T, class Variant = frame, std::size_t I = 0>
constexpr std::size_t number_of() {
  if constexpr (std::is_same_v<std::variant_alternative_t<I, Variant>, T>)
    return I;
  else
    return number_of<T, Variant, I + 1>();
}

/// Reads no further than a frame for others says who speaks: its cluster, who says it, by whom it
/// was passed on, and the number of what a node says.
struct sender_reader : msgpack::null_visitor {
  std::array<std::uint64_t, 4> said{};
  std::size_t seen = 0;
  int depth = 0;

  // All of them stand in the first two arrays.
  bool start_array(std::uint32_t) { return ++depth <= 2; }

  bool visit_positive_integer(std::uint64_t number) {
    said[seen++] = number;
    return seen < said.size();
  }
  /// How msgpack names all that is written as signed. `decode` takes it if it is not negative.
  bool visit_negative_integer(std::int64_t number) {
    return number >= 0 && visit_positive_integer(static_cast<std::uint64_t>(number));
  }
};

/// Hellos and refusals are read in any version, and written as in the first.
constexpr std::uint8_t greeting_version = 1;

/// The number of a hello or of a refusal.
constexpr bool is_greeting(std::size_t which) {
  return which < 2;
}
static_assert(std::is_same_v<
                std::variant_alternative_t<0, frame>,
                hello_frame> && std::is_same_v<std::variant_alternative_t<1, frame>, refuse_frame>);

/// Longer frames are not decoded to find out. A relayed renewal has two names from a certificate.
constexpr std::size_t max_urgent_bytes = 2048;

template <class... Kinds>
bool is_any_of(const auto& message) {
  return (std::holds_alternative<Kinds>(message) || ...);
}

bool keeps_a_leader(const paxos::message& message) {
  // L7: the offer stays behind the accepts, or a follower would apply before it has caught up.
  if (const auto* beat = std::get_if<paxos::heartbeat>(&message))
    return beat->offered_to.empty();
  return is_any_of<paxos::heartbeat_reply, paxos::prevote_request, paxos::prevote_reply>(message);
}

} // namespace

bool hello_frame::awaits_vote() const {
  const auto& now = voters.voters;
  return voter.valid() && !now.contains(voter) && now.contains(node_name);
}

std::string encode_frame(const frame& what, std::uint8_t version) {
  const bool greeting = is_greeting(what.index());
  PAXTOR_CHECK("I61", greeting || own_versions().contains(version));
  std::string result{magic};
  result.push_back(static_cast<char>(greeting ? greeting_version : version));
  result.push_back(static_cast<char>(what.index()));
  std::visit([&result](const auto& body) { result = encode_behind(result, body); }, what);
  if (!greeting)
    finish_frame(version, header_bytes, result);
  return result;
}

std::uint8_t version_in(std::string_view bytes) {
  return bytes.size() < header_bytes || bytes.substr(0, magic.size()) != magic
           ? std::uint8_t{0}
           : static_cast<std::uint8_t>(bytes[2]);
}

bool may_come_from(std::string_view bytes, node_id node, voter_id voter) {
  if (version_in(bytes) == 0)
    return true;
  const auto which = static_cast<std::uint8_t>(bytes[3]);
  sender_reader head;
  std::size_t read = header_bytes;
  (void)msgpack::parse(bytes.data(), bytes.size(), read, head);
  const auto [cluster, from, relay, what] = head.said;
  if (which == number_of<paxos_frame>())
    return voter.valid() && voter_id{from} == voter;
  if (voter.valid())
    return true;
  // What a voter has stored is for voters to say, and for standbys, which have an id too.
  // S6: the leader believes what a relay says of a node's certificate.
  if (which == number_of<node_frame>())
    return node_id{from} == node && relay == 0 && what != number_of<voter_report, node_message>();
  return which != number_of<voter_frame>();
}

frame_error decode_frame(std::string_view bytes, frame& out) {
  if (bytes.size() > max_frame_bytes)
    return frame_error::too_large;
  if (bytes.substr(0, magic.size()) != magic)
    return frame_error::not_ours;
  if (bytes.size() < header_bytes)
    return frame_error::malformed;
  const auto version = version_in(bytes);
  const auto which = static_cast<std::uint8_t>(bytes[3]);
  auto body = bytes.substr(header_bytes);
  if (!is_greeting(which)) {
    if (!own_versions().contains(version))
      return frame_error::other_version;
    if (!open_frame(version, body))
      return frame_error::malformed;
  }
  if (!decode_alternative(which, body, out, std::make_index_sequence<std::variant_size_v<frame>>{})
      || !sane(out))
    return frame_error::malformed;
  return frame_error::none;
}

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

std::string_view to_string(frame_error what) {
  switch (what) {
    case frame_error::none:
      return "none";
    case frame_error::too_large:
      return "the frame is larger than the limit";
    case frame_error::not_ours:
      return "not a paxtor frame";
    case frame_error::other_version:
      return "a frame of another version of paxtor";
    case frame_error::malformed:
      return "the frame is malformed";
  }
  return "unknown";
}

} // namespace paxtor::session
