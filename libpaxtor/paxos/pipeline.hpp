#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/batches.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/paxos/messages.hpp"
#include "libpaxtor/paxos/phase_one.hpp"

namespace paxtor::paxos {

/// Phase 2 of one epoch: first what phase 1 recovered, gaps filled by no-ops, then the epoch's own
/// entry (S2), then what clients propose, batched by what waits, so many slots at a time. Where
/// phase 1 found many slots in a row decided already, they are not proposed. Owned by the proposer;
/// lives for one epoch. Carries out I5, I6 and I7 of the proposer.
class pipeline {
public:
  /// Each slot costs each voter a sync, however little it holds. So while so many entries are
  /// undecided, the next ones gather in one slot, unless that would let them wait for a far voter:
  /// some slot must have been decided within `quick_commit`, during the last `quick_for`.
  static constexpr std::size_t busy_entries = 8;
  static constexpr std::chrono::milliseconds quick_commit{1};
  static constexpr std::chrono::milliseconds quick_for{250};

  struct proposal {
    slot where;
    batch value;
    /// If it is lost bulk data: when it was sent before.
    std::optional<time_point> lost_copy{};
  };

  /// `unix_ms`: see entry.
  pipeline(ballot at, const limits& bounds, slot decided_upto,
           std::map<slot, recovered_value> recovered, std::uint64_t unix_ms = 0);

  /// Queues an entry. Returns false if it cannot be taken (see batch_queue::add).
  [[nodiscard]] bool add(const entry& what) { return queue_.add(what); }

  /// Puts what waits into the free slots.
  [[nodiscard]] std::vector<proposal> cut(time_point now);

  /// What cut() passed over since the last call, because it is decided already: for the own
  /// learner.
  [[nodiscard]] already_decided take_already_decided() {
    return std::exchange(already_decided_, {});
  }

  /// What has been undecided for too long since it was last sent, and since anything was decided:
  /// `patience`, doubling up to `most`. While decisions come the rest is under way.
  /// Bulk data must also be lost (F8): a majority has answered a probe of the time `lost_before`.
  [[nodiscard]] std::vector<proposal> overdue(time_point now, duration patience, duration most,
                                              time_point lost_before = time_point::min());

  /// True if the last overdue() has held back bulk data that may be lost.
  [[nodiscard]] bool needs_probe() const { return needs_probe_; }

  /// All slots up to `upto` are decided.
  void decided(time_point now, slot upto);

  /// The first slot that this epoch may propose in.
  [[nodiscard]] slot first() const { return first_; }

  /// The slot of the epoch's own entry: what lies before it was taken over.
  [[nodiscard]] slot epoch_slot() const { return epoch_slot_; }

  /// The slot that the last added entry has or will get, at least that of the epoch's own entry.
  [[nodiscard]] slot bound() const;

  /// True if nothing waits for a slot or is undecided in one.
  [[nodiscard]] bool idle() const;

  /// The voters that an undecided `configure` in flight names.
  [[nodiscard]] const std::optional<configuration>& changing() const { return changing_; }

private:
  struct flying {
    slot where;
    batch value;
    time_point sent_at;
    duration patience{};
    /// Not proposed: the own learner was told of it.
    bool decided = false;
    /// When a probe showed that it is lost.
    std::optional<time_point> lost_at{};
    /// 0 for what phase 1 has recovered.
    std::size_t entries = 0;
    bool is_repeated = false;
  };

  /// Runs of decided slots that are short and small are proposed like the rest.
  void keep_long_runs(const limits& bounds);
  /// The next slot is decided already, and in a run that is not proposed.
  [[nodiscard]] bool next_is_decided() const;
  /// The next slot may be proposed in, or passed over.
  [[nodiscard]] bool has_room() const;
  /// See `busy_entries`.
  [[nodiscard]] bool gathers(time_point now) const;
  [[nodiscard]] bool next_value(batch& value, std::optional<configuration>& changes,
                                std::size_t& entries);

  std::size_t window_;
  std::size_t recovery_window_;
  std::size_t recovery_bytes_;
  slot first_;
  slot next_;
  slot epoch_slot_;
  std::map<slot, recovered_value> recovered_;
  batch_queue queue_;
  already_decided already_decided_;
  std::deque<flying> in_flight_;
  std::size_t bytes_in_flight_ = 0;
  std::size_t entries_in_flight_ = 0;
  time_point quick_until_ = time_point::min();
  time_point decided_at_;
  bool needs_probe_ = false;
  std::optional<configuration> changing_;
  slot changing_slot_;
};

} // namespace paxtor::paxos
