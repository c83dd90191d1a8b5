#pragma once

/// \file
/// Tells whether a copy of rows (D4) gains on the writes that go on meanwhile.

#include <cstdint>
#include <limits>

#include "libpaxtor/registry/durable/cell_row.hpp"

namespace paxtor::session {

/// Divides a copy into *rounds*. A round takes the rows that the sender had when the round began,
/// so it is no larger than the state. The rounds of a copy that gains get smaller.
class copy_pace {
public:
  /// The copy is outrun when so many rounds of a pass, with so many bytes together, were not a
  /// tenth smaller than the round before them. The bytes let a short burst of writes pass.
  static constexpr unsigned max_stalled_rounds = 5;
  static constexpr std::uint64_t max_stalled_bytes = std::uint64_t{64} << 20U;

  /// REQUIRES: the page is valid, continues the copy, and is not `not_now`.
  void add(const registry::cell_page& page);

  /// True from the end of the first round on: the copy has as many rows as there were at its start.
  [[nodiscard]] bool chases_writes() const { return chases_writes_; }
  [[nodiscard]] bool outrun() const {
    return rounds_.stalled >= max_stalled_rounds && rounds_.stalled_bytes >= max_stalled_bytes;
  }

private:
  /// The rounds since the last page of a pass.
  struct pass_rounds {
    /// In a pass by key, the rows that are not erased. In a pass by stamp, the latest stamp.
    std::uint64_t position = 0;
    /// The current round ends beyond this position. 0: the pass has not begun.
    std::uint64_t goal = 0;
    std::uint64_t bytes = 0;
    std::uint64_t previous_bytes = std::numeric_limits<std::uint64_t>::max();
    unsigned stalled = 0;
    std::uint64_t stalled_bytes = 0;
  };

  void end_round();

  pass_rounds rounds_;
  bool chases_writes_ = false;
};

} // namespace paxtor::session
