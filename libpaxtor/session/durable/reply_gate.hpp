#pragma once

/// \file
/// When a durable singleton saves (C3), and when its replies leave (C4).

#include <cstdint>
#include <vector>

namespace paxtor::session {

/// Names a reply, or anything else that must wait for a save. The driver picks the numbers.
enum class reply_id : std::uint64_t {};

/// An instance has at most one *open* save, which is sent and not answered. All that changes
/// meanwhile is merged into the *next* save. A reply waits for the last save that contains
/// something which its handler could see.
///
/// I170 replies that pass `admit` leave in that order.
class reply_gate {
public:
  /// The state in memory is ahead of all saves so far.
  void on_change() { changed_ = true; }

  /// A handler has returned. True: its reply leaves now. False: `on_saved` or `abandon` names it.
  /// REQUIRES: `lease_valid` was read after the handler returned.
  [[nodiscard]] bool admit(reply_id reply, bool lease_valid);
  /// The same for a reply that depends on nothing but the save with this number.
  [[nodiscard]] bool admit_after(reply_id reply, std::uint64_t save);

  /// Saves count from 1. Number 0 is the cell that the instance started with.
  [[nodiscard]] std::uint64_t next_save() const { return sent_ + 1; }
  [[nodiscard]] bool wants_save() const { return changed_ && saved_ == sent_; }
  /// A reply had no lease, so the next save must reach the log even if it changes nothing.
  [[nodiscard]] bool needs_proof() const { return needs_proof_; }
  /// Nothing is unsaved, so no reply waits.
  [[nodiscard]] bool settled() const { return !changed_ && saved_ == sent_; }

  /// REQUIRES: wants_save().
  void on_save_sent();
  /// The open save is committed. Returns the replies that leave now.
  [[nodiscard]] std::vector<reply_id> on_saved();
  /// Returns all replies that wait. They must never leave.
  [[nodiscard]] std::vector<reply_id> abandon();

private:
  bool changed_ = false;
  bool needs_proof_ = false;
  std::uint64_t sent_ = 0;
  std::uint64_t saved_ = 0;
  std::vector<reply_id> after_open_;
  std::vector<reply_id> after_next_;
};

} // namespace paxtor::session
