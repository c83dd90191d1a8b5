#pragma once

/// \file
/// Names: which singleton runs where, who wants to know, and what happens when it or its host ends.

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/cells/cells.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/history/event_recorder.hpp"
#include "libpaxtor/registry/sessions.hpp"
#include "libpaxtor/registry/singleton.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"
#include "libpaxtor/registry/table.hpp"

namespace paxtor::registry {

class image_reader;
class image_writer;

/// The most names that run or start at once. Beyond, a resolve of a new one is refused as invalid.
inline constexpr std::size_t max_names = std::size_t{1} << 20;
/// The most bytes of what they are made with, likewise. Each voter has them in memory, and in its
/// snapshots.
inline constexpr std::size_t max_names_bytes = std::size_t{256} << 20;

/// R9: a singleton is a suspect if its host dies within this time after its start.
inline constexpr std::uint64_t probation_ms = 10'000;
/// The first quarantine. It doubles with each further death, up to the longest.
inline constexpr std::uint64_t first_quarantine_ms = 30'000;
inline constexpr std::uint64_t longest_quarantine_ms = 1'800'000;
/// How long the deaths of a singleton's hosts are remembered while it does not run.
inline constexpr std::uint64_t dormant_ms = 600'000;
/// R10: the pause before an always-on singleton is tried again. It doubles, up to the longest.
inline constexpr std::uint64_t first_retry_ms = 1'000;
inline constexpr std::uint64_t longest_retry_ms = 30'000;
/// R5: how many hosts in a row are asked to start a singleton.
inline constexpr std::size_t max_hosts_tried = 16;
/// How many failed moves a drain lists.
inline constexpr std::size_t max_failed_moves_listed = 20;

/// The moves off one open session.
struct departures {
  /// Singletons that have ended there, and have not started on their next host.
  std::set<name_it, by_name> under_way;
  /// Moves of its drain that have failed. Above 0, the drain has halted.
  std::uint64_t failed = 0;
  std::vector<failed_move> failures;
};

/// For people: why no node can host a singleton, and what to do.
[[nodiscard]] std::string describe_no_host(const sessions& among, const host_needs& needs);

/// For people: what `wanted` has that `in_force` has not, as "arguments, labels". Empty: nothing.
[[nodiscard]] std::string differences(const singleton_spec& in_force, const singleton_spec& wanted);

/// The order that asks the instance of a singleton to end.
[[nodiscard]] hand_over hand_over_of(const term& name, const singleton& x);

/// From feature level 1 on, this class also supervises: it tries other hosts after a failed start,
/// quarantines (R9), and keeps always-on singletons running (R10). At level 0 it must decide
/// exactly as Paxtor 0.1.0 does.
///
/// I68 a singleton without a host has no watchers, and stands in exactly one queue of timers.
/// I55 what moves runs, and its next host, if it has one, is open, not drained, and keeps room for
/// it. No node keeps room for anything else, and only open sessions are drained.
class names {
public:
  /// REQUIRES: all three live as long as this.
  names(sessions& who, event_recorder& events, cells& states)
      : sessions_(who), events_(events), cells_(states) {}
  names(const names&) = delete;
  names& operator=(const names&) = delete;

  // -- names_commands.cpp: the commands of this table (table.hpp) --------------------------------
  void apply(const registry::resolve& cmd, const command_context& context);
  void apply(const registry::forget& cmd, const command_context& context);
  void apply(const registry::started& cmd, const command_context& context);
  void apply(const registry::start_failed& cmd, const command_context& context);
  void apply(const singleton_exited& cmd, const command_context& context);
  void apply(const registry::drain& cmd, const command_context& context);
  void apply(const registry::backing_off& cmd, const command_context& context);
  void apply(const registry::control& cmd, const command_context& context);
  void apply(const registry::rebalance& cmd, const command_context& context);
  void repeat(const registry::control& cmd, const session& from, answer& reply) const;
  void repeat(const registry::rebalance& cmd, const session& from, answer& reply) const;
  void repeat(const registry::resolve& cmd, const session& from, answer& reply) const;
  void repeat(const registry::drain& cmd, const session& from, answer& reply) const;
  [[nodiscard]] std::uint64_t effort(const registry::resolve&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const registry::started&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const registry::start_failed&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const singleton_exited&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const registry::drain& cmd, std::uint64_t batch_limit) const;
  [[nodiscard]] std::uint64_t effort(const registry::rebalance&, std::uint64_t batch_limit) const;

  // -- names_reports.cpp -------------------------------------------------------------------------
  [[nodiscard]] singleton_report report_of(const term& name, const singleton& x) const;

  // -- names.cpp ---------------------------------------------------------------------------------
  void resolve(index at, session& from, const registry::resolve& what, answer& reply,
               effect_list& out);
  /// The state of a name for a repeated resolve.
  void locate(const session& from, const registry::resolve& what, answer& reply) const;
  void forget(session& from, const registry::forget& what);
  status started(index at, session& from, const registry::started& what, effect_list& out);
  status start_failed(index at, session& from, const registry::start_failed& what,
                      effect_list& out);
  status exited(index at, session& from, const singleton_exited& what, effect_list& out);

  /// S5: the session is not open any more: it watches nothing, and nothing runs there. `reap`
  /// places again what it hosted. REQUIRES: `shut` was called.
  void end_session(session& who);
  /// S5: places again, or forgets where nobody can host them, at most `most` of the singletons that
  /// this session hosted, which has ended. Returns how many.
  std::uint64_t reap(index at, session& who, std::uint64_t most, effect_list& out);
  /// Sessions that have ended, and of whose singletons some wait for `reap`.
  [[nodiscard]] const std::set<session_id>& to_reap() const { return to_reap_; }
  /// B1: gives each singleton that has not started yet a new token and its start order.
  void start_all(index at, effect_list& out);

  // -- names_moves.cpp ---------------------------------------------------------------------------
  /// An operator wants `whose` empty (or not any more): `sweep` moves what can be hosted elsewhere.
  /// With `on` false nothing more begins to move; what moves already goes on.
  void drain(session& whose, bool on, bool retry);
  /// It takes singletons from now on: `sweep` may move there what stayed on drained nodes.
  void offer(const session& fresh);
  /// Looks for a host for at most `most` singletons of drained nodes; for one of each at least.
  void sweep(index at, std::uint64_t most, effect_list& out);
  /// How many drained nodes wait for that.
  [[nodiscard]] std::uint64_t to_sweep() const;

  /// Null if nothing moves off that session, and nothing has failed to.
  [[nodiscard]] const departures* departures_of(session_id whose) const;

  // -- names_supervision.cpp ---------------------------------------------------------------------

  /// The cluster has reached feature level 1.
  void supervise() { supervises_ = true; }
  /// R9: decides which singletons of this session may have ended its process. Call it once, when
  /// the session ends, before it is shut. Costs O(hosted).
  void judge_end(session& whose, end_reason reason, const std::string& detail);
  /// R9: this node had been silent and is back, so no singleton has ended its process.
  void acquit(node_id node);
  void advance_clock(std::uint64_t elapsed_ms, std::uint64_t ttl_ms);
  /// Whether anything depends on `advance_clock`.
  [[nodiscard]] bool needs_clock() const;
  /// Whether singletons are to be started or forgotten, because their time or a host has come.
  [[nodiscard]] bool has_due() const;
  /// Deals with `most` of them. REQUIRES: `at` opens no session, which could not be told (R4).
  void revive_due(index at, std::uint64_t most, effect_list& out);
  status backing_off(session& from, const registry::backing_off& report);
  [[nodiscard]] std::size_t count(idle_reason reason) const;
  [[nodiscard]] std::size_t count_idle() const { return timers_.size() + unplaced_.size(); }
  /// How long its back-off or quarantine still lasts.
  [[nodiscard]] std::uint64_t ms_until_due(const singleton& x) const;

  // -- names_cells.cpp ---------------------------------------------------------------------------

  /// C1: whether `from` may make this save of a singleton's cell. If so, sets `source`.
  [[nodiscard]] refusal check_writer(const session& from, const registry::save& cmd,
                                     cell_source& source) const;
  /// A save has changed the wake time, so the old one wants the singleton no more.
  void wake_time_moved(const term& name, effect_list& out);
  /// C5: starts at most `most` singletons that sleep and are due at this time of day.
  void wake_due(index at, std::uint64_t unix_ms, std::uint64_t most, effect_list& out);

  // -- names_control.cpp -------------------------------------------------------------------------

  [[nodiscard]] refusal control(index at, const registry::control& order, effect_list& out);
  /// Looks at `most` singletons at most.
  [[nodiscard]] rebalance_report rebalance(index at, const registry::rebalance& order,
                                           std::uint64_t most, effect_list& out);
  /// The report of a step that has done nothing.
  [[nodiscard]] rebalance_report balance(const registry::rebalance& order) const;

  /// Null if there is none, or if it is dormant.
  [[nodiscard]] const singleton* find(const term& name) const;
  [[nodiscard]] const name_map& all() const { return all_; }
  /// Where it is, or is being started; null: nowhere, for its host has ended and its turn to be
  /// placed again has not come (S5).
  [[nodiscard]] const session* host_of(const singleton& x) const;
  /// It has started and does not move: only then anybody is told where it is.
  [[nodiscard]] bool can_be_told(const singleton& x) const;
  /// REQUIRES: it has a host.
  [[nodiscard]] location where(const term& name, const singleton& x) const;

  /// The broken invariant, or null.
  [[nodiscard]] const char* audit() const;

  void save(image_writer& out) const;
  /// REQUIRES: empty, and the sessions are loaded.
  [[nodiscard]] bool load(image_reader& in);

private:
  /// Each session may be a host to consider, or a watcher to tell.
  [[nodiscard]] std::uint64_t effort_of_placing() const { return sessions_.all().size() / 4; }
  /// What is left on a node that is drained.
  [[nodiscard]] drain_report describe_drain(const session& whose) const;

  [[nodiscard]] name_it hosted_by(const session& from, const term& name, token grant);
  /// Makes a singleton that is unknown or dormant one that is about to be placed.
  name_it define(const term& name, singleton_spec spec);
  [[nodiscard]] bool place(index at, name_it what, effect_list& out);
  void watch(session& who, name_it what, seq since);
  void gone(name_it what, bool failed, const std::string& reason, effect_list& out);
  /// Takes it off its host, and tells its watchers that it is gone.
  void detach(name_it what, bool failed, const std::string& reason, effect_list& out);
  /// Takes from a caller's spec what replaces the spec in force.
  void adopt(index at, name_it what, const singleton_spec& wanted, effect_list& out);
  void replace_spec(name_it what, singleton_spec spec);
  /// Its instance has ended. Starts the next one, if a move or an operator wants that.
  void follow_intent(index at, name_it what, session& from, effect_list& out);

  // -- names_moves.cpp ---------------------------------------------------------------------------
  /// True if it moves from now on, or did before.
  bool try_to_move(index at, name_it what, effect_list& out);
  void begin_to_move(index at, name_it what, session& next, effect_list& out);
  /// What moves to `whose`, which can take it no more, goes elsewhere.
  void turn_away(session& whose);
  /// Its life on its host is over: it is counted there no more, and no room is kept for it.
  void vacate(name_it what);
  void start_at(index at, name_it what, session& host, effect_list& out);
  [[nodiscard]] const char* audit_moves() const;
  /// Asks its instance to end, now or once it has started. It starts again as `reason` says.
  void ask_to_end(index at, name_it what, stop_reason reason, effect_list& out);
  /// It has started, or will not: it no longer counts for the node that it left.
  void end_move(name_it what);
  /// Records that its move has failed on `node`, and halts the drain that began it.
  void fail_move(name_it what, const std::string& node, const std::string& error);
  [[nodiscard]] bool has_halted(const session& whose) const;

  // -- names_supervision.cpp ---------------------------------------------------------------------

  using timer_queue = std::map<std::pair<std::uint64_t, term>, name_it>;

  [[nodiscard]] bool on_probation(const singleton& x, std::uint64_t extra_ms = 0) const;
  /// It is placed or has started now.
  void begin_probation(singleton& x);
  /// Its instance has ended, and not by its host's death: judges how long it has run.
  void end_probation(singleton& x) const;
  void separate(std::vector<name_it>& suspects, const session& former, bool crashed);
  /// Its host has ended. Places it again, or says why not.
  void fail_over(index at, name_it what, const session& former, effect_list& out);
  /// `from` could not start it.
  void try_elsewhere(index at, name_it what, session& from, const std::string& error,
                     effect_list& out);
  /// A singleton that is wanted has ended by itself.
  void keep_running(index at, name_it what, const std::string& reason, effect_list& out);
  /// It runs nowhere now. Keeps it if it is wanted or a suspect, and forgets it otherwise.
  void set_aside(name_it what, bool failed, const std::string& reason, effect_list& out);
  void quarantine(name_it what, const session& former, effect_list& out);
  /// REQUIRES: it is detached.
  void make_idle(name_it what, idle_reason reason, std::uint64_t pause_ms, std::string problem);
  void end_idle(name_it what);
  /// Its idle time is over: starts it if it is wanted, and sets it aside otherwise.
  void revive(index at, name_it what, effect_list& out);
  [[nodiscard]] timer_queue& queue_of(idle_reason reason);
  [[nodiscard]] const char* audit_supervision() const;

  // -- names_cells.cpp ---------------------------------------------------------------------------

  [[nodiscard]] host_needs needs_of(name_it what) const;
  [[nodiscard]] refusal check_cell_type(const registry::resolve& cmd) const;
  /// An operator's stop has ended it.
  void finish_stop(name_it what, bool failed, const std::string& reason, effect_list& out);
  void stop_cell(const term& name, bool erase);
  [[nodiscard]] const char* audit_cells() const;

  // -- names_image.cpp ---------------------------------------------------------------------------

  void save_supervision(image_writer& out) const;
  [[nodiscard]] bool load_supervision(image_reader& in);

  sessions& sessions_;
  event_recorder& events_;
  cells& cells_;
  name_map all_;
  std::size_t bytes_ = 0;
  std::set<session_id> to_reap_;

  bool supervises_ = false;
  /// The sum of all `advance_clock`s. It starts so late that a singleton of level 0 is old.
  std::uint64_t clock_ms_ = 86'400'000;
  std::uint64_t ttl_ms_ = 0;
  /// The latest `supervision::since`.
  std::uint64_t last_since_ = 0;
  /// Counts the occasions on which a host may have become available.
  std::uint64_t round_ = 0;
  timer_queue timers_;   ///< by the end of their idle time
  timer_queue unplaced_; ///< idle_reason::no_host, by the round that tried them last
  std::array<std::size_t, static_cast<std::size_t>(idle_reason::dormant) + 1> idle_counts_{};
  std::map<session_id, departures> departures_;
  std::uint64_t failed_moves_ = 0;
  failed_move last_failed_move_;
};

} // namespace paxtor::registry
