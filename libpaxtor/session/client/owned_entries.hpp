#pragma once

#include <compare>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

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
///
/// A *claimant* of a key owns its entry, or has a put for it under way. A supervisor may hear of a
/// claimant's end before the log does. The put of the next owner must wait for the log, or it would
/// lose against an entry that is about to go.
class owned_entries {
public:
  /// REQUIRES: both outlive this.
  owned_entries(agent_io& io, request_table& table) : io_(io), table_(table) {}

  /// A put is queued. REQUIRES: it has an owner.
  void claim(const registry::put& put);
  /// A put has been answered, which may be one of `restore_all`. REQUIRES: it has a living owner.
  void on_put(request_id id, const registry::put& put, const registry::answer& reply);
  /// This node has erased an entry on purpose, so it must not come back.
  void on_erase(const registry::erase_entry& erase, const registry::answer& reply);

  // The steps of an actor's end. The first one may be left out.
  void on_terminated(local_actor_id actor);
  void on_owner_ended(local_actor_id owner);
  /// The log has nothing of the actor. Does nothing before `on_owner_ended`.
  void on_end_logged(local_actor_id actor);

  [[nodiscard]] std::vector<local_actor_id> claimants_of(const registry::put& put) const;
  /// Another claimant of this put's key that has terminated. Not valid(): there is none.
  [[nodiscard]] local_actor_id predecessor_of(const registry::put& put) const;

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

  /// R23: claims on two spellings of one id concern the same entry, so they sort by that id.
  struct claim_on_id {
    std::string bucket;
    std::string id;
    local_actor_id actor{};
    std::string key{};

    auto operator<=>(const claim_on_id&) const = default;
  };

  [[nodiscard]] static claim_on_id claim_of(const bucket_and_key& name, local_actor_id actor);
  [[nodiscard]] bool is_owner(const registry::put& put) const;
  /// Does nothing if `id` is a request of an actor.
  void finish_restore(request_id id, const registry::put& put, const registry::answer& reply);
  /// Forgets the entry if it was put before the log entry `at`. Answers may come in any order.
  void forget_before(const bucket_and_key& name, token at);
  void drop_claim(const bucket_and_key& name, local_actor_id actor);

  agent_io& io_;
  request_table& table_;
  /// Those of the present session.
  std::map<bucket_and_key, entry> entries_;
  /// Each claim is in both. The owner of each of `entries_` has one.
  std::set<claim_on_id> claims_by_id_;
  std::map<local_actor_id, std::set<bucket_and_key>> claims_by_actor_;
  /// Claimants between the first step of their end and the second, and between that and the third.
  std::set<local_actor_id> terminated_;
  std::set<local_actor_id> ended_;
  /// Those of earlier sessions. Their ids are in no table, because no actor waits for an outcome.
  std::map<local_actor_id, std::map<request_id, registry::put>> restores_;
};

} // namespace paxtor::session
