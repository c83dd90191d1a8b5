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

#include "actors/durable/json_messages.hpp"
#include "actors/durable/json_request.hpp"

namespace paxtor::actors {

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
