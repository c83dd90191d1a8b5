#pragma once

/// \file
/// S6: who may make an operator's call, and what the history and the log say about it.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// The node that a request comes from.
struct caller {
  node_id node;
  /// The operator that its certificate names; empty: none.
  std::string_view operator_name{};
  /// The subject of its certificate, for the record of a refusal. May be empty.
  std::string_view certificate_name{};
  /// Another voter has the link with that node.
  bool is_relayed = false;
};

/// A node can write any name into its frame. So the voter that has the node's link replaces the
/// names by those of the link's certificate. A relayed frame keeps what its relay wrote: only
/// voters may relay (`may_come_from`).
void name_by_certificate(node_frame& frame, certificate_identity certificate);

/// Who made the request. It refers to `frame`. REQUIRES: `name_by_certificate` has seen the frame.
[[nodiscard]] caller caller_of(const node_frame& frame);

/// The summary of `message` if it is an operator's call, else empty. A `submit` is never one: each
/// of its commands is judged by itself.
[[nodiscard]] std::string operator_call_in(const node_message& message);

/// The error text for a caller that is no operator.
[[nodiscard]] std::string describe_forbidden(const std::string& summary,
                                             std::string_view certificate_name);

/// The leader's log line for a call from the node of this name.
[[nodiscard]] std::string describe_call(const registry::record_call& call, const std::string& node);

/// The answer to a forbidden `message`. REQUIRES: `operator_call_in(message)` is not empty.
[[nodiscard]] voter_message refusal_of(const node_message& message,
                                       std::string_view certificate_name);

/// Judges operators' calls on the leader. `intake` owns it.
class rights {
public:
  /// Callers ask again until a drain or a change of the voters is done. A repeat within this time
  /// is not recorded.
  static constexpr std::chrono::seconds repeat_within{10};
  /// Calls that are remembered for that.
  static constexpr std::size_t max_recent = 1024;

  enum class verdict : std::uint8_t { allowed, forbidden };

  /// `number` tells apart two calls with the same summary that each take effect; otherwise it is
  /// not valid().
  [[nodiscard]] verdict judge(time_point now, const caller& from, const std::string& summary,
                              seq number = {});

  /// The calls that were judged for the first time, for the history.
  [[nodiscard]] std::vector<registry::record_call> take_records();

private:
  /// When each was last made, by node, operator, summary and number.
  std::map<std::tuple<node_id, std::string, std::string, seq>, time_point> recent_;
  std::vector<registry::record_call> records_;
};

} // namespace paxtor::session
