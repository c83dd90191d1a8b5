#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/client/agent_io.hpp"
#include "libpaxtor/session/client/lost_acquires.hpp"
#include "libpaxtor/session/client/owned_entries.hpp"
#include "libpaxtor/session/client/request_table.hpp"
#include "libpaxtor/session/client/resend_rule.hpp"
#include "libpaxtor/session/client/session_owners.hpp"
#include "libpaxtor/session/client/session_state.hpp"
#include "libpaxtor/session/client/used_names.hpp"

namespace paxtor::session {

/// What becomes of a node's requests. Acquires and resolves have rules of their own. Any other
/// command is carried as its struct says (registry/commands.hpp). What needs no session is sent to
/// the leader until it is answered: questions, proofs of others' ends (F4), wishes for other voters
/// (L6). Owned by the agent.
class agent_requests {
public:
  /// After its deadline an acquire waits this long to hear whether it was withdrawn. Then see
  /// `give_back`.
  static constexpr duration withdraw_patience = std::chrono::seconds{2};
  /// Bytes of one submit message.
  static constexpr std::size_t max_submit_bytes = std::size_t{1} << 20;

  /// REQUIRES: all outlive this.
  agent_requests(agent_io& io, const session_state& session, session_owners& owners,
                 used_names& names, request_table& table, duration tick);

  /// Its outcome is told, also if it is refused at once.
  request_id admit(request what, local_actor_id asker);
  /// The deadline has passed, or it was cancelled.
  void give_up(request_id id, std::string why);
  /// L5: the cluster will not answer any more.
  void give_up_all(const std::string& why);
  /// No actor is left that wants the outcome. `is_reported`: `owner_exited` is on its way for the
  /// present session.
  void owner_ended(local_actor_id actor, bool is_reported);
  void claimant_terminated(local_actor_id actor) { entries_.on_terminated(actor); }
  [[nodiscard]] const owned_entries& entries() const { return entries_; }
  void fail_all(errc code, const std::string& detail);
  /// F1: these actors are being stopped, and one that waits for an answer may not notice that. So
  /// their open requests fail, and so do those that they make from now on.
  void stop(const fence& order);
  /// The log has ended the session, and all actors that were being stopped have ended.
  void session_over();
  /// F3: what had no effect in the session that is lost goes over into the next one.
  void session_lost();

  /// V1: the answer to this renewal has told the level. Requests that were held back for it are
  /// sent, or refused if the level is too low.
  void heard_level(std::uint64_t renewal);

  /// R18: queues the requests that have waited for the log to know of a start.
  void release_behind_starts();

  // Answers to an acquire, its withdrawal and any other command; and a lock that was waited for.
  void answered(request_id id, const registry::acquire& was, const registry::answer& what);
  void answered(request_id id, const registry::withdraw& was, const registry::answer& what);
  void answered(request_id id, const registry::command& was, const registry::answer& what);
  void granted(const registry::lock_granted& what);

  // What needs no session.
  void answered(const read_answer& what);
  void answered(const certified& what);
  /// Another voter may lead: all questions are sent again.
  void ask_again();
  void flush_questions();
  [[nodiscard]] bool has_questions() const { return !to_ask_.empty(); }

  /// Deadlines; and questions that have waited for long are sent again.
  void tick();
  /// Sends the commands that are due. REQUIRES: there is a session.
  void flush();
  /// False: `admit` fails a request as `overloaded`.
  [[nodiscard]] bool has_room() const {
    return !io_.commands.full() && table_.size() < request_table::max_requests;
  }

private:
  void queue(request_id id, const request& what);
  /// True if the request has a command that is no acquire, and the log may have carried it out.
  [[nodiscard]] bool perhaps_done(request_id id) const;
  /// Never sends the request's command again. Fails it with `code`, or as unknown if perhaps done.
  void abandon(request_id id, errc code, std::string detail);
  /// R11: it reads data that an earlier command in `unsettled_` may still change.
  [[nodiscard]] bool waits_for_unsettled(request_id id);
  /// R18: it could find a singleton `starting` that had answered this node by `asked_at`.
  [[nodiscard]] bool waits_for_start(const request& asked, time_point asked_at) const;
  void ask_unsent();
  void grant(request_id id, token with, std::vector<std::uint32_t> slots);
  void withdraw_if_queued(request_id id, acquire_request& what);
  /// R11: fails the actor's withdrawn acquires, and frees what they may be granted. The log frees
  /// only whole owners. So this does nothing if the actor has or wants anything else, and the
  /// acquires then wait for their answers or for the end of the session.
  void give_back(local_actor_id actor);
  /// The actor in whose name the agent sends a command that this request must not overtake. That
  /// command could free the request's grant, or put or erase its entry. Not valid(): none.
  [[nodiscard]] local_actor_id blocker_of(const request& asked) const;
  void release_behind_agent(local_actor_id actor);
  /// Notes whose command is sent, and returns whether the leader may let it rest for a tick
  /// (submit::patient).
  bool first_sent(const command_queue::item& one);
  /// REQUIRES: it is one.
  [[nodiscard]] ask_request& question(request_id id);

  agent_io& io_;
  const session_state& session_;
  session_owners& owners_;
  used_names& names_;
  request_table& table_;
  duration tick_;
  /// Questions to be sent, for the first time or again.
  std::set<request_id> to_ask_;
  std::set<local_actor_id> stopped_;
  /// Requests that have failed as unknown, and whose commands the log may still carry out.
  std::set<request_id> unsettled_;
  /// R18: the requests that wait for a start, and when each was made.
  std::map<request_id, time_point> behind_starts_;
  owned_entries entries_{io_, table_};
  lost_acquires lost_{io_, table_};
  /// The actors whose `give_back` has no answer yet.
  std::set<local_actor_id> giving_back_;
  /// The requests that wait, by their `blocker_of`.
  std::map<local_actor_id, std::vector<request_id>> behind_agent_;
  resend_rule rule_;
  time_point look_again_at_{};
};

} // namespace paxtor::session
