#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/client/agent_inbox.hpp"
#include "libpaxtor/session/client/agent_io.hpp"
#include "libpaxtor/session/client/agent_messages.hpp"
#include "libpaxtor/session/client/agent_requests.hpp"
#include "libpaxtor/session/client/request_table.hpp"
#include "libpaxtor/session/client/session_cycle.hpp"
#include "libpaxtor/session/client/session_owners.hpp"
#include "libpaxtor/session/client/session_state.hpp"
#include "libpaxtor/session/client/used_names.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"

namespace paxtor::session {

/// The session agent: a node's end of its session (S4, F1, F3), the queue of its commands (R1), and
/// what it owns. Pure; owned by `node_core`, one per node, on voters and client nodes alike.
///
/// When the session is lost, what it had not yet effected goes over into the next one, in the order
/// it was asked for: waiting acquires (at the end of their queues), resolves, and commands that are
/// repeatable. The old session is over in the log before the next one opens, so no copy left there
/// can take effect.
///
/// I18 no owner is told `granted` after the fence of its session (F1), nor with a lease that has
/// ended.
/// I19 lease_end = time of sending of the last answered renewal + ttl; never later (S4).
/// I20 commands are numbered in the order they were asked for; each request gets exactly one
///     outcome; at most max_window undone.
/// I21 a new session is asked for only when every bounded owner and singleton of the old one has
///     ended (F3).
///     A session is closed only when every owner of it has ended, and `session_left` says `told`
///     only when every owner of all of them has (F4).
class agent {
public:
  agent(node_info info, lease_options options, std::vector<voter_id> voters, generator random,
        time_point now);
  agent(const agent&) = delete;
  agent& operator=(const agent&) = delete;

  // -- the node's actors -------------------------------------------------------------------------
  // `asker` is the actor of this node that waits for the outcome, if there is one. If a fence stops
  // that actor, its requests fail instead of going over into the next session (F1).

  /// Sends a command in this node's session, and fills in its origin. An acquire ends as `granted`,
  /// a resolve as `located`, any other as `replied` with its `reply` type; or else as `failed`.
  /// V1: it fails as `invalid` if it needs a higher feature level than the cluster has.
  /// REQUIRES: the command has an origin. If an actor owns it, the caller watches that actor and
  /// calls owner_exited once when it ends.
  request_id submit(time_point now, registry::command command, std::optional<time_point> deadline,
                    local_actor_id asker = {});
  /// False: the next request fails as `overloaded`.
  [[nodiscard]] bool has_room() const { return requests_.has_room(); }
  void owner_exited(time_point now, local_actor_id actor, std::string reason);
  /// R24: as `owner_exited`, for a caller that waits until `take_release_news` names the owner.
  void release(time_point now, local_actor_id owner, registry::ownership kind);
  /// R25: frees some keys of an owner. With `awaited_as`, it is awaited as a `release` is.
  void release_keys(time_point now, unused_keys unused,
                    std::optional<registry::ownership> awaited_as);
  [[nodiscard]] release_news take_release_news() { return io_.releases.take_news(); }
  /// False while a release would return at once, because the cluster does not answer.
  [[nodiscard]] bool awaits_releases() const { return session_.up() && !io_.releases.is_overdue(); }
  /// The actors of this node that own the entry which `put` names, or have asked for it.
  [[nodiscard]] std::vector<local_actor_id> claimants_of(const registry::put& put) const {
    return requests_.entries().claimants_of(put);
  }
  /// One of the `claimants_of` has terminated, and `owner_exited` will follow. Owned puts of its
  /// keys wait until the log has its end.
  void claimant_terminated(local_actor_id actor) { requests_.claimant_terminated(actor); }
  /// Submits a resolve.
  request_id resolve(time_point now, term name, registry::singleton_spec spec,
                     std::optional<time_point> deadline = {});
  /// No handle of this node uses the name any more. False: a request still waits for it, so nothing
  /// is forgotten.
  bool forget(time_point now, const term& name);
  /// Messages to the singleton fail: look again. A `name_moved` follows: to where it lives now,
  /// which may be where it lived before. Does nothing if the last news was that it does not run.
  /// `over`: this life takes no more messages, so only news of another one counts.
  void suspect(time_point now, const term& name, token over = {});
  /// R18: the host of a `name_starts` says that the singleton runs. That counts as the cluster's
  /// word, and answers the resolves. False: the cluster has said something else since.
  [[nodiscard]] bool runs_at(time_point now, const registry::location& where);
  /// S5: whether messages wait for this singleton. If they do and its host has ended, the agent
  /// resolves the name again, so that it restarts ahead of those that nobody waits for.
  void set_messages_wait(const term& name, bool wait) { names_.set_messages_wait(name, wait); }
  /// Each start_singleton is answered by exactly one of these two; a start that was answered by
  /// `started` by one singleton_exited when the actor ends. `can_wait`: the leader may delay the
  /// report until the next command (R18).
  void started(time_point now, const term& name, token grant, local_actor_id actor,
               bool can_wait = false);
  void start_failed(time_point now, const term& name, token grant, std::string error);
  void singleton_exited(time_point now, const term& name, token grant, bool failed,
                        std::string reason);
  /// The host restarts a singleton after `pause`, or has. The log hears only of long pauses, so
  /// that a singleton that fails in a tight loop does not fill it.
  void backing_off(time_point now, registry::backing_off report, duration pause);
  void declined(time_point now, registry::move_declined report);
  request_id ask(time_point now, registry::query what, std::optional<time_point> deadline,
                 local_actor_id asker = {});
  /// F4: brings a proof that owners of another node have ended. Needs no session. `replied` with a
  /// release_report that names no holder, or `failed` as invalid with what is wrong with it.
  request_id prove_end(time_point now, registry::certify_end proof,
                       std::optional<time_point> deadline, local_actor_id asker = {});

  /// L6: asks the leader for a change of the voters, or who they are. Needs no session. `replied`
  /// with a voter_set: how things stand now.
  request_id change(time_point now, change_voters what, std::optional<time_point> deadline,
                    local_actor_id asker = {});
  void cancel(time_point now, request_id id);
  /// Cancels every request that has no outcome yet; `why` becomes the detail of its failure.
  void cancel_all(time_point now, const std::string& why);
  /// Stops everything that this node owns (as a fence does, strict owners too), closes the session,
  /// then `session_left`: after one ttl in any case; what is left then expires by itself.
  void leave(time_point now);

  // -- the cluster -------------------------------------------------------------------------------
  void step(time_point now, voter_id from, const voter_message& what);
  /// V3: the level that the cluster is known to have reached. While it is too old to serve at, the
  /// agent asks for no session. REQUIRES: it does not fall, and an old one is told before all else.
  void level_is(time_point now, std::uint64_t level);
  void link_up(time_point now, voter_id voter);
  void link_down(time_point now, voter_id voter);
  /// The voters changed (or became known).
  void voters_are(time_point now, std::vector<voter_id> voters);
  void tick(time_point now);
  /// Empty unless the request is an open acquire.
  [[nodiscard]] std::vector<term> keys_wanted_by(request_id id);
  /// S11: brings the lease up to date, as each input does. `waives`: the node wants to lose it.
  void follow_promise(time_point now, bool waives);
  /// Tells the time of day, in ms since 1970. Renewals carry it to the leader.
  void time_of_day_is(time_point now, std::uint64_t unix_ms) { io_.wall = {now, unix_ms}; }
  /// Renewals tell the leader of the owners that nobody can reach, so that `why` can name them.
  void set_unreachable(local_actor_id owner, bool is_unreachable) {
    std::erase(io_.unreachable_owners, owner.value);
    if (is_unreachable && io_.unreachable_owners.size() < max_unreachable_owners)
      io_.unreachable_owners.push_back(owner.value);
  }
  /// How far this node's time of day is ahead of the leader's, if the leader has told it.
  [[nodiscard]] std::optional<std::chrono::milliseconds> clock_offset() const {
    return session_.clock_offset;
  }
  /// C8: the median of the nodes' times of day.
  [[nodiscard]] wall_reading cluster_time() const { return session_.cluster_time; }

  [[nodiscard]] agent_output take_output();

  [[nodiscard]] lease_state lease() const;
  /// F4: no owner, strict or bounded, and no singleton of any session of this node may still act.
  /// Who proves the end of this node's owners by anything but the end of its process asks this
  /// first. Meant for after `leave`: before it, owners may come.
  [[nodiscard]] bool all_ended() const;
  /// Not valid() while there is none that may be used.
  [[nodiscard]] session_id session() const;
  /// V1: the cluster's feature level, as the last renewal has told it.
  [[nodiscard]] std::uint64_t level() const { return session_.level; }
  /// True while a grant of this session is worth something at `now`: before the fence.
  [[nodiscard]] bool valid(time_point now) const;
  /// How near a lease came to its end: the least that one had left when it was renewed or lost; the
  /// ttl before any was.
  [[nodiscard]] duration least_left() const;
  /// The voter that leads, as far as this node knows; not valid() while it looks for one. For
  /// status.
  [[nodiscard]] voter_id leader() const;
  /// When tick must be called at the latest.
  [[nodiscard]] time_point next_wake() const;
  /// Messages that were late, foreign or malformed.
  [[nodiscard]] std::uint64_t dropped() const;

private:
  /// Every input comes through here first.
  void begin(time_point now);
  /// Every request enters here.
  request_id admit(time_point now, request asked, local_actor_id asker);
  /// Whether commands wait for more of their kind. Each frame costs every voter a message and a
  /// write, so a busy node sends fewer and larger ones. It waits for `gather_for` at most, and
  /// never while a question would overtake the commands.
  [[nodiscard]] bool gathers();

  // Each refers to some of those above it.
  agent_io io_;
  session_state session_;
  session_owners owners_;
  hosted_singletons hosted_;
  request_table table_;
  used_names names_;
  agent_requests requests_;
  session_cycle cycle_;
  agent_inbox inbox_;

  duration gather_for_;
  std::size_t busy_from_;
  /// Set while commands are held back.
  std::optional<time_point> gather_until_;
};

} // namespace paxtor::session
