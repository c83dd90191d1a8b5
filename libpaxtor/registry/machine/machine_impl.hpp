#pragma once

/// \file
/// The machine's parts and what it does per command. Private to machine, query and image.

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/cells/cells.hpp"
#include "libpaxtor/registry/kv/kv.hpp"
#include "libpaxtor/registry/locks/locks.hpp"
#include "libpaxtor/registry/machine/machine.hpp"
#include "libpaxtor/registry/sessions.hpp"
#include "libpaxtor/registry/singletons/singleton_table.hpp"
#include "libpaxtor/registry/table.hpp"

namespace paxtor::registry {

/// Which cells an image of level 2 has.
enum class image_scope : std::uint8_t { whole, unmerged };

struct machine::impl {
  explicit impl(cell_storage storage)
      : states(last, std::move(storage),
               [this](const term& name) { return singletons.records().find(name).has_value(); }) {}

  index last;
  sessions who;
  event_recorder events{who};
  locks held{events};
  cells states;
  singleton_table singletons{who, events, states};
  kv entries;
  ballot epoch;
  std::uint64_t level = 0;
  /// Never `blank`. Only `enter` changes it.
  cluster_phase phase = cluster_phase::serving;
  ttl_record ttls;
  /// As in `standing`.
  std::uint64_t restored_time_ms = 0;
  /// The log's time of day at the last `record_backup`. 0: there was none.
  std::uint64_t last_backup_ms = 0;
  /// Of this epoch, as far as it was applied here: see `lock_wanted`. Not in the image.
  std::uint64_t ends = 0;

  /// Calls `visit` with each table of `self`, in the order of the image.
  static void for_each_table(auto& self, auto visit) {
    visit(self.who);
    visit(self.held);
    visit(self.singletons);
    visit(self.entries);
    visit(self.states);
  }

  void apply(index at, const command& what, outcome& out);

  // machine_run.cpp: the commands that concern several tables. Those with an origin are called once
  // per command (R1).
  void run(index at, const open_session& what, outcome& out);
  void run(index at, const close_session& what, outcome& out);
  void run(index at, const expire_session& what, outcome& out);
  void run(index at, const certify_end& what, outcome& out);
  void run(index at, const reap& what, outcome& out);
  void run(index at, const advance_clock& command, outcome& out);
  void run(index at, const record_call& call, outcome& out);
  void run(index at, const balance_step& step, outcome& out);
  void run(index at, session& from, const acquire& what, answer& reply, effect_list& out);
  void run(index at, session& from, const withdraw& what, answer& reply, effect_list& out);
  void run(index at, session& from, const owner_exited& what, answer& reply, effect_list& out);
  void run(index at, session& from, const resolve& cmd, answer& reply, effect_list& out);
  void run(index at, session& from, const put& what, answer& reply, effect_list& out);
  void repeat(const acquire& cmd, const session& from, answer& reply) const;
  void repeat(const withdraw& cmd, const session& from, answer& reply) const;
  void repeat(const put& cmd, const session& from, answer& reply) const;

  // machine_cells.cpp
  void run(index at, session& from, const registry::save& cmd, answer& reply, effect_list& out);
  static void repeat(const registry::save& cmd, const session& from, answer& reply);
  void run(index at, session& from, const set_quota& cmd, answer& reply, effect_list& out);
  void repeat(const set_quota& cmd, const session& from, answer& reply) const;
  void run(index at, session& from, const record_backup& cmd, answer& reply, effect_list& out);
  void repeat(const record_backup& cmd, const session& from, answer& reply) const;
  void run(index at, session& from, const record_order& cmd, answer& reply, effect_list& out);
  static void repeat(const record_order& cmd, const session& from, answer& reply);
  [[nodiscard]] refusal check_lock_writer(const session& from, const registry::save& cmd) const;
  /// R23: the spelling under which a lock has its state, or will get it. None: that is `key`, as it
  /// always is for a singleton.
  [[nodiscard]] std::optional<term> other_key_of_state(state_kind kind, const term& key) const;
  /// Writes the cell of exactly this key.
  void apply_save(index at, session& from, const registry::save& cmd, answer& reply,
                  effect_list& out);

  /// Every other command goes to the one table that applies it.
  template <class Command>
  void run(index at, session& from, const Command& cmd, answer& reply, effect_list& out) {
    int takers = 0;
    const command_context context{at, from, held.reaped_at_once(), reply, out};
    for_each_table(*this, [&]<state_table Table>(Table& table) {
      if constexpr (applies<Table, Command>) {
        table.apply(cmd, context);
        ++takers;
      }
    });
    PAXTOR_CHECK("R1", takers == 1);
  }

  /// Completes the answer to a repeat from the state.
  template <class Command>
  void repeat(const Command& cmd, const session& from, answer& reply) const {
    for_each_table(*this, [&]<class Table>(const Table& table) {
      if constexpr (repeats<Table, Command>)
        table.repeat(cmd, from, reply);
      else
        static_assert(!applies<Table, Command> || !has_reply<Command>,
                      "a command with a reply type needs `repeat` in its table");
    });
  }

  // machine_levels.cpp
  void run(index at, const set_level& command, outcome& out);
  [[nodiscard]] bool takes_effect(const set_level& command) const;
  /// `shared_ttl_ms`: the ttl that all nodes have below level 2.
  void raise_level(std::uint64_t next, std::uint64_t shared_ttl_ms, outcome& out);
  /// S8: gives a new session its ttl, and notes how long a ttl may be.
  void record_ttl(session& opened, const open_session& command);
  void enter(cluster_phase next);
  [[nodiscard]] cluster_phase current_phase() const;

  // old_levels/machine_migration.cpp
  /// Gives keys and ttls the form that they have at the level `next`.
  void convert_old_state(std::uint64_t next, std::uint64_t shared_ttl_ms, outcome& out);
  /// V2: returns a registry with only the strict locks and the entries without an owner. All
  /// sessions end with the entry `at`. This registry is of no use afterwards.
  [[nodiscard]] std::unique_ptr<impl> carry_over(index at, outcome& out);

  /// It has ended for good, though not all that it had is reaped yet.
  [[nodiscard]] bool is_over(const session& whose) const;
  void end_session(index at, session& whose, end_reason reason, const std::string& detail,
                   outcome& out);
  /// Forgets a session that has ended, if nothing of it is left.
  void forget_if_over(session_id whose);
  /// S5: singletons or entries of a session that has ended wait for `reap`.
  [[nodiscard]] bool has_rest(const session& whose) const;
  /// S5: as many of them as one entry may do. Returns how many singletons.
  std::uint64_t reap_hosted(index at, session& whose, effect_list& out);
  /// S5: the oldest session of which something is to be reaped; not valid(): none. From level 2
  /// on, sessions that have only singletons left come last.
  [[nodiscard]] session_id next_to_reap() const;
  void note_grants(const std::vector<grant_note>& notes, effect_list& out);
  /// An acquire of `key` was queued.
  void note_wanted(const term& key, outcome& out) const;
  /// One effects_for per session, chained (R4).
  void send(index at, effect_list& effects, outcome& out);
  /// R3's error: the cycle as JSON.
  [[nodiscard]] std::string describe(const std::vector<cycle_hop>& cycle) const;

  [[nodiscard]] std::uint64_t effort_of_end(const session& whose) const;

  // query.cpp
  [[nodiscard]] std::optional<stored_entry> ask(const query_get& what, const silences&) const;
  [[nodiscard]] lock_report ask(const query_why& what, const silences& silent) const;
  [[nodiscard]] lock_report ask(const query_holders& query, const silences&) const;
  [[nodiscard]] member_list ask(const query_members& what, const silences& silent) const;
  [[nodiscard]] std::optional<singleton_report> ask(const query_name& what, const silences&) const;
  [[nodiscard]] std::optional<stored_state> ask(const query_state& what, const silences&) const;
  [[nodiscard]] cluster_counts ask(const query_counts&, const silences&) const;
  [[nodiscard]] lock_report report_of(const std::string& key, const lock& x, const silences& silent,
                                      std::size_t most_waiting, std::size_t most_holders) const;
  /// Without its parts, and with the reason why no node can run it, if there is one.
  [[nodiscard]] stored_state outline_of(state_kind kind, const term& key,
                                        const kept_cell& kept) const;
  void count_unreadable_states(cluster_counts& counts) const;
  [[nodiscard]] stored_entry report_of(const term& key, const kv::entry& x) const;

  [[nodiscard]] event_list ask(const query_events& what, const silences&) const;
  [[nodiscard]] key_history ask(const query_history& what, const silences& silent) const;

  // query_lists.cpp
  [[nodiscard]] entry_list ask(const query_entries& what, const silences&) const;
  [[nodiscard]] bucket_list ask(const query_buckets& query, const silences&) const;
  [[nodiscard]] lock_list ask(const query_locks& what, const silences& silent) const;
  [[nodiscard]] state_list ask(const query_states& what, const silences&) const;
  [[nodiscard]] feed_page ask(const query_changes& query, const silences&) const;
  [[nodiscard]] name_list ask(const query_names& what, const silences&) const;

  /// The cheap part of I11-I13, after every command.
  void check_quick() const;
  /// The broken invariant, or null. O(state).
  [[nodiscard]] const char* audit() const;

  [[nodiscard]] std::string save(image_scope scope,
                                 std::size_t most_bytes = std::string::npos) const;
  [[nodiscard]] bool load(const blob& image, bool share);
};

} // namespace paxtor::registry
