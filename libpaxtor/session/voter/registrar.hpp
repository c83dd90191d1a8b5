#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/registry/machine/machine.hpp"
#include "libpaxtor/session/voter/balancer.hpp"
#include "libpaxtor/session/voter/durable/state_comparison.hpp"
#include "libpaxtor/session/voter/name_holders.hpp"
#include "libpaxtor/session/voter/observed_keys.hpp"
#include "libpaxtor/session/voter/voter_news.hpp"
#include "libpaxtor/session/wire/messages.hpp"

namespace paxtor::session {

struct registrar_output {
  /// Answers and effects, gathered per node.
  std::vector<to_node> send;
  /// For the leader's side; at most one per turn.
  std::vector<applied_note> notes;
  past_news past;
  /// Confirmed requests for parts of a backup, which the applier serves from the log.
  std::vector<ready_read> backups{};
  std::vector<address_probe> probes{};
};

/// The registry at work: applies decided entries, sends answers and effects while its voter leads,
/// answers reads, makes and installs images. It sits beside the learner, in the same actor.
///
/// I22 the image of a snapshot that the log installs can be read. (Going on without it would apply
///     entries to a state that no other replica has.)
/// I67 events are handed out one behind the other, and none is missing but where a snapshot was
///     installed.
class registrar {
public:
  /// Reads that wait for their slot; one more is dropped, and its node asks again.
  static constexpr std::size_t max_reads_waiting = 65536;
  /// Answers of one message, so that it stays far below the bound of a frame.
  static constexpr std::size_t max_answer_bytes = std::size_t{1} << 20;
  /// Events that are handed out at once. Fewer wait for a tick, or for a question about them: it
  /// would cost a wake-up for each lock.
  static constexpr std::size_t many_events = 512;
  /// Effects of one message, likewise; more are told as a sync in parts.
  static constexpr std::size_t max_effect_bytes = std::size_t{1} << 20;

  /// `effect_bytes`: smaller ones let the simulator see many parts.
  explicit registrar(std::size_t effect_bytes = max_effect_bytes,
                     registry::cell_storage cells = {});

  /// Whether this voter leads: only then are answers and effects sent (they are true anywhere; this
  /// saves messages).
  void lead(bool leading, duration rebalance_after = {});

  /// Who votes where it begins, for events: before any snapshot.
  void voters_are(paxos::configuration voters) { voters_ = std::move(voters); }

  void install(const paxos::write_snapshot& snapshot);
  void apply(const std::vector<paxos::decided_entry>& entries);
  /// The same, unless they and the questions that wait are more work than `most_effort` commands of
  /// one lock. Then it does nothing, and returns false. Small entries may have large effects.
  [[nodiscard]] bool apply_if_cheap(const std::vector<paxos::decided_entry>& entries,
                                    std::uint64_t most_effort);

  /// Hands out the events that wait.
  void tick();
  /// R22: gives the leader's balancer its turn.
  void balance(time_point now);
  void on_probed(time_point now, const probe_result& result) { balancer_.on_probed(now, result); }
  /// As in `balancer`. Both are empty unless this voter leads.
  [[nodiscard]] const auto& host_warnings() const { return balancer_.host_warnings(); }
  [[nodiscard]] const std::string& imbalance() const { return balancer_.warning(); }

  /// As machine::on_merged.
  void on_merged(const registry::cell_section& merged);

  /// D3: too many cells are not in the store yet.
  [[nodiscard]] bool merges_lag() const;
  /// D6: it has the checksums of the applied entries.
  [[nodiscard]] state_comparison& comparison() { return comparison_; }
  /// REQUIRES: `entry` is the last one that the registry has applied.
  [[nodiscard]] state_comparison::point checksums_at(index entry) const;

  [[nodiscard]] proposed_commands& proposed() { return proposed_; }

  void read(ready_read what);
  void sync(const watermark_note& note);

  /// The last entry that is applied.
  [[nodiscard]] index last() const { return last_; }
  [[nodiscard]] registrar_output take_output();
  [[nodiscard]] const registry::machine& machine() const;

  /// Entries that could not be read, and reads that were dropped.
  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }

  /// The first decided entry that this build cannot read. A leader proposes nothing that it cannot
  /// read, so a newer one did: from here on this state may differ from that of others, and its
  /// voter must stop (docs/internals/versions.md).
  [[nodiscard]] std::optional<index> unreadable() const { return unreadable_; }

private:
  /// `decoded` has, for each entry, its `command_of` or null.
  void apply(const std::vector<paxos::decided_entry>& entries,
             const std::vector<const registry::command*>& decoded);
  void cannot_read(const paxos::decided_entry& entry);
  /// S10: adds the name's holder to the refusal of this entry's open_session.
  void add_name_holder(const paxos::decided_entry& entry, registry::answer& refusal) const;
  void gather(registry::outcome&& result);
  void gather(std::vector<registry::told_event>&& told);
  void send_sync(session_id session, index watermark);
  void note_progress(slot upto, index last);
  void answer_reads();
  void answer(const ready_read& what);

  /// How far a session had seen its effects at its last renewal, and the renewals since then that
  /// found it there and behind.
  struct lag {
    index watermark;
    std::uint32_t stuck = 0;
  };

  std::size_t effect_bytes_;
  /// D3: with more unmerged cells, the leader holds back saves.
  std::size_t backlog_bytes_;
  registry::machine machine_;
  state_comparison comparison_;
  bool leading_ = false;
  balancer balancer_{duration::zero()};
  std::map<session_id, lag> lags_;
  proposed_commands proposed_;
  name_holders names_;
  observed_keys observed_;
  observed_keys followed_;
  slot applied_;
  index last_;
  std::multimap<slot, ready_read> reads_;
  /// Answers of this turn, per node and session, in order.
  std::map<std::pair<node_id, session_id>, std::vector<registry::answer>> answers_;
  paxos::configuration voters_;
  std::vector<registry::told_event> events_;
  bool events_due_ = false;
  /// The last one; none if what comes next may be further on.
  std::optional<std::pair<std::uint64_t, std::uint64_t>> told_upto_;
  registrar_output out_;
  std::uint64_t dropped_ = 0;
  std::optional<index> unreadable_;
};

} // namespace paxtor::session
