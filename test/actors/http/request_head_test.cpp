// The heads of requests, as bytes.

#include <string>

#include <doctest/doctest.h>

#include "actors/http/server/request_head.hpp"

namespace request_head_test {

using paxtor::http::max_head_bytes;
using paxtor::http::max_target_bytes;
using paxtor::http::read_head;
using paxtor::http::request;

namespace {

std::string get(const std::string& headers, const std::string& target = "/") {
  return "GET " + target + " HTTP/1.1\r\n" + headers + "\r\n";
}

int status_of(const std::string& head) {
  return read_head(head).status;
}

request parsed(const std::string& target) {
  return read_head(get("Host: localhost\r\n", target)).parsed;
}

} // namespace

TEST_CASE("request head: what an answer needs is kept, all else is dropped") {
  const auto head = read_head(get("Host: LocalHost:4880\r\nRange: bytes=0-1,0-1\r\n"
                                  "Last-Event-ID: 7.1\r\nAccept-Encoding: br\r\nExpect: x\r\n",
                                  "/api/v1/why/a%2Fb?x=1"));
  CHECK(head.status == 0);
  CHECK(head.host == "localhost");
  CHECK(head.parsed == request{"/api/v1/why/a/b", {{"x", "1"}}, "7.1"});
}

TEST_CASE("request head: a client gets events if it prefers them to all other types") {
  const auto wants_events = [](const std::string& accept) {
    return read_head(get("Host: localhost\r\nAccept: " + accept + "\r\n")).parsed.wants_events;
  };
  for (const char* accept :
       {"Text/Event-Stream", "text/event-stream, application/json;q=0.5", "text/event-stream, */*",
        "text/event-stream;charset=utf-8", "*/*; q=0.1 , text/event-stream ; q=0.2"})
    CHECK_MESSAGE(wants_events(accept), std::string{accept});
  for (const char* accept : {"", ",;", "*/*", "text/event-stream;q=0", "text/event-streams",
                             "application/json, text/event-stream", "text/event-stream;q=0.5, */*"})
    CHECK_FALSE_MESSAGE(wants_events(accept), std::string{accept});
}

TEST_CASE("request head: a path is percent-decoded once") {
  const auto path_of = [](const std::string& target) { return parsed(target).path; };
  CHECK(path_of("/a%20b%2f%C3%bc") == "/a b/\xc3\xbc");
  CHECK(path_of("/a+b=c&d") == "/a+b=c&d");
  CHECK(path_of("/%2541%3F%23") == "/%41?#");
  CHECK(path_of("/%00") == std::string("/\0", 2));
  CHECK(path_of("/%-1%+1%g0%4g%4") == "/%-1%+1%g0%4g%4");
  CHECK(path_of("/100%") == "/100%");
  CHECK(path_of("/a#b?c") == "/a");
}

TEST_CASE("request head: a parameter's value begins after its first '='") {
  using query = decltype(request::query);
  const auto query_of = [](const std::string& text) { return parsed("/?" + text).query; };
  CHECK(query_of("prefix=env=prod") == query{{"prefix", "env=prod"}});
  CHECK(query_of("prefix==&after=YQ==") == query{{"prefix", "="}, {"after", "YQ=="}});
  CHECK(query_of("prefix=why?") == query{{"prefix", "why?"}});
  CHECK(query_of("a%3Db=c%26d+e%2B") == query{{"a=b", "c&d e+"}});
  CHECK(query_of("lease&&=1&after=&") == query{{"lease", ""}, {"after", ""}});
  CHECK(query_of("a=1&a=1") == query{{"a", "1"}});
  CHECK(query_of("a=1&a=2") == query{{"a", "1"}, {"a", "2"}});
}

TEST_CASE("request head: the request line has a method, a bounded target and a version") {
  const std::string rest = "\r\nHost: localhost\r\n\r\n";
  CHECK(status_of("GET / HTTP/1.0" + rest) == 0);
  CHECK(status_of("GET / HTTP/2.0" + rest) == 400);
  CHECK(status_of("GET /a b HTTP/1.1" + rest) == 400);
  CHECK(status_of("GET HTTP/1.1" + rest) == 400);
  CHECK(status_of("GET " + std::string(max_target_bytes, '/') + " HTTP/1.1" + rest) == 0);
  CHECK(status_of("GET " + std::string(max_target_bytes + 1, '/') + " HTTP/1.1" + rest) == 414);
  CHECK(status_of(("GET " + std::string(max_head_bytes, '/')).substr(0, max_head_bytes)) == 414);
}

TEST_CASE("request head: hosts without port and brackets") {
  CHECK(read_head(get("Host: [::1]:80\r\n")).host == "::1");
  CHECK(read_head(get("Host: 10.0.0.1\r\n")).host == "10.0.0.1");
  CHECK(read_head(get("host:evil.example\r\n")).host == "evil.example");
  CHECK(read_head(get("Host: a.example.:80\r\n")).host == "a.example");
  CHECK(status_of(get("Host: .\r\n")) == 400);
}

TEST_CASE("request head: a URL as the target names the host, whatever the header says") {
  const std::string host = "Host: localhost\r\n";
  const auto head = read_head(get(host, "HTTPS://Other.example.:80/a%20b?x=1"));
  CHECK(head.host == "other.example");
  CHECK(head.parsed == request{"/a b", {{"x", "1"}}, {}});
  CHECK(parsed("http://[::1]:80?x=1") == request{"/", {{"x", "1"}}, {}});
  CHECK(parsed("/http://a/b").path == "/http://a/b");
  CHECK(status_of(get(host, "http:///a")) == 400);
  CHECK(status_of(get(host, "http://localhost:80@other.example/")) == 400);
  CHECK(status_of(get("", "http://localhost/")) == 400);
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

TEST_CASE("request head: a call needs JSON of a bounded length, from no other origin") {
  const auto post = [](const std::string& headers, const char* type = "application/json") {
    return "POST /api/v1/call/a/b/c HTTP/1.1\r\nHost: shop.example:8080\r\nContent-Type: "
           + std::string{type} + "\r\n" + headers + "\r\n";
  };
  const auto head = read_head(post("Content-Length: 3\r\nIdempotency-Key: k\r\n"));
  CHECK(head.parsed.idempotency_key == "k");
  CHECK(head.body_bytes == 3);

  CHECK(status_of(post("", "Application/JSON; charset=utf-8")) == 0);
  CHECK(status_of(post("", "text/plain")) == 415);
  CHECK(status_of(post("", "text/plain; application/json")) == 415);
  CHECK(status_of(post("Origin: https://Shop.example:8080\r\n")) == 0);
  for (const std::string origin : {"null", "", "http://shop.example", "http://shop.example:80801"})
    CHECK(status_of(post("Origin: " + origin + "\r\n")) == 403);
  CHECK(status_of(post("Content-Length: 262144\r\n")) == 0);
  CHECK(status_of(post("Content-Length: 262145\r\n")) == 413);
  CHECK(status_of(post("Content-Length: 18446744073709551617\r\n")) == 413);
  CHECK(status_of(post("Content-Length: -1\r\n")) == 400);
  CHECK(status_of(post("Content-Length: 1\r\nContent-Length: 2\r\n")) == 400);
  CHECK(status_of(post("Content-Length: 1\r\nTransfer-Encoding: chunked\r\n")) == 400);
  CHECK(status_of(post("Idempotency-Key:\r\n")) == 400);
  CHECK(status_of("OPTIONS" + post("").substr(4)) == 405);
}

// A proxy may take a lone newline for the end of a line, and would see other headers than the node.
TEST_CASE("request head: nothing is hidden behind half an end of line") {
  const std::string host = "Host: localhost\r\n";
  CHECK(status_of(get(host + "Last-Event-ID: 1\nRange: bytes=0-1\r\n")) == 400);
  CHECK(status_of(get(host + "Last-Event-ID: 1\rRange: bytes=0-1\r\n")) == 400);
  CHECK(status_of("GET / HTTP/1.1\nRange: bytes=0-1\r\n" + host + "\r\n") == 400);
}

} // namespace request_head_test
