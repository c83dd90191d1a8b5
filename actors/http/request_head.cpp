#include "actors/http/request_head.hpp"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <optional>
#include <utility>

#include "libpaxtor/base/text.hpp"

namespace paxtor::http {

namespace {

std::string in_small_letters(std::string_view text) {
  std::string result{text};
  std::transform(result.begin(), result.end(), result.begin(),
                 [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  return result;
}

request_head refused(int status, std::string problem) {
  return {{}, {}, status, std::move(problem)};
}

/// "[::1]:80", "localhost:80", "localhost", "localhost.".
std::string host_of(std::string_view value) {
  if (value.starts_with('['))
    return in_small_letters(value.substr(1, value.find(']') - 1));
  value = value.substr(0, value.find(':'));
  return in_small_letters(value.substr(0, value.size() - (value.ends_with('.') ? 1 : 0)));
}

/// Cuts "http://HOST:PORT" off a target in absolute form (RFC 9112, 3.2.2), and returns HOST:PORT.
std::optional<std::string_view> take_authority(std::string_view& target) {
  const auto scheme = in_small_letters(target.substr(0, target.find('/')));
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

/// Also '\r' or '\n' alone, which a proxy may have taken for the end of a line.
bool has_control(std::string_view line) {
  return std::any_of(line.begin(), line.end(),
                     [](unsigned char c) { return (c < 0x20 && c != '\t') || c == 0x7f; });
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
  if (!first.starts_with("GET ") && !first.starts_with("HEAD "))
    return refused(405, "only GET and HEAD are allowed: the HTTP API is read-only; use the paxtor "
                        "program or the C++ API");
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
  bool has_host = false;
  while (rest.size() > 2) {
    const auto line = take_until(rest, "\r\n");
    const auto colon = line.find(':');
    const auto name = in_small_letters(line.substr(0, colon));
    if (colon == std::string_view::npos || name.empty() || trimmed(name) != name
        || has_control(line))
      return refused(400, "a header is not of the form 'Name: value'");
    const auto value = trimmed(line.substr(colon + 1));
    if ((name == "content-length" && value != "0") || name == "transfer-encoding")
      return refused(400, "the request has a body: send none");
    if (name == "host") {
      if (std::exchange(has_host, true))
        return refused(400, "the request names two hosts: send one 'Host' header");
      result.host = host_of(value);
    }
    if (name == "accept")
      result.parsed.wants_events = in_small_letters(value) == "text/event-stream";
    if (name == "last-event-id" && result.parsed.last_event_id.empty())
      result.parsed.last_event_id = value;
  }
  // Load balancers check health with HTTP/1.0, where the header is optional.
  if (result.host.empty() && (has_host || words[2] != "HTTP/1.0"))
    return refused(400, "the request names no host: send a 'Host' header");
  if (authority)
    result.host = host_of(*authority);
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
  // RFC 9112, 2.2: some clients send an empty line first.
  if (bytes.starts_with("\r\n"))
    bytes.remove_prefix(2);
  auto result = read_lines(bytes, is_complete);
  result.parsed.head_only = bytes.starts_with("HEAD ");
  return result;
}

} // namespace paxtor::http
