#pragma once

/// \file
/// The parser of HTTP requests. It reads GET and HEAD without a body, and refuses all else. Pure.

#include <cstddef>
#include <string>
#include <string_view>

#include "actors/http/exchange.hpp"

namespace paxtor::http {

/// The longest head, with its request line.
inline constexpr std::size_t max_head_bytes = std::size_t{16} << 10;
/// The longest path with its query, before percent-decoding.
inline constexpr std::size_t max_target_bytes = std::size_t{8} << 10;

/// Behind the last line of a head.
inline constexpr std::string_view head_end = "\r\n\r\n";

struct request_head {
  /// Of a refused request, only `head_only` is set.
  request parsed;
  /// The host that the client believes to talk to, without port, brackets and final dot, in small
  /// letters. Empty: an HTTP/1.0 request names none.
  std::string host;
  /// Refused with this HTTP status: `problem` says why, and what to do. 0: it is well.
  int status = 0;
  std::string problem{};
};

/// Appends received bytes to `head`. Returns true once `read_head` can judge it: it is complete, or
/// too long. Bytes behind its end are dropped. REQUIRES: no earlier call has returned true.
[[nodiscard]] bool collect_head(std::string& head, std::string_view received);

/// REQUIRES: `bytes` end with their first `head_end`, or they are more than a head may have.
[[nodiscard]] request_head read_head(std::string_view bytes);

} // namespace paxtor::http
