#include "actors/http/server/exchange.hpp"

#include <chrono>
#include <cstdio>

#include <nlohmann/json.hpp>

#include "actors/durable/json_request.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::http {

namespace {

/// Of every answer. A page may load what this node has, and nothing else; nobody may frame it, nor
/// read it from another site.
constexpr std::string_view usual_headers =
  "Content-Security-Policy: default-src 'self'; base-uri 'none'; form-action 'none'; "
  "frame-ancestors 'none'; object-src 'none'\r\n"
  "X-Content-Type-Options: nosniff\r\n"
  "Referrer-Policy: no-referrer\r\n"
  "Cross-Origin-Resource-Policy: same-origin\r\n"
  "Cross-Origin-Opener-Policy: same-origin\r\n"
  "Cache-Control: no-store\r\n";

const char* reason_phrase(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 400:
      return "Bad Request";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 408:
      return "Request Timeout";
    case 409:
      return "Conflict";
    case 410:
      return "Gone";
    case 412:
      return "Precondition Failed";
    case 413:
      return "Content Too Large";
    case 414:
      return "URI Too Long";
    case 415:
      return "Unsupported Media Type";
    case 421:
      return "Misdirected Request";
    case 422:
      return "Unprocessable Content";
    case 431:
      return "Request Header Fields Too Large";
    case 500:
      return "Internal Server Error";
    case 501:
      return "Not Implemented";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    case 507:
      return "Insufficient Storage";
    default:
      return "";
  }
}

std::string date_now() {
  using namespace std::chrono;
  constexpr const char* week[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
  constexpr const char* year[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                  "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  const auto now = floor<seconds>(system_clock::now());
  const auto day = floor<days>(now);
  const year_month_day date{day};
  const hh_mm_ss time{now - day};
  char text[64];
  std::snprintf(text, sizeof(text), "%s, %02u %s %d %02d:%02d:%02d GMT",
                week[weekday{day}.c_encoding()], static_cast<unsigned>(date.day()),
                year[static_cast<unsigned>(date.month()) - 1], static_cast<int>(date.year()),
                static_cast<int>(time.hours().count()), static_cast<int>(time.minutes().count()),
                static_cast<int>(time.seconds().count()));
  return text;
}

std::string serialized(const request& asked, const reply& answer, bool stays_open) {
  std::string text;
  text.reserve(2 * usual_headers.size() + answer.body.size());
  text += "HTTP/1.1 " + std::to_string(answer.status) + " " + reason_phrase(answer.status) + "\r\n";
  const auto add = [&text](std::string_view name, std::string_view value) {
    text.append(name).append(": ").append(value).append("\r\n");
  };
  text += usual_headers;
  if (stays_open)
    add("Keep-Alive", "timeout=" + std::to_string(announced_idle_time.count()));
  add("Connection", stays_open ? "keep-alive" : "close");
  add("Date", date_now());
  if (answer.status == 405)
    add("Allow", asked.path.starts_with(call_prefix) ? "POST" : "GET, HEAD");
  add("Content-Type", answer.type);
  if (answer.has_more)
    add("X-Accel-Buffering", "no"); // Else nginx holds events back until its buffer is full.
  else
    add("Content-Length", std::to_string(answer.body.size()));
  text += "\r\n";
  if (!asked.head_only)
    text += answer.body;
  return text;
}

} // namespace

std::string response_bytes(const request& asked, const reply& answer, bool stays_open) {
  // An EventSource gives up for good at any status but 200. It reconnects after a stream's end.
  if (answer.status == 503 && asked.wants_events
      && (asked.path == events_path || asked.path == feed_path))
    return serialized(
      asked,
      {200, "text/event-stream",
       std::string{reconnect_advice} + "event: unavailable\ndata: " + answer.body + "\n"},
      false);
  return serialized(asked, answer, stays_open);
}

reply refusal(int status, const std::string& problem) {
  return {status, "application/json",
          printable_json(json_text({{"error", problem}, {"status", status}})) + "\n"};
}

reply refusal_at_limit(refusal_reason reason, const std::string& problem) {
  auto answer = refusal(503, problem);
  answer.reason = reason;
  return answer;
}

reply refusal(const request& asked, int status, const std::string& problem) {
  if (!asked.is_call)
    return refusal(status, problem);
  return {status, "application/json",
          actors::json_line_of({status, actors::call_outcome::not_done, problem}) + "\n"};
}

} // namespace paxtor::http
