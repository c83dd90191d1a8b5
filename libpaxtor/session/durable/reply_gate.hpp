#pragma once

/// \file
/// When a durable singleton saves (C3), and when its replies leave (C4).

#include <cstdint>
#include <map>
#include <vector>

namespace paxtor::session {

/// Names a reply, or anything else that must wait for a save. The turn_runner picks the numbers.
enum class reply_id : std::uint64_t {};

/// An instance has at most one *open* save, which is sent and not answered. All that changes
/// meanwhile is merged into the *next* save. If that grows too large, it is taken early, and
/// counts as sent. A reply waits for the last save that has something which its handler could see.
///
/// I170 replies that pass `admit` leave in that order.
class reply_gate {
public:
  /// The state in memory is ahead of all saves so far.
  void on_change() { changed_ = true; }
  /// The next save must reach the log, even if it changes nothing.
  void demand_proof() { changed_ = needs_proof_ = true; }

  /// A handler has returned. True: its reply leaves now. False: `on_saved` names it.
  /// REQUIRES: `lease_valid` was read after the handler returned.
  [[nodiscard]] bool admit(reply_id reply, bool lease_valid);
  /// The same for a reply that depends on nothing but the save with this number.
  [[nodiscard]] bool admit_after(reply_id reply, std::uint64_t save);

  /// Saves count from 1. Number 0 is the cell that the instance started with.
  [[nodiscard]] std::uint64_t next_save() const { return sent_ + 1; }
  [[nodiscard]] std::uint64_t last_saved() const { return saved_; }
  [[nodiscard]] std::uint64_t awaited_save() const { return changed_ ? next_save() : sent_; }
  [[nodiscard]] bool wants_save() const { return changed_ && saved_ == sent_; }
  /// A reply had no lease, so the next save must reach the log even if it changes nothing.
  [[nodiscard]] bool needs_proof() const { return needs_proof_; }
  /// Nothing is unsaved, so no reply waits.
  [[nodiscard]] bool settled() const { return !changed_ && saved_ == sent_; }

  void on_save_sent();
  /// The open save is committed. Returns the replies that leave now.
  [[nodiscard]] std::vector<reply_id> on_saved();

private:
  bool changed_ = false;
  bool needs_proof_ = false;
  std::uint64_t sent_ = 0;
  std::uint64_t saved_ = 0;
  /// By the number of the save that they wait for.
  std::map<std::uint64_t, std::vector<reply_id>> waiting_;
};

} // namespace paxtor::session
