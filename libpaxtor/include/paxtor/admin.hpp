#pragma once

/// \file
/// What operators ask of the cluster: `paxtor drain`, `members` and `release` are made of it. Not
/// in <paxtor/paxtor.hpp>.

#include <cstdint>
#include <string>
#include <utility>

#include <paxtor/cluster.hpp>

namespace paxtor {

/// Changes to a cluster, through a node that has joined it. The requests return what CAF's
/// `request` returns, as those of `cluster`.
/// ERRORS of all: timed_out, not_joined, overloaded, invalid (the text says what to do).
class admin {
public:
  explicit admin(cluster of) : of_(std::move(of)) {}

  /// Wants the node named `node` empty of singletons, before it is stopped. It gets no new ones;
  /// each that another node can host moves there: messages wait at their senders, it ends behind
  /// the last that it got, and starts anew. Each sender's order is kept, and no instance is cut
  /// off while it makes progress. Answers at once, with a `drain_report` of what is left: ask
  /// again until `singletons` is 0. `staying` of them found no other host, and run on. If `failed`
  /// is above 0, a singleton could not be started elsewhere and the drain has halted. If `lost` is
  /// above 0, work or messages were lost. Locks do not move: their owners are the node's own
  /// actors. Holds as long as the node's process lives, or until it is undone.
  /// ERRORS: outcome_unknown.
  template <class Self>
  auto drain(Self&& self, std::string node, const drain_options& options = {}) const {
    return of_.submit(self, detail::drain_call(std::move(node), options));
  }

  /// Ends a singleton as a drain would, and forgets it, even if it is always on. The next message
  /// to it starts it again. Answers a `control_report` at once, before the instance has ended.
  /// ERRORS: outcome_unknown.
  template <class Self>
  auto stop_singleton(Self&& self, const key& name, const ask_options& options = {}) const {
    return of_.submit(self, detail::stop_singleton_call(name, options));
  }

  /// Replaces its instance with a new one on the same node. As stop_singleton.
  /// ERRORS: invalid: there is no such singleton, or it is quarantined.
  template <class Self>
  auto restart_singleton(Self&& self, const key& name, const ask_options& options = {}) const {
    return of_.submit(self, detail::restart_singleton_call(name, options));
  }

  /// Gives a singleton these arguments and options, also for its alarms. An instance that has
  /// others is replaced while its callers wait. One that does not run is not started, and
  /// `always_on` stays as it is. As stop_singleton.
  /// ERRORS: no_host: no node has the type and the labels; type_mismatch.
  template <class Self>
  auto redefine_singleton(Self&& self, const key& name, const std::string& type,
                          const caf::message& args = {}, const name_options& options = {},
                          const ask_options& wait = {}) const {
    auto& sys = detail::self_pointer(self)->home_system();
    return of_.submit(self, detail::redefine_singleton_call(sys, name, type, args, options, wait));
  }

  /// Moves it to the node named `node`. If that node cannot start it, it starts again where it was.
  /// As stop_singleton.
  /// ERRORS: invalid: it is not running, or `node` cannot host it.
  template <class Self>
  auto move_singleton(Self&& self, const key& name, std::string node,
                      const ask_options& options = {}) const {
    return of_.submit(self, detail::move_singleton_call(name, std::move(node), options));
  }

  /// Ends its quarantine now. As stop_singleton.
  /// ERRORS: invalid: it is not quarantined.
  template <class Self>
  auto lift_quarantine(Self&& self, const key& name, const ask_options& options = {}) const {
    return of_.submit(self, detail::lift_quarantine_call(name, options));
  }

  /// One step of a pass that moves singletons from fuller hosts to emptier ones. Answers a
  /// `rebalance_report`. The caller sets the pace: call it again with `after = next`, until a whole
  /// pass has found nothing moving. A plain singleton moves only if its type has `rebalance`. A
  /// host declines a move that would cost a lock or work, and the singleton then stays.
  template <class Self>
  auto rebalance(Self&& self, const rebalance_options& options = {}) const {
    return of_.submit(self, detail::rebalance_call(options));
  }

  /// Reads a saved state with its parts, and starts no singleton. Answers a
  /// `std::optional<stored_state>`.
  template <class Self>
  auto get_state(Self&& self, state_kind kind, const key& k,
                 const ask_options& options = {}) const {
    return of_.submit(self, detail::get_state_call(kind, k, options));
  }

  /// A state of more than 1 MiB comes in pages. Answers the one after `page`, as get_state does.
  /// If its `version` differs, the state has changed in between, and you must begin again.
  template <class Self>
  auto get_state_page(Self&& self, const stored_state& page,
                      const ask_options& options = {}) const {
    return of_.submit(self, detail::get_state_page_call(page, options));
  }

  /// As cluster::list_states, but each state has the first page of its parts.
  template <class Self>
  auto export_states(Self&& self, state_kind kind, const list_options& page = {}) const {
    return of_.submit(self, detail::list_states_call(kind, true, page));
  }

  /// Saves what get_state or export_states has answered. It replaces an existing state only if
  /// `options.if_version` names its version. Answers a `save_report`.
  /// ERRORS: busy: the key has an owner; conflict; full; type_mismatch; outcome_unknown.
  template <class Self>
  auto import_state(Self&& self, const stored_state& state,
                    const state_options& options = {}) const {
    return of_.submit(self, detail::import_state_call(state, options));
  }

  /// Erases the state of a key that has no owner, with its alarm. Answers a `save_report`.
  /// ERRORS: busy: the key has an owner, or as for erase_singleton; conflict; outcome_unknown.
  template <class Self>
  auto erase_state(Self&& self, state_kind kind, const key& k,
                   const state_options& options = {}) const {
    return of_.submit(self, detail::erase_state_call(kind, k, options));
  }

  /// As stop_singleton, and erases the singleton's state when its instance has ended. An always-on
  /// singleton then starts again. The answer waits for that end, for at most 45 s or three quarters
  /// of the deadline.
  /// ERRORS: busy: nothing was erased, because a durable message could then run again.
  template <class Self>
  auto erase_singleton(Self&& self, const key& name, const ask_options& options = {}) const {
    return of_.submit(self, detail::erase_singleton_call(name, options));
  }

  /// Sets the quota of all saved state, to 256 GiB at most. Answers `cluster_counts`. A quota below
  /// the current size erases nothing, but no state can grow.
  template <class Self>
  auto set_state_quota(Self&& self, std::uint64_t bytes, const ask_options& options = {}) const {
    return of_.submit(self, detail::set_state_quota_call(bytes, options));
  }

  /// Erases a put-once entry. Answers an `erase_report`. With `if_since`, the node sends the call
  /// again after a lost session, so `erased` can be false for its own erase.
  /// ERRORS: conflict: the entry fails a condition of `options`; busy: an actor of another node
  /// owns it; outcome_unknown.
  template <class Self>
  auto erase_entry(Self&& self, std::string bucket, const key& k,
                   const erase_options& options = {}) const {
    return of_.submit(self, detail::erase_entry_call(std::move(bucket), k, options));
  }

  /// Says that the owner of `k` has ended, although nothing proves it. Frees what its node's
  /// session still holds: strict locks, once silence has ended the session. Answers a
  /// `release_report`; `by` is who says so, for the voters' logs and for `why`. If it is not true,
  /// two owners work at once.
  /// ERRORS: invalid: nobody holds it, or the holder's node is in the cluster: stop that.
  template <class Self>
  auto force_release(Self&& self, const key& k, std::string by,
                     const ask_options& options = {}) const {
    return of_.submit(self, detail::force_release_call(k, std::move(by), options));
  }

  /// The same for the holder on this node. A key with shared holders needs this call.
  template <class Self>
  auto force_release_of(Self&& self, const key& k, std::string node, std::string by,
                        const ask_options& options = {}) const {
    return of_.submit(self, detail::force_release_call(k, std::move(by), options, std::move(node)));
  }

  /// Changes who votes, one voter at a time. Answers a `voter_set`, as things stand: ask again
  /// while its `state` is `waiting`. `done`: a majority of the new voters has stored all that the
  /// old ones had decided. `refused`: `why` says what to do.
  template <class Self>
  auto change_voters(Self&& self, voter_wish what, const ask_options& options = {}) const {
    return of_.submit(self, detail::voters_call(std::move(what), options));
  }

  /// `node`, a standby, becomes a voter, and catches up before it does. As change_voters.
  template <class Self>
  auto add_voter(Self&& self, std::string node, const ask_options& options = {}) const {
    return change_voters(self, {voter_change::add, std::move(node), {}, {}}, options);
  }

  /// `node` votes no more. That says nothing of its actors: what it owns it keeps. As
  /// change_voters.
  template <class Self>
  auto remove_voter(Self&& self, std::string node, const ask_options& options = {}) const {
    return change_voters(self, {voter_change::remove, std::move(node), {}, {}}, options);
  }

  /// The standby `with` takes the place of the voter `node` in one step. As change_voters.
  template <class Self>
  auto replace_voter(Self&& self, std::string node, std::string with,
                     const ask_options& options = {}) const {
    return change_voters(self, {voter_change::replace, std::move(node), {}, std::move(with)},
                         options);
  }

  /// Ends an upgrade: raises the cluster's feature level to the highest that the leader's build
  /// knows. It is refused unless every voter and standby runs such a build. Afterwards no voter can
  /// go back to an older one. As change_voters.
  template <class Self>
  auto raise_level(Self&& self, const ask_options& options = {}) const {
    return change_voters(self, {voter_change::raise_level, {}, {}, {}}, options);
  }

  /// Makes the voter `node` the leader. Locks and singletons stay where they are, and requests wait
  /// for a few round trips. It is refused if `node` is down or lags behind. As change_voters.
  template <class Self>
  auto move_leader(Self&& self, std::string node, const ask_options& options = {}) const {
    return change_voters(self, {voter_change::move_leader, std::move(node), {}, {}}, options);
  }

private:
  cluster of_;
};

} // namespace paxtor
