#pragma once

/// \file
/// R22: a registry with obedient hosts, and a leader's balancer that looks at it.

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "libpaxtor/session/voter/balancer.hpp"
#include "test/unit/cluster_world.hpp"

namespace paxtor::registry::test::balance {

using namespace std::chrono_literals;

using loads = std::map<std::string, int>;
using paxtor::session::balancer;

inline constexpr auto calm = 10s;

struct host_setup {
  std::uint64_t capacity = 0;
  std::map<std::string, std::string> labels{};
  std::uint64_t schema = 1;
  /// "task" is a plain type, and "job" a durable one.
  std::vector<std::string> types{"job", "task"};
};

inline host_setup built_as(const std::string& build) {
  return {.labels = {{build_label, build}}};
}

inline singleton_spec task() {
  auto spec = job();
  spec.type = "task";
  return spec;
}

struct fleet : cluster_world {
  balancer leader{calm};
  time_point now{};
  int steps = 0;
  /// How often the leader has proposed to move each key.
  std::map<term, int> moved;
  /// The hosts that no probe reaches.
  std::set<std::string> unreachable;

  fleet() : cluster_world(0) {}
  explicit fleet(std::uint64_t level) : cluster_world(0, false, level) {}

  void add(const std::string& name, host_setup setup = {}) {
    setup.types.push_back(schema_tag("job", setup.schema));
    setup.labels.emplace(version_label, "0.9.0");
    setup.labels.emplace(needs_probe_label, "yes");
    nodes[name] = node_id{next_node++};
    hosts[name] =
      ask(open_session{
            nodes[name], 1, name, {}, setup.types, setup.labels, setup.capacity, sha256(secret())})
        .opened;
  }

  void start(const std::string& prefix, int count, const singleton_spec& spec = job()) {
    for (int i = 0; i < count; ++i)
      use(prefix + std::to_string(i), spec);
    settle();
  }

  /// h1 has all jobs, and h2 has just joined.
  void scale_out(int jobs) {
    add("h1");
    start("k", jobs);
    add("h2");
  }

  [[nodiscard]] loads spread(const std::string& prefix = {}) const {
    loads result;
    for (const auto& name : query(query_names{.limit = max_listed}).names)
      if (name.name.starts_with('"' + prefix))
        ++result[name.node];
    return result;
  }

  /// As `paxtor rebalance`, by default with `--force`. Returns the number of moves.
  std::uint64_t rebalance_all(bool spares_plain = false) {
    std::uint64_t moves = 0;
    rebalance_report step;
    while (!step.pass_complete) {
      step = answered<rebalance_report>(rebalance{from(caller), 10, step.next, spares_plain});
      moves += step.begun;
      settle();
    }
    return moves;
  }

  std::optional<balance_step> tick() {
    auto step = leader.tick(now += balancer::step_every, reg);
    for (const auto& probe : leader.take_probes()) {
      const auto& name = reg.balance().hosts.find(probe.session)->name;
      leader.on_probed(now, {probe.session, unreachable.contains(name) ? "no route" : ""});
    }
    return step;
  }

  balance_step next_plan() {
    for (const auto end = now + 2 * calm; now < end;)
      if (const auto step = tick())
        return *step;
    FAIL("the leader plans nothing");
    return {};
  }

  void lead(duration time, bool hosts_obey = true) {
    for (const auto end = now + time; now < end;) {
      if (const auto step = tick()) {
        ++steps;
        for (const auto& move : step->moves)
          ++moved[move.name];
        apply(*step);
        check_image();
        if (hosts_obey)
          settle();
      }
    }
  }

  [[nodiscard]] bool has_moved_twice() const {
    return std::ranges::any_of(moved, [](const auto& one) { return one.second > 1; });
  }

  [[nodiscard]] bool warns(const std::string& text) const {
    return leader.warning().find(text) != std::string::npos;
  }

  [[nodiscard]] bool warns_of_host(const std::string& text) const {
    return std::ranges::any_of(leader.host_warnings(), [&](const std::string& warning) {
      return warning.find(text) != std::string::npos;
    });
  }

  [[nodiscard]] bool says(const std::string& text) const {
    return leader.status(reg).find(text) != std::string::npos;
  }
};

} // namespace paxtor::registry::test::balance
