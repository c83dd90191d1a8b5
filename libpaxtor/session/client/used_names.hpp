#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/client/agent_io.hpp"
#include "libpaxtor/session/client/request_table.hpp"
#include "libpaxtor/session/client/session_state.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"

namespace paxtor::session {

/// Where the singletons live that handles of this node use, as far as the cluster has told (R4).
/// Owned by the agent.
///
/// What concerns all names, a new session or a sync, reaches each of them when it is used next, or
/// when `tick` comes to it: one input never handles more than lease_options::names_at_once.
class used_names {
public:
  /// A request for one more fails as `overloaded`.
  static constexpr std::size_t max_names = 1'000'000;
  /// S5: so many repeated resolves are unanswered at most. The node's other commands queue behind
  /// them.
  static constexpr std::size_t max_open_reminders = 128;

  /// R16: the cluster hears of unused names together, at most this long after the first of them.
  static constexpr duration forget_delay = std::chrono::milliseconds{100};

  /// `idle_types`: those that this node has and does not host. REQUIRES: `io`, `session` and
  /// `requests` outlive this.
  used_names(agent_io& io, const session_state& session, request_table& requests,
             const lease_options& options, std::vector<std::string> idle_types);

  [[nodiscard]] std::size_t size() const { return all_.size(); }
  [[nodiscard]] bool has(const term& name) const { return all_.count(name) != 0; }

  // -- from the node ------------------------------------------------------------------------------
  /// Answers the request, now or once the cluster has.
  void resolve(const resolve_request& what);
  /// False: a request still waits for it.
  bool forget(const term& name);
  /// See agent::suspect.
  void suspect(const term& name, token over);
  /// See agent::runs_at.
  [[nodiscard]] bool runs_at(const registry::location& where);
  /// R18: true if this node has used a singleton on its host's word by the time `by`, and the log
  /// has not told of that start yet. Null stands for any name.
  [[nodiscard]] bool is_ahead_of_log(const term* name, time_point by) const;
  /// See agent::set_messages_wait.
  void set_messages_wait(const term& name, bool wait);

  // -- from the cluster ---------------------------------------------------------------------------
  void answered(const registry::resolve& was, const registry::answer& what);
  void located(const registry::location& where);
  void gone(const registry::name_gone& what);
  void pending(const registry::name_pending& what);
  /// S5: singletons of this session wait for `reap`. Ignores an id that is not valid().
  void on_host_ended(session_id host);
  /// `listed`: the names in a sync up to entry `upto`.
  void synced(std::set<term> listed, index upto);

  // -- from the session ---------------------------------------------------------------------------
  void session_lost();
  /// It hears no news of the names that older ones resolved.
  void session_up() { sweep(term::from_canonical({})); }

  /// Goes on with what concerns all names, and looks again at those whose time has come.
  void tick();
  /// When tick has something to do; nullopt: nothing.
  [[nodiscard]] std::optional<time_point> next_look() const;

private:
  struct use {
    registry::singleton_spec spec{};
    std::optional<registry::location> where{};
    /// The last life that is known to have ended: answers about it that come later are old.
    token gone{};
    /// R18: the life that was told in a `name_starts`, until there is other news.
    token starts{};
    /// This session resolved it, so it gets news.
    bool watched = false;
    /// Its resolve has taken back a forget, so the watch of an earlier use may go on.
    bool may_be_watched = false;
    /// A resolve of it is on its way, or was answered `starting`: there will be news.
    bool asked = false;
    /// News will tell when it is not at `where` any more (R4). Not so after an answer that a sync
    /// may have overtaken: a sync tells of an end only by not naming it.
    bool sure = false;
    /// Somebody waits for a name_moved.
    bool suspect = false;
    unsigned suspicions = 0;
    time_point suspected_at{};
    /// Resolves in a row that found its hosts full.
    unsigned found_full = 0;
    /// Its place in `looks_`.
    std::optional<time_point> look_at{};
    /// `where` was told to a session that is lost.
    bool stale = false;
    /// `settings_ignored` has been told.
    bool warned = false;
    // What it is up to date with.
    std::uint64_t losses = 0;
    std::uint64_t syncs = 0;
    std::uint64_t syncs_when_asked = 0;
  };

  /// Up to date; null: no handle uses the name.
  [[nodiscard]] use* find(const term& name);
  /// Brings a name up to date. Returns true if that was news.
  bool refresh(const term& name, use& one);
  /// Brings up to date as many as one input may, from this name on; `tick` does the others.
  void sweep(const term& from);

  void ask(const term& name, use& one);
  void send_forgets();
  /// There is a request for it, or a suspicion.
  [[nodiscard]] bool is_wanted(const term& name, const use& one) const;
  /// Answers all requests that `where` answers.
  void serve(use& one);
  void refused(const registry::resolve& was, errc code, const std::string& detail);
  void is_at(use& one, const registry::location& where);
  /// `ended`: the life that is known to have ended, if it is known; news of it comes too late.
  void is_nowhere(const term& name, use& one, std::optional<token> ended, bool failed,
                  const std::string& reason);
  void look_later(const term& name, use& one);
  void look_no_more(const term& name, use& one);

  // S5: a *reminder* is a resolve of a name that this session watches already.
  [[nodiscard]] bool is_on_ended_host(const use& one) const;
  [[nodiscard]] bool can_remind() const;
  /// Takes names from `to_remind_`, as many as one input may.
  void send_reminders();

  agent_io& io_;
  const session_state& session_;
  request_table& requests_;
  lease_options options_;
  std::vector<std::string> idle_types_;
  std::map<term, use> all_;
  std::set<std::pair<time_point, term>> looks_; ///< when to look at a name again, soonest first

  /// R18: since when only its host has said that a singleton runs.
  std::map<term, time_point> ahead_of_log_;

  /// Forgotten here, and not yet by the cluster.
  std::set<term> to_forget_;
  std::optional<time_point> forget_at_;

  std::uint64_t losses_ = 0; ///< sessions that were lost
  std::uint64_t syncs_ = 0;
  std::set<term> listed_; ///< by the last sync, up to entry `synced_upto_`
  index synced_upto_;
  /// From where `tick` goes on; nullopt: all names are up to date.
  std::optional<term> sweep_from_;

  std::set<term> with_messages_;       ///< names that messages wait for
  std::deque<session_id> ended_hosts_; ///< the latest few that this session was told of
  std::deque<term> to_remind_;         ///< each is checked again when its turn comes
  std::set<term> open_reminders_;
};

} // namespace paxtor::session
