// L5: what follows when a node meets another cluster of the same name.

#include <chrono>
#include <cstddef>
#include <string>

#include <doctest/doctest.h>

#include "libpaxtor/session/join/rival_watch.hpp"
#include "test/unit/hello_help.hpp"

namespace rival_watch_test {

using namespace std::chrono_literals;
using namespace paxtor;
using namespace paxtor::session;
using namespace paxtor::session::hello_test;
using contact = rival_watch::contact;

namespace {

constexpr cluster_id older{7};
constexpr cluster_id younger{8};
constexpr time_point now{100s};

/// The ruling of `self` after these voters of the older cluster a, b, c have called it.
rival_watch::ruling called_by(const std::string& callers, const hello_frame& self, bool founder) {
  rival_watch watch;
  for (const char name : callers)
    watch.heard(now, self, hello_from(older, name, "abc"), contact::called);
  return watch.decide(now, self, founder);
}

} // namespace

TEST_CASE("rival watch: a founder stops when a majority of the older cluster calls") {
  const auto self = hello_from(younger, 'a', "a");
  const auto one = called_by("bbd", self, true);
  CHECK(one.superseded.empty());
  REQUIRE(one.warnings.size() == 1);
  CHECK(mentions(one.warnings[0], "another cluster of the same name (id 7"));
  const auto two = called_by("bc", self, true);
  CHECK(mentions(two.superseded, "--voters a=a:4800,b=b:4800,c=c:4800"));
  CHECK(mentions(two.superseded, "force-new-cluster"));
  CHECK(two.replaced.empty());
}

TEST_CASE("rival watch: a cluster that may be the wanted one only warns") {
  auto self = hello_from(younger, 'a', "a");
  bool founder = true;
  SUBCASE("it was forced or restored") {
    founder = false;
  }
  SUBCASE("it has added a voter") {
    self = hello_from(younger, 'a', "ad");
  }
  SUBCASE("it has the same names at other addresses") {
    self = hello_from(younger, 'a', "abc");
    self.voters.voters.members[1].address = "elsewhere:4800";
  }
  const auto ruling = called_by("bc", self, founder);
  CHECK(ruling.superseded.empty());
  CHECK(ruling.replaced.empty());
  CHECK(ruling.warnings.size() == 1);
}

TEST_CASE("L5: a voter stops when the successor of its cluster answers for one of its voters") {
  auto self = hello_from(older, 'b', "abc");
  auto successor = hello_from(younger, 'a', "ab");
  successor.predecessor = older;
  auto how = contact::answered;
  bool stops = false;
  SUBCASE("it was forced or restored from this cluster") {
    stops = true;
  }
  SUBCASE("but not from another cluster") {
    successor.predecessor = cluster_id{6};
  }
  SUBCASE("nor if a restored copy only calls") {
    how = contact::called;
  }
  SUBCASE("nor if the copy is of a voter that was removed") {
    self = hello_from(older, 'b', "bcd");
  }
  SUBCASE("nor on a client node") {
    self.voter = {};
  }
  rival_watch watch;
  watch.heard(now, self, successor, how);
  CHECK(mentions(watch.decide(now, self, false).superseded, "--standby") == stops);
}

TEST_CASE("rival watch: calls that were meant for another node say nothing") {
  const auto self = hello_from(younger, 'x', "x");
  CHECK(called_by("bc", self, true).warnings.empty());
  const auto founder = hello_from(younger, 'a', "a");
  auto caller = hello_from(older, 'b', "abc");
  SUBCASE("a client node") {
    caller.voter = {};
  }
  SUBCASE("a cluster of another name") {
    caller.cluster_name = "bank";
  }
  rival_watch watch;
  watch.heard(now, founder, caller, contact::called);
  CHECK(watch.decide(now, founder, true).warnings.empty());
}

TEST_CASE("rival watch: a cluster is replaced when the rest of its voters are no majority") {
  auto self = hello_from(older, 'x', "abc");
  std::string advice = "--standby";
  SUBCASE("on a standby") {}
  SUBCASE("on a client node") {
    self.voter = {};
    advice = "Restart this node";
  }
  rival_watch watch;
  watch.heard(now, self, hello_from(younger, 'a', "abc"), contact::answered);
  const auto one = watch.decide(now, self, false);
  CHECK(one.replaced.empty());
  REQUIRE(one.warnings.size() == 1);
  CHECK(mentions(one.warnings[0], "voter 'a' now belongs to another cluster"));
  watch.heard(now, self, hello_from(younger, 'b', "abc"), contact::answered);
  const auto two = watch.decide(now, self, false);
  CHECK(mentions(two.replaced, "has been replaced: voters 'a', 'b'"));
  CHECK(mentions(two.replaced, advice));
  // The operator has started b with the right directory after all.
  watch.linked("b");
  CHECK(watch.decide(now, self, false).replaced.empty());
}

TEST_CASE("rival watch: old and surplus sightings are dropped") {
  const auto self = hello_from(younger, 'a', "a");
  rival_watch watch;
  for (std::size_t i = 0; i < 2 * rival_watch::max_sightings; ++i) {
    auto caller = hello_from(cluster_id{100 + i}, 'b', "abc");
    caller.node_name = std::to_string(i);
    watch.heard(now, self, caller, contact::called);
  }
  const auto last = now + rival_watch::forget_after;
  CHECK(watch.decide(last, self, true).warnings.size() == rival_watch::max_sightings);
  CHECK(watch.decide(last + 1us, self, true).warnings.empty());
}

} // namespace rival_watch_test
