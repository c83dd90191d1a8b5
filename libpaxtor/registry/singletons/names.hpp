#pragma once

/// \file
/// Names: which singleton runs where, who wants to know, and what happens when it or its host ends.

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/history/event_recorder.hpp"
#include "libpaxtor/registry/sessions.hpp"
#include "libpaxtor/registry/singleton.hpp"
#include "libpaxtor/registry/table.hpp"

namespace paxtor::registry {

class image_reader;
class image_writer;

/// The most names that run or start at once. Beyond, a resolve of a new one is refused as invalid.
inline constexpr std::size_t max_names = std::size_t{1} << 20;
/// The most bytes of what they are made with, likewise. Each voter has them in memory, and in its
/// snapshots.
inline constexpr std::size_t max_names_bytes = std::size_t{256} << 20;

[[nodiscard]] singleton_state state_of(const singleton& x);

/// I55 what moves runs, and its next host, if it has one, is open, not drained, and keeps room for
/// it. No node keeps room for anything else, and only open sessions are drained.
class names {
public:
  /// REQUIRES: both live as long as this.
  names(sessions& who, event_recorder& events) : sessions_(who), events_(events) {}
  names(const names&) = delete;
  names& operator=(const names&) = delete;

  // -- names_commands.cpp: the commands of this table (table.hpp) --------------------------------
  void apply(const registry::resolve& cmd, const command_context& context);
  void apply(const registry::forget& cmd, const command_context& context);
  void apply(const registry::started& cmd, const command_context& context);
  void apply(const registry::start_failed& cmd, const command_context& context);
  void apply(const singleton_exited& cmd, const command_context& context);
  void apply(const registry::drain& cmd, const command_context& context);
  void repeat(const registry::resolve& cmd, const session& from, answer& reply) const;
  void repeat(const registry::drain& cmd, const session& from, answer& reply) const;
  [[nodiscard]] std::uint64_t effort(const registry::resolve&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const registry::started&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const registry::start_failed&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const singleton_exited&, std::uint64_t) const;
  [[nodiscard]] std::uint64_t effort(const registry::drain& cmd, std::uint64_t batch_limit) const;

  // -- names.cpp ---------------------------------------------------------------------------------
  void resolve(index at, session& from, const registry::resolve& what, answer& reply,
               effect_list& out);
  /// The state of a name for a repeated resolve.
  void locate(const session& from, const registry::resolve& what, answer& reply) const;
  void forget(session& from, const registry::forget& what);
  status started(index at, session& from, const registry::started& what, effect_list& out);
  status start_failed(session& from, const registry::start_failed& what, effect_list& out);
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
  void drain(session& whose, bool on);
  /// It takes singletons from now on: `sweep` may move there what stayed on drained nodes.
  void offer(const session& fresh);
  /// Looks for a host for at most `most` singletons of drained nodes; for one of each at least.
  void sweep(index at, std::uint64_t most, effect_list& out);
  /// How many drained nodes wait for that.
  [[nodiscard]] std::uint64_t to_sweep() const;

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
  [[nodiscard]] bool place(index at, name_it what, effect_list& out);
  void watch(session& who, name_it what, seq since);
  void gone(name_it what, bool failed, const std::string& reason, effect_list& out);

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

  sessions& sessions_;
  event_recorder& events_;
  name_map all_;
  std::size_t bytes_ = 0;
  std::set<session_id> to_reap_;
};

} // namespace paxtor::registry
