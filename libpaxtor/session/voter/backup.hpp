#pragma once

/// \file
/// Both ends of a backup. The leader sends its stored snapshot and the decided log after it, and
/// the node that asked replays them. The leader therefore only copies bytes that it already has,
/// and keeps no state for a download.
///
/// If the leader's snapshots leave cells to its store, a backup is a copy of that store's rows
/// (D4), and then a snapshot that they fit. The leader makes one for it, so no log is needed.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/result.hpp"
#include "libpaxtor/paxos/learner.hpp"
#include "libpaxtor/registry/backup_messages.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"
#include "libpaxtor/session/voter/durable/copy_pace.hpp"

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
  /// The next request, for a part of about this size.
  [[nodiscard]] registry::backup_cursor cursor(std::uint64_t max_bytes = 0) const;

  /// Starts over if the part does not continue the download, which a change of leader can cause.
  void add(const registry::backup_part& part);

  /// True once it has every slot that was decided when the first part was sent.
  [[nodiscard]] bool complete() const;

  /// The page of cells that the last `add` has brought, if any. The backup needs all of them in
  /// order, for `stage_page`. They are not kept here.
  [[nodiscard]] std::optional<registry::cell_page> take_page() {
    return std::exchange(page_, std::nullopt);
  }
  /// The last part had nothing, because the leader is making a snapshot. Ask again in a moment.
  [[nodiscard]] bool waits() const { return waits_; }
  /// From now on, the more slowly the pages are taken, the more of them there are. The driver
  /// should not wait for a slow reader any more.
  [[nodiscard]] bool chases_writes() const { return pace_.chases_writes(); }
  /// The rows change as fast as they arrive, so the download will not end. The driver gives up.
  [[nodiscard]] bool outrun() const { return pace_.outrun(); }

  /// How often it had to start over.
  [[nodiscard]] unsigned restarts() const { return restarts_; }
  /// The size of the snapshot that is being downloaded; 0 if there is none.
  [[nodiscard]] std::uint64_t snapshot_bytes() const { return snapshot_bytes_; }
  /// Slots received after the snapshot, and slots still missing.
  [[nodiscard]] std::uint64_t slots() const { return values_.size(); }
  [[nodiscard]] std::uint64_t slots_missing() const;

  /// Replays the download and returns the registry's image, without voters. That may need the
  /// pages of cells. `on_slot` gets the number of slots replayed so far.
  /// REQUIRES: complete(). ERRORS: the cluster runs a newer
  /// version, whose snapshot or log this build cannot read.
  [[nodiscard]] result<paxos::write_snapshot>
  replay_all(const std::function<void(std::uint64_t)>& on_slot = {}) const;

private:
  void start_over();
  void add_chunk(const registry::backup_part& part);
  void add_slots(const registry::backup_part& part);
  void add_page(const registry::cell_page& page);
  /// All chunks have arrived.
  void check_snapshot();
  void drop_snapshot();

  registry::backup_cursor cursor_;
  std::optional<slot> target_;
  unsigned restarts_ = 0;

  voter_id sender_;
  std::uint64_t snapshot_bytes_ = 0;
  std::string chunks_;
  /// The state before `values_`. Set once all chunks have arrived, or from the log's origin.
  std::optional<paxos::write_snapshot> snapshot_;
  std::vector<paxos::batch> values_;

  /// Set once the leader has said that it stores cells. The snapshot must cover `target_last_`.
  std::optional<registry::copy_progress> copy_;
  index target_last_;
  copy_pace pace_;
  bool wants_page_ = false;
  bool waits_ = false;
  std::optional<registry::cell_page> page_;
};

} // namespace paxtor::session
