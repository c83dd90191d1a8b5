#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/session/client/agent_io.hpp"
#include "libpaxtor/session/client/session_state.hpp"

namespace paxtor::session {

/// The actors of a node that hold locks or entries, or may: in its session, and strictly in those
/// that were lost. Owned by the agent.
///
/// The end of an owner is told to the cluster only if the cluster may know of the owner.
class session_owners {
public:
  /// REQUIRES: both outlive this.
  session_owners(agent_io& io, const session_state& session) : io_(io), session_(session) {}

  /// Why this actor may not lock now; nullopt: it may.
  [[nodiscard]] std::optional<std::string> why_not(local_actor_id actor) const;
  /// F5: the lost session in which this actor holds strict locks. Not valid() if there is none, or
  /// if the actor is being stopped.
  [[nodiscard]] session_id outlived_by(local_actor_id actor) const;
  /// A command that names the actor is sent for the first time. `kind`: of the lock that it asks
  /// for, if it does. Returns true if no command named the actor before.
  bool sent(local_actor_id actor, std::optional<registry::ownership> kind);
  void granted(local_actor_id actor, token grant, registry::ownership kind);
  /// The actor has ended. Returns true if that frees something of a session that was lost (F5).
  bool ended(local_actor_id actor, const std::string& reason);
  /// R25. Returns false if there is nothing to report: the keys end with the session, or with their
  /// owner.
  bool release_keys(unused_keys unused);
  /// The cluster may know of it in this session.
  [[nodiscard]] bool is_known(local_actor_id actor) const { return owners_.count(actor) != 0; }
  /// True if the actor was told of a grant in this session, or has sent more than acquires.
  [[nodiscard]] bool may_own(local_actor_id actor) const;
  /// Frees all that the cluster has for the actor in this session, as if it had ended.
  /// REQUIRES: not `may_own`.
  void disown(local_actor_id actor);

  /// R14: an owner asks for a lock delay. From then on, closing a session does not stand for the
  /// report of an owner's end, because it would start that delay.
  void note_delay() { uses_delays_ = true; }
  [[nodiscard]] bool uses_delays() const { return uses_delays_; }

  /// F1: adds to `order` those that must end with the session. Strict owners are spared unless
  /// `strict_too`.
  void stop(fence& order, bool strict_too);
  /// The session is lost. Those that were told to end, and strict ones, are still watched.
  void session_lost() { owners_.clear(); }

  /// Bounded owners, and all that were told to end and have not: silence takes them from this node.
  [[nodiscard]] std::size_t guarded() const { return bounded_.size() + ending_.size(); }
  /// I120: beside those that `guarded` counts, nobody that owned something in `which` may still
  /// act; nullopt: in any session.
  [[nodiscard]] bool all_ended(std::optional<session_id> which) const;

private:
  struct owner {
    /// It asked for a strict lock in this session.
    bool asked_strict = false;
    /// It sent a command other than an acquire.
    bool has_written = false;
    std::map<token, registry::ownership> held{};
  };

  /// In which session that is lost the actor may hold strictly: in one at most, for it may not lock
  /// in a later one.
  [[nodiscard]] std::set<owner_id>::const_iterator in_lost(local_actor_id actor) const;

  agent_io& io_;
  const session_state& session_;
  /// Those that the registry may know of in this session.
  std::map<local_actor_id, owner> owners_;
  std::set<local_actor_id> bounded_; ///< those that hold something bounded
  std::set<local_actor_id> ending_;  ///< told to end, and have not
  /// F5: owners that may hold strictly in a session that is lost, and have not ended.
  std::set<owner_id> old_strict_;
  bool uses_delays_ = false;
};

/// The singletons that a node was told to start, until the cluster has heard of their end. Owned by
/// the agent.
class hosted_singletons {
public:
  /// REQUIRES: both outlive this.
  hosted_singletons(agent_io& io, const session_state& session) : io_(io), session_(session) {}

  // From the cluster. The same order may come again (R4).
  void start(const registry::start_singleton& what);
  void hand_over(const registry::hand_over& what);
  void answered(const registry::started& was, const registry::answer& what);
  /// The cluster has heard of its end.
  void forget(const term& name, token grant) { all_.erase({name, grant}); }

  // From the host.
  void started(const term& name, token grant, local_actor_id actor, bool can_wait);
  void backing_off(registry::backing_off report);
  void declined(registry::move_declined report);
  /// `report` says how. Returns true if it was the session's end that ended it.
  [[nodiscard]] bool ended(const term& name, token grant, registry::command report);

  /// F1: adds to `order` those that run. One that is still starting is stopped as soon as its host
  /// says `started`.
  void stop(fence& order);
  /// How many have not ended.
  [[nodiscard]] std::size_t alive() const { return alive_; }

private:
  enum class phase : std::uint8_t { starting, running, ended };

  struct singleton {
    phase now = phase::starting;
    local_actor_id actor{};
    /// It was told to be handed over.
    bool moves = false;
    /// R22: the latest offer of a move.
    index offer{};
  };

  agent_io& io_;
  const session_state& session_;
  std::map<std::pair<term, token>, singleton> all_;
  std::size_t alive_ = 0;
};

} // namespace paxtor::session
