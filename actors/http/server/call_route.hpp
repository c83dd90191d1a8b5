#pragma once

/// \file
/// What the POST of a call asks for. Pure.

#include <chrono>

#include "actors/durable/json_request.hpp"
#include "actors/http/server/exchange.hpp"
#include "libpaxtor/base/result.hpp"

namespace paxtor::http {

/// The highest value of the parameter `timeout`.
inline constexpr std::chrono::seconds max_call_timeout{60};

/// Reads TYPE/KEY/CALL or TYPE/CALL?key=KEY, and the timeout. It does not look into the body.
/// REQUIRES: the path begins with `call_prefix`.
[[nodiscard]] result<actors::json_request> read_call(request asked);

} // namespace paxtor::http
