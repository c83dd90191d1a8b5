#pragma once

/// \file
/// A request and its answer.

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "actors/http/server/refusals.hpp"

namespace paxtor::http {

/// Only paths that begin so take POST, and they take nothing else.
inline constexpr std::string_view call_prefix = "/api/v1/call/";
/// The feed of changes.
inline constexpr std::string_view feed_path = "/api/v1/changes";
inline constexpr std::string_view events_path = "/api/v1/events";

/// GET; HEAD, which is answered by the same, less its body; or the POST of a call.
struct request {
  std::string path{}; ///< decoded: bytes of any kind
  std::multimap<std::string, std::string> query{};
  std::string last_event_id{}; ///< what a browser sends when it comes back to a stream
  bool head_only = false;    ///< the method is HEAD
  /// It prefers text/event-stream, as a browser's EventSource does.
  bool wants_events = false;
  /// The method is POST.
  bool is_call = false;
  /// Of a call. Empty: it has none.
  std::string idempotency_key{};
  std::string body{};
  /// Of a call. Empty: it has none, or more than one.
  std::string traceparent{};
  bool operator==(const request&) const = default;
};

[[nodiscard]] inline bool is_probe(const request& asked) {
  return asked.path == "/livez" || asked.path == "/readyz";
}

class responder;

/// Posts the pieces of an answer to its responder: the first by itself, and then one for each
/// `next`. It lives on the server's loop, and ends with its connection.
class reply_stream {
public:
  virtual ~reply_stream() = default;
  /// The client has taken the last piece.
  virtual void next() = 0;
};

struct reply {
  int status = 200;
  std::string type = "application/json";
  std::string body{};
  /// It is a piece of a stream, and not the last. Of later pieces, only this and the body count.
  bool has_more = false;
  /// In place of all else: starts the stream that gives the answer.
  std::function<std::unique_ptr<reply_stream>(const responder&)> stream{};
  /// Only for status 503.
  refusal_reason reason = refusal_reason::unavailable;
};

/// How long a response tells its client to keep an idle connection.
inline constexpr std::chrono::seconds announced_idle_time{600};

/// Begins an event stream: the client reconnects two seconds after its end.
inline constexpr std::string_view reconnect_advice = "retry: 2000\n\n";

/// The bytes that begin the response to `asked`: status line, headers and body. A stream's bytes
/// follow them until the connection is closed.
[[nodiscard]] std::string response_bytes(const request& asked, const reply& answer,
                                         bool stays_open = false);

/// Of /livez: whoever can answer lives.
[[nodiscard]] inline reply is_live() {
  return {200, "application/json", "{\"live\":true}\n"};
}

/// An error as JSON. `problem` says what to do.
[[nodiscard]] reply refusal(int status, const std::string& problem);
/// The same, but the refusal of a call also says that it was not done.
[[nodiscard]] reply refusal(const request& asked, int status, const std::string& problem);
/// Status 503, because a limit is reached.
[[nodiscard]] reply refusal_at_limit(refusal_reason reason, const std::string& problem);

} // namespace paxtor::http
