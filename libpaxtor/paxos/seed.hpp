#pragma once

/// \file
/// The rule of restore (L5). A seed is the snapshot that `paxtor snapshot restore` puts into a new
/// store. The store is otherwise blank and has a random voter id, so the voters form a cluster as
/// usual, with an id of its own. They form it only if all have the same seed, and the seed then
/// becomes the first snapshot of the log.

#include <string>
#include <vector>

#include "libpaxtor/paxos/output.hpp"

namespace paxtor::paxos {

/// Identifies the seed of a store: equal for equal seeds, and empty if the store has none.
[[nodiscard]] std::string seed_digest(const recovered& state);

/// The writes that make `seed` the first snapshot of the cluster of `founders`. They must be
/// durable together with the formation.
[[nodiscard]] std::vector<write_op> seed_writes(write_snapshot seed, configuration founders);

/// The content of a store after `seed_writes`. A store without a seed is returned as it is.
[[nodiscard]] recovered with_seed_installed(recovered state, configuration founders);

} // namespace paxtor::paxos
