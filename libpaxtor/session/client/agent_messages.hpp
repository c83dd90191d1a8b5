#pragma once

/// \file
/// What a node and its session agent say to each other.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <paxtor/errc.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/deadlock.hpp"
#include "libpaxtor/registry/reports.hpp"
#include "libpaxtor/session/client/command_queue.hpp"
#include "libpaxtor/session/join/name_wait.hpp"
#include "libpaxtor/session/wire/messages.hpp"

namespace paxtor::session {

/// What a node is, as it tells the cluster.
struct node_info {
  node_id id;
  std::string name;
  std::string endpoint;
  std::vector<std::string> types;
  std::map<std::string, std::string> labels;
  std::uint64_t capacity = 0;
  /// F4: the SHA-256 of the secret that this process's guardian was given; empty: it has none.
  std::string seal;
  /// Types that it has and does not host: it has no endpoint.
  std::vector<std::string> idle_types;
};

/// The request was refused, or its outcome is not known.
/// - `deadlock`: `cycle` is set, unless the voter's `detail` cannot be read.
/// - `ownership_lost`: the node lost its session, or the actor that asked has ended.
struct failed {
  request_id id;
  errc code = errc::invalid;
  std::string detail;
  std::optional<registry::deadlock_cycle> cycle{};
  /// For an acquire that has `timed_out`: the cluster has answered, so its keys were taken.
  bool was_queued = false;
};
struct granted {
  request_id id;
  local_actor_id actor;
  token grant;
  std::vector<term> keys;
  registry::ownership kind = registry::ownership::bounded;
  /// As in registry::lock_granted.
  std::vector<std::uint32_t> slots{};
};
struct located {
  request_id id;
  registry::location where;
};
struct replied {
  request_id id;
  /// Never null; of the `reply` type of the command or query.
  std::shared_ptr<const registry::report> what;
};
/// How a request of an actor ended. Exactly one per request.
using completion = std::variant<failed, granted, located, replied>;

/// News about a name that some handle of this node uses.
struct name_moved {
  term name;
  std::optional<registry::location> where; ///< nullopt: it does not run; the next message starts it
  /// Why nothing can be started: what waits already is refused. nullopt: it starts a new one.
  std::optional<errc> failed{};
  std::string reason{};
};

/// R18: a singleton that this node has resolved is being started there. The start may still fail,
/// so the request stays open.
struct name_starts {
  registry::location where;
};

/// R20: a singleton that this node has resolved is being handed over there. The request stays open.
struct name_leaves {
  registry::location where;
};

/// A caller on this node wants a singleton with other settings than those in force.
struct settings_ignored {
  term name;
  std::string which; ///< for people, as "labels, fewest"
};

/// R25: keys that no lock uses any more, of an owner that others still borrow from.
struct unused_keys {
  /// No owner has this id. `release_news` names it.
  local_actor_id release;
  local_actor_id lender;
  std::vector<term> keys;
};

/// F1: stop these now with exit_reason::kill and report each end by owner_exited /
/// singleton_exited.
struct fence {
  std::vector<local_actor_id> owners; ///< bounded owners
  std::vector<local_actor_id> singletons;
  std::string reason;
  /// The session is open, but this owner has not got an entry of an earlier one back.
  bool is_for_entry = false;
};

struct session_up {
  session_id session;
};
/// Not valid() `session`: the cluster does not take this node, with `code` name_taken (that may
/// change) or invalid.
struct session_down {
  session_id session;
  std::string reason;
  errc code = errc::ownership_lost;
  /// S10: with name_taken, whether waiting helps.
  name_wait::verdict name{};
};
/// The agent has left: it asks for no session any more.
struct session_left {
  /// Every end has been told, so nobody needs to prove any. False: the agent gave up after a ttl,
  /// and what the cluster has not heard of is freed by silence, strict locks only by proof (F4).
  bool told = false;
};

/// A singleton of this node moves to another one: session/singleton/hand_over.hpp says how no
/// message is lost. Its end is reported by singleton_exited, as any other.
using notice =
  std::variant<completion, registry::start_singleton, name_moved, fence, session_up, session_down,
               session_left, registry::hand_over, settings_ignored, name_starts, name_leaves>;

/// For the watchdog (F2): while `armed`, the process must not outlive `lease_end`.
struct lease_state {
  time_point lease_end{};
  /// Bounded owners and singletons (including starting ones) live on this node.
  bool armed = false;
  /// How many they are.
  std::uint64_t guarded = 0;

  bool operator==(const lease_state&) const = default;
};

struct agent_output {
  std::vector<to_voter> send;
  std::vector<notice> notices;
};

} // namespace paxtor::session
