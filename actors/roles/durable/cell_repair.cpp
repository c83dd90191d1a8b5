#include "actors/roles/durable/cell_repair.hpp"

#include <chrono>
#include <utility>

#include "libpaxtor/session/voter/new_cluster.hpp"

namespace paxtor::actors {

namespace {

constexpr std::chrono::seconds report_check_every{5};

/// Nobody could repair this voter. So if the check of its whole file has found damage, it goes on,
/// and serves the keys whose pages match their checksums. Without valid checksums it fails again.
std::shared_ptr<registry::cell_store>
open_unrepairable(store_access& store, std::size_t engine_bytes, const net::logger& log) try {
  return store.cells(engine_bytes);
} catch (const registry::cell_damage& error) {
  log.error(
    "its saved state is damaged, and no other voter can repair it: see \"No voter has whole "
    "state\" in docs/operate/recovery.md",
    {{"why", error.what()}});
  return store.cells(engine_bytes);
}

} // namespace

storage::check_progress log_progress(net::logger log) {
  using clock = std::chrono::steady_clock;
  return [log = std::move(log), next = clock::time_point{}](const char* step, std::uint64_t done,
                                                            std::uint64_t total) mutable {
    if (clock::now() < next)
      return;
    next = clock::now() + report_check_every;
    if (total == 0)
      log.info(step);
    else
      log.info(step, {{"percent", done * 100 / total}});
  };
}

registry::cell_storage open_cells(store_access& store, paxos::recovered& state,
                                  const registry::cell_limits& limits, const net::logger& log) {
  const auto engine_bytes = limits.cache_bytes / 2;
  const bool repairable = session::can_be_repaired(state);
  auto damage = repairable ? store.noted_damage() : std::string{};
  try {
    if (damage.empty()) {
      const registry::cell_storage found{repairable ? store.cells(engine_bytes)
                                                    : open_unrepairable(store, engine_bytes, log),
                                         limits};
      // A process that was killed may have left writes that only the kernel has.
      found.store->sync();
      const auto why = session::check_cell_store(state, found);
      if (!why.empty() && !(repairable && found.store->marks().repairing))
        damage = store.describe() + ": " + why;
    }
  } catch (const registry::cell_damage& error) {
    damage = error.what();
  }
  if (!damage.empty() && !repairable)
    throw registry::cell_store_error{damage};
  if (!damage.empty()) {
    log.error("has set its saved state aside, because it cannot be used", {{"why", damage}});
    store.discard_cells(engine_bytes);
  }
  registry::cell_storage cells{store.cells(engine_bytes), limits};
  state.snapshot_lost = repairable && session::has_lost_snapshot(state, *cells.store);
  if (state.snapshot_lost)
    log.warn("must copy its saved state from another voter, and cannot lead until then");
  return cells;
}

void die_with_cells(const std::string& who, const std::exception_ptr& problem,
                    const std::weak_ptr<registry::cell_store>& cells) {
  try {
    std::rethrow_exception(problem);
  } catch (const registry::cell_damage& error) {
    if (const auto store = cells.lock())
      store->note_damage(error.what());
    net::die(who, error.what());
  } catch (const registry::cell_store_error& error) {
    net::die(who, error.what());
  } catch (...) {
    net::die(who, problem);
  }
}

} // namespace paxtor::actors
