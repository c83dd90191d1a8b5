#pragma once

/// \file
/// The parser of the heads of HTTP requests. It reads GET and HEAD without a body, and the POST of
/// a call. It refuses all else. Pure.

#include <cstddef>
#include <string>
#include <string_view>

#include "actors/http/server/exchange.hpp"

namespace paxtor::http {

/// The longest head, with its request line.
inline constexpr std::size_t max_head_bytes = std::size_t{16} << 10;
/// The longest path with its query, before percent-decoding.
inline constexpr std::size_t max_target_bytes = std::size_t{8} << 10;

/// Behind the last line of a head.
inline constexpr std::string_view head_end = "\r\n\r\n";

struct request_head {
  /// Of a refused request, only `head_only`, `is_call` and perhaps `path` are set.
  request parsed;
  /// The host that the client believes to talk to, without port, brackets and final dot, in small
  /// letters. Empty: an HTTP/1.0 request names none.
  std::string host;
  /// Refused with this HTTP status: `problem` says why, and what to do. 0: it is well.
  int status = 0;
  std::string problem{};
  /// At most actors::max_json_bytes. 0 if `is_chunked`.
  std::size_t body_bytes = 0;
  bool is_chunked = false;
  /// It names a content coding other than "identity".
  bool has_content_encoding = false;
  /// The client waits for "100 Continue" before it sends the body.
  bool expects_continue = false;
  /// It is a call in HTTP/1.1 without "Connection: close". All other requests end their connection,
  /// because scripts send them by hand, and read until the socket closes.
  bool keeps_alive = false;
};

/// Appends received bytes to `head`. Returns true once `read_head` can judge it: it is complete, or
/// too long. Bytes behind its end are not appended. REQUIRES: no earlier call has returned true.
[[nodiscard]] bool collect_head(std::string& head, std::string_view received);

/// Refuses a head that is not complete as too long. REQUIRES: nothing follows the first `head_end`.
[[nodiscard]] request_head read_head(std::string_view bytes);

/// Also '\r' or '\n' alone, which a proxy may have taken for the end of a line.
[[nodiscard]] bool has_control(std::string_view line);

/// Of a header or a trailer, in small letters. Empty: `line` is not of the form "Name: value".
[[nodiscard]] std::string header_name(std::string_view line);

/// The error text for a body above actors::max_json_bytes.
[[nodiscard]] std::string describe_long_body();

} // namespace paxtor::http
