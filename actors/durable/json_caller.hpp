#pragma once

/// \file
/// The caller's side of a call with JSON. It needs none of the program's types, because the host
/// converts the argument and the reply (durable_calls.cpp).

#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <caf/actor_system.hpp>
#include <caf/expected.hpp>

#include <paxtor/cluster.hpp>
#include <paxtor/message_type.hpp>

#include "actors/durable/json_request.hpp"

namespace paxtor::actors {

/// The request is (json_call_atom, call, argument, idempotency key or ""). The reply is
/// (json_call_atom, a json_reply_kind, an errc, text), or an error. Both numbers are std::uint32_t.
using json_call_atom = detail::atom<"pxJsonCall">;

/// Nodes of different releases send these numbers. Each also covers earlier tries with the same
/// idempotency key, because the host has looked for its receipt.
enum class json_reply_kind : std::uint8_t {
  value = 0,
  /// The handler has returned an error.
  error = 1,
  /// The handler has run, and there is no reply of the declared type. With a code, this is a repeat
  /// whose reply was not kept. A node of 0.3.0 ignores the code, and so also says `done`.
  wrong_reply = 2,
  /// There is no such handler, or it has failed and was undone. A code names a limit.
  not_handled = 3,
  /// The idempotency key belongs to a different request.
  reused_key = 4,
};

/// In the place of the errc: the text begins with the code of `make_app_error`, which ends at the
/// first colon. A node of 0.3.0 reads only the lowest byte, which is errc::none.
inline constexpr std::uint32_t app_error_number = 0x100;

/// Blocks its callers. Thread-safe.
class json_caller {
public:
  json_caller(caf::actor_system& sys, cluster api);

  /// Asks the leader for the calls that the hosts offer now. ERRORS: as cluster::members.
  [[nodiscard]] caf::expected<std::vector<offered_call>> list(std::chrono::milliseconds timeout);

  /// Starts the singleton if needed, but only if a host has offered this call for this key.
  [[nodiscard]] json_result call(const json_request& request);

private:
  /// By the latest list. None: a host takes the call.
  [[nodiscard]] std::optional<json_result> refusal_of(const json_request& request, const key& name);
  /// None: a host runs the type, or it has no saved state. Otherwise the caller should try again.
  [[nodiscard]] std::optional<json_result> refusal_without_host(const json_request& request);
  [[nodiscard]] json_result send(const json_request& request, const caf::actor& singleton,
                                 std::chrono::steady_clock::time_point deadline);

  caf::actor_system& sys_;
  const cluster api_;
  std::mutex mutex_;
  /// The latest list. It saves each call a query to the leader.
  std::vector<offered_call> offered_;
  /// The types that the hosts in that list run, with or without calls.
  std::set<std::string> hosted_types_;
};

} // namespace paxtor::actors
