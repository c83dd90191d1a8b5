#pragma once

/// \file
/// A call of a singleton with JSON, as plain values: the request, its result, and the calls that
/// hosts offer. No CAF.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor::actors {

inline constexpr std::size_t max_json_bytes = std::size_t{256} << 10;
/// Levels of arrays and objects.
inline constexpr std::size_t max_argument_depth = 32;
inline constexpr std::size_t max_call_name_bytes = 64;
inline constexpr std::size_t max_call_key_prefix_bytes = 64;
inline constexpr std::chrono::seconds usual_call_timeout{10};

struct json_request {
  std::string type;
  /// As people type it: see key::from_user.
  std::string key;
  std::string call;
  /// JSON text. Empty: none.
  std::string argument{};
  /// Empty: none. The call is then not sent again once it may have run.
  std::string idempotency_key{};
  std::chrono::milliseconds timeout = usual_call_timeout;
  /// The value of the header. An invalid one is ignored.
  std::string traceparent{};
};

/// Null for a blank text. ERRORS: it is too long, too deep, or not JSON.
[[nodiscard]] result<nlohmann::json> parse_argument(std::string_view text);

/// `done`: the handler has run, and its changes are saved. `not_done`: this request has changed
/// nothing, and never will.
enum class call_outcome : std::uint8_t { done, not_done, unknown };

struct json_result {
  /// The HTTP status.
  int status = 200;
  call_outcome outcome = call_outcome::done;
  /// With status 200 the reply as JSON text, else the error for people.
  std::string text;
  /// The name of Paxtor's error code, or the handler's own code. Empty: there is none.
  std::string code{};
};

/// One line: {"outcome","reply"}, or {"outcome","error","status","code"}.
[[nodiscard]] std::string json_line_of(const json_result& result);

[[nodiscard]] bool is_call_name(std::string_view name);

/// A host lists one such tag for each call among its types, which voters of every release store.
/// `example` is an argument as JSON text. The tag leaves out a long one.
[[nodiscard]] std::string call_tag(std::string_view type, std::string_view call,
                                   std::string_view example);
/// A host lists this too if the type has a durable_options::call_key_prefix.
[[nodiscard]] std::string key_prefix_tag(std::string_view type, std::string_view prefix);
/// True for both kinds.
[[nodiscard]] bool is_call_tag(std::string_view type);

/// `key` is canonical JSON text. Every key has the empty prefix.
[[nodiscard]] bool has_key_prefix(std::string_view key, const std::string& prefix);
/// The error text for a call to a key that lacks it.
[[nodiscard]] std::string describe_foreign_key(const std::string& type, std::string_view key,
                                               const std::string& prefix);

struct offered_call {
  std::string type;
  std::string call;
  /// JSON text. Empty: the call has no argument, or a long one.
  std::string example;
  std::vector<std::string> hosts{};
  /// The hosts may differ during a deploy. One that takes every key has the empty prefix.
  std::set<std::string> key_prefixes{};
};

/// Sorted by type and call.
[[nodiscard]] std::vector<offered_call> calls_offered_by(const member_list& nodes);

/// {"type","call","example","hosts"}.
[[nodiscard]] nlohmann::json json_of_offer(const offered_call& offer);

/// The error text for a request that is not among `calls`.
[[nodiscard]] std::string describe_missing_call(const json_request& request,
                                                const std::vector<offered_call>& calls);

} // namespace paxtor::actors
