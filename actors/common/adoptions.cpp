#include "actors/common/adoptions.hpp"

#include <array>
#include <cstddef>
#include <map>
#include <mutex>
#include <new>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/system_messages.hpp>

#include "actors/common/instance_state.hpp"
#include "net/caf/runtime/linked_actors.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::actors {

namespace {

/// The adoptions of one actor system.
struct system_adoptions {
  struct member {
    /// Only a child has one. A parent may be in its constructor, and if that throws, CAF frees the
    /// memory that a weak handle points to.
    caf::weak_actor_ptr handle;
    std::shared_ptr<detail::instance_state> instance;
    std::vector<std::function<void()>> on_ended;
  };

  /// Release the result only when the mutex is free: an actor ends with its last handle.
  [[nodiscard]] std::vector<caf::strong_actor_ptr>
  handles_of(const std::vector<local_actor_id>& actors) const {
    std::vector<caf::strong_actor_ptr> handles;
    for (const auto actor : actors)
      if (auto handle = members.at(actor).handle.lock())
        handles.push_back(std::move(handle));
    return handles;
  }

  [[nodiscard]] std::shared_ptr<detail::instance_state> instance_of(local_actor_id actor) const {
    for (; groups.contains(actor); actor = groups.parent_of(actor))
      if (const auto& instance = members.at(actor).instance)
        return instance;
    return nullptr;
  }

  session::owner_groups groups;
  std::map<local_actor_id, member> members;
};

struct adoption_directory {
  /// Null unless the actor is part of a group.
  [[nodiscard]] system_adoptions* find(const caf::actor_system& system, local_actor_id actor) {
    const auto known = systems.find(&system);
    return known != systems.end() && known->second.groups.contains(actor) ? &known->second
                                                                          : nullptr;
  }

  std::mutex mutex;
  std::map<const caf::actor_system*, system_adoptions> systems;
};

/// Never destroyed: a program's actor system may be a global that ends after this would.
adoption_directory& directory_of_adoptions() {
  // Not on the heap: the first call may be for the report of a crash inside `malloc`.
  alignas(adoption_directory) static std::array<std::byte, sizeof(adoption_directory)> storage;
  static auto& directory = *new (storage.data()) adoption_directory;
  return directory;
}

/// Call it before the child is killed. `instance` is null if its parent is no singleton.
void count_lost_messages(const caf::strong_actor_ptr& child,
                         const std::shared_ptr<detail::instance_state>& instance) {
  if (instance)
    net::count_unhandled(child, [instance](auto count) { instance->count_lost_by_child(count); });
}

void kill_member(const caf::strong_actor_ptr& member) {
  include_linked_workers(member, caf::message_priority::high);
  net::kill(member);
}

/// `event` is `on_exited` or `on_survived`.
void report_member(const caf::actor_system* system, local_actor_id actor,
                   void (session::owner_groups::*event)(local_actor_id)) {
  auto& directory = directory_of_adoptions();
  std::unique_lock guard{directory.mutex};
  auto& adoptions = directory.systems.at(system);
  // A child that ends by itself takes its own children along, which is no loss of the instance.
  const auto instance = adoptions.members.at(actor).instance;
  (adoptions.groups.*event)(actor);
  const auto output = adoptions.groups.take_output();
  const auto to_kill = adoptions.handles_of(output.kill);
  std::vector<system_adoptions::member> ended;
  ended.reserve(output.ended.size());
  for (const auto root : output.ended)
    ended.push_back(std::move(adoptions.members.extract(root).mapped()));
  if (adoptions.groups.empty())
    directory.systems.erase(system);
  guard.unlock();
  // No survey can wait for a blocking child's backlog, and nothing would count its loss.
  const bool is_handed_over =
    instance && instance->reason() != stop_reason::none && instance->valid();
  for (const auto& child : to_kill) {
    count_lost_messages(child, instance);
    if (is_handed_over && net::blocks(child))
      net::kill_behind_backlog(child);
    else
      kill_member(child);
  }
  for (const auto& root : ended)
    for (const auto& on_ended : root.on_ended)
      on_ended();
}

void watch_member(caf::actor_control_block& actor) {
  net::after_exit(*actor.get(), [system = actor.home_system, id = actor.id()](const caf::error&) {
    report_member(system, local_actor_id{id}, &session::owner_groups::on_exited);
  });
}

session::owner_groups::refusal add_member(caf::actor_control_block& parent,
                                          const caf::strong_actor_ptr& child,
                                          std::shared_ptr<detail::instance_state> instance,
                                          bool is_linked) {
  const local_actor_id parent_id{parent.id()};
  const local_actor_id child_id{child->id()};
  auto& directory = directory_of_adoptions();
  std::unique_lock guard{directory.mutex};
  auto& adoptions = directory.systems[parent.home_system];
  const bool is_new_parent = !adoptions.groups.contains(parent_id);
  const bool is_new_child = !adoptions.groups.contains(child_id);
  const auto refusal = is_linked ? adoptions.groups.link(parent_id, child_id)
                                 : adoptions.groups.adopt(parent_id, child_id);
  if (refusal != session::owner_groups::refusal::none)
    return refusal;
  adoptions.members[child_id].handle.reset(child.get());
  if (auto& adopter = adoptions.members[parent_id]; instance) {
    instance->set_group(parent.id());
    adopter.instance = std::move(instance);
  }
  const auto to_kill = adoptions.handles_of(adoptions.groups.take_output().kill);
  // CAF does not wait for an instance, but its node does, and so for its children too.
  const auto to_hide = !is_linked && adoptions.instance_of(parent_id)
                         ? adoptions.handles_of(adoptions.groups.group_of(child_id))
                         : std::vector<caf::strong_actor_ptr>{};
  guard.unlock();
  // The child first: a parent that has ended kills it at once.
  if (is_new_child)
    watch_member(*child);
  if (is_new_parent)
    watch_member(parent);
  for (const auto& member : to_kill)
    kill_member(member);
  for (const auto& member : to_hide)
    net::hide_from_shutdown(member);
  return refusal;
}

std::function<void()> add_linked_worker(caf::actor_control_block& parent, const caf::error& reason,
                                        const caf::strong_actor_ptr& worker) {
  // No actor survives the kill that a link passes on, but it would wait behind the whole mailbox.
  const bool may_survive = !reason || reason != caf::exit_reason::kill;
  if (add_member(parent, worker, nullptr, may_survive) != session::owner_groups::refusal::none)
    return nullptr;
  include_linked_workers(worker, caf::message_priority::high);
  if (!may_survive)
    return nullptr;
  return [system = worker->home_system, id = local_actor_id{worker->id()}] {
    report_member(system, id, &session::owner_groups::on_survived);
  };
}

} // namespace

session::owner_groups::refusal add_child(caf::actor_control_block& parent,
                                         const caf::strong_actor_ptr& child,
                                         std::shared_ptr<detail::instance_state> instance) {
  return add_member(parent, child, std::move(instance), false);
}

void include_linked_workers(const caf::strong_actor_ptr& parent, caf::message_priority priority) {
  net::find_workers_at_exit(parent, priority, add_linked_worker);
}

void fail_streams_of_children(const caf::abstract_actor& parent) {
  for (auto& child : children_of(parent)) {
    net::fail_streams_soon(child);
    fail_streams_of_children(*child->get());
    const net::guest last{std::move(child)};
  }
}

net::actor_set kill_with_children(const caf::strong_actor_ptr& root) {
  fail_streams_of_children(*root->get());
  net::actor_set blocking;
  const auto kill = [&blocking](const caf::strong_actor_ptr& member) {
    kill_member(member);
    if (net::blocks(member))
      blocking.insert(member.get());
  };
  std::vector<caf::strong_actor_ptr> children;
  std::vector<caf::strong_actor_ptr> left_behind;
  std::shared_ptr<detail::instance_state> instance;
  auto& directory = directory_of_adoptions();
  std::unique_lock guard{directory.mutex};
  if (auto* adoptions = directory.find(*root->home_system, local_actor_id{root->id()})) {
    instance = adoptions->members.at(local_actor_id{root->id()}).instance;
    adoptions->groups.stop(local_actor_id{root->id()});
    children = adoptions->handles_of(adoptions->groups.take_output().kill);
    if (instance && children.empty())
      left_behind = adoptions->handles_of(adoptions->groups.group_of(local_actor_id{root->id()}));
  }
  guard.unlock();
  kill(root);
  // F1: after a hand-over, a blocking child may still work through its backlog.
  for (auto& member : left_behind) {
    if (member != root && net::blocks(member))
      kill(member);
    const net::guest last{std::move(member)};
  }
  for (auto& child : children) {
    count_lost_messages(child, instance);
    kill(child);
    const net::guest last{std::move(child)};
  }
  return blocking;
}

void after_children(const caf::actor_system& system, caf::actor_id root,
                    std::function<void()> on_ended) {
  auto& directory = directory_of_adoptions();
  std::unique_lock guard{directory.mutex};
  if (auto* adoptions = directory.find(system, local_actor_id{root})) {
    adoptions->members.at(local_actor_id{root}).on_ended.push_back(std::move(on_ended));
    return;
  }
  guard.unlock();
  on_ended();
}

void monitor_group(caf::actor_addr watcher, const caf::strong_actor_ptr& root) {
  net::after_exit(*root->get(), [watcher = std::move(watcher),
                                 source = root->address()](const caf::error& reason) {
    after_children(source.home_system(), source.id(), [watcher, source, reason] {
      if (const auto alive = caf::actor_cast<caf::strong_actor_ptr>(watcher))
        alive->enqueue(net::make_anonymous_element(caf::down_msg{source, reason}), nullptr);
    });
  });
}

std::vector<caf::strong_actor_ptr> children_of(const caf::abstract_actor& parent) {
  const local_actor_id id{parent.id()};
  auto& directory = directory_of_adoptions();
  const std::lock_guard guard{directory.mutex};
  const auto* adoptions = directory.find(parent.home_system(), id);
  if (adoptions == nullptr)
    return {};
  return adoptions->handles_of(adoptions->groups.children_of(id));
}

children_page children_of_instances(const caf::actor_system& system, local_actor_id first,
                                    int most) {
  children_page page;
  auto& directory = directory_of_adoptions();
  const std::lock_guard guard{directory.mutex};
  const auto known = directory.systems.find(&system);
  if (known == directory.systems.end())
    return page;
  const auto& adoptions = known->second;
  auto at = adoptions.members.lower_bound(first);
  for (; at != adoptions.members.end() && most > 0; ++at, --most)
    if (const auto instance = adoptions.instance_of(at->first))
      if (auto child = at->second.handle.lock())
        page.children.push_back({local_actor_id{instance->group()}, std::move(child)});
  if (at != adoptions.members.end())
    page.next = at->first;
  return page;
}

std::shared_ptr<detail::instance_state> instance_above(const caf::actor_system& system,
                                                       caf::actor_id actor) {
  auto& directory = directory_of_adoptions();
  const std::lock_guard guard{directory.mutex};
  const auto* adoptions = directory.find(system, local_actor_id{actor});
  return adoptions != nullptr ? adoptions->instance_of(local_actor_id{actor}) : nullptr;
}

} // namespace paxtor::actors
