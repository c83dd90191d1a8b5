#pragma once

/// \file
/// The records of the storm's readers (readers.hpp), and their judge. Pure.
///
/// A worker writes them into LIFE.feed. A line without the final dot was cut off by a kill.
///   moment READER SCOPE NS INDEX SURPLUS {KEY TYPE VERSION DIGEST} .
///       READER was told that it is current at INDEX. SCOPE is `*`, a type or a key. SURPLUS is
///       `bank_copy::surplus_cents`. The keys are those that differ from its last moment, and
///       VERSION is 0 for one that it no longer has.
///   wrong READER TEXT .

#include <cstddef>
#include <string>
#include <vector>

#include "test/support/processes/history.hpp"

namespace paxtor::storm {

struct moments_verdict {
  /// The first 100 findings.
  std::vector<std::string> wrong;
  std::size_t readers = 0;
  std::size_t moments = 0;
  std::size_t in_unrest = 0;
};

/// All readers have the same content for one version of a key. At each moment, the money adds up,
/// and the reader has each key of its scope in the last version up to that index that any reader
/// has had. No key of the storm is ever erased. REQUIRES: the lines of each reader are in order.
[[nodiscard]] moments_verdict judge_moments(const std::vector<std::string>& lines,
                                            const std::vector<span>& unrest);

} // namespace paxtor::storm
