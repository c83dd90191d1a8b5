#include "test/actors/http/web.hpp"

#include <cstdio>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

namespace test {

namespace {

/// -1: nobody listens there.
int connected(std::uint16_t port, int buffer = 0) {
  const auto fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (buffer > 0)
    ::setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &buffer, sizeof(buffer));
  sockaddr_in there{};
  there.sin_family = AF_INET;
  there.sin_port = htons(port);
  there.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::connect(fd, reinterpret_cast<sockaddr*>(&there), sizeof(there)) == 0)
    return fd;
  ::close(fd);
  return -1;
}

} // namespace

line::line(std::uint16_t port, int buffer) : fd_(connected(port, buffer)) {
  REQUIRE(fd_ >= 0);
  const timeval most{std::chrono::seconds{patience}.count(), 0};
  ::setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &most, sizeof(most));
  ::setsockopt(fd_, SOL_SOCKET, SO_SNDTIMEO, &most, sizeof(most));
}

line::~line() {
  ::close(fd_);
}

bool line::say(const std::string& bytes) const {
  for (std::size_t sent = 0; sent < bytes.size();) {
    const auto moved =
      TEMP_FAILURE_RETRY(::send(fd_, bytes.data() + sent, bytes.size() - sent, MSG_NOSIGNAL));
    if (moved <= 0)
      return false;
    sent += static_cast<std::size_t>(moved);
  }
  return true;
}

std::string line::hear(const std::string& end) {
  char some[65536];
  while (end.empty() || heard_.find(end) == std::string::npos) {
    const auto got = TEMP_FAILURE_RETRY(::recv(fd_, some, sizeof(some), 0));
    if (got <= 0)
      return std::exchange(heard_, {});
    heard_.append(some, static_cast<std::size_t>(got));
  }
  const auto size = heard_.find(end) + end.size();
  auto result = heard_.substr(0, size);
  heard_.erase(0, size);
  return result;
}

bool line::ends_within(std::chrono::milliseconds time) {
  const auto until = std::chrono::steady_clock::now() + time;
  char some[65536];
  while (std::chrono::steady_clock::now() < until) {
    pollfd wait{fd_, POLLIN, 0};
    if (::poll(&wait, 1, 100) > 0 && ::recv(fd_, some, sizeof(some), 0) <= 0)
      return true;
  }
  return false;
}

std::string answer::header(const std::string& name) const {
  const auto at = head.find("\r\n" + name + ": ");
  if (at == std::string::npos)
    return {};
  const auto from = at + name.size() + 4;
  return head.substr(from, head.find("\r\n", from) - from);
}

answer send_raw(std::uint16_t port, const std::string& bytes) {
  line to{port};
  (void)to.say(bytes);
  answer result;
  result.head = to.hear("\r\n\r\n");
  result.body = to.hear();
  (void)std::sscanf(result.head.c_str(), "HTTP/1.1 %d", &result.status);
  return result;
}

answer next_answer(line& from) {
  answer result;
  result.head = from.hear("\r\n\r\n");
  result.body = from.hear("\n");
  (void)std::sscanf(result.head.c_str(), "HTTP/1.1 %d", &result.status);
  return result;
}

std::string post_bytes(const std::string& path, const std::string& body,
                       const std::string& headers) {
  return "POST /api/v1/call/" + path
         + " HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: "
         + std::to_string(body.size()) + "\r\n" + headers + "\r\n" + body;
}

answer get(std::uint16_t port, const std::string& path, const std::string& headers) {
  return send_raw(port, "GET " + path + " HTTP/1.1\r\nHost: localhost\r\n" + headers + "\r\n");
}

std::string percent_encoded(const std::string& text) {
  std::string result;
  for (const unsigned char c : text) {
    char byte[4];
    std::snprintf(byte, sizeof(byte), "%%%02X", c);
    result += byte;
  }
  return result;
}

double metric_in(const std::string& page, const std::string& series) {
  const auto at = page.find("\n" + series + " ");
  return at == std::string::npos ? -1 : std::stod(page.substr(at + series.size() + 2));
}

file_limit::file_limit(rlim_t files) {
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &before_) == 0);
  const rlimit lower{files, before_.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &lower) == 0);
}

file_limit::~file_limit() {
  ::setrlimit(RLIMIT_NOFILE, &before_);
}

bool listens(std::uint16_t port) {
  const auto fd = connected(port);
  if (fd >= 0)
    ::close(fd);
  return fd >= 0;
}

std::uint16_t http_port(const paxtor::cluster& door) {
  const auto where = door.status().http;
  return static_cast<std::uint16_t>(std::stoul(where.substr(where.rfind(':') + 1)));
}

paxtor::node_options alone_with_http(const std::string& name) {
  paxtor::node_options result;
  result.name = name;
  result.listen = "127.0.0.1:0";
  result.voters = {name + "=127.0.0.1:0"};
  result.memory = true;
  result.http = "127.0.0.1:0";
  result.guardian = false;
  return result;
}

web_node::web_node(const paxtor::node_options& options) {
  auto joined = paxtor::join(*sys, options);
  INFO((joined ? std::string{} : paxtor::describe(joined.error())));
  REQUIRE(joined);
  api = *joined;
  port = http_port(api);
}

} // namespace test
