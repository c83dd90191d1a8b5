#pragma once

/// \file
/// R25: locks that a thread, a task or a `with_lock` function takes inside its other locks.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/session/client/agent_messages.hpp"

namespace paxtor::session {

/// Each lock is an owner of its own. This class makes such locks reentrant: a lock *borrows* the
/// keys that an enclosing lock has, and asks the cluster only for the rest. A key is freed, and an
/// owner ends, with the last lock that uses it.
///
/// A *caller* is a number for code that runs one step after another. Pure; a node has one.
class nested_locks {
public:
  struct site {
    /// The new lock is this caller's.
    std::uint64_t caller = 0;
    /// The request borrows from the locks of these callers. The innermost comes first.
    std::span<const std::uint64_t> lenders{};
    /// The locks of these callers lend nothing, but cannot end while the request waits.
    std::span<const std::uint64_t> blocked{};
  };

  /// Removes the borrowed keys from `request`, and fills in its enclosing owners. If no key is
  /// left, call `on_granted` at once. After a refusal, the lock is unknown here.
  /// REQUIRES: `request.actor` is new. It is the lock's id.
  [[nodiscard]] std::optional<failed> enter(const site& from, registry::acquire& request);

  /// Adds the borrowed keys to the cluster's grant, which has no key if all are borrowed. From now
  /// on, the lock encloses its caller's requests.
  [[nodiscard]] granted on_granted(granted own);

  /// What a lock was the last user of.
  struct leftovers {
    /// For an unknown lock, that is the lock itself.
    std::vector<local_actor_id> owners;
    /// Of the owners that live on.
    std::vector<unused_keys> keys{};
  };

  /// The lock is released, or its request has ended.
  [[nodiscard]] leftovers leave(local_actor_id lock);

  /// True if the lock was requested inside a bounded one, which a loss of the lease ends.
  [[nodiscard]] bool is_inside_bounded(local_actor_id lock) const;
  /// The owner through which the lock has this key; else the lock itself.
  [[nodiscard]] local_actor_id owner_of(local_actor_id lock, const term& key) const;
  [[nodiscard]] bool empty() const { return locks_.empty() && claims_.empty() && uses_.empty(); }

private:
  struct used_key {
    term key;
    /// As `id_of_key`.
    std::string id;
    local_actor_id owner;
    std::uint32_t slot = 0;
    /// Only in the owner's record: the locks that have this key or have borrowed it.
    std::size_t users = 1;
  };

  struct record {
    std::uint64_t caller = 0;
    std::vector<used_key> keys;
    std::uint32_t co_holders = 0;
    registry::ownership kind = registry::ownership::bounded;
    std::uint64_t delay_ms = 0;
    token grant{};
    /// The sum of its keys' users.
    std::size_t users = 0;
    bool is_held = false;
    bool is_inside_bounded = false;
  };

  /// A caller, the id of a key, and the owner through which the caller holds that key.
  using claim = std::tuple<std::uint64_t, std::string, local_actor_id>;

  /// Not valid(): none of these callers holds the key.
  [[nodiscard]] local_actor_id holder_among(std::span<const std::uint64_t> callers,
                                            const std::string& id) const;
  [[nodiscard]] used_key& key_of(local_actor_id owner, const std::string& id);
  /// False if a lock outside `callers` uses the key too, and so may run beside the new one.
  [[nodiscard]] bool is_used_only_by(std::span<const std::uint64_t> callers, local_actor_id owner,
                                     const std::string& id);
  void add_enclosing(std::span<const std::uint64_t> callers, registry::acquire& request) const;
  void count_claims(const record& held, int change);

  /// Far above the ids of owners.
  local_actor_id latest_release_{std::uint64_t{1} << 62U};
  std::map<local_actor_id, record> locks_;
  /// How many held locks make each claim.
  std::map<claim, int> claims_;
  /// The same by caller and owner.
  std::map<std::pair<std::uint64_t, local_actor_id>, int> uses_;
};

} // namespace paxtor::session
