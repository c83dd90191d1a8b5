#pragma once

/// \file
/// Voters with tiny caches that apply a recorded log, for tests of stored cells.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/cells/cell_copy.hpp"
#include "libpaxtor/registry/cells/cell_merge.hpp"
#include "test/support/ground/model_cell_store.hpp"
#include "test/unit/registry_fixture.hpp"

namespace paxtor::registry::test {

inline cell_section section_of(const blob& image) {
  const auto section = cells_of_image(image, true);
  REQUIRE(section);
  return section.value_or(cell_section{});
}

/// All that an entry has told the nodes.
inline std::string told_by(const outcome& out) {
  std::string bytes;
  for (const auto& reply : out.answers)
    bytes += paxtor::encode(reply.what);
  for (const auto& effects : out.effects)
    bytes += paxtor::encode(effects);
  return bytes;
}

struct recorded_log {
  /// The registry after the entry `first`.
  blob first_image;
  paxtor::index first;
  std::vector<command> commands;
  /// As `told_by`, for each command.
  std::vector<std::string> told;
};

/// A voter's registry, snapshot and cell store.
struct cell_replica {
  /// Its store remembers fewer than `erased_rows` erased rows.
  cell_replica(const recorded_log& log, generator& random, std::uint64_t erased_rows)
      : cells{store,
              {random.below(3000), 0, random.between(1, 4), random.between(1, 30'000),
               random.below(erased_rows)}},
        snapshot(log.first_image) {
    restart();
  }

  void restart() {
    const auto section = section_of(snapshot);
    merge.emplace(cells, section, scrub);
    REQUIRE(fit_of(store->marks(), section) != store_fit::unfit);
    while (fit_of(store->marks(), section) == store_fit::staged)
      REQUIRE_FALSE(merge->step());
    state = machine{cells};
    REQUIRE(state.restore(snapshot));
  }

  /// False: it has applied all.
  bool apply_next(const recorded_log& log) {
    const auto last = state.standing().last;
    const auto done = last.value - log.first.value;
    if (done == log.commands.size())
      return false;
    const auto reads = state.cells_in_memory().reads;
    const bool quick = state.effort(log.commands[done]) < effort_of_reading;
    outcome out;
    state.apply(last.next(), log.commands[done], out);
    REQUIRE(told_by(out) == log.told[done]);
    REQUIRE((!quick || state.cells_in_memory().reads == reads));
    return true;
  }

  /// One step of the merge, or else one of the scrub, and the next snapshot.
  void work() {
    if (!merge) {
      scrub->step(cells);
      scrubs += scrub->at_start() ? 1 : 0;
      snapshot = state.snapshot_image();
      merge.emplace(cells, section_of(snapshot), scrub);
    } else if (merge->step()) {
      merge.reset();
      state.on_merged(section_of(snapshot));
    }
    state.trim_cache();
  }

  /// Takes one page from `peer`, or its snapshot if that fits. True: it has installed that.
  bool catch_up(const cell_replica& peer, generator& random) {
    const auto section = section_of(peer.snapshot);
    if (merge || section.last <= state.standing().last)
      return false;
    if (random.chance(50) && fit_of(store->marks(), section) != store_fit::unfit) {
      store->sync();
      snapshot = peer.snapshot;
      restart();
      return true;
    }
    const auto copy = copy_of(store->marks());
    const auto page =
      serve_cells(*peer.store, {copy.cursor, copy.reach, 10'000}, peer.cells.limits);
    REQUIRE(is_valid_page(page));
    stage_page(*store, page);
    return false;
  }

  std::shared_ptr<ground::model_cell_store> store = std::make_shared<ground::model_cell_store>();
  cell_storage cells;
  machine state;
  blob snapshot;
  std::optional<cell_merge> merge;
  std::shared_ptr<cell_scrub> scrub = std::make_shared<cell_scrub>();
  unsigned scrubs = 0;
};

} // namespace paxtor::registry::test
