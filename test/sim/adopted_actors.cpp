#include "test/sim/adopted_actors.hpp"

#include <algorithm>
#include <utility>

#include "test/sim/process.hpp"
#include "test/sim/script.hpp"
#include "test/sim/singleton_host.hpp"

namespace paxtor::sim {

void adopted_actors::on_started(local_actor_id owner) {
  if (!random_.chance(all_.how.parent_percent))
    return;
  running_.emplace(owner, owner);
  adopt_later(owner);
}

void adopted_actors::adopt_later(local_actor_id parent) {
  home_.later(random_.chance(50) ? duration{} : draw_around(random_, all_.how.hold), [=, this] {
    const auto adopter = running_.find(parent);
    if (adopter == running_.end())
      return;
    const auto child = last_child_ = last_child_.next();
    running_.emplace(child, adopter->second);
    if (groups_.adopt(parent, child) != session::owner_groups::refusal::none)
      all_.judge.hear(wrong("one holder", "the adoption of a new actor was refused"));
    flush();
    for (const auto next : {parent, child})
      if (random_.chance(35))
        adopt_later(next);
    if (random_.chance(30))
      home_.later(draw_around(random_, all_.how.hold), [this, child] { exit(child); });
  });
}

void adopted_actors::on_killed(local_actor_id owner) {
  groups_.stop(owner);
  flush();
}

void adopted_actors::on_exited(local_actor_id owner, std::function<void()> end_claims,
                               std::function<void()> report) {
  if (!groups_.contains(owner)) {
    running_.erase(owner);
    end_claims();
    return report();
  }
  claims_.emplace(owner, std::move(end_claims));
  reports_.emplace(owner, std::move(report));
  exit(owner);
}

void adopted_actors::exit(local_actor_id actor) {
  const auto exited = running_.extract(actor);
  if (!exited)
    return;
  const auto owner = exited.mapped();
  if (std::ranges::none_of(running_, [owner](const auto& other) { return other.second == owner; }))
    claims_.extract(owner).mapped()();
  groups_.on_exited(actor);
  flush();
}

void adopted_actors::flush() {
  const auto output = groups_.take_output();
  for (const auto child : output.kill)
    home_.later(draw_dying(random_, all_, home_), [this, child] { exit(child); });
  for (const auto root : output.ended)
    if (const auto report = reports_.extract(root))
      report.mapped()();
}

void adopted_actors::process_ended() {
  for (const auto& [owner, end_claims] : std::exchange(claims_, {}))
    end_claims();
  running_.clear();
  reports_.clear();
}

} // namespace paxtor::sim
