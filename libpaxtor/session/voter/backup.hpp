#pragma once

/// \file
/// Both ends of a backup. The leader sends its stored snapshot and the decided log after it, and
/// the node that asked replays them. The leader therefore only copies bytes that it already has,
/// and keeps no state for a download.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/result.hpp"
#include "libpaxtor/paxos/learner.hpp"
#include "libpaxtor/registry/backup_messages.hpp"

namespace paxtor::session {

/// The largest part that a leader sends, unless a single slot is larger.
inline constexpr std::uint64_t max_backup_part_bytes = std::uint64_t{256} << 10;

/// Returns the part at `cursor`, or the start of the newest snapshot if that part is gone. The
/// learner keeps the rest of the download for a few seconds, as for a standby that catches up.
/// `origin` is the image before slot 1 (V2), or empty.
/// REQUIRES: the request was confirmed as a linearizable read, and its slot is decided in `log`.
[[nodiscard]] registry::backup_part
serve_backup(paxos::learner& log, const registry::backup_cursor& cursor, const blob& origin);

/// Collects the parts of one backup. The driver sends `cursor()` to the leader and passes the reply
/// to `add`, until `complete()`.
class backup_download {
public:
  /// The next request. The driver sets `max_bytes`.
  [[nodiscard]] registry::backup_cursor cursor() const { return cursor_; }

  /// Starts over if the part does not continue the download, which a change of leader can cause.
  void add(const registry::backup_part& part);

  /// True once it has every slot that was decided when the first part was sent.
  [[nodiscard]] bool complete() const { return target_ && cursor_.next > *target_; }

  /// How often it had to start over.
  [[nodiscard]] unsigned restarts() const { return restarts_; }
  /// The size of the snapshot that is being downloaded; 0 if there is none.
  [[nodiscard]] std::uint64_t snapshot_bytes() const { return snapshot_bytes_; }
  /// Slots received after the snapshot, and slots still missing.
  [[nodiscard]] std::uint64_t slots() const { return values_.size(); }
  [[nodiscard]] std::uint64_t slots_missing() const;

  /// Replays the download and returns the registry's image, without voters. `on_slot` gets the
  /// number of slots replayed so far. REQUIRES: complete(). ERRORS: the cluster runs a newer
  /// version, whose snapshot or log this build cannot read.
  [[nodiscard]] result<paxos::write_snapshot>
  replay_all(const std::function<void(std::uint64_t)>& on_slot = {}) const;

private:
  void start_over();
  void add_chunk(const registry::backup_part& part);
  void add_slots(const registry::backup_part& part);

  registry::backup_cursor cursor_;
  std::optional<slot> target_;
  unsigned restarts_ = 0;

  voter_id sender_;
  std::uint64_t snapshot_bytes_ = 0;
  std::string chunks_;
  /// The state before `values_`. Set once all chunks have arrived, or from the log's origin.
  std::optional<paxos::write_snapshot> snapshot_;
  std::vector<paxos::batch> values_;
};

} // namespace paxtor::session
