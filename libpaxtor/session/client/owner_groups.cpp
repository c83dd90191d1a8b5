#include "libpaxtor/session/client/owner_groups.hpp"

#include <cstddef>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

auto owner_groups::adopt(local_actor_id parent, local_actor_id child) -> refusal {
  if (const auto earlier = parent_of(child); earlier.valid())
    return earlier == parent ? refusal::none : refusal::has_parent;
  for (auto ancestor = parent; ancestor.valid(); ancestor = parent_of(ancestor))
    if (ancestor == child)
      return refusal::cycle;
  members_[child].parent = parent;
  auto& adopter = members_[parent];
  adopter.children.insert(child);
  if (adopter.state != phase::running)
    kill_group(child);
  return refusal::none;
}

void owner_groups::stop(local_actor_id root) {
  const auto known = members_.find(root);
  if (known == members_.end() || known->second.state != phase::running)
    return;
  known->second.state = phase::stopping;
  kill_group(root);
}

void owner_groups::kill_group(local_actor_id root) {
  for (const auto actor : group_of(root)) {
    if (auto& state = members_.at(actor).state; state == phase::running) {
      state = phase::stopping;
      output_.kill.push_back(actor);
    }
  }
}

void owner_groups::on_exited(local_actor_id actor) {
  stop(actor);
  auto last = members_.find(actor);
  if (last == members_.end())
    return;
  last->second.state = phase::exited;
  if (canary("OWNER_ENDS_BEFORE_CHILDREN"))
    last->second.children.clear();
  while (last->second.state == phase::exited && last->second.children.empty()) {
    const auto ended = members_.extract(last);
    output_.ended.push_back(ended.key());
    last = members_.find(ended.mapped().parent);
    if (last == members_.end())
      return;
    last->second.children.erase(ended.key());
  }
}

local_actor_id owner_groups::parent_of(local_actor_id actor) const {
  const auto known = members_.find(actor);
  return known != members_.end() ? known->second.parent : local_actor_id{};
}

std::vector<local_actor_id> owner_groups::children_of(local_actor_id actor) const {
  const auto known = members_.find(actor);
  if (known == members_.end())
    return {};
  return {known->second.children.begin(), known->second.children.end()};
}

std::vector<local_actor_id> owner_groups::group_of(local_actor_id root) const {
  std::vector<local_actor_id> group{root};
  for (std::size_t next = 0; next < group.size(); ++next)
    for (const auto child : children_of(group[next]))
      group.push_back(child);
  return group;
}

} // namespace paxtor::session
