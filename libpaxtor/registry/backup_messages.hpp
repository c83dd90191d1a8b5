#pragma once

/// \file
/// The request and the reply with which a node downloads a backup from the leader, one part at a
/// time. session/voter/backup.hpp has both ends.

#include <cstdint>
#include <optional>
#include <vector>

#include "libpaxtor/base/blob.hpp"
#include "libpaxtor/base/fields.hpp"
#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/durable/cell_row.hpp"

namespace paxtor::registry {

/// Says which part the node needs next. The default cursor starts a download.
struct backup_cursor {
  /// The snapshot that is being downloaded, by its last slot, and the bytes received of it.
  slot snapshot{};
  std::uint64_t offset = 0;
  /// The next slot of the log. Not valid() until the snapshot is complete.
  slot next{};
  /// The preferred size of the part. A single slot may be larger.
  std::uint64_t max_bytes = 0;
  /// Set: asks for a page of stored cells, in place of all that.
  std::optional<cell_request> cells{};

  bool operator==(const backup_cursor&) const = default;
  void fields(auto& archive) { archive(snapshot, offset, next, max_bytes, unless_default{cells}); }
};

/// Holds a chunk of a snapshot, or consecutive slots of the log, or a page of cells, or nothing
/// ("ask again").
struct backup_part {
  voter_id sender{};
  /// Every write that was acknowledged before the request is in a slot up to this one.
  slot decided_upto{};

  /// The last slot of the snapshot. Not valid(): this part has no chunk.
  slot snapshot{};
  index snapshot_last{};
  std::uint64_t snapshot_bytes = 0;
  std::uint64_t offset = 0;
  blob chunk{};

  /// The slot of the first value. Not valid(): this part has no slots.
  slot first{};
  std::vector<blob> values{};
  /// With slot 1: the image that the log starts from. Empty: a blank registry.
  blob origin{};

  /// Valid if the sender's snapshot leaves cells to its store: the last entry of `decided_upto`.
  index decided_last{};
  /// Answers `backup_cursor::cells`.
  std::optional<cell_page> cells{};

  bool operator==(const backup_part&) const = default;
  void fields(auto& archive) {
    archive(sender, decided_upto, snapshot, snapshot_last, snapshot_bytes, offset, chunk, first,
            values, origin, unless_default{decided_last}, unless_default{cells});
  }
};

} // namespace paxtor::registry
