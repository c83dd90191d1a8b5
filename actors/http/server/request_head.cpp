#include "actors/http/server/request_head.hpp"

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <utility>

#include "actors/durable/json_request.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::http {

namespace {

request_head refused(int status, std::string problem) {
  return {{}, {}, status, std::move(problem)};
}

/// RFC 9110, 12.5.1. Of the types with the highest weight, the first counts.
bool prefers_events(std::string_view accept) {
  bool is_preferred = false;
  double highest = 0;
  for (const auto& member : split(ascii_lower(accept), ',')) {
    const auto words = split(member, ';');
    double weight = 1;
    for (const auto& word : words)
      if (const auto text = trimmed(word); text.starts_with("q="))
        std::from_chars(text.data() + 2, text.data() + text.size(), weight);
    if (!words.empty() && weight > highest) {
      highest = weight;
      is_preferred = trimmed(words.front()) == "text/event-stream";
    }
  }
  return is_preferred;
}

/// "[::1]:80", "localhost:80", "localhost", "localhost.".
std::string host_of(std::string_view value) {
  if (value.starts_with('['))
    return ascii_lower(value.substr(1, value.find(']') - 1));
  value = value.substr(0, value.find(':'));
  return ascii_lower(value.substr(0, value.size() - (value.ends_with('.') ? 1 : 0)));
}

/// Cuts "http://HOST:PORT" off a target in absolute form (RFC 9112, 3.2.2), and returns HOST:PORT.
std::optional<std::string_view> take_authority(std::string_view& target) {
  const auto scheme = ascii_lower(target.substr(0, target.find('/')));
  if ((scheme != "http:" && scheme != "https:") || !target.substr(scheme.size()).starts_with("//"))
    return std::nullopt;
  target.remove_prefix(scheme.size() + 2);
  const auto authority = target.substr(0, target.find_first_of("/?#"));
  target.remove_prefix(authority.size());
  return authority;
}

/// Cuts the text before the first `separator` off `rest`, and the separator too. Without a
/// separator, it takes all of `rest`.
std::string_view take_until(std::string_view& rest, std::string_view separator) {
  const auto text = rest.substr(0, rest.find(separator));
  rest.remove_prefix(std::min(text.size() + separator.size(), rest.size()));
  return text;
}

/// As in browsers, a '%' without two hexadecimal digits stands for itself. '+' stands for `plus`.
std::string percent_decoded(std::string_view text, char plus) {
  std::string result;
  while (!text.empty()) {
    unsigned char byte = 0;
    if (text.size() >= 3 && text.front() == '%'
        && std::from_chars(text.data() + 1, text.data() + 3, byte, 16).ptr == text.data() + 3) {
      result += static_cast<char>(byte);
      text.remove_prefix(3);
    } else {
      result += text.front() == '+' ? plus : text.front();
      text.remove_prefix(1);
    }
  }
  return result;
}

/// Splits before it decodes, so an encoded '?', '&' or '=' is data. So is every '=' after the first
/// of a parameter.
void read_target(std::string_view target, request& out) {
  target = take_until(target, "#");
  out.path = percent_decoded(take_until(target, "?"), '+');
  while (!target.empty()) {
    auto parameter = take_until(target, "&");
    auto name = percent_decoded(take_until(parameter, "="), ' ');
    auto value = percent_decoded(parameter, ' ');
    // An exact repetition is not ambiguous.
    const auto first = out.query.lower_bound(name);
    const bool repeats = first != out.query.end() && first->first == name && first->second == value;
    if (!name.empty() && !repeats)
      out.query.emplace(std::move(name), std::move(value));
  }
}

/// By their names in small letters.
using header_map = std::multimap<std::string, std::string_view>;

/// Completes the head of a call, or refuses it. `authority` is the host and port that it names.
request_head read_call_headers(request_head head, const header_map& headers,
                               std::string_view authority, bool is_http_1_0) {
  for (const std::string name :
       {"content-length", "content-type", "idempotency-key", "origin", "transfer-encoding"})
    if (headers.count(name) > 1)
      return refused(400, "the header '" + name + "' appears twice: send one");
  const auto header = [&headers](const std::string& name) {
    const auto found = headers.find(name);
    return found == headers.end() ? std::string_view{} : found->second;
  };
  // A browser names the page's origin in every POST. Another port is another origin.
  if (auto origin = header("origin"); headers.contains("origin")) {
    const auto from = take_authority(origin);
    if (!from || from->empty() || ascii_lower(*from) != ascii_lower(authority))
      return refused(403, "a web page of another origin may not make calls; a proxy that serves "
                          "the page must pass the Host header on unchanged");
  }
  // A page cannot send this type to another origin without a preflight request, which fails here.
  auto type = header("content-type");
  if (ascii_lower(trimmed(take_until(type, ";"))) != "application/json")
    return refused(415, "a call needs the header 'Content-Type: application/json'");
  if (headers.contains("transfer-encoding")) {
    // RFC 9112, 6.1 and 6.3: a proxy could see another end of the body than this node.
    if (headers.contains("content-length"))
      return refused(400, "the request has 'Content-Length' and 'Transfer-Encoding': send one");
    if (is_http_1_0)
      return refused(400, "HTTP/1.0 has no 'Transfer-Encoding': use HTTP/1.1, or 'Content-Length'");
    const auto codings = ascii_lower(header("transfer-encoding"));
    if (codings != "chunked") {
      const auto list = split(codings, ',');
      const bool has_known_end =
        list.size() > 1 && std::ranges::find(list, "chunked") == list.end() - 1;
      return refused(has_known_end ? 501 : 400,
                     "the header 'Transfer-Encoding' can only be 'chunked': send the body without "
                     "any other coding");
    }
    head.is_chunked = true;
  }
  if (const auto length = header("content-length"); headers.contains("content-length")) {
    if (length.empty() || length.find_first_not_of("0123456789") != std::string_view::npos)
      return refused(400, "the header 'Content-Length' is not a number");
    if (std::from_chars(length.data(), length.data() + length.size(), head.body_bytes).ec
          != std::errc{}
        || head.body_bytes > actors::max_json_bytes)
      return refused(413, describe_long_body());
  }
  const auto content_coding = ascii_lower(header("content-encoding"));
  head.has_content_encoding = !content_coding.empty() && content_coding != "identity";
  head.parsed.idempotency_key = header("idempotency-key");
  // As from an unset variable. The caller believes that a repeat is safe.
  if (head.parsed.idempotency_key.empty() && headers.contains("idempotency-key"))
    return refused(400, "the header 'Idempotency-Key' is empty: give each request its own key");
  // W3C Trace Context: two such headers are invalid, and an invalid one is ignored.
  if (headers.count("traceparent") == 1)
    head.parsed.traceparent = header("traceparent");
  // A client of HTTP/1.0 would take "100 Continue" for the answer.
  head.expects_continue = !is_http_1_0 && ascii_lower(header("expect")) == "100-continue";
  head.keeps_alive = !is_http_1_0;
  for (auto [line, end] = headers.equal_range("connection"); line != end; ++line)
    for (const auto& option : split(ascii_lower(line->second), ','))
      head.keeps_alive = head.keeps_alive && option != "close";
  return head;
}

request_head read_lines(std::string_view rest, bool is_complete) {
  const auto first = take_until(rest, "\r\n");
  const auto words = split(first, ' ');
  if (words.size() > 1 && words[1].size() > max_target_bytes)
    return refused(414, "the path is longer than " + std::to_string(max_target_bytes)
                          + " bytes: use the paxtor program");
  if (!is_complete)
    return refused(431, "the request line and headers are longer than "
                          + std::to_string(max_head_bytes)
                          + " bytes: send fewer headers, or a shorter key");
  if (has_control(first))
    return refused(400, "the request has control characters: write them as %XX");
  const bool is_call = first.starts_with("POST ");
  const auto wrong_method = [](std::string path) {
    auto head = refused(405, "calls take POST " + std::string{call_prefix}
                               + "TYPE/KEY/CALL, and all other paths take GET and HEAD");
    head.parsed.path = std::move(path);
    return head;
  };
  if (!first.starts_with("GET ") && !first.starts_with("HEAD ") && !is_call)
    return wrong_method(words.size() > 1 ? words[1] : "");
  if (words.size() != 3 || (words[2] != "HTTP/1.1" && words[2] != "HTTP/1.0"))
    return refused(400, "the request line is not of the form 'GET /PATH HTTP/1.1': write a space "
                        "in the path as %20");
  std::string_view target = words[1];
  const auto authority = take_authority(target);
  if (authority && (host_of(*authority).empty() || authority->find('@') != std::string_view::npos))
    return refused(400, "the URL is not of the form 'http://HOST/PATH': send only the path");
  request_head result;
  read_target(target, result.parsed);
  if (authority && result.parsed.path.empty())
    result.parsed.path = "/";
  if (is_call != result.parsed.path.starts_with(call_prefix))
    return wrong_method(result.parsed.path);
  header_map call_headers;
  std::string_view host_and_port;
  bool has_host = false;
  while (rest.size() > 2) {
    const auto line = take_until(rest, "\r\n");
    const auto name = header_name(line);
    if (name.empty())
      return refused(400, "a header is not of the form 'Name: value'");
    const auto value = trimmed(line.substr(name.size() + 1));
    if (is_call)
      call_headers.emplace(name, value);
    else if ((name == "content-length" && value != "0") || name == "transfer-encoding")
      return refused(400, "the request has a body: send none");
    if (name == "host") {
      if (std::exchange(has_host, true))
        return refused(400, "the request names two hosts: send one 'Host' header");
      result.host = host_of(value);
      host_and_port = value;
    }
    if (name == "accept")
      result.parsed.wants_events = prefers_events(value);
    if (name == "last-event-id" && result.parsed.last_event_id.empty())
      result.parsed.last_event_id = value;
  }
  // Load balancers check health with HTTP/1.0, where the header is optional.
  if (result.host.empty() && (has_host || words[2] != "HTTP/1.0"))
    return refused(400, "the request names no host: send a 'Host' header");
  if (authority)
    result.host = host_of(*authority);
  if (is_call)
    return read_call_headers(std::move(result), call_headers, authority.value_or(host_and_port),
                             words[2] == "HTTP/1.0");
  return result;
}

} // namespace

bool collect_head(std::string& head, std::string_view received) {
  const auto searched = std::max(head.size(), head_end.size()) - head_end.size();
  head.append(received.substr(0, max_head_bytes - head.size()));
  const auto end = head.find(head_end, searched);
  if (end != std::string::npos)
    head.resize(end + head_end.size());
  return end != std::string::npos || head.size() == max_head_bytes;
}

request_head read_head(std::string_view bytes) {
  const bool is_complete = bytes.ends_with(head_end);
  auto result = read_lines(bytes, is_complete);
  result.parsed.head_only = bytes.starts_with("HEAD ");
  result.parsed.is_call = bytes.starts_with("POST ");
  return result;
}

bool has_control(std::string_view line) {
  return std::any_of(line.begin(), line.end(),
                     [](unsigned char c) { return (c < 0x20 && c != '\t') || c == 0x7f; });
}

std::string header_name(std::string_view line) {
  const auto name = line.substr(0, line.find(':'));
  if (name.size() == line.size() || trimmed(name) != name || has_control(line))
    return {};
  return ascii_lower(name);
}

std::string describe_long_body() {
  return "the body is longer than " + std::to_string(actors::max_json_bytes) + " bytes: send less";
}

} // namespace paxtor::http
