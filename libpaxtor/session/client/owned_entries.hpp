#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/session/client/agent_io.hpp"
#include "libpaxtor/session/client/request_table.hpp"

namespace paxtor::session {

/// F3: the entries that this node's actors own. The end of a session erases them while their owners
/// live on, so the next session puts them again. An owner that does not get an entry back is
/// stopped. Owned by `agent_requests`.
class owned_entries {
public:
  /// REQUIRES: both outlive this.
  owned_entries(agent_io& io, request_table& table) : io_(io), table_(table) {}

  /// A put has been answered, which may be one of `restore_all`. REQUIRES: it has a living owner.
  void on_put(request_id id, const registry::put& put, const registry::answer& reply);
  /// This node has erased an entry on purpose, so it must not come back.
  void on_erase(const registry::erase_entry& erase, const registry::answer& reply);
  void on_owner_ended(local_actor_id owner);

  /// Whether the put looks as if it had won, because the entry has its value, but the entry is not
  /// its owner's. Such an entry can end at any time. REQUIRES: `on_put` has seen the answer.
  [[nodiscard]] bool seems_to_win(const registry::put& put, const registry::answer& reply) const;

  /// Queues a put for each entry. REQUIRES: the session is lost, and its commands are gone.
  void restore_all();
  /// True while such a put of this owner has no answer.
  [[nodiscard]] bool is_restoring(local_actor_id owner) const { return restores_.contains(owner); }

private:
  using bucket_and_key = std::pair<std::string, term>;

  struct entry {
    local_actor_id owner;
    std::string value;
    /// The log entry that has put it.
    token since;
  };

  /// Does nothing if `id` is a request of an actor.
  void finish_restore(request_id id, const registry::put& put, const registry::answer& reply);
  /// Forgets the entry if it was put before the log entry `at`. Answers may come in any order.
  void forget_before(const bucket_and_key& name, token at);

  agent_io& io_;
  request_table& table_;
  /// Those of the present session.
  std::map<bucket_and_key, entry> entries_;
  std::map<local_actor_id, std::set<bucket_and_key>> by_owner_;
  /// Those of earlier sessions. Their ids are in no table, because no actor waits for an outcome.
  std::map<local_actor_id, std::map<request_id, registry::put>> restores_;
};

} // namespace paxtor::session
