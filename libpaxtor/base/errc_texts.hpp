#pragma once

/// \file
/// The name and the default text of each error code.

#include <array>
#include <cstddef>
#include <string_view>

#include <paxtor/errc.hpp>

namespace paxtor {

struct errc_text {
  std::string_view name;
  /// What happened and what to do, where the error itself carries no text.
  std::string_view advice;
};

/// In the order of `errc`.
inline constexpr std::array<errc_text, 19> errc_texts{{
  {"none", "no error"},
  {"deadlock", "waiting would never end: take locks in one order, or lock all keys in one call"},
  {"timed_out", "the deadline passed and nothing is held: retry if you still need it"},
  {"busy", "another owner holds or waits for the key"},
  {"no_host", "no node hosts this actor type: start one that calls add_actor_type for it"},
  {"type_mismatch",
   "the singleton already runs with another actor type: use another name, or that type"},
  {"start_failed", "the host could not start the actor"},
  {"not_delivered",
   "the singleton moved or ended before it received the message: it is safe to resend"},
  {"overloaded", "too many messages or requests are waiting: reduce the send rate"},
  {"ownership_lost", "the node lost its session: it keeps no singletons, and only strict locks"},
  {"outcome_unknown", "the request may or may not have taken effect: check before you retry"},
  {"not_joined", "this node is not in the cluster: join again"},
  {"name_taken", "another node in the cluster has this node's name: choose another name"},
  {"wrong_cluster", "the other side belongs to another cluster, or is configured differently"},
  {"invalid", "a key, value or option is out of range or malformed"},
  {"cannot_open", "an address cannot be listened on, or a file cannot be read"},
  {"full", "the saved state has reached its quota: erase state, or raise the quota"},
  {"conflict", "it has changed since it was read: read it again"},
  {"forbidden", "this call needs an operator's certificate"},
}};

[[nodiscard]] constexpr const errc_text& errc_text_of(errc code) {
  const auto i = static_cast<std::size_t>(code);
  return i < errc_texts.size() ? errc_texts.at(i) : errc_texts.front();
}

} // namespace paxtor
