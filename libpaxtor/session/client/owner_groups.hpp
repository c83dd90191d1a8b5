#pragma once

/// \file
/// F9: an owner is a group of actors, and has ended only when all of them have.

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::session {

/// The adoptions among the actors of one actor system. An actor's *group* is the actor itself and
/// the groups of its children. A group runs until its root exits or is stopped. Then all members
/// are killed, and the group has ended when the last has exited. Only a linked child may first
/// handle its mailbox, as CAF promises.
///
/// It does not know who owns a key. So an actor may adopt before its grant, and a child may own a
/// key of its own. An actor without parent and children is not kept: its exit is its group's end.
class owner_groups {
public:
  enum class refusal : std::uint8_t { none, has_parent, cycle };

  struct output {
    /// Kill these actors. Each is named once, and before its children.
    std::vector<local_actor_id> kill;
    /// The groups of these actors have ended. A child is named before its parent.
    std::vector<local_actor_id> ended;
  };

  /// A repeated adoption changes nothing. A group that stops kills its new member at once.
  /// REQUIRES: unless it is refused, `on_exited` follows for each actor that was not kept before.
  [[nodiscard]] refusal adopt(local_actor_id parent, local_actor_id child);
  /// `parent` exits, and a link sends `child` an exit message. The group waits for the child, and
  /// only `stop` kills it. An earlier adoption stays as it is. REQUIRES: as `adopt`.
  [[nodiscard]] refusal link(local_actor_id parent, local_actor_id child);
  /// A linked child has handled the exit message, and lives on. It leaves its parent's group.
  void on_survived(local_actor_id child);
  /// The caller kills `root`. Its children do not wait for that, because its handler may be slow.
  void stop(local_actor_id root);
  /// The actor runs no more code. An actor that is not kept is ignored.
  void on_exited(local_actor_id actor);

  [[nodiscard]] output take_output() { return std::exchange(output_, {}); }

  /// True from an actor's first adoption, as parent or child, until its group has ended.
  [[nodiscard]] bool contains(local_actor_id actor) const { return members_.contains(actor); }
  /// Not valid() if it has none. It allocates nothing, so a crash report may call it.
  [[nodiscard]] local_actor_id parent_of(local_actor_id actor) const;
  /// The children whose groups have not ended.
  [[nodiscard]] std::vector<local_actor_id> children_of(local_actor_id actor) const;
  /// `root`, and then all other members of its group, each before its children.
  [[nodiscard]] std::vector<local_actor_id> group_of(local_actor_id root) const;
  [[nodiscard]] bool empty() const { return members_.empty(); }

private:
  enum class phase : std::uint8_t { running, stopping, exited };

  /// Unless it is running, none of its adopted children is.
  struct member {
    phase state = phase::running;
    bool is_linked = false;
    local_actor_id parent;
    std::set<local_actor_id> children;
  };

  [[nodiscard]] refusal add(local_actor_id parent, local_actor_id child, bool is_linked);
  void kill_group(local_actor_id root);
  /// Ends the group of `actor` if nothing of it is left, and then those of its ancestors.
  void end_empty_groups(local_actor_id actor);

  std::map<local_actor_id, member> members_;
  output output_;
};

} // namespace paxtor::session
