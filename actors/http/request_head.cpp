#include "actors/http/request_head.hpp"

#include <algorithm>
#include <cctype>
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

/// "[::1]:80", "localhost:80", "localhost".
std::string host_of(std::string_view value) {
  if (value.starts_with('['))
    return in_small_letters(value.substr(1, value.find(']') - 1));
  return in_small_letters(value.substr(0, value.find(':')));
}

/// One line, which is cut off `rest`.
std::string_view take_line(std::string_view& rest) {
  const auto end = rest.find("\r\n");
  const auto line = rest.substr(0, end);
  rest.remove_prefix(end + 2);
  return line;
}

/// Also '\r' or '\n' alone: who reads the line next would take it for two.
bool has_control(std::string_view line) {
  return std::any_of(line.begin(), line.end(),
                     [](unsigned char c) { return (c < 0x20 && c != '\t') || c == 0x7f; });
}

} // namespace

request_head read_head(std::string_view bytes) {
  if (!bytes.ends_with(head_end))
    return refused(431, "the request line and headers are longer than "
                          + std::to_string(max_head_bytes)
                          + " bytes: send fewer headers, or a shorter key");
  request_head result;
  auto rest = bytes;
  const auto first = take_line(rest);
  if (has_control(first))
    return refused(400, "the request has control characters: write them as %XX");
  const auto method = first.substr(0, first.find(' '));
  if (method != "GET" && method != "HEAD")
    return refused(405, "only GET and HEAD are allowed: the HTTP API is read-only; use the paxtor "
                        "program or the C++ API");
  result.text = std::string{first} + "\r\n";
  while (rest.size() > 2) {
    const auto line = take_line(rest);
    const auto colon = line.find(':');
    const auto name = in_small_letters(line.substr(0, colon));
    if (colon == std::string_view::npos || name.empty() || trimmed(name) != name
        || has_control(line))
      return refused(400, "a header is not of the form 'Name: value'");
    const auto value = trimmed(line.substr(colon + 1));
    if ((name == "content-length" && value != "0") || name == "transfer-encoding")
      return refused(400, "the request has a body: send none");
    if (name == "host") {
      if (!result.host.empty())
        return refused(400, "the request names two hosts: send one 'Host' header");
      result.host = host_of(value);
    }
    if (name == "last-event-id")
      result.text += std::string{line} + "\r\n";
  }
  if (result.host.empty())
    return refused(400, "the request names no host: send a 'Host' header");
  result.text += "\r\n";
  return result;
}

} // namespace paxtor::http
