// R17, R19: the way of a message, and the references between nodes.

#include "libpaxtor/session/wire/route_table.hpp"

#include <deque>
#include <functional>

#include <doctest/doctest.h>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/wire/idle_sweep.hpp"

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

TEST_CASE_FIXTURE(two_peers, "routes: an earlier release hears of an end only if it has asked") {
  routes.on_offer(first, {remote, by_relay, 1});
  routes.on_sent(second, remote, 0);
  CHECK(routes.on_monitor({second, node_key{9}}, remote));
  CHECK_FALSE(routes.on_monitor({first, first}, remote));
  routes.on_down(first, remote, false);
  const auto downs = routes.take_output().downs;
  REQUIRE(downs.size() == 1);
  CHECK(downs[0].first.observer == node_key{9});
}

TEST_CASE_FIXTURE(two_peers, "routes: a new copy of a handle keeps an earlier release's monitor") {
  REQUIRE(routes.on_monitor({first, first}, local));
  routes.on_sent(first, local, 0);
  routes.on_down(here, local, false);
  CHECK(routes.take_output().downs.size() == 1);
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

TEST_CASE_FIXTURE(two_peers, "R19: a lost wire frees what the nodes behind it have held") {
  REQUIRE(routes.on_monitor({first, node_key{9}}, local));
  routes.on_link_down(first);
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

/// Node 0 owns one actor. The nodes pass its handle around, and each wire delays at random.
class small_cluster {
public:
  static constexpr std::uint64_t size = 5;

  explicit small_cluster(std::uint64_t seed) : random_(seed) {
    for (std::uint64_t node = 0; node < size; ++node)
      tables_.emplace_back(node_key{node});
    for (std::uint64_t node = 1; node < size; ++node)
      link(node, random_.below(node));
  }

  void step(bool passes) {
    const auto from = random_.below(size);
    const auto to = random_.below(size);
    const auto wire = wires_.find({from, to});
    if (random_.chance(20)) {
      sweep(from);
    } else if (wire == wires_.end()) {
      if (passes && from != to && random_.chance(3))
        link(from, to);
    } else if (passes && random_.chance(40)) {
      pass(from, to);
    } else if (!wire->second.empty()) {
      wire->second.front()(tables_[to]);
      wire->second.pop_front();
      send_monitors(to);
    }
  }

  /// Each proxy leads to the owner without a ring, and the owner keeps the actor for it.
  [[nodiscard]] bool is_sound() const {
    for (std::uint64_t node = 1; node < size; ++node) {
      if (!tables_[node].cost_of(actor))
        continue;
      std::optional<node_key> at = node_key{node};
      for (std::uint64_t hops = 0; hops < size && at && at != actor.node; ++hops)
        at = tables_[at->front()].way_to(actor, true);
      if (at != actor.node || !tables_[0].is_held(actor))
        return false;
    }
    return true;
  }

  [[nodiscard]] bool is_empty() const { return std::ranges::all_of(tables_, &route_table::empty); }

private:
  static constexpr actor_key actor{{0}, 1};

  void link(std::uint64_t one, std::uint64_t other) {
    for (const auto& [from, to] : {std::pair{one, other}, std::pair{other, one}}) {
      wires_[{from, to}];
      tables_[from].on_link_up({to});
      send_monitors(from);
    }
  }

  void pass(std::uint64_t from, std::uint64_t to) {
    if (const auto cost = tables_[from].on_sent({to}, actor, ++serial_))
      wires_.at({from, to})
        .emplace_back([from, offer = route_offer{actor, *cost, serial_}](route_table& peer) {
          peer.on_offer({from}, offer);
        });
  }

  void send_monitors(std::uint64_t from) {
    for (const auto& asked : tables_[from].take_output().monitors)
      wires_.at({from, asked.first[0]}).emplace_back([from](route_table& peer) {
        CHECK(peer.on_monitor({{from}, {from}}, actor));
      });
  }

  void sweep(std::uint64_t from) {
    if (!tables_[from].is_held(actor) && random_.chance(50))
      tables_[from].on_unused(actor);
    for (const auto& [way, serials] : tables_[from].take_releases())
      for (const auto& released : serials)
        wires_.at({from, way[0]}).emplace_back([from, released](route_table& peer) {
          peer.on_release({from}, released.first, released.second);
        });
  }

  paxtor::generator random_;
  std::vector<route_table> tables_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::deque<std::function<void(route_table&)>>>
    wires_;
  std::uint64_t serial_ = 0;
};

TEST_CASE("R19: in any order of offers and releases, an actor is kept exactly while it is held") {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    CAPTURE(seed);
    small_cluster cluster{seed};
    for (int step = 0; step < 500; ++step) {
      cluster.step(true);
      REQUIRE(cluster.is_sound());
    }
    for (int step = 0; step < 20'000 && !cluster.is_empty(); ++step)
      cluster.step(false);
    REQUIRE(cluster.is_empty());
  }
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

} // namespace route_table_test
