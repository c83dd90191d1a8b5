#pragma once

/// \file
/// The receiver's side of durable messages (C14, C15).

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "libpaxtor/base/result.hpp"
#include "libpaxtor/session/durable/delivery.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::session {

/// A message leaves a row with its answer, in the turn of its handler, so that a repeat runs
/// nothing. The row goes when the sender has saved the answer: otherwise an event with a million
/// orders would keep a million rows.
///
/// An old copy of the message may still arrive after that, even from a sender that was frozen for a
/// week. It must not run again. The inbox tells such a copy by its log index, and uses no clock.
class inbox {
public:
  /// Begins a turn, and runs the handler for this message. Returns its answer, and leaves the turn
  /// open. ERRORS: it has undone the turn, and the message must come again.
  using handler = std::function<result<blob>(const delivery::message&)>;

  /// `version` is that of the cell at the start. `nonce` is random and not 0. It remembers the
  /// latest `max_forgotten` messages whose rows it has erased, but none for much over a minute.
  inbox(index version, std::uint64_t nonce, std::size_t max_forgotten)
      : first_version_(version), nonce_(nonce), max_forgotten_(max_forgotten) {}

  /// A wrong `now_ms` costs at most memory, or a challenge.
  [[nodiscard]] delivery_reply receive(row_table& rows, std::uint64_t now_ms,
                                       const delivery& arrived, const handler& run);
  void on_saved(index version);
  [[nodiscard]] std::size_t remembered() const { return forgotten_.size(); }

  /// When it has last set a challenge, if a sender has yet to meet one. Otherwise 0. The instance
  /// should stay meanwhile: the next one would set another challenge, and so on for ever.
  [[nodiscard]] std::uint64_t challenged_ms() const {
    return challenged_.empty() ? 0 : challenged_ms_;
  }
  /// Gives up on those senders after `patience_ms`, because they may be gone.
  void tick(std::uint64_t now_ms, std::uint64_t patience_ms);

  [[nodiscard]] static std::string name_of_answer(const std::string& id) {
    return std::string{inbox_prefix} + id;
  }

private:
  void forget(row_table& rows, std::uint64_t now_ms, const std::string& id, index as_of);
  [[nodiscard]] bool may_be_old(const delivery& arrived, const std::string& id) const;

  /// Earlier instances have erased rows only before this version. Not valid(): it is not known,
  /// because there is no cell.
  index first_version_;
  std::uint64_t nonce_;
  std::size_t max_forgotten_;
  /// Each copy of such a message has an `as_of` below the index. An imported sender's is higher.
  std::map<std::string, index> forgotten_;
  /// When each was erased, and its id, oldest first.
  std::list<std::pair<std::uint64_t, std::string>> forgotten_in_order_;
  /// The highest index that has left that list.
  index floor_;
  /// The keys of the senders.
  std::set<std::string> challenged_;
  std::uint64_t challenged_ms_ = 0;
};

} // namespace paxtor::session
