#pragma once

/// \file
/// The record of one singleton: its definition, its state, and what its failures have left behind.
/// Only `names` changes a record. Sessions and all others refer to it by a `name_it`.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::registry {

/// An order that ends an instance without moving it. Operators give it. A definition that replaces
/// a provisional one also orders a restart.
enum class stop_order : std::uint8_t {
  restart,
  stop,
  erase, ///< a stop that also erases the saved state
  hold,  ///< a stop after which it is `held`
};

/// Image 13 stores these numbers.
enum class move_cause : std::uint8_t {
  drain,
  operator_order, ///< a move; below level 5 also a rebalance
  rebalance,
  automatic_rebalance, ///< at level 5
  offer,               ///< the automatic rebalance from level 6 on: its host may decline
  offered_rebalance,   ///< an operator's rebalance from level 7 on, unless it is forced: the same
};

/// An order that ends an instance so that the next one starts on another host.
struct move_order {
  move_cause cause = move_cause::drain;
  /// The session that keeps room for it. Not valid() if that one has since ended or been drained.
  session_id next;
};

/// Why the registry keeps a singleton that has no host. Images store these numbers.
enum class unhosted_reason : std::uint8_t {
  waiting = 1, ///< It is wanted, and no node can host it.
  backing_off, ///< It is wanted, and has ended or could not be started.
  quarantined, ///< R9
  dormant,     ///< Users see it as absent. The record only remembers its deaths for a while.
  held,        ///< C20: an operator changes its state. Its watchers wait.
};

/// The states of a singleton. They are those of the diagram in docs/internals/registry.md:
///
/// | diagram     | here                                                                        |
/// | Absent      | no record, or `unhosted` as `dormant`                                       |
/// | Starting    | `placing`, then `starting`                                                  |
/// | Running     | `running`                                                                   |
/// | Moving      | `ending`                                                                    |
/// | Quarantined | `unhosted` as `quarantined`                                                 |
/// | Backoff     | `running` with `host_report::waits`: `session::host` restarts it on its own |
/// | Passivating | `running`: only `session::host` knows, until it reports the end             |
///
/// The diagram leaves out a singleton that is wanted and has no host: it is `unhosted` as `waiting`
/// or `backing_off`.
///
/// The `host` of a state may be a session that has ended. The singleton then runs nowhere, and
/// keeps its state until `reap` comes to it (S5).
namespace lifecycle {

/// It has just been defined. The same log entry gives it another state, or forgets it.
struct placing {};

/// Its host has the order to start it. Next: `running`, `starting` on another host, or no host.
struct starting {
  session_id host;
  /// The open session that it moves from, if any. It returns there if no other host can start it.
  session_id origin{};
  /// The hosts that could not start it since it last ran.
  std::vector<session_id> failed_on{};
  /// The host gets this order when it has reported the start.
  std::optional<stop_order> deferred{};
};

/// Callers are told where it is. Next: `ending`, or what the failure policy decides.
struct running {
  session_id host;
  local_actor_id actor;
  /// An order that came after the end of its host's session. `reap` carries it out.
  std::optional<stop_order> deferred{};
};

/// Its host is told to hand it over. Next: `starting` when it has ended, or no record after a stop;
/// or `running`, if the host declines an offer.
struct ending {
  session_id host;
  local_actor_id actor;
  /// The entry that told the host.
  index asked_at;
  /// A stop or a restart may replace a move, but no move replaces them. Every order replaces an
  /// offer.
  std::variant<move_order, stop_order> reason;
};

/// It has no host, and no watchers unless it is held. Next: `starting`, `unhosted` for another
/// reason, or no record.
struct unhosted {
  unhosted_reason why = unhosted_reason::dormant;
  /// When its pause ends, by the registry's clock. For `waiting`: the last round that tried it.
  std::uint64_t due = 0;
  /// For people.
  std::string problem;
};

using state = std::variant<placing, starting, running, ending, unhosted>;

} // namespace lifecycle

/// What the failure policy remembers from one instance to the next. Level 0 uses only `deaths`.
struct failure_record {
  /// The ends of hosts that count against it (R9).
  std::uint64_t deaths = 0;
  /// The end of its present host is among `deaths`, and `reap` has not dealt with it yet.
  bool death_counted = false;
  /// The node whose silence was counted last in `deaths`. That is void if the node comes back.
  node_id silent_node;
  /// Sessions that its next placement avoids if it can, the worst first.
  std::vector<session_id> avoid;
  /// By the registry's clock: when it started, or was placed if it has not started.
  std::uint64_t probation_from_ms = 0;
  /// Its last instance outlived the probation.
  bool proven = false;
  /// Back-offs in a row of a singleton that is wanted.
  std::uint64_t retries = 0;
  /// From level 2 on: a report says that it has crashed its host, whose session is still open.
  bool crash_reported = false;
  /// From level 2 on, by the registry's clock: when its `deaths` are forgotten.
  std::uint64_t deaths_expire_ms = 0;
};

/// R9: from level 2 on, the end of a host changes nothing in a record without these.
[[nodiscard]] inline bool remembers_failures(const failure_record& failures) {
  return failures.crash_reported || failures.deaths > 0 || failures.retries > 0;
}

/// The latest `backing_off` from its latest host. Only reports for people read it.
struct host_report {
  seq number;
  bool waits = false;
  std::uint64_t failures = 0;
  std::string reason;
};

struct singleton {
  singleton_spec spec;
  lifecycle::state state;
  failure_record failures;
  /// The entry that placed it last. It stays while the singleton has no host.
  token grant;
  std::uint64_t at = 0; ///< when that was; as event_recorder::now
  host_report reported;
  /// C5: its wake time has started it, and it has not moved that time yet.
  bool woken = false;
  /// R22: an operator has moved it to this host. That counts only while it is there.
  session_id pinned_to;
  /// R22: the last entry in which its host has declined a move of an operator's rebalance.
  index declined_at;
  /// Open sessions that resolved the name and did not forget it.
  std::set<session_id> watchers;

  /// Null if it is in another state.
  template <class State>
  [[nodiscard]] const State* as() const {
    return std::get_if<State>(&state);
  }
  [[nodiscard]] bool is_unhosted(unhosted_reason why) const;

  // What several states have. An id is not valid() in a state that lacks it.
  [[nodiscard]] session_id host() const;
  [[nodiscard]] local_actor_id actor() const;
  [[nodiscard]] index asked_at() const;
  [[nodiscard]] session_id next_host() const;
  [[nodiscard]] session_id origin() const;
  /// Null unless it is `ending` for a move.
  [[nodiscard]] const move_order* move() const;
  /// The stop or restart that it is under, whether or not its host knows.
  [[nodiscard]] std::optional<stop_order> order() const;
  /// The last error, for people.
  [[nodiscard]] const std::string& problem() const;

  /// R22: it is `ending` only if its host agrees.
  [[nodiscard]] bool is_offered() const {
    return move() != nullptr
           && (move()->cause == move_cause::offer
               || move()->cause == move_cause::offered_rebalance);
  }
  /// An operator has stopped it, so its end is final.
  [[nodiscard]] bool is_stopped() const { return order() && order() != stop_order::restart; }
  /// It should run though nobody sends it a message (R10, C5).
  [[nodiscard]] bool is_wanted() const { return spec.activate == activation::always || woken; }
  [[nodiscard]] bool is_only_woken() const {
    return woken && watchers.empty() && spec.activate != activation::always;
  }
};

using name_map = std::map<term, singleton>;
using name_it = name_map::const_iterator;

/// Orders references to names by the name, never by address: replicas must agree on every order.
struct by_name {
  bool operator()(const name_it& x, const name_it& y) const { return x->first < y->first; }
  bool operator()(const name_it& x, const term& y) const { return x->first < y; }
  bool operator()(const term& x, const name_it& y) const { return x < y->first; }
  using is_transparent = void;
};

} // namespace paxtor::registry
