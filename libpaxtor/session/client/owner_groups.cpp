#include "libpaxtor/session/client/owner_groups.hpp"

#include <cstddef>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

auto owner_groups::adopt(local_actor_id parent, local_actor_id child) -> refusal {
  return add(parent, child, false);
}

auto owner_groups::link(local_actor_id parent, local_actor_id child) -> refusal {
  return add(parent, child, true);
}

auto owner_groups::add(local_actor_id parent, local_actor_id child, bool is_linked) -> refusal {
  if (const auto earlier = parent_of(child); earlier.valid())
    return earlier == parent ? refusal::none : refusal::has_parent;
  for (auto ancestor = parent; ancestor.valid(); ancestor = parent_of(ancestor))
    if (ancestor == child)
      return refusal::cycle;
  members_[child].parent = parent;
  members_[child].is_linked = is_linked;
  auto& adopter = members_[parent];
  adopter.children.insert(child);
  if (adopter.state == phase::stopping || (adopter.state == phase::exited && !is_linked))
    kill_group(child);
  return refusal::none;
}

void owner_groups::on_survived(local_actor_id child) {
  const auto known = members_.find(child);
  if (known == members_.end() || known->second.state != phase::running
      || !std::exchange(known->second.is_linked, false))
    return;
  const auto parent = std::exchange(known->second.parent, {});
  members_.at(parent).children.erase(child);
  end_empty_groups(parent);
}

void owner_groups::stop(local_actor_id root) {
  const auto known = members_.find(root);
  if (known == members_.end())
    return;
  if (known->second.state == phase::running)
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
  const auto known = members_.find(actor);
  if (known == members_.end())
    return;
  known->second.state = phase::exited;
  for (const auto child : known->second.children)
    if (!members_.at(child).is_linked)
      kill_group(child);
  if (canary("OWNER_ENDS_BEFORE_CHILDREN"))
    known->second.children.clear();
  end_empty_groups(actor);
}

void owner_groups::end_empty_groups(local_actor_id actor) {
  auto last = members_.find(actor);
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
