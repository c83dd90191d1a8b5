#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/storage/store.hpp"

namespace paxtor::storage {

/// A store in one SQLite file, WAL, `synchronous=FULL`: what `append` wrote survives the process
/// and a loss of power. Writes of one `append` are one transaction, so one sync. Every row carries
/// a checksum over all that it says: a voter never votes on state it cannot trust.
///
/// The caller sees to it that one process uses a directory at a time (its data directory's lock);
/// SQLite's own lock is the second line. A file that is a copy, or was restored, is refused as far
/// as its directory shows it: two voters with one id, or one that forgot what it promised since,
/// would break the promise. What it cannot show the other voters may know: `openings`.
///
/// I51 after a call that failed every later one fails.
/// I52 a snapshot that is written in parts is the one in force only with its last part; until then
///     `load` gives the one before, whole.
class sqlite_store : public store {
public:
  /// Raised when the file changes its meaning. A file of a newer one is refused.
  static constexpr int format = 2;
  /// The file's name in its directory.
  static constexpr const char* file_name = "voter.db";
  /// A snapshot's image lies in rows of this size.
  static constexpr std::size_t image_part_bytes = std::size_t{1} << 20;

  /// Bytes of the file; more are refused, and the voter stops with a reason.
  static constexpr std::uint64_t default_max_bytes = std::uint64_t{64} << 30;

  enum class access : std::uint8_t {
    make, ///< a directory without a store gets a blank one
    read, ///< no file is made or changed; nobody else may write meanwhile
    /// As make, and also a copy, or one that lost the log beside it: it becomes a store of its own
    /// with `replace`, not before.
    adopt,
    /// As read, for what is left when nothing else is: without the log beside it, and without the
    /// accepted values that are damaged. `losses` says so. No voter may go on with that.
    salvage,
  };

  /// `fresh` becomes the voter's id if the store is blank (L5): random, made with the store. If the
  /// store cannot be opened, `load` says why.
  sqlite_store(const std::string& directory, voter_id fresh, access how = access::make,
               std::uint64_t max_bytes = default_max_bytes);
  ~sqlite_store() override;

  /// ERRORS: what is wrong with which file, and what to do: not a store, of a newer version, in
  /// use, damaged (which row).
  [[nodiscard]] loaded load() override;

  /// ERRORS: which file, what the system says; then the voter stops.
  [[nodiscard]] result append(const std::vector<paxos::write>& writes) override;

  /// One part of `image_part_bytes`, in a transaction of its own; parts of former snapshots go
  /// along the way. What a crash leaves of one that was not finished goes with the next one.
  [[nodiscard]] part_written write_part(const paxos::write_snapshot& what) override;

  /// Puts `state` in place of all that the store holds, in one transaction: also the voter's id.
  /// The saved state stays, and passes to the new id.
  /// For a voter that is not running. REQUIRES: access::adopt.
  [[nodiscard]] result replace(const paxos::recovered& state);

  /// From now on `load` returns a snapshot without voters as the seed (paxos/seed.hpp).
  /// `predecessor`: the cluster that the backup is of.
  [[nodiscard]] result mark_seeded(cluster_id predecessor = {});

  [[nodiscard]] paxos::openings_note openings() const override;
  [[nodiscard]] result remember(const std::vector<paxos::known_opening>& known) override;
  [[nodiscard]] lease_memory leases() const override;
  [[nodiscard]] result remember_leases(const lease_memory& memory) override;
  [[nodiscard]] std::string warning() const override;
  void condemn(const std::string& why) override;

  /// A sqlite_cell_store in the same directory. It is read-only for access::read and salvage.
  [[nodiscard]] std::shared_ptr<registry::cell_store> cells(std::size_t cache_bytes) override;
  [[nodiscard]] std::string noted_damage() const override;
  void discard_cells(std::size_t cache_bytes) override;

  /// Not empty: the store has failed because of this damage in its file or the log beside it. Other
  /// causes, such as a failed read or a copied directory, do not count.
  [[nodiscard]] const std::string& damage() const;
  /// `cells` may have to check all saved state, which takes long.
  void report_checks_to(check_progress progress);

  /// What is missing in what `load` gave, a line each. Only with access::salvage.
  [[nodiscard]] const std::vector<std::string>& losses() const;

  [[nodiscard]] const std::string& describe() const override { return describe_; }
  [[nodiscard]] bool volatile_store() const override { return false; }

private:
  struct database;

  template <class Body>
  [[nodiscard]] result as_a_whole(Body body);
  /// I51: runs `body` unless the store has failed, and keeps the error that it throws.
  template <class Body>
  [[nodiscard]] result unless_failed(Body body);

  std::unique_ptr<database> db_;
  std::string describe_;
};

} // namespace paxtor::storage
