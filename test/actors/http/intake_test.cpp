// Requests that are late, large or in chunks get an answer that their client can read.

#include <string>

#include "test/actors/http/web.hpp"

namespace http_intake_test {

using namespace test;

namespace {

std::string call_head(const std::string& headers) {
  return "POST /api/v1/call/a/b/c HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
         + headers + "\r\nConnection: close\r\n\r\n";
}

paxtor::node_options taking_calls() {
  auto options = alone_with_http();
  options.http_calls = true;
  return options;
}

void check_not_done(const std::string& response, const std::string& status,
                    const std::string& words) {
  INFO(response);
  CHECK(response.starts_with("HTTP/1.1 " + status + "\r\n"));
  CHECK(response.find(R"("outcome":"not_done")") != std::string::npos);
  CHECK(response.find(words) != std::string::npos);
}

} // namespace

TEST_CASE("http intake: a late request gets 408, and a connection without one gets nothing") {
  const web_node server{taking_calls()};
  const web_node without_calls;
  line silent{without_calls.port};
  line pooled{server.port};
  line in_head{server.port};
  line in_probe{server.port};
  line in_body{server.port};
  line in_chunks{server.port};
  REQUIRE(in_head.say("POST /api/v1/ca"));
  REQUIRE(in_probe.say("HEAD /livez HTTP/1.1\r\n"));
  REQUIRE(in_body.say(call_head("Content-Length: 3") + "[1"));
  REQUIRE(in_chunks.say(call_head("Transfer-Encoding: chunked") + "1\r\n1\r\n"));
  check_not_done(in_head.hear(), "408 Request Timeout", "empty line");
  check_not_done(in_body.hear(), "408 Request Timeout", "all bytes");
  check_not_done(in_chunks.hear(), "408 Request Timeout", "size 0");
  const auto probe = in_probe.hear();
  CHECK(probe.starts_with("HTTP/1.1 408 "));
  CHECK(probe.ends_with("\r\n\r\n"));
  CHECK(silent.hear().empty());
  CHECK(silent.ends_within(1s));
  // A pool may open a connection long before it needs it.
  REQUIRE(pooled.say(call_head("Content-Length: 0")));
  check_not_done(pooled.hear(), "404 Not Found", "no running host");
}

TEST_CASE("http intake: a refused client can send the rest of its request, and others are served") {
  const web_node server{taking_calls()};
  const std::string megabyte(1 << 20, ' ');
  for (const auto& start : {call_head("Content-Length: 67108864"),
                            call_head("Transfer-Encoding: chunked") + "4000000\r\n"}) {
    line client{server.port};
    REQUIRE(client.say(start));
    for (int i = 0; i < 64; ++i) {
      REQUIRE(client.say(megabyte));
      CHECK(get(server.port, "/livez").status == 200);
    }
    check_not_done(client.hear(), "413 Content Too Large", "262144");
  }
}

TEST_CASE("http intake: chunks may follow 100 Continue") {
  const web_node server{taking_calls()};
  const auto answer_to = [&server](const std::string& chunks) {
    line client{server.port};
    REQUIRE(client.say(call_head("Transfer-Encoding: chunked\r\nExpect: 100-continue")));
    CHECK(client.hear("\r\n\r\n") == "HTTP/1.1 100 Continue\r\n\r\n");
    REQUIRE(client.say(chunks));
    return client.hear();
  };
  check_not_done(answer_to("2\r\n[]\r\n0\r\nA: b\r\n\r\n"), "404 Not Found", "no running host");
  check_not_done(answer_to("[]"), "400 Bad Request", "hexadecimal");
}

} // namespace http_intake_test
