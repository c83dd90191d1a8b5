#pragma once

/// \file
/// Creates the store of a voter that will found a cluster from a backup (paxos/seed.hpp).

#include <string>

#include "libpaxtor/storage/snapshot_file.hpp"
#include "libpaxtor/storage/store.hpp"

namespace paxtor::storage {

/// ERRORS: `directory` already holds a store, or the write-ahead log of one.
[[nodiscard]] result check_no_store(const std::string& directory);

/// Creates a store with the voter id `voter` that holds only `seed`. The store is built in a
/// subdirectory and then moved into place, so an error or a crash leaves no partial store.
/// `predecessor`: the cluster that the backup is of.
/// REQUIRES: the caller holds the lock of `directory`, and `seed` names no voters.
/// ERRORS: those of check_no_store, and those of the disk.
[[nodiscard]] result create_seeded_store(const std::string& directory, voter_id voter,
                                         const paxos::write_snapshot& seed,
                                         const byte_progress& progress = {},
                                         cluster_id predecessor = {});

} // namespace paxtor::storage
