#pragma once

/// \file
/// A request and its answer.

#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace paxtor::http {

/// Only paths that begin so take POST, and they take nothing else.
inline constexpr std::string_view call_prefix = "/api/v1/call/";
/// The feed of changes.
inline constexpr std::string_view feed_path = "/api/v1/changes";

/// GET; HEAD, which is answered by the same, less its body; or the POST of a call.
struct request {
  std::string path; ///< decoded: bytes of any kind
  std::multimap<std::string, std::string> query;
  std::string last_event_id; ///< what a browser sends when it comes back to a stream
  bool head_only = false;    ///< the method is HEAD
  /// It prefers text/event-stream, as a browser's EventSource does.
  bool wants_events = false;
  /// The method is POST.
  bool is_call = false;
  /// Of a call. Empty: it has none.
  std::string idempotency_key{};
  std::string body{};
  bool operator==(const request&) const = default;
};

/// Sends some bytes of a stream; none: only looks. False: the client has gone, or takes nothing any
/// more.
using writer = std::function<bool(std::string_view)>;

struct reply {
  int status = 200;
  std::string type = "application/json";
  std::string body{};
  /// In place of `body`: calls the writer, and is called again until it returns false.
  std::function<bool(const writer&)> stream{};
};

using handler = std::function<reply(const request&)>;

/// Begins an event stream: the client reconnects two seconds after its end.
inline constexpr std::string_view reconnect_advice = "retry: 2000\n\n";

/// The bytes that begin the response to `asked`: status line, headers and body. A stream's bytes
/// follow them until the connection is closed.
[[nodiscard]] std::string response_bytes(const request& asked, const reply& answer);

/// Of /livez: whoever can answer lives.
[[nodiscard]] inline reply is_live() {
  return {200, "application/json", "{\"live\":true}\n"};
}

/// An error as JSON. `problem` says what to do.
[[nodiscard]] reply refusal(int status, const std::string& problem);
/// The same, but the refusal of a call also says that it was not done.
[[nodiscard]] reply refusal(const request& asked, int status, const std::string& problem);

} // namespace paxtor::http
