#pragma once

/// \file
/// F9: drives session::owner_groups for each actor system of this process. Any thread may call
/// these functions. They keep no actor alive, and need no node.

#include <functional>
#include <memory>
#include <vector>

#include <caf/actor_addr.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/fwd.hpp>
#include <caf/message_priority.hpp>

#include "libpaxtor/session/client/owner_groups.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::detail {

class instance_state;

} // namespace paxtor::detail

namespace paxtor::actors {

/// `instance` is null unless `parent` itself is an instance of a singleton.
/// REQUIRES: `child` is a local actor of the same system.
[[nodiscard]] session::owner_groups::refusal
add_child(caf::actor_control_block& parent, const caf::strong_actor_ptr& child,
          std::shared_ptr<detail::instance_state> instance);

/// Call it before `parent` is told to end. Otherwise a link could end a child ahead of its kill,
/// and so complete its streams.
void fail_streams_of_children(const caf::abstract_actor& parent);

/// Call it right before `parent` is sent an exit message of this priority. Its group then also
/// waits for its linked workers, until each has ended or has survived the link's exit message.
void include_linked_workers(const caf::strong_actor_ptr& parent, caf::message_priority priority);

/// Kills `root`, all that it has adopted, and their linked workers. Returns the blocking actors
/// among them, which must end by themselves. It runs no destructor of the user's (F6).
net::actor_set kill_with_children(const caf::strong_actor_ptr& root);

/// Calls `on_ended` when the last member of the group has ended, or at once if it has.
/// REQUIRES: `root` has ended.
void after_children(const caf::actor_system& system, caf::actor_id root,
                    std::function<void()> on_ended);

/// `watcher` gets a down_msg for `root` when the last `on_exit` of its group has returned.
void monitor_group(caf::actor_addr watcher, const caf::strong_actor_ptr& root);

[[nodiscard]] std::vector<caf::strong_actor_ptr> children_of(const caf::abstract_actor& parent);

/// Some of the actors that instances have adopted, at any depth.
struct children_page {
  struct child {
    local_actor_id instance;
    caf::strong_actor_ptr actor;
  };
  std::vector<child> children;
  /// The `first` of the next page. Not valid(): this is the last one.
  local_actor_id next;
};

/// Looks at no more than `most` actors, in the order of their ids.
[[nodiscard]] children_page children_of_instances(const caf::actor_system& system,
                                                  local_actor_id first, int most);

/// The instance that has adopted this actor, at any depth. Null: none has. It allocates nothing.
[[nodiscard]] std::shared_ptr<detail::instance_state>
instance_above(const caf::actor_system& system, caf::actor_id actor);

} // namespace paxtor::actors
