#pragma once

/// \file
/// Proves that an export lacks no key. A list passes over a row that a store has lost, but the
/// registry's counts still have it.

#include <cstdint>

#include "tools/cli/progress.hpp"
#include "tools/state/export/state_source.hpp"

namespace paxtor::tools {

/// Every function throws a `failure`.
class state_census {
public:
  /// Takes the counts. REQUIRES: the list of the states begins afterwards.
  explicit state_census(state_source& source) : source_(source), before_(source.counts()) {}

  [[nodiscard]] std::uint64_t total_bytes() const { return before_.state_bytes; }

  void add(const stored_state& state);
  /// Lists all states, and adds them.
  void add_all(progress_reporter& progress);

  /// Throws if a state is missing. If the cluster has changed meanwhile and the counts do not
  /// match, it reads the feed of rows. REQUIRES: all listed states were added.
  void check(progress_reporter& progress);

private:
  /// Counts the keys in the feed of rows (D10), which needs no operator.
  void check_keys_in_feed(progress_reporter& progress);

  state_source& source_;
  cluster_counts before_;
  std::uint64_t states_ = 0;
  std::uint64_t bytes_ = 0;
  /// The states that were saved after `before_`.
  std::uint64_t newer_states_ = 0;
};

} // namespace paxtor::tools
