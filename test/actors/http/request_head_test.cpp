// The heads of requests, as bytes.

#include <string>

#include <doctest/doctest.h>

#include "actors/http/request_head.hpp"

namespace request_head_test {

using paxtor::http::max_head_bytes;
using paxtor::http::read_head;

namespace {

std::string get(const std::string& headers, const std::string& target = "/") {
  return "GET " + target + " HTTP/1.1\r\n" + headers + "\r\n";
}

int status_of(const std::string& head) {
  return read_head(head).status;
}

} // namespace

TEST_CASE("request head: what an answer needs is kept, all else is dropped") {
  const auto head = read_head(get("Host: LocalHost:4880\r\nRange: bytes=0-1,0-1\r\n"
                                  "Last-Event-ID: 7.1\r\nAccept-Encoding: br\r\nExpect: x\r\n",
                                  "/api/v1/why/a%2Fb?x=1"));
  CHECK(head.status == 0);
  CHECK(head.host == "localhost");
  CHECK(head.text == "GET /api/v1/why/a%2Fb?x=1 HTTP/1.1\r\nLast-Event-ID: 7.1\r\n\r\n");
}

TEST_CASE("request head: hosts without port and brackets") {
  CHECK(read_head(get("Host: [::1]:80\r\n")).host == "::1");
  CHECK(read_head(get("Host: 10.0.0.1\r\n")).host == "10.0.0.1");
  CHECK(read_head(get("host:evil.example\r\n")).host == "evil.example");
}

TEST_CASE("request head: what nobody can answer is refused, and says what to do") {
  const std::string host = "Host: localhost\r\n";
  CHECK(status_of(get(host)) == 0);
  CHECK(status_of("POST / HTTP/1.1\r\n" + host + "\r\n") == 405);
  CHECK(status_of("get / HTTP/1.1\r\n" + host + "\r\n") == 405);
  CHECK(status_of(get("")) == 400);
  CHECK(status_of(get("Host:\r\n")) == 400);
  CHECK(status_of(get(host + host)) == 400);
  CHECK(status_of(get(host + "Content-Length: 5\r\n")) == 400);
  CHECK(status_of(get(host + "Content-Length: 0\r\n")) == 0);
  CHECK(status_of(get(host + "Transfer-Encoding: chunked\r\n")) == 400);
  CHECK(status_of(get(host + " folded: x\r\n")) == 400);
  CHECK(status_of(get(host + "no colon\r\n")) == 400);
  CHECK(status_of(get(host, std::string("/a\0b", 4))) == 400);
  CHECK(status_of(std::string(max_head_bytes, 'x')) == 431);
  CHECK(status_of("\r\n\r\n") == 405);
  CHECK_FALSE(read_head(get("")).problem.empty());
}

// Who reads the rest takes a lone newline for the end of a line, and would see a header that was
// dropped here.
TEST_CASE("request head: nothing is hidden behind half an end of line") {
  const std::string host = "Host: localhost\r\n";
  CHECK(status_of(get(host + "Last-Event-ID: 1\nRange: bytes=0-1\r\n")) == 400);
  CHECK(status_of(get(host + "Last-Event-ID: 1\rRange: bytes=0-1\r\n")) == 400);
  CHECK(status_of("GET / HTTP/1.1\nRange: bytes=0-1\r\n" + host + "\r\n") == 400);
}

} // namespace request_head_test
