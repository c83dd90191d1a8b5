#include "test/sim/balance_trial.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "libpaxtor/registry/singletons/balance_round.hpp"
#include "test/sim/election_trial.hpp"
#include "test/sim/script.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

void balance_trial::run(moment since) {
  constexpr std::uint64_t keys = 40;
  const auto& how = all_.how;
  if (how.shape == delay_shape::long_tail || 4 * how.delay_max > all_.times.heartbeat)
    return;
  election_trial elections{all_, processes_, links_, random_.fork(), since};
  const auto members = log().state().ask(registry::query_members{}).members;
  const auto first = std::ranges::find_if(
    members, [](const node_report& node) { return node.open && node.capacity == 0; });
  if (first == members.end())
    return;
  all_.note(keys, "a scale-out from " + first->node);
  drain_all_but(first->node);
  run_for(1s);
  for (std::uint64_t key = 0; key < keys; ++key)
    if (auto* caller = operators_node())
      caller->node().actors().names().call({{calling_singletons + key}});
  run_for(1s);
  drain_all_but({});
  for (auto changes = random_.below(3); changes > 0; --changes) {
    run_for(draw(random_, 200ms, 700ms));
    elections.deaf_leader();
  }
  await_rest();
  check_share_of(first->node);
}

process* balance_trial::operators_node() const {
  for (const auto& node : processes_)
    if (node->alive() && !node->node().leaving() && node->number() % 2 == 0)
      return node.get();
  return nullptr;
}

void balance_trial::run_for(duration time) {
  for (const auto end = all_.events.now() + time; !all_.judge.closed() && all_.events.now() < end;)
    all_.events.run_next();
}

void balance_trial::drain_all_but(const std::string& host) {
  for (const auto& node : processes_) {
    const auto name = node_name(node->number());
    if (auto* asker = operators_node())
      asker->node().drain(name, !host.empty() && name != host, all_.how.ttl);
  }
}

void balance_trial::await_rest() {
  // Longer than a host waits that has crashed again and again.
  const auto rest = 90 * all_.leases.rebalance_after;
  const auto activity = [this] {
    return log().balance().activity() + log().last_epoch_entry().value;
  };
  const auto give_up = all_.events.now() + 10 * rest;
  for (auto end = all_.events.now() + rest; !all_.judge.closed() && all_.events.now() < end;) {
    const auto before = activity();
    run_for(100ms);
    if (activity() != before)
      end = all_.events.now() + rest;
    if (end > give_up)
      all_.judge.hear(finding{finding_kind::stuck, "balance", "the cluster comes to no rest"});
  }
}

void balance_trial::check_share_of(const std::string& host) {
  const auto& state = log().state();
  const auto members = state.ask(registry::query_members{}).members;
  const auto full = std::ranges::find(members, host, &node_report::node);
  if (all_.judge.closed() || full == members.end()
      || std::ranges::any_of(members, &node_report::drained))
    return;
  ++all_.counts.balance_trials;
  std::uint64_t kept = 0;
  for (const auto& name : state.ask(registry::query_names{.node = host}).names)
    kept += name.type == calling_type ? 1 : 0;
  const auto votes = [](const node_report& node) {
    return node.labels.contains(registry::votes_label);
  };
  for (const auto& other : members)
    if (other.open && other.capacity == 0 && (votes(*full) || !votes(other))
        && kept > other.singletons + other.singletons / 10 + 2)
      all_.judge.hear(finding{finding_kind::stuck, "balance",
                              "at rest, " + host + " has " + std::to_string(kept) + " keys, and "
                                + other.node + " has " + std::to_string(other.singletons)});
}

} // namespace paxtor::sim
