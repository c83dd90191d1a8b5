#pragma once

#include <deque>
#include <map>

#include "libpaxtor/base/ids.hpp"

namespace paxtor::session {

/// F8: the commands of sessions that this leader has proposed and not applied yet. Their copies
/// need no slot, because the first one is answered unless the epoch ends. Owned by the leader side;
/// lives for one epoch.
class pending_commands {
public:
  [[nodiscard]] bool contains(session_id session, seq number) const;

  /// The proposer has taken this command for the slot `where`.
  void add(session_id session, seq number, slot where);

  /// A later copy of a command up to this slot is proposed, because its answer may be lost (R1).
  void on_applied(slot upto) { applied_ = upto; }

  /// Frees the memory of applied commands.
  void prune();

private:
  struct command {
    seq number;
    slot where;
  };

  /// Each ordered by number. A new command mostly has the highest, and needs no search.
  std::map<session_id, std::deque<command>> sessions_;
  slot applied_;
};

} // namespace paxtor::session
