#pragma once

/// \file
/// The registry's table of singletons (table.hpp). Owned by the machine.

#include <cstdint>
#include <optional>
#include <string>

#include "libpaxtor/registry/singletons/failure_policy.hpp"
#include "libpaxtor/registry/singletons/mover.hpp"
#include "libpaxtor/registry/singletons/names.hpp"
#include "libpaxtor/registry/table.hpp"

namespace paxtor::registry {

/// Connects three parts. It checks commands and answers them, turns what happens into a `trigger`
/// for the `failure_policy` of the feature level, and has `names` carry out the decision. Drains
/// and moves go to `mover`.
class singleton_table {
public:
  /// REQUIRES: all three live as long as this.
  singleton_table(sessions& hosts, event_recorder& events, cells& states)
      : sessions_(hosts),
        events_(events),
        cells_(states),
        names_(hosts, events, states),
        mover_(hosts, names_) {}

  [[nodiscard]] const names& records() const { return names_; }
  /// The cluster has reached this feature level.
  void use_level(std::uint64_t level) {
    level_ = level;
    sessions_.use_level(level);
  }
  /// R22
  [[nodiscard]] const balance_round& round() const { return mover_.round(); }
  [[nodiscard]] const host_crashes& crashes() const { return mover_.crashes(); }
  void take_step(index at, const balance_step& step, const locks& held, effect_list& out) {
    mover_.take_step(at, step, held, out);
  }

  // -- singleton_table_commands.cpp --------------------------------------------------------------

  void apply(const resolve& cmd, const command_context& context);
  void apply(const forget& cmd, const command_context& context);
  void apply(const started& cmd, const command_context& context);
  void apply(const start_failed& cmd, const command_context& context);
  void apply(const singleton_exited& cmd, const command_context& context);
  void apply(const backing_off& cmd, const command_context& context);
  void apply(const move_declined& cmd, const command_context& context);
  void apply(const singleton_crashed& cmd, const command_context& context);
  void apply(const drain& cmd, const command_context& context);
  void apply(const control& cmd, const command_context& context);
  void apply(const rebalance& cmd, const command_context& context);
  void repeat(const resolve& cmd, const session& from, answer& reply) const;
  static void repeat(const singleton_crashed& cmd, const session& from, answer& reply);
  void repeat(const drain& cmd, const session& from, answer& reply) const;
  void repeat(const control& cmd, const session& from, answer& reply) const;
  void repeat(const rebalance& cmd, const session& from, answer& reply) const;
  [[nodiscard]] std::uint64_t effort(const resolve&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const started&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const start_failed&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const singleton_exited&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const move_declined&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const drain& cmd, std::uint64_t batch_limit) const;
  [[nodiscard]] std::uint64_t effort(const rebalance&, std::uint64_t batch_limit) const;
  [[nodiscard]] static std::uint64_t effort(const balance_step& step, std::uint64_t) {
    return step.moves.size();
  }

  // -- singleton_table.cpp: sessions and time ----------------------------------------------------

  /// A session has opened. Moves at most `most` singletons of drained nodes.
  void open_session(index at, const session& opened, std::uint64_t most, effect_list& out);
  /// R9: takes a guardian's `certify_end::culprit_hash`. Call it before `judge_end`.
  void note_culprit(const session& host, std::uint64_t culprit_hash);
  /// R9: counts the end of a session against the singletons that may have caused it. Call it once,
  /// before the session is shut. Costs O(hosted).
  void judge_end(index at, const session& host, end_reason reason, const std::string& detail);
  /// S5: nothing runs on this session any more. REQUIRES: `shut` was called.
  void end_session(session& ended);
  /// S5: deals with at most `most` singletons of a session that has ended, and with fewer if their
  /// next host is busy with starts. Returns how many.
  std::uint64_t reap(index at, const session& ended, std::uint64_t most, effect_list& out);
  /// S5: tells the watching sessions if singletons of this session wait for `reap`, so that they
  /// resolve those that their callers wait for. Costs O(sessions).
  void announce_end(const session& ended, effect_list& out) const;
  /// S5: the host of this singleton, if it has ended and a resolve would not wait for `reap`.
  /// Otherwise not valid().
  [[nodiscard]] session_id ended_host_of(const singleton& record) const;
  /// S5: does for the resolved singleton what `reap` would do later. Call it before `apply`.
  /// Returns its ended host, which may have nothing left now. Not valid(): it has done nothing.
  session_id reap_resolved(const resolve& cmd, const command_context& context);
  /// B1: gives each singleton that has not started yet a new token and its start order.
  void start_all(index at, effect_list& out);

  void advance_clock(std::uint64_t elapsed_ms, std::uint64_t ttl_ms);
  /// Whether anything depends on `advance_clock`.
  [[nodiscard]] bool needs_clock() const;
  /// Whether a pause is over, or a drain has singletons to look at.
  [[nodiscard]] bool has_due() const;
  /// Does at most `most` of each: pauses that are over, alarms that are due at this time of day,
  /// and steps of drains. REQUIRES: `at` opens no session, which could not be told (R4).
  void run_due(index at, std::uint64_t unix_ms, std::uint64_t most, effect_list& out);

  /// The broken invariant, or null.
  [[nodiscard]] const char* audit() const;
  void save(image_writer& out) const;
  /// REQUIRES: empty, and the sessions are loaded.
  [[nodiscard]] bool load(image_reader& in);

  // -- singleton_table_cells.cpp -----------------------------------------------------------------

  /// C1: whether `from` may make this save of a singleton's cell. If so, sets `source`.
  [[nodiscard]] refusal check_writer(const session& from, const registry::save& cmd,
                                     cell_source& source) const;
  /// R23: the key that a request for this singleton must use in place of `name`, if there is one.
  /// An empty `type` stands for any. The report has only that key and the type of its record or
  /// cell, which is empty if the singleton is new and `name` is not its `findable_spelling`.
  [[nodiscard]] std::optional<singleton_report> twin_of(const term& name,
                                                        const std::string& type) const;
  /// A save has changed the wake time, so the old one wants the singleton no more.
  void wake_time_moved(index at, const term& name, effect_list& out);
  /// The last page of an import has come, so a singleton that waits for a host may have one now.
  void on_imported() { names_.retry_waiting(); }

private:
  // -- singleton_table.cpp: from an event to a transition ----------------------------------------

  /// Asks the policy, and records all of its decision but the step, which it returns.
  next_step::any decide(name_it entry, const trigger::any& event);
  /// `entry` may be gone afterwards.
  void carry_out(index at, name_it entry, next_step::any step, effect_list& out);
  void handle(index at, name_it entry, const trigger::any& event, effect_list& out);
  /// The same, for an event that ends the singleton's stay on its host.
  void handle_end(index at, name_it entry, const trigger::any& event, effect_list& out);
  /// REQUIRES: its host has ended. Returns its next host, or null if it does not start.
  const session* reap_one(index at, name_it entry, effect_list& out);

  // -- singleton_table_commands.cpp --------------------------------------------------------------

  /// Each session may be a host to consider, or a watcher to tell.
  [[nodiscard]] std::uint64_t effort_of_placing() const { return sessions_.all().size() / 4; }
  /// Defines a name that is absent, or takes from the caller's spec what replaces the one in force.
  /// None: `context.reply` has the refusal.
  std::optional<name_it> define_or_adopt(const resolve& cmd, const command_context& context);
  void adopt(index at, name_it entry, const singleton_spec& wanted, effect_list& out);
  /// C10: whether a program's definition takes the place of the one in force.
  [[nodiscard]] bool gives_way(name_it entry, const singleton_spec& wanted) const;
  /// Answers a resolve from the state.
  void on_started(name_it entry, local_actor_id actor, const command_context& context);
  void locate(const session& from, const resolve& cmd, answer& reply) const;
  /// The singleton, if `from` hosts it under this token. A report about an older run is nobody's.
  [[nodiscard]] std::optional<name_it> hosted_by(const session& from, const term& name,
                                                 token grant) const;
  [[nodiscard]] refusal obey(index at, const control& order, effect_list& out);
  void obey_stop(index at, const term& name, stop_order order, effect_list& out);
  /// R9: keeps the record, because a waiting message would otherwise crash the next hosts at once.
  void stop_quarantined(name_it entry, stop_order order);

  // -- singleton_table_holds.cpp -----------------------------------------------------------------
  [[nodiscard]] refusal check_conditions(const control& order) const;
  [[nodiscard]] refusal obey_hold(index at, const control& order, effect_list& out);
  /// `restarts`: it starts even if nobody wants it now. False: it is neither held nor about to be.
  bool end_hold(index at, const term& name, bool restarts, effect_list& out);
  [[nodiscard]] refusal obey_redefine(index at, const term& name, singleton_spec spec,
                                      effect_list& out);
  /// Of its record, or else of its cell. Empty: it has neither.
  [[nodiscard]] std::string type_of(const term& name) const;

  // -- singleton_table_cells.cpp -----------------------------------------------------------------

  [[nodiscard]] refusal check_cell_type(const resolve& cmd) const;
  /// C5: starts at most `most` singletons that sleep and are due at this time of day.
  void wake_due(index at, std::uint64_t unix_ms, std::uint64_t most, effect_list& out);
  /// An operator has stopped the singleton, and no instance of it is left.
  void stop_cell(const term& name, stop_order order);
  /// The same for one that has a record. Returns what becomes of the record.
  [[nodiscard]] next_step::any complete_stop(name_it entry, stop_order order, gone_notice notice);

  sessions& sessions_;
  event_recorder& events_;
  cells& cells_;
  names names_;
  mover mover_;
  std::uint64_t level_ = 0;
};

} // namespace paxtor::registry
