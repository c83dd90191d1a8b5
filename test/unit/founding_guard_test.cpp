// L5: a node with an empty store founds no cluster while an older one counts on it.

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/session/join/founding_guard.hpp"
#include "test/unit/hello_help.hpp"

namespace founding_guard_test {

using namespace std::chrono_literals;
using namespace paxtor;
using namespace paxtor::session;
using namespace paxtor::session::hello_test;

namespace {

constexpr cluster_id older{7};
constexpr time_point start{100s};
constexpr time_point after_wait = start + founding_guard::usual_wait;

/// Node a with an empty store, whose --voters list has the letters of `list`.
struct blank_node {
  explicit blank_node(const std::string& list, duration wait = founding_guard::usual_wait,
                      bool replaces_damaged = false)
      : guard(blank_hello(list), wait, replaces_damaged) {
    for (const char name : list)
      given.push_back({std::string(1, name), true});
    guard.listening(start);
  }

  static hello_frame blank_hello(const std::string& list) {
    auto hello = hello_from({}, 'a', list);
    hello.listed = std::exchange(hello.voters, {}).voters;
    return hello;
  }

  void link(const hello_frame& hello) {
    guard.heard(hello);
    links.push_back(hello);
  }

  [[nodiscard]] founding_guard::ruling decide(time_point now = after_wait) const {
    std::vector<const hello_frame*> linked;
    linked.reserve(links.size());
    for (const auto& hello : links)
      linked.push_back(&hello);
    return guard.decide(now, given, linked);
  }

  founding_guard guard;
  std::vector<given_voter> given;
  std::vector<hello_frame> links;
};

} // namespace

TEST_CASE("founding guard: the wait begins when the port opens, and first_start skips it") {
  const founding_guard closed{blank_node::blank_hello("a"), founding_guard::usual_wait};
  CHECK_FALSE(closed.decide(start + 1h, {}, {}).may_found);
  const blank_node usual{"a"};
  CHECK_FALSE(usual.decide(after_wait - 1us).may_found);
  CHECK(usual.decide(after_wait).may_found);
  const blank_node first_start{"a", 0s};
  CHECK(first_start.decide(start).may_found);
}

TEST_CASE("founding guard: one caller forbids founding, and a majority takes the node back") {
  for (const duration wait : {duration{0}, duration{founding_guard::usual_wait}}) {
    blank_node node{"a", wait};
    node.link(hello_from(older, 'b', "abc"));
    const auto one = node.decide();
    CHECK_FALSE(one.may_found);
    CHECK_FALSE(one.rejoin.valid());
    CHECK(mentions(one.why, "--voters a=a:4800,b=b:4800,c=c:4800"));
    CHECK(mentions(one.why, "force-new-cluster"));
    // A standby is no part of a majority.
    node.link(hello_from(older, 'd', "abc"));
    CHECK_FALSE(node.decide().rejoin.valid());
    node.link(hello_from(older, 'c', "abc"));
    CHECK(node.decide(start).rejoin == older);
    CHECK_FALSE(node.decide().may_found);
  }
}

TEST_CASE("founding guard: a caller that has gone still forbids founding") {
  blank_node node{"a"};
  auto caller = hello_from(older, 'b', "abc");
  SUBCASE("a running voter") {}
  SUBCASE("a restarted voter that knows only its store") {
    caller.stored = std::exchange(caller.voters, {});
  }
  node.link(caller);
  node.links.clear();
  CHECK_FALSE(node.decide(start + 1h).may_found);
}

TEST_CASE("founding guard: voters that all restart without data found a new cluster") {
  blank_node node{"abc"};
  node.link(hello_from(older, 'b', "abc"));
  node.links.clear();
  node.link(hello_from(older, 'd', "abc")); // a standby that is left
  CHECK(node.decide().may_found);
}

TEST_CASE("founding guard: callers that do not count on this node change nothing") {
  blank_node node{"a"};
  auto client = hello_from(older, 'x', "abc");
  client.voter = {};
  node.link(client);
  node.link(hello_from(cluster_id{8}, 'b', "bc"));
  node.link(hello_from(cluster_id{8}, 'c', "bc"));
  CHECK(node.decide().may_found);
}

TEST_CASE("founding guard: the list comes before the callers") {
  blank_node node{"ad"};
  node.link(hello_from(older, 'b', "abc"));
  node.link(hello_from(older, 'c', "abc"));
  REQUIRE(node.decide().rejoin == older);
  SUBCASE("a listed voter has not answered yet") {
    node.given[1].asked = false;
  }
  SUBCASE("a listed voter is in another cluster") {
    node.given[1].cluster = cluster_id{8};
  }
  CHECK_FALSE(node.decide().rejoin.valid());
  CHECK_FALSE(node.decide().may_found);
}

TEST_CASE("founding guard: callers with the names of other listed nodes only forbid founding") {
  blank_node node{"abc"};
  node.given[1].node = node_id{1};
  node.given[2].node = node_id{2};
  node.link(hello_from(older, 'b', "abc"));
  node.link(hello_from(older, 'c', "abc"));
  const auto ruling = node.decide();
  CHECK_FALSE(ruling.rejoin.valid());
  CHECK_FALSE(ruling.may_found);
  CHECK(mentions(ruling.why, "'b' at b:4800"));
}

TEST_CASE("L5: a node that has set a damaged store aside never founds a cluster") {
  CHECK(blank_node{"abc", 0s}.guard.may_found_at_once());
  for (const duration wait : {duration{0}, duration{founding_guard::usual_wait}}) {
    const blank_node node{"abc", wait, true};
    CHECK_FALSE(node.guard.may_found_at_once());
    CHECK_FALSE(node.decide(after_wait + 24h).may_found);
    CHECK(node.decide().why.find("has set its damaged store aside") != std::string::npos);
  }
}

} // namespace founding_guard_test
