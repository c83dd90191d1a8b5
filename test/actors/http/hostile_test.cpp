// Clients that mean harm, or are broken: the node works on, and others are answered.

#include <memory>
#include <string>
#include <vector>

#include <paxtor/error.hpp>

#include "actors/http/server/request_head.hpp"
#include "actors/http/server/server.hpp"
#include "libpaxtor/base/random.hpp"
#include "test/actors/http/web.hpp"

namespace http_hostile_test {

using namespace test;

namespace {

/// Of a short lease: what costs it shows.
paxtor::node_options quick() {
  auto result = alone_with_http();
  result.ttl = 1s;
  return result;
}

/// A node that holds a lock all the while, and must still do so at the end.
struct target {
  web_node node{quick()};
  owner holder{node, "held"};

  target() { REQUIRE(holder.result().ok()); }
  ~target() {
    CHECK(holder.result().value.valid());
    CHECK_FALSE(holder.ended());
    const auto status = node.api.status();
    CHECK(status.lease.fences == 0);
    CHECK(status.lease.left_least.count() > 0);
    CHECK(eventually([&] { return get(node.port, "/readyz").status == 200; }));
  }
};

using lines = std::vector<std::unique_ptr<line>>;

} // namespace

TEST_CASE("http, hostile: heads that come slowly cost a place, not a thread, and for 5 s") {
  target to;
  const auto before = threads();
  lines slow;
  for (int i = 0; i < 300; ++i) {
    slow.push_back(std::make_unique<line>(to.node.port));
    (void)slow.back()->say("GET /livez HT");
  }
  CHECK(get(to.node.port, "/livez").status == 200);
  CHECK(threads() <= before + 1);
  CHECK(slow.front()->ends_within(60s));
  CHECK(slow.back()->ends_within(60s));
}

TEST_CASE("http, hostile: thousands of connections") {
  target to;
  for (int i = 0; i < 5000; ++i) {
    const line one{to.node.port};
    if (i % 3 == 0)
      (void)one.say("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
  }
}

TEST_CASE("http, hostile: heads that are too long are refused, and the client hears why") {
  target to;
  const std::string start = "GET / HTTP/1.1\r\nHost: localhost\r\n";
  const auto one = send_raw(to.node.port, start + "X: " + std::string(1 << 20, 'x') + "\r\n\r\n");
  CHECK(one.status == 431);
  CHECK(one.json().at("error").get<std::string>().find("longer than") != std::string::npos);
  std::string many = start;
  while (many.size() < (1 << 20))
    many += "X-" + std::to_string(many.size()) + ": 1\r\n";
  CHECK(send_raw(to.node.port, many + "\r\n").status == 431);
  // As long as one may be.
  const auto room = paxtor::http::max_head_bytes - start.size() - 7;
  CHECK(send_raw(to.node.port, start + "X: " + std::string(room, 'x') + "\r\n\r\n").status == 200);
}

TEST_CASE("http, hostile: clients that do not read hold no thread") {
  target to;
  const auto before = threads();
  lines deaf;
  for (std::size_t i = 0; i < 2 * paxtor::http::max_answers; ++i) {
    deaf.push_back(std::make_unique<line>(to.node.port, 2048));
    (void)deaf.back()->say("GET /assets/d3.js HTTP/1.1\r\nHost: localhost\r\n\r\n");
  }
  for (const auto& client : deaf)
    REQUIRE(client->hear("\r\n") == "HTTP/1.1 200 OK\r\n");
  CHECK(threads() <= before + 1);
  CHECK(get(to.node.port, "/livez").status == 200);
  CHECK(eventually([&] { return get(to.node.port, "/api/v1/cluster").status == 200; }));
}

TEST_CASE("http, hostile: bytes of any kind") {
  target to;
  paxtor::generator random{7};
  for (int i = 0; i < 300; ++i) {
    std::string bytes;
    for (auto n = random.between(1, 400); n > 0; --n)
      bytes += static_cast<char>(random.next());
    // What looks like a request gets further.
    if (i % 2 == 0)
      bytes = "GET /api/v1/why/" + bytes + " HTTP/1.1\r\nHost: localhost\r\n\r\n";
    const line one{to.node.port};
    (void)one.say(bytes);
  }
  for (int i = 0; i < 200; ++i) {
    std::string path;
    for (auto n = random.between(1, 40); n > 0; --n)
      path += percent_encoded(std::string(1, static_cast<char>(random.next())));
    const auto told = get(to.node.port, "/api/v1/why/" + path);
    INFO(path);
    CHECK((told.status == 200 || told.status == 400));
    CHECK(told.json().is_object());
  }
}

} // namespace http_hostile_test
