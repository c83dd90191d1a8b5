#include "test/sim/deploy_trial.hpp"

#include <algorithm>
#include <chrono>

#include "test/sim/script.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

void deploy_trial::run(moment since) {
  const auto& how = all_.how;
  if (how.shape == delay_shape::long_tail || 4 * how.delay_max > all_.times.heartbeat)
    return;
  // Late messages arrive, and each lease is renewed.
  run_load(std::max<duration>(since + how.delay_slow - all_.events.now(), 0us) + how.ttl / 2);
  for (const auto& node : processes_) {
    if (!node->alive() || (node->votes() && !node->voter().disk_idle()))
      return;
    if (!node->node().leaving())
      nodes_.push_back(node.get());
  }
  if (nodes_.size() < 2)
    return;
  ++all_.counts.deploy_trials;
  all_.deploys = true;
  draw_load();
  for (int deploy = 0; deploy < 3 && !nodes_.empty(); ++deploy) {
    const auto* spare = nodes_[random_.below(nodes_.size())];
    for (const auto* node : nodes_)
      drain(*node, false);
    run_load(200ms);
    for (const auto* node : nodes_)
      if (node != spare && random_.chance(70))
        drain(*node, true);
    // Instances with a short idle timeout may be handed over all the time.
    const auto end = all_.events.now() + 10s;
    do
      run_load(200ms);
    while (!all_.judge.closed() && has_hand_over() && all_.events.now() < end);
  }
  all_.deploys = false;
}

void deploy_trial::draw_load() {
  const std::vector<std::vector<call_chain>> loads{
    {{{0, 1}}, {{1, 0}}}, {{{0, 1}}, {{1, 2}}, {{2, 0}}}, {{{0, 0}}}, {{{0, 1, 0}}},
    {{{0, 1, 2, 0}}},
  };
  const auto kind = random_.below(loads.size() + 2);
  all_.note(kind, "a deploy under the load " + std::to_string(kind));
  // The last two are pairs that never rest.
  load_ = loads[kind < loads.size() ? kind : 0];
  has_timers_ = kind == loads.size();
  for (auto left = kind > loads.size() ? random_.between(1, 4) : 0; left > 0; --left)
    nodes_.front()->node().actors().names().call({{left % 2, 1 - left % 2}, true});
}

void deploy_trial::run_load(duration time) {
  // A timer that fires faster than its call returns would make a poller, which never finishes.
  const auto period = has_timers_ ? 10ms + 4 * all_.how.delay_max : duration{10ms};
  for (const auto end = all_.events.now() + time;
       !all_.judge.closed() && all_.events.now() < end;) {
    for (const auto& chain : load_) {
      if (!nodes_.empty())
        nodes_[random_.below(nodes_.size())]->node().actors().names().call(chain);
      for (auto* node : nodes_) {
        auto& host = node->node().actors().host();
        if (const auto id = host.instance_named(calling_name(chain.stops[0]));
            has_timers_ && id.valid())
          host.call(id, {{chain.stops[1]}});
      }
    }
    const auto next = all_.events.now() + period;
    all_.events.at(next, [] {});
    while (!all_.judge.closed() && all_.events.now() < next)
      all_.events.run_next();
    std::erase_if(nodes_, [](const process* node) { return !node->alive(); });
  }
}

void deploy_trial::drain(const process& host, bool on) {
  // With `require_operator`, only some nodes may.
  const auto asker =
    std::ranges::find_if(nodes_, [](const process* node) { return node->number() % 2 == 0; });
  if (asker != nodes_.end())
    (*asker)->node().drain(node_name(host.number()), on, all_.how.ttl);
}

bool deploy_trial::has_hand_over() const {
  for (auto* node : nodes_) {
    const auto& host = node->node().actors().host();
    for (std::uint64_t number = 0; number < calling_singletons; ++number)
      if (host.is_among(host.instance_named(calling_name(number)),
                        session::passage_for::leaving_singletons))
        return true;
  }
  return false;
}

} // namespace paxtor::sim
