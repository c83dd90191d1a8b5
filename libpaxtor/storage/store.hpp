#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/lease_memory.hpp"
#include "libpaxtor/paxos/openings.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"

namespace paxtor::storage {

/// Begins the reason for store::condemn if the store was not restored, but its cluster must not run
/// beside another one. The rest of that reason says what to do.
inline constexpr std::string_view second_cluster_mark = "belongs to a second cluster: ";

/// What a store says of a call. `why` is empty on success, else one line that says what to do.
struct result {
  std::string why;

  [[nodiscard]] bool ok() const { return why.empty(); }
};

/// Hears how far a long check has come. `step` is a literal, and `total` is 0 if it is not known.
/// It must not throw.
using check_progress =
  std::function<void(const char* step, std::uint64_t done, std::uint64_t total)>;

/// What was found at start.
struct loaded {
  result outcome;
  /// Meaningful only if `outcome.ok()`. `self` is set also by a blank store: a voter_id is made
  /// with the store and dies with it (L5).
  paxos::recovered state;
};

/// What a store says of a part of a snapshot.
struct part_written {
  result outcome;
  /// It was the last one: the snapshot is durable, and in force.
  bool whole = false;
};

/// Where a voter keeps what it must not forget (L1). Owned by the storage actor, one thread at a
/// time; lives as long as the voter.
///
/// I23 what an `append` that succeeded wrote is given back by every later `load`, unless a later
///     write replaced or truncated it.
class store {
public:
  store() = default;
  store(const store&) = delete;
  store& operator=(const store&) = delete;
  virtual ~store() = default;

  /// All that is kept. ERRORS: it cannot be read; then the voter must not run.
  [[nodiscard]] virtual loaded load() = 0;

  /// Carries out these writes in order, as a whole. When it returns ok they are durable: the caller
  /// then says `persisted(id)` of the last one. Callers gather what waits into one call: one sync
  /// for all. ERRORS: the disk refused. Nothing may be assumed of what was written; the voter
  /// stops.
  [[nodiscard]] virtual result append(const std::vector<paxos::write>& writes) = 0;

  /// As `append` of this snapshot, a part at a time, so that other writes need not wait for all of
  /// it: call it with the same one until `whole`. Each call takes a short time, and what it wrote
  /// is durable. Until the last one the snapshot before is in force (L4: nothing behind may be
  /// cut). Another snapshot begins anew. ERRORS: as append.
  [[nodiscard]] virtual part_written write_part(const paxos::write_snapshot& what) {
    return {append({paxos::write{{}, {what}}}), true};
  }

  /// L5: the openings of this store, the one that made this object included, durable before this
  /// tells them; and the last one of each other voter that `remember` was told. Nothing for a store
  /// that dies with the process: it is never opened again.
  [[nodiscard]] virtual paxos::openings_note openings() const { return {true, {}, {}}; }

  /// Keeps this in place of what was kept of other voters' stores. Durable when it returns. ERRORS:
  /// as append.
  [[nodiscard]] virtual result remember(const std::vector<paxos::known_opening>&) { return {}; }

  /// S8: what `remember_leases` was last told. A store that dies with the process needs nothing.
  /// REQUIRES: `load` has succeeded.
  [[nodiscard]] virtual lease_memory leases() const { return {}; }

  /// Durable when it returns. ERRORS: as append.
  [[nodiscard]] virtual result remember_leases(const lease_memory&) { return {}; }

  /// What the operator should know of this opening, in one line; empty if there is nothing.
  [[nodiscard]] virtual std::string warning() const { return {}; }

  /// L5: another voter has shown that this store was restored or rolled back: writes down `why`, so
  /// that no later opening votes either. If that fails, the others will say it again.
  virtual void condemn(const std::string&) {}

  /// The voter's saved state. Each call returns the same object, so only the first `cache_bytes`
  /// counts. The default keeps the rows in memory, as long as this store lives.
  /// REQUIRES: `load` has succeeded. Throws registry::cell_store_error.
  [[nodiscard]] virtual std::shared_ptr<registry::cell_store> cells(std::size_t cache_bytes);

  /// D7: what an earlier run has given to `note_damage`; empty if there is no such note.
  [[nodiscard]] virtual std::string noted_damage() const { return {}; }

  /// D7: sets the saved state aside, and removes that note. From now on `cells` is an empty store
  /// that is `repairing`, durably. REQUIRES: as `cells`, and nobody has kept its earlier result.
  virtual void discard_cells(std::size_t cache_bytes);

  /// For logs: the kind of store and where it is.
  [[nodiscard]] virtual const std::string& describe() const = 0;

  /// True if it dies with the process: the node comes back as a new voter (L5).
  [[nodiscard]] virtual bool volatile_store() const = 0;

private:
  std::shared_ptr<registry::cell_store> memory_cells_;
};

} // namespace paxtor::storage
