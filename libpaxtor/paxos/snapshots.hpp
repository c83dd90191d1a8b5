#pragma once

/// \file
/// Both ends of a snapshot's way to a learner that is behind the log (L4). Chunks are asked for one
/// by one, so the log streams on while a snapshot is served, and a lost chunk is asked for again.
/// Owned by a learner.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/answer_wait.hpp"
#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/paxos/output.hpp"

namespace paxtor::paxos {

/// The sender's end: the newest durable snapshot, an older one while somebody is in the middle of
/// it, and how much of the log those need who are catching up. So they get to the end although
/// newer snapshots are made meanwhile.
class snapshot_source {
public:
  /// A newer snapshot is durable.
  void publish(write_snapshot image);

  [[nodiscard]] const std::optional<write_snapshot>& newest() const { return newest_; }

  /// The newest snapshot's last slot; 0 if there is none.
  [[nodiscard]] slot upto() const { return newest_ ? newest_->upto : slot{}; }

  /// The chunk that was asked for; the newest snapshot's first if that snapshot is gone. Nothing if
  /// there is no snapshot, or the offset lies outside.
  [[nodiscard]] std::optional<snapshot_chunk> chunk(const learn_snapshot& asked,
                                                    std::size_t chunk_bytes);

  /// Somebody is catching up, and has the log up to `has`, or will with the snapshot it fetches.
  void serve_behind(slot has) { lately_ = std::min(lately_, has); }

  /// Nobody who is catching up needs the log up to here. Whoever is too slow is left behind, so
  /// that at most `most_newer` snapshots' worth of the log is kept.
  [[nodiscard]] slot unneeded_upto() const {
    const auto left_behind = ends_.size() > most_newer ? ends_.front() : slot{};
    return std::max(left_behind, std::min(lately_, before_));
  }

  /// Forgets who has not asked for `patience`, or for twice as long at most, and then drops the
  /// older snapshot.
  void tick(time_point now, duration patience);

private:
  std::optional<write_snapshot> newest_;
  std::optional<write_snapshot> older_;

  /// With limits::snapshot_bytes for each, 512 MiB.
  static constexpr std::size_t most_newer = 8;
  std::deque<slot> ends_; // the last slots of the newest snapshots, most_newer + 1 of them

  // The least that anybody had who asked since `turned_at_`, and in the while before.
  static constexpr slot nobody{~std::uint64_t{0}};
  slot lately_ = nobody;
  slot before_ = nobody;
  time_point turned_at_;
};

/// The receiver's end: one transfer from one sender. Chunks of another sender's snapshot are never
/// mixed in.
class snapshot_sink {
public:
  /// REQUIRES: `first` is well formed (see `acceptable`) and at offset 0.
  snapshot_sink(voter_id source, const snapshot_chunk& first);

  /// True for a chunk that can be part of a snapshot, by its numbers.
  [[nodiscard]] static bool acceptable(const snapshot_chunk& part);

  /// True if the chunk belongs to this transfer.
  [[nodiscard]] bool matches(voter_id from, const snapshot_chunk& part) const;

  /// Appends the chunk if it is the next one; returns false for a repeated or an early one.
  bool add(time_point now, const snapshot_chunk& part);

  [[nodiscard]] bool complete() const { return image_.size() == total_; }
  /// The question for the next chunk, which is sent now.
  [[nodiscard]] learn_snapshot ask(time_point now) {
    wait_.asked(now);
    return {upto_, image_.size(), wait_.repeats() > 0};
  }
  [[nodiscard]] voter_id source() const { return source_; }
  [[nodiscard]] slot upto() const { return upto_; }

  [[nodiscard]] const answer_wait& wait() const { return wait_; }

  /// Another peer should be asked from the start.
  [[nodiscard]] bool given_up() const { return wait_.repeats() >= most_repeats; }

  /// REQUIRES: complete().
  [[nodiscard]] write_snapshot take();

private:
  static constexpr int most_repeats = 5;

  voter_id source_;
  slot upto_;
  index last_;
  configuration voters_;
  slot voters_since_;
  std::uint64_t total_ = 0;
  std::string image_;
  answer_wait wait_;
};

} // namespace paxtor::paxos
