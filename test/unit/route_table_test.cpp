// R17, R19: the way of a message, and the references between nodes.

#include "libpaxtor/session/wire/route_table.hpp"

#include <doctest/doctest.h>

#include "libpaxtor/session/wire/idle_sweep.hpp"
#include "libpaxtor/session/wire/wire_rules.hpp"
#include "libpaxtor/session/wire/wire_waits.hpp"

namespace route_table_test {

using namespace paxtor::session;

constexpr node_key here{1};
constexpr node_key first{2};
constexpr node_key second{3};
constexpr node_key owner{4};
constexpr actor_key remote{owner, 7};
constexpr actor_key local{here, 8};
constexpr route_cost by_relay{false, 1};
constexpr route_cost by_port{true, 0};
constexpr route_cost by_gateway{true, 1};
constexpr route_cost unmeasured{false, route_cost::unknown_hops};

struct two_peers {
  two_peers() {
    routes.on_link_up(first);
    routes.on_link_up(second);
  }

  route_table routes{here};
};

TEST_CASE_FIXTURE(two_peers, "R17: a handle that has come by wires never takes the program's way") {
  routes.on_offer(here, {remote, by_port, 1, true});
  CHECK(routes.way_to(remote, false) == here);
  CHECK_FALSE(routes.way_to(remote, true));
  routes.on_offer(first, {remote, by_relay, 1, true});
  CHECK(routes.way_to(remote, false) == first);
  routes.on_offer(here, {remote, by_port, 2, true});
  CHECK(routes.way_to(remote, false) == first);
  routes.on_link_down(first);
  CHECK_FALSE(routes.way_to(remote, false));
}

TEST_CASE_FIXTURE(two_peers, "routes: a client is reached by its last gateway, and then by any") {
  routes.on_offer(first, {remote, by_gateway, 1, true});
  routes.on_offer(second, {remote, by_gateway, 1, false});
  CHECK(routes.way_to(remote, false) == first);
  routes.on_offer(second, {remote, by_gateway, 2, true});
  CHECK(routes.way_to(remote, false) == second);
  routes.on_down(second, remote, true);
  CHECK(routes.way_to(remote, false) == first);
  CHECK(routes.take_output().forgotten.empty());
  routes.on_link_down(first);
  CHECK(routes.take_output().forgotten.size() == 1);
  CHECK(routes.empty());
}

TEST_CASE_FIXTURE(two_peers, "routes: a direct wire replaces a relay, and outlives it") {
  routes.on_offer(first, {remote, by_relay, 1});
  CHECK(routes.is_relayed(remote));
  CHECK(routes.way_to_node(owner) == first);
  CHECK(routes.on_link_up(owner).contains(first));
  CHECK(routes.take_output().monitors.at(0).first == owner);
  routes.on_link_down(first);
  CHECK(routes.way_to(remote, true) == owner);
  CHECK(routes.take_output().forgotten.empty());
}

TEST_CASE_FIXTURE(two_peers, "routes: each holder hears of an end once, and the way is no holder") {
  routes.on_offer(first, {remote, by_relay, 1});
  routes.on_sent(second, remote, 1);
  CHECK(routes.on_monitor(second, remote));
  CHECK_FALSE(routes.on_monitor(first, remote));
  routes.on_down(first, remote, false);
  CHECK(routes.take_output().downs == std::vector{std::pair{second, remote}});
}

TEST_CASE_FIXTURE(two_peers, "R19: a claim keeps the serial of the last offer") {
  routes.on_sent(first, local, 2);
  REQUIRE(routes.on_monitor(first, local));
  routes.on_release(first, local, 1);
  CHECK(routes.is_held(local));
}

TEST_CASE_FIXTURE(two_peers, "routes: a way of unknown length is offered on as unknown") {
  routes.on_offer(first, {remote, unmeasured, 0});
  CHECK(routes.on_sent(second, remote, 1) == unmeasured);
}

TEST_CASE_FIXTURE(two_peers, "routes: a way of unknown length never replaces another") {
  routes.on_offer(first, {remote, by_gateway, 1});
  routes.on_offer(second, {remote, unmeasured, 0});
  CHECK(routes.way_to(remote, false) == first);
}

TEST_CASE_FIXTURE(two_peers, "routes: a node is reached by wires, even if a gateway is nearer") {
  routes.on_offer(first, {{owner, 1}, by_gateway, 1});
  routes.on_offer(second, {{owner, 2}, {false, 3}, 1});
  CHECK(routes.way_to_node(owner) == second);
}

TEST_CASE_FIXTURE(two_peers, "routes: a direct wire replaces a gateway, and does not wait for it") {
  routes.on_offer(first, {remote, by_gateway, 1});
  CHECK(routes.on_link_up(owner).empty());
  routes.on_confirmed(owner, routes.probe().at(owner));
  CHECK(routes.take_releases() == route_table::releases{{first, {{remote, 1}}}});
}

TEST_CASE_FIXTURE(two_peers, "routes: with a direct wire, only the actor's node reports its end") {
  routes.on_offer(first, {remote, by_relay, 1});
  routes.on_link_up(owner);
  routes.on_down(first, remote, false);
  CHECK(routes.take_output().forgotten.empty());
  routes.on_down(owner, remote, false);
  CHECK(routes.take_output().forgotten.size() == 1);
}

TEST_CASE_FIXTURE(two_peers, "R19: a release that crosses a new copy of the handle frees nothing") {
  routes.on_sent(first, local, 1);
  routes.on_sent(first, local, 2);
  routes.on_release(first, local, 1);
  CHECK(routes.is_held(local));
  routes.on_release(first, local, 2);
  CHECK(routes.empty());
}

TEST_CASE_FIXTURE(two_peers, "R19: a peer that is gone frees what it has claimed") {
  REQUIRE(routes.on_monitor(first, local));
  routes.on_link_down(first);
  CHECK(routes.is_held(local));
  CHECK(routes.on_peer_gone(first) == std::vector{local.id});
  CHECK(routes.empty());
}

TEST_CASE_FIXTURE(two_peers, "R19: a lost wire drops the releases that wait for it") {
  routes.on_offer(first, {remote, by_relay, 1});
  routes.on_unused(remote);
  routes.on_link_down(first);
  CHECK(routes.take_releases().empty());
}

TEST_CASE_FIXTURE(two_peers, "R19: a way in use is not released when its next offer is no better") {
  routes.on_offer(first, {remote, unmeasured, 1});
  routes.on_offer(first, {remote, unmeasured, 2});
  CHECK(routes.take_releases().empty());
  routes.on_unused(remote);
  CHECK(routes.take_releases() == route_table::releases{{first, {{remote, 2}}}});
}

TEST_CASE_FIXTURE(two_peers, "R19: a handle that comes back takes over its unsent release") {
  routes.on_link_up(owner);
  routes.on_offer(owner, {remote, {}, 5});
  routes.on_unused(remote);
  routes.on_offer(first, {remote, by_relay, 1});
  CHECK(routes.take_releases()[owner].empty());
  routes.on_unused(remote);
  CHECK(routes.take_releases()[owner][remote] == 5);
}

TEST_CASE_FIXTURE(two_peers, "R19: a probe confirms only what was sent before it") {
  routes.on_message_sent(first);
  const auto mark = routes.probe().at(first);
  routes.on_message_sent(first);
  routes.on_confirmed(first, mark + 1);
  routes.on_confirmed(first, mark);
  const auto open = routes.probe();
  REQUIRE(open.size() == 1);
  CHECK(routes.take_output().probes == open);
  CHECK(routes.probe() == open);
  CHECK(routes.take_output().probes.empty());
  routes.on_confirmed(first, open.at(first));
  CHECK(routes.probe().empty());
}

TEST_CASE_FIXTURE(two_peers, "R19: the answer to an earlier probe confirms no later claim") {
  routes.on_link_up(owner);
  routes.on_message_sent(owner);
  const auto earlier = routes.probe().at(owner);
  routes.on_offer(first, {remote, by_relay, 1});
  routes.on_unused(remote);
  const auto later = routes.probe().at(owner);
  routes.on_confirmed(owner, earlier);
  CHECK_FALSE(routes.take_releases().contains(first));
  routes.on_confirmed(owner, later);
  CHECK(routes.take_releases().contains(first));
}

TEST_CASE("wires: of two crossed calls, both nodes keep that of the smaller id") {
  const paxtor::node_id low{1};
  const paxtor::node_id high{2};
  CHECK(keeps_wire({.self = low, .peer = high}));
  CHECK_FALSE(keeps_wire({.self = low, .peer = high, .crosses_own_call = true}));
  CHECK_FALSE(keeps_wire({.self = low, .peer = high, .has_other = true}));
  CHECK(keeps_wire({.self = high, .peer = low, .has_other = true, .crosses_own_call = true}));
}

TEST_CASE("wires: a spared wire needs a new link and a sign of life within the peer's ttl") {
  CHECK(judge(spared_wire{.is_linked = true}) == wire_verdict::wait);
  CHECK(judge(spared_wire{.is_linked = true, .is_overdue = true}) == wire_verdict::cut);
  CHECK(judge(spared_wire{.was_heard = true, .is_overdue = true}) == wire_verdict::cut);
  CHECK(judge(spared_wire{true, true, true}) == wire_verdict::keep);
  CHECK(peer_patience(20'000'000) == std::chrono::seconds{20});
  CHECK(peer_patience(0) == std::chrono::seconds{2});
  CHECK(peer_patience(~std::uint64_t{0}) == std::chrono::minutes{10});
}

TEST_CASE("wires: a barrier counts once if it arrives and its relay fails") {
  wire_barriers barriers;
  barriers.on_sent(first, 5);
  barriers.on_sent(second, 6);
  barriers.on_arrived(4); // Of an earlier wire.
  barriers.on_relay_lost(first);
  barriers.on_arrived(5);
  barriers.on_relay_lost(first);
  CHECK(barriers.hold_frames());
  auto failing = barriers;
  failing.on_relay_lost(second);
  CHECK_FALSE(failing.hold_frames());
  barriers.on_arrived(6);
  CHECK_FALSE(barriers.hold_frames());
}

TEST_CASE("wires: a node that leaves needs the answer to its last probe on each wire") {
  last_probes probes{{{first, 5}, {second, 6}}};
  probes.on_wire_lost(owner);
  CHECK_FALSE(probes.has_loss());
  probes.on_wire_lost(first);
  probes.on_confirmed(second, 4);
  CHECK_FALSE(probes.is_over());
  probes.on_confirmed(second, 6);
  CHECK(probes.is_over());
  CHECK(probes.has_loss());
}

TEST_CASE("idle sweep: a key goes when it was idle twice, with no use in between") {
  idle_sweep<int> keys;
  const auto idle = [](int) { return handle_use::idle; };
  keys.add(1);
  CHECK(keys.sweep(idle).empty());
  keys.add(1);
  CHECK(keys.sweep(idle).empty());
  CHECK(keys.sweep(idle).size() == 1);
  CHECK(keys.empty());
}

TEST_CASE("idle sweep: it looks at a bounded share of the old keys, and at each in turn") {
  constexpr auto share = idle_sweep<std::size_t>::old_keys_per_sweep;
  idle_sweep<std::size_t> keys;
  for (std::size_t key = 0; key < 3 * share; ++key)
    keys.add(key);
  CHECK(keys.sweep([](auto) { return handle_use::busy; }).empty());
  std::set<std::size_t> seen;
  for (std::size_t round = 1; round <= 3; ++round) {
    (void)keys.sweep([&](std::size_t key) {
      seen.insert(key);
      return handle_use::busy;
    });
    CHECK(seen.size() == round * share);
  }
}

TEST_CASE("idle sweep: a key that was idle once does not wait for its turn") {
  constexpr auto last = 3 * idle_sweep<std::size_t>::old_keys_per_sweep;
  idle_sweep<std::size_t> keys;
  for (std::size_t key = 0; key <= last; ++key)
    keys.add(key);
  const auto use = [](auto key) { return key == last ? handle_use::idle : handle_use::busy; };
  CHECK(keys.sweep(use).empty());
  CHECK(keys.sweep(use) == std::vector{last});
}

TEST_CASE("R19: an actor is stranded only when no wire holds it any more") {
  const node_key home{1};
  const node_key reset{2};
  const node_key healthy{3};
  route_table routes{home};
  for (const auto& peer : {reset, healthy}) {
    routes.on_link_up(peer);
    REQUIRE(routes.on_sent(peer, {home, 7}, 1));
  }
  routes.on_link_down(reset);
  CHECK(routes.stranded_by(reset).empty());
  routes.on_release(healthy, {home, 7}, 1);
  CHECK(routes.stranded_by(reset) == std::vector<std::uint64_t>{7});
  CHECK(routes.stranded_by(healthy).empty());
}

} // namespace route_table_test
