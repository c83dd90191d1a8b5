// Long messages to a singleton on another node: they delay no lease, and there is a bound.

#include <string>

#include "test/actors/nodes.hpp"
#include "test/support/processes/own_loopback.hpp"

namespace long_message_test {

using namespace test;

namespace {

constexpr std::size_t mib = std::size_t{1} << 20;

caf::behavior taker(caf::event_based_actor*) {
  return {[](const std::string& what) { return static_cast<std::uint64_t>(what.size()); }};
}

const auto added = [] {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type(cfg, "taker", taker); });
  return true;
}();

/// A singleton on node h, and a handle of node x.
struct two_nodes {
  explicit two_nodes(std::chrono::milliseconds ttl) : cluster(1, ttl) {
    REQUIRE(added);
    auto h = cluster.client_options("h");
    h.labels = {"place=here"};
    cluster.add(h);
  }

  nodes cluster;
  node& x = cluster.add("x");
  caf::actor handle = x.api.name("mouth", "taker", {}, {.labels = {{"place", "here"}}});
  caf::scoped_actor self{*x.sys};

  outcome<std::uint64_t> send(std::size_t size) {
    return wait<std::uint64_t>(self->request(handle, patience, std::string(size, 'x')));
  }
};

} // namespace

TEST_CASE("long messages: one that is too long is refused, and all others arrive") {
  two_nodes both{8000ms};
  for (const auto size : {std::size_t{0}, mib, 4 * mib})
    CHECK(both.send(size).value == size);
// With ThreadSanitizer, 64 MiB can occupy the I/O thread for so long that it counts as blocked.
#ifndef __SANITIZE_THREAD__
  CHECK(both.send(63 * mib).value == 63 * mib);
  const auto refused = both.send(65 * mib);
  CHECK(refused.code == paxtor::errc::invalid);
  CHECK(to_string(refused.error).find("it has 65 MiB, but the limit is 64") != std::string::npos);
#endif
  CHECK(both.send(1).ok());
}

TEST_CASE("long messages: over a slow link one takes four leases, and none is in danger") {
  const paxtor::test::own_loopback net;
  if (!net.made) {
    MESSAGE("skipped: a network namespace needs root and ip");
    return;
  }
  two_nodes both{1000ms};
  REQUIRE(both.send(1).ok());
  owner holder{both.x, "gold"};
  REQUIRE(holder.result().ok());
  REQUIRE(paxtor::test::own_loopback::slow_down("20mbit"));
  const auto start = std::chrono::steady_clock::now();
  CHECK(both.send(10 * mib).value == 10 * mib);
  CHECK(std::chrono::steady_clock::now() - start > 4s);
  CHECK(!holder.ended());
  CHECK(both.x.api.status().lease.left_least > 250ms);
}

} // namespace long_message_test
