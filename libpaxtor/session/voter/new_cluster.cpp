#include "libpaxtor/session/voter/new_cluster.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/check.hpp"
#include "libpaxtor/paxos/batches.hpp"
#include "libpaxtor/paxos/formation.hpp"
#include "libpaxtor/registry/cells/cell_merge.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/session/voter/replay.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"

namespace paxtor::session {

namespace {

constexpr const char* snapshot_of_other_version =
  "the store's snapshot is of another version of paxtor: use that version";

std::optional<registry::cell_section> stored_section(const paxos::recovered& stored,
                                                     bool with_rows) {
  const auto& base = stored.snapshot ? stored.snapshot : stored.seed;
  return base ? registry::cells_of_image(base->image, with_rows) : std::nullopt;
}

registry::store_fit fit_of_stored(const paxos::recovered& stored,
                                  const registry::cell_storage& cells) {
  const auto section = stored_section(stored, false);
  if (!section)
    return registry::store_fit::ready;
  return registry::fit_of(cells.store ? cells.store->marks() : registry::store_marks{}, *section);
}

/// Ends what the voter had begun in its cell store. Rows that it has staged may be of entries that
/// the new cluster never has.
void settle_cell_store(const paxos::recovered& stored, const registry::cell_storage& cells) {
  if (auto section = stored_section(stored, true))
    registry::merge_cells(cells, std::move(*section));
  if (auto marks = cells.store->marks(); marks.copy) {
    marks.copy.reset();
    cells.store->clear(registry::cell_area::staged, marks);
    cells.store->sync();
  }
}

} // namespace

std::string check_cell_store(const paxos::recovered& stored, const registry::cell_storage& cells) {
  if (fit_of_stored(stored, cells) != registry::store_fit::unfit)
    return {};
  return "state.db, which has the saved state, is missing or does not belong to voter.db; see "
         "\"Damaged state\" in docs/operate/recovery.md";
}

bool can_be_repaired(const paxos::recovered& stored) {
  const auto is_other = [&stored](const paxos::member& voter) { return voter.id != stored.self; };
  return !stored.seed
         && (!stored.snapshot || std::ranges::any_of(stored.snapshot->voters.members, is_other));
}

bool has_lost_snapshot(const paxos::recovered& stored, const registry::cell_store& cells) {
  return cells.marks().repairing && stored.snapshot && stored_section(stored, false);
}

bool can_go_on(const paxos::recovered& state) {
  const auto& stored = state.seed ? state.seed : state.snapshot;
  return !stored || registry::is_image(stored->image.view());
}

std::string name_of(const paxos::recovered& state) {
  std::string result;
  const auto look = [&](const paxos::configuration& voters) {
    for (const auto& who : voters.members)
      if (who.id == state.self)
        result = who.name;
  };
  // The newest last.
  if (state.formation)
    look(state.formation->voters);
  if (state.snapshot)
    look(state.snapshot->voters);
  for (const auto& [where, value] : state.accepted)
    if (const auto voters = paxos::configuration_after(value.value))
      look(*voters);
  return result;
}

std::optional<blob> first_image(const blob& old, std::uint64_t old_ttl_ms,
                                const registry::cell_storage& cells) {
  registry::machine state{cells};
  if (!state.restore(old))
    return std::nullopt;
  state.refound(old_ttl_ms);
  return state.snapshot_image();
}

replayed_store replay_store(const paxos::recovered& stored, const registry::cell_storage& cells) {
  if (!can_go_on(stored))
    return {snapshot_of_other_version};
  if (auto why = check_cell_store(stored, cells); !why.empty())
    return {std::move(why)};
  if (fit_of_stored(stored, cells) == registry::store_fit::staged)
    return {"this voter was stopped while it caught up: start it once, or use another voter"};
  auto base = stored.snapshot ? stored.snapshot : stored.seed;
  if (!base && stored.formation && stored.formation->legacy)
    base = legacy_origin(stored.formation->voters);
  replayed_store result{{}, replay{base, cells}};
  auto& log = result.log;
  const auto& accepted = stored.accepted;
  for (auto next = accepted.upper_bound(log.upto()); next != accepted.end(); ++next) {
    if (next->first != log.upto().next()) {
      result.left_out = static_cast<std::uint64_t>(std::distance(next, accepted.end()));
      break;
    }
    log.apply(next->second.value);
    ++result.applied;
  }
  if (const auto where = log.unreadable())
    result.why =
      "entry " + to_string(*where) + " was written by a newer version of paxtor; use that version";
  return result;
}

new_cluster force_new_cluster(const paxos::recovered& old, voter_id fresh, std::string name,
                              const lease_memory& leases, const registry::cell_storage& cells) {
  new_cluster result;
  if (!old.formation || !old.formation->formed) {
    result.why = "this voter's cluster has not formed yet: it has decided nothing that could be "
                 "saved. Start its node with all its voters";
    return result;
  }
  if (!can_go_on(old)) {
    result.why = snapshot_of_other_version;
    return result;
  }
  if (const auto known = name_of(old); name.empty()) {
    name = known;
  } else if (!known.empty() && known != name) {
    result.why = "the store is of node '" + known + "', not of '" + name + "': leave --name out";
    return result;
  }
  if (name.empty()) {
    result.why = "the store does not tell its node's name: give it with --name";
    return result;
  }
  result.old_cluster = old.formation->cluster;
  if (cells.store && check_cell_store(old, cells).empty())
    settle_cell_store(old, cells);
  const auto replayed = replay_store(old, cells);
  result.why = replayed.why;
  result.applied = replayed.applied;
  result.left_out = replayed.left_out;
  if (!result.why.empty())
    return result;
  const auto& log = replayed.log;
  const paxos::configuration alone{{{fresh, std::move(name)}}};
  auto& made = result.state;
  made.self = fresh;
  made.predecessor = result.old_cluster;
  made.formation = paxos::write_formation{paxos::cluster_of(alone), alone, true};
  made.promised = old.promised;
  for (const auto& [where, value] : old.accepted)
    made.promised = std::max(made.promised, value.at);
  // S3: an image that came from another voter may hold a later epoch than this one ever promised.
  made.promised = std::max(made.promised, log.state().epoch());
  if (log.upto().valid()) {
    const auto ttl_ms = leases.ttl_ms != 0 ? leases.ttl_ms : logged_ms(max_ttl);
    made.snapshot =
      paxos::write_snapshot{log.upto(), log.last(), alone,
                            *first_image(log.state().snapshot_image(), ttl_ms, cells), log.upto()};
    made.truncated_upto = log.upto();
  }
  PAXTOR_CHECK("I53", made.formation->cluster != result.old_cluster && made.self != old.self
                        && !old.formation->voters.contains(fresh));
  PAXTOR_CHECK("I54", made.promised >= log.state().epoch());
  return result;
}

} // namespace paxtor::session
