// The bodies of calls, as bytes.

#include <cstddef>
#include <string>
#include <string_view>

#include <doctest/doctest.h>

#include "actors/durable/json_request.hpp"
#include "actors/http/server/request_body.hpp"

namespace request_body_test {

using namespace std::string_literals;
using paxtor::actors::max_json_bytes;
using paxtor::http::max_chunk_framing_bytes;
using paxtor::http::max_chunk_line_bytes;
using paxtor::http::request_head;

namespace {

constexpr int waits = -1;

request_head head_with(const std::string& headers, const std::string& version = "1.1",
                       const std::string& type = "application/json") {
  return paxtor::http::read_head("POST /api/v1/call/a/b/c HTTP/" + version + "\r\nHost: a\r\n"
                                 + "Content-Type: " + type + "\r\n" + headers + "\r\n");
}

request_head in_pieces(request_head head, std::string_view bytes, std::size_t piece) {
  REQUIRE(head.status == 0);
  paxtor::http::body_reader body;
  bool is_over = body.collect(head, {});
  for (std::size_t at = 0; at < bytes.size() && !is_over; at += piece)
    is_over = body.collect(head, bytes.substr(at, piece));
  if (!is_over)
    head.status = waits;
  return head;
}

/// Also checks that the result is the same if the bytes arrive one by one.
request_head with_body(const request_head& head, std::string_view bytes) {
  auto whole = in_pieces(head, bytes, bytes.size());
  const auto bytewise = in_pieces(head, bytes, 1);
  CHECK(whole.status == bytewise.status);
  CHECK(whole.parsed == bytewise.parsed);
  return whole;
}

request_head chunked(const std::string& bytes) {
  return with_body(head_with("Transfer-Encoding: Chunked\r\n"), bytes);
}

request_head sized(const std::string& body, const std::string& headers = {},
                   const std::string& type = "application/json") {
  const auto length = "Content-Length: " + std::to_string(body.size()) + "\r\n";
  return with_body(head_with(length + headers, "1.1", type), body);
}

std::string repeated(const std::string& text, std::size_t count) {
  std::string result;
  while (count-- > 0)
    result += text;
  return result;
}

void check_body(const request_head& head, const std::string& body) {
  INFO(head.problem);
  CHECK(head.status == 0);
  CHECK(head.parsed.body == body);
}

void check_refusal(const request_head& head, int status, const std::string& words) {
  INFO(head.problem);
  CHECK(head.status == status);
  CHECK(head.problem.find(words) != std::string::npos);
}

} // namespace

TEST_CASE("request body: it ends after its length") {
  check_body(with_body(head_with("Content-Length: 3\r\n"), "[1]GET"), "[1]");
  check_body(with_body(head_with(""), "GET"), "");
  CHECK(with_body(head_with("Content-Length: 3\r\n"), "[1").status == waits);
}

TEST_CASE("request body: chunks are joined, without their extensions and trailers") {
  check_body(chunked("0\r\n\r\n"), "");
  check_body(chunked("2\r\n[1\r\n00000001\r\n]\r\n000\r\n\r\nGET"), "[1]");
  check_body(chunked("a\r\n0123456789\r\nA \r\n\r\n0\r\n\r\nabc\r\n0\r\n\r\n"),
             "0123456789\r\n0\r\n\r\nabc");
  // A chunk may end within a character.
  check_body(chunked("1\r\n\xc3\r\n1\r\n\xa9\r\n0\r\n\r\n"), "\xc3\xa9");
  const auto all = "1 ;a;b=\"c;\\\"\"\r\n7\r\n0;d=e\r\nDigest: f\r\nContent-Length: 9\r\n\r\n"s;
  check_body(chunked(all), "7");
  for (std::size_t size = 0; size < all.size(); ++size)
    CHECK(chunked(all.substr(0, size)).status == waits);
}

TEST_CASE("request body: a head that leaves the end of the body in doubt is refused") {
  const auto coded = [](const std::string& codings) {
    return "Transfer-Encoding: " + codings + "\r\n";
  };
  check_refusal(head_with(coded("chunked") + "Content-Length: 0\r\n"), 400, "send one");
  check_refusal(head_with(coded("chunked") + coded("identity")), 400, "twice");
  check_refusal(head_with(coded("chunked"), "1.0"), 400, "HTTP/1.0");
  check_refusal(head_with("Transfer-Encoding : chunked\r\n"), 400, "Name: value");
  for (const auto* codings : {"", "gzip", "identity", "xchunked", "\"chunked\"", ",chunked",
                              "chunked;a=b", "chunked, gzip", "chunked, chunked"})
    check_refusal(head_with(coded(codings)), 400, "can only be 'chunked'");
  check_refusal(head_with(coded("gzip, chunked")), 501, "can only be 'chunked'");
}

TEST_CASE("request body: a client of HTTP/1.0 gets no 100 Continue") {
  CHECK(head_with("Expect: 100-Continue\r\n").expects_continue);
  CHECK_FALSE(head_with("Expect: 100-Continue\r\n", "1.0").expects_continue);
}

TEST_CASE("request body: chunks that a proxy could read in another way are refused") {
  for (const auto* bytes : {"{", "\r\n", " 1\r\n", "+1\r\n", "-1\r\n", "0x1\r\n", "1 1\r\n",
                            "1_0\r\n", "1;\v\r\n", "1;a=\"\r\n", "1;a=\"\\\"\r\n"})
    check_refusal(chunked(bytes), 400, "hexadecimal");
  // A backslash escapes only within quotes, so this quote is still open.
  check_refusal(chunked("1;a=\\\"\r\n"), 400, "hexadecimal");
  for (const auto* bytes : {"1\n", "1\r1", "1;a\nb\r\n", "0\r\n\n", "0\r\nA: b\n"})
    check_refusal(chunked(bytes), 400, "CR or LF alone");
  for (const auto* bytes : {"1\r\n12", "1\r\n1\n", "1\r\n1\r0", "2\r\n1\r\n"})
    check_refusal(chunked(bytes), 400, "where its size says");
  for (const auto* trailer : {"GET / HTTP/1.1", " A: b", "A : b", ": b"})
    check_refusal(chunked("0\r\n"s + trailer + "\r\n"), 400, "Name: value");
  check_refusal(chunked("0\r\nIdempotency-Key: k\r\n\r\n"), 400, "as a header");
}

TEST_CASE("request body: the data, each line and all framing have limits") {
  const auto most = repeated("1\r\n \r\n", max_json_bytes);
  check_body(chunked(most + "0\r\n\r\n"), std::string(max_json_bytes, ' '));
  check_refusal(chunked("1\r\n \r\n40000\r\n"), 413, "262144");
  for (const auto* size : {"40001", "ffffffffffffffff", "10000000000000001"})
    check_refusal(chunked(size + "\r\n"s), 413, "262144");

  const auto longest = "A:" + std::string(max_chunk_line_bytes - 4, 'b') + "\r\n";
  check_body(chunked("0\r\n" + longest + "\r\n"), "");
  check_refusal(chunked("0\r\nA" + longest), 413, "8192");
  check_refusal(chunked(std::string(max_chunk_line_bytes + 1, '0')), 413, "8192");
  check_refusal(chunked("0\r\n" + repeated(longest, max_chunk_framing_bytes / longest.size())), 413,
                "2097152");
}

TEST_CASE("request body: compression and other charsets are refused by name") {
  check_refusal(sized("\x1f\x8b\x08\0"s), 415, "compressed");
  check_refusal(sized("\x0b\0\x80[]\x03"s, "Content-Encoding: br\r\n"), 415, "compressed");
  for (const auto& body : {"1\0"s, "\0001"s, "\xff\xfe[\0"s, "\xfe\xff\0["s, "\0\0\0["s})
    check_refusal(sized(body, "Content-Encoding: identity\r\n"), 415, "UTF-16");
  check_refusal(sized("\"\xe9\"", "", "application/json; charset=iso-8859-1"), 415, "UTF-8");
  check_refusal(chunked("2\r\n1\0\r\n0\r\n\r\n"s), 415, "UTF-16");
  // The parser of JSON says where a stray NUL is.
  check_body(sized("[1]\0"s), "[1]\0"s);
}

TEST_CASE("request body: UTF-8 is accepted under a wrong label") {
  check_body(sized("[1]", "", "application/json; charset=ISO-8859-1"), "[1]");
  check_body(sized("\"\xc3\xa9\"", "Content-Encoding: UTF-8\r\n"), "\"\xc3\xa9\"");
}

} // namespace request_body_test
