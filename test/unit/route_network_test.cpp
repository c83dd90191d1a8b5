// R19: route tables on wires that each delay, stall and end by themselves.

#include <algorithm>
#include <deque>
#include <functional>

#include <doctest/doctest.h>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/session/wire/route_table.hpp"

namespace route_network_test {

using namespace paxtor::session;
using number = std::uint64_t;

/// Node 0 spawns actors, and keeps no handle. The others pass handles on, use and drop them.
class network {
public:
  network(number seed, bool wires_end) : random_(seed), wires_end_(wires_end) {
    for (number node = 0; node < size; ++node)
      tables_.emplace_back(node_key{node});
    for (number node = 1; node < size; ++node)
      connect(node, random_.below(node));
  }

  void step() {
    const auto from = random_.below(size);
    const auto to = (from + 1 + random_.below(size - 1)) % size;
    auto& wire = wires_[{from, to}];
    const auto draw = random_.below(100);
    if (draw < 20) {
      sweep(from);
    } else if (!wire.is_up) {
      if (wires_[{to, from}].is_up)
        disconnect(to, from);
      else if (draw < 28)
        connect(from, to);
    } else if (draw < 24) {
      wire.is_stalled = random_.chance(30);
    } else if (draw < 25 && wires_end_) {
      disconnect(from, to);
    } else if (draw < 50) {
      use_handle(from, to);
    } else if (!wire.is_stalled) {
      deliver(from, to, random_.between(1, 8));
    }
  }

  /// The wires become quick, and then the peers of the lost ones count as gone.
  void calm_down() {
    for (int round = 0; round < 60; ++round)
      for (number from = 0; from < size; ++from)
        for (number to = 0; to < size; ++to) {
          if (!wires_[{to, from}].is_up)
            disconnect(from, to);
          deliver(from, to, ~number{0});
          if (round == 30)
            tables_[from].on_peer_gone({to});
          sweep(from);
        }
  }

  [[nodiscard]] bool is_empty() const { return std::ranges::all_of(tables_, &route_table::empty); }
  [[nodiscard]] number sent() const { return sent_; }
  [[nodiscard]] number arrived() const { return arrived_; }

private:
  static constexpr number size = 5;

  /// One direction.
  struct half_wire {
    /// As its sender sees it.
    bool is_up = false;
    bool is_stalled = false;
    std::deque<std::function<void()>> frames;
  };

  void connect(number first, number second) {
    wires_[{first, second}].is_up = wires_[{second, first}].is_up = true;
    tables_[first].on_link_up({second});
    tables_[second].on_link_up({first});
    carry_out(first);
    carry_out(second);
  }

  /// The peer notices it later.
  void disconnect(number node, number peer) {
    wires_[{node, peer}].is_up = false;
    wires_[{peer, node}].frames.clear();
    tables_[node].on_link_down({peer});
    carry_out(node);
  }

  void post(number from, number to, std::function<void()> frame) {
    if (wires_[{from, to}].is_up && wires_[{to, from}].is_up)
      wires_[{from, to}].frames.push_back(std::move(frame));
  }

  void deliver(number from, number to, number count) {
    for (auto& frames = wires_[{from, to}].frames; count > 0 && !frames.empty(); --count) {
      frames.front()();
      frames.pop_front();
      carry_out(to);
    }
  }

  void use_handle(number from, number to) {
    if (from == 0 && random_.chance(30))
      return pass(from, to, {{0}, ++spawned_});
    const actor_key actor{{0}, spawned_ - random_.below(3)};
    if (!tables_[from].cost_of(actor))
      return;
    if (from == 0 || random_.chance(60))
      return pass(from, to, actor);
    ++sent_;
    forward(from, actor, 0);
  }

  void pass(number from, number to, const actor_key& actor) {
    const auto cost = tables_[from].on_sent({to}, actor, ++serial_);
    post(from, to, [this, from, to, offer = route_offer{actor, cost.value(), serial_}] {
      if (freed_.contains(offer.actor))
        FAIL("an actor was freed while its handle was under way");
      tables_[to].on_offer({from}, offer);
    });
  }

  void forward(number node, const actor_key& actor, number hops) {
    if (freed_.contains(actor))
      FAIL("an actor was freed while a message to it was under way");
    if (hops >= size && !wires_end_)
      FAIL("the ways form a ring");
    if (node == 0)
      ++arrived_;
    else if (const auto way = tables_[node].way_to(actor, true))
      post(node, way->front(),
           [this, way, actor, hops] { forward(way->front(), actor, hops + 1); });
  }

  void sweep(number node) {
    auto& table = tables_[node];
    table.probe();
    if (node != 0 && !table.empty() && random_.chance(50))
      for (actor_key actor{{0}, 1}; actor.id <= spawned_; ++actor.id)
        if (!table.is_held(actor))
          table.on_unused(actor);
    carry_out(node);
    for (const auto& [way, serials] : table.take_releases())
      for (const auto& released : serials)
        post(node, way[0], [this, node, to = way[0], released] {
          tables_[to].on_release({node}, released.first, released.second);
        });
  }

  void carry_out(number node) {
    const auto output = tables_[node].take_output();
    for (const auto& claim : output.monitors)
      post(node, 0, [this, node, claim] { CHECK(tables_[0].on_monitor({node}, claim.second)); });
    for (const auto& down : output.downs)
      post(node, down.first[0],
           [this, node, down] { tables_[down.first[0]].on_down({node}, down.second, true); });
    for (const auto& probe : output.probes)
      post(node, probe.first[0], [this, node, probe] {
        post(probe.first[0], node,
             [this, node, probe] { tables_[node].on_confirmed(probe.first, probe.second); });
      });
    if (node == 0)
      freed_.insert(output.forgotten.begin(), output.forgotten.end());
  }

  paxtor::generator random_;
  bool wires_end_;
  std::vector<route_table> tables_;
  std::map<std::pair<number, number>, half_wire> wires_;
  std::set<actor_key> freed_;
  number spawned_ = 0;
  number serial_ = 0;
  number sent_ = 0;
  number arrived_ = 0;
};

void run_seeds(bool wires_end) {
  number arrived = 0;
  for (number seed = 1; seed <= 100; ++seed) {
    CAPTURE(seed);
    network nodes{seed, wires_end};
    for (int step = 0; step < 2000; ++step)
      nodes.step();
    nodes.calm_down();
    REQUIRE(nodes.is_empty());
    REQUIRE((wires_end || nodes.arrived() == nodes.sent()));
    arrived += nodes.arrived();
  }
  CHECK(arrived > 500);
}

TEST_CASE("R19: on wires that stall no actor is freed too early and all are freed at last") {
  run_seeds(false);
}

TEST_CASE("R19: on wires that end no actor is freed too early and all are freed at last") {
  run_seeds(true);
}

} // namespace route_network_test
