// The requests of one HTTP connection, as bytes. It is here because the canaries link these tests.

#include <cstddef>
#include <string>
#include <string_view>

#include <doctest/doctest.h>

#include "actors/http/server/request_reader.hpp"

namespace request_reader_test {

using paxtor::http::request_reader;

namespace {

std::string call_with(const std::string& headers, const std::string& body,
                      const std::string& key = "b", const std::string& version = "1.1") {
  return "POST /api/v1/call/a/" + key + "/c HTTP/" + version
         + "\r\nHost: a\r\nContent-Type: application/json\r\n" + headers + "\r\n\r\n" + body;
}

/// The body of each request and the status of each refusal. The server forbids the key "secret".
std::string events_when_cut(std::string_view bytes, std::size_t cut) {
  using enum request_reader::event;
  request_reader reader;
  std::string seen;
  for (auto piece : {bytes.substr(0, cut), bytes.substr(cut)}) {
    for (auto event = reader.read(piece); event != none; event = reader.read(piece)) {
      if (event == request)
        seen += "[" + reader.take().parsed.body + "]";
      else if (event == refusal)
        seen += std::to_string(reader.head().status);
      else if (reader.head().parsed.path.ends_with("/secret/c") && reader.refuse().is_call)
        seen += "403";
    }
  }
  return seen;
}

std::string events_of(const std::string& bytes) {
  auto whole = events_when_cut(bytes, 0);
  for (std::size_t cut = 1; cut < bytes.size(); ++cut)
    REQUIRE(events_when_cut(bytes, cut) == whole);
  return whole;
}

} // namespace

TEST_CASE("request reader: calls follow each other, wherever the bytes are cut") {
  const auto sized = call_with("Content-Length: 2", "12");
  const auto chunked = call_with("Transfer-Encoding: chunked", "1\r\n3\r\n0\r\nA: b\r\n\r\n");
  CHECK(events_of(sized + chunked + "\r\n" + call_with("A: b", "") + sized) == "[12][3][][12]");
}

TEST_CASE("request reader: nothing follows a GET, HTTP/1.0 or 'Connection: close'") {
  for (const auto& last :
       {std::string{"GET / HTTP/1.1\r\nHost: a\r\n\r\n"},
        call_with("Connection: keep-alive", "", "b", "1.0"), call_with("Connection: TE, Close", ""),
        call_with("Connection: keep-alive\r\nConnection: close", "")})
    CHECK(events_of(last + call_with("Content-Length: 1", "7")) == "[]");
}

TEST_CASE("request reader: line ends between calls are ignored, and those in a body are not") {
  const auto call = call_with("Content-Length: 2", "\n1");
  for (const std::string ends : {"\n", "\r\n", "\n\n", "\r\n\r\n"})
    CHECK(events_of(std::string{ends}.append(call).append(ends).append(call).append(ends))
          == "[\n1][\n1]");
}

TEST_CASE("request reader: line ends behind a call begin no request") {
  request_reader reader;
  for (std::string_view bytes : {"\n", "\r", "\n", "\r\n", "P"}) {
    CHECK_FALSE(reader.has_begun());
    CHECK(reader.read(bytes) == request_reader::event::none);
  }
  CHECK(reader.has_begun());
}

TEST_CASE("R15: no byte of a refused HTTP request is read as a request") {
  const auto inner = call_with("Content-Length: 1", "7");
  const auto length = "Content-Length: " + std::to_string(inner.size());
  CHECK(events_of(call_with(length, inner)) == "[" + inner + "]");
  CHECK(events_of(inner + call_with(length, inner, "secret")) == "[7]403");
  CHECK(events_of(call_with("Content-Length: 0\r\n" + length, inner)) == "400");
  CHECK(events_of(call_with("Content-Length : 99", inner)) == "400");
  CHECK(events_of(call_with("Content-Length: 999999", inner)) == "413");
  CHECK(events_of(call_with("Transfer-Encoding: gzip, chunked", inner)) == "501");
  CHECK(events_of(call_with("Transfer-Encoding: chunked", "1\n" + inner)) == "400");
  CHECK(events_of("HEAD / HTTP/1.1\r\nHost: a\r\n" + length + "\r\n\r\n" + inner) == "400");
}

} // namespace request_reader_test
