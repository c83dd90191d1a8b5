// A node in trouble: late calls, refusals that its operator sees, and the delay before it stops.

#include <atomic>
#include <chrono>
#include <deque>
#include <future>
#include <string>
#include <thread>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "actors/http/routes/api.hpp"
#include "test/actors/http/web.hpp"

namespace http_shedding_test {

using namespace test;
using paxtor::json_call;
using clock = std::chrono::steady_clock;

namespace {

std::atomic<bool> is_held = false;
std::atomic<int> holds_begun = 0;

void wait_while_held() {
  ++holds_begun;
  while (is_held)
    std::this_thread::sleep_for(1ms);
}

caf::behavior tally(paxtor::durable<int>* self) {
  wait_while_held();
  return {
    [self](inc_atom, int nap_ms) {
      std::this_thread::sleep_for(nap_ms * 1ms);
      return ++self->edit();
    },
    [](hang_atom) { wait_while_held(); },
  };
}

/// One voter and one host. Both take calls.
struct tallies {
  explicit tallies(std::chrono::milliseconds shutdown_delay = {})
      : cluster({.voters = 1,
                 .nodes = 1,
                 .configure = [=](caf::actor_system_config& config, paxtor::node_options& options) {
                   options.http = "127.0.0.1:0";
                   options.http_calls = options.http_values = true;
                   if (options.name == "v1")
                     return;
                   options.shutdown_delay = shutdown_delay;
                   paxtor::add_durable_type(config, "tally", tally,
                                            {.calls = {{"add", json_call<int(inc_atom, int)>},
                                                       {"hang", json_call<void(hang_atom)>}}});
                 }}) {}
  ~tallies() { is_held = false; }
  tallies(const tallies&) = delete;
  tallies& operator=(const tallies&) = delete;

  void choose_each_node() {
    SUBCASE("on another node") {}
    SUBCASE("on its host") {
      port = host_port;
    }
  }

  void begin(const std::string& call, const std::string& body = {}) {
    REQUIRE(open.emplace_back(port).say(post_bytes("tally/" + call, body)));
  }
  [[nodiscard]] answer post(const std::string& call, const std::string& body) const {
    return send_raw(port, post_bytes("tally/" + call, body, "Connection: close\r\n"));
  }
  /// Waits behind all earlier calls, and returns how many of them have run.
  [[nodiscard]] int count() const {
    return post("a/add?timeout=60s", "0").json().value("reply", 0) - 1;
  }

  /// Blocks the key "a", in its handler or its start.
  void hold() {
    is_held = true;
    const int before = holds_begun;
    begin("a/hang?timeout=60s");
    REQUIRE(eventually([before] { return holds_begun > before; }));
  }
  void let_expire(int calls, const std::string& nap_ms) {
    const auto first = open.size();
    for (int i = 0; i < calls; ++i)
      begin("a/add?timeout=200ms", nap_ms);
    for (auto i = first; i < open.size(); ++i)
      REQUIRE(next_answer(open[i]).status == 504);
  }

  [[nodiscard]] double refusals(const std::string& reason) const {
    return metric_in(get(port, "/metrics").body,
                     "paxtor_http_refused_total{reason=\"" + reason + "\"}");
  }

  const file_limit limit{1024};
  paxtor::testing::test_cluster cluster;
  std::uint16_t port = http_port(cluster.node("v1").cluster());
  std::uint16_t host_port = http_port(cluster.node("n1").cluster());
  std::deque<line> open;
};

} // namespace

TEST_CASE_FIXTURE(tallies, "http shedding: an overloaded key drops late calls without a key") {
  choose_each_node();
  REQUIRE(count() == 0);
  hold();
  let_expire(100, "100");
  is_held = false;
  // It drops them only for callers like them, who would otherwise never be served.
  int further = 0;
  CHECK(eventually([&] { return ++further, post("a/add?timeout=200ms", "0").status == 200; }));
  // It takes 22 of them until the overload is certain.
  CHECK(count() < 50 + further);
}

TEST_CASE_FIXTURE(tallies, "http shedding: late calls run after a stall, and after a slow start") {
  SUBCASE("a stall, on another node") {
    REQUIRE(count() == 0);
  }
  SUBCASE("a stall, on its host") {
    port = host_port;
    REQUIRE(count() == 0);
  }
  SUBCASE("a start") {}
  const int before = cluster.find_host("a") != nullptr ? 1 : 0;
  hold();
  // A handle looks for expired calls when later ones come.
  for (int round = 0; round < 4; ++round)
    let_expire(2, "0");
  is_held = false;
  CHECK(count() == before + 8);
}

TEST_CASE_FIXTURE(tallies, "http shedding: a batch that has its key to itself runs whole") {
  REQUIRE(count() == 0);
  hold();
  let_expire(30, "100");
  is_held = false;
  // This query does not wait in the mailbox.
  CHECK(eventually([&] { return get(port, "/api/v1/state/a").json()["value"] == 31; }));
}

TEST_CASE_FIXTURE(tallies, "http refusals: the metrics count calls and streams by their reason") {
  REQUIRE(count() == 0);
  hold();
  // The share of one key is 108.
  while (open.size() < 111)
    begin("a/add?timeout=60s", "0");
  CHECK(eventually([&] { return refusals("calls") == 3; }));
  const auto stream = [&](const std::string& path) {
    REQUIRE(open.emplace_back(port).say("GET /api/v1/" + path
                                        + " HTTP/1.1\r\nHost: localhost\r\n"
                                          "Accept: text/event-stream\r\n\r\n"));
  };
  for (int i = 0; i < paxtor::http::max_streams + 2; ++i)
    stream("events");
  CHECK(eventually([&] { return refusals("streams") == 2; }));
  is_held = false;
  open.clear();
  for (int i = 0; i < paxtor::http::max_open_feeds + 1; ++i)
    stream("changes?key=b");
  CHECK(eventually([&] { return refusals("streams") == 3; }));
  open.clear();

  // Neither a client's mistake nor a probe is a refusal.
  CHECK(post("a/steal", "").status == 404);
  CHECK(refusals("unavailable") == 0);
  port = host_port;
  cluster.node("n1").cluster().leave();
  CHECK(get(port, "/readyz").status == 503);
  CHECK(post("a/add", "0").status == 503);
  CHECK(refusals("unavailable") == 1);
  CHECK(refusals("calls") == 0);
}

TEST_CASE("http: a node that stops serves for its shutdown_delay, and keeps its grace period") {
  constexpr auto delay = 3s;
  tallies world{delay};
  world.port = world.host_port;
  const auto host = world.cluster.node("n1").cluster();
  const auto began = clock::now();
  std::future<void> left;
  SUBCASE("without a drain") {
    left = std::async(std::launch::async, [&] { host.leave(); });
  }
  SUBCASE("with a drain") {
    left =
      std::async(std::launch::async, [&] { CHECK_FALSE(host.drain_and_leave(delay - 100ms)); });
  }
  REQUIRE(eventually([&] { return get(world.port, "/readyz").status == 503; }));
  // Only a node that still takes calls knows that there is no such call.
  CHECK(eventually([&] { return world.post("a/steal", "").status == 503; }));
  CHECK(clock::now() - began >= delay);
  left.wait();
}

} // namespace http_shedding_test
