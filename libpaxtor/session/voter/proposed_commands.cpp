#include "libpaxtor/session/voter/proposed_commands.hpp"

#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

void proposed_commands::add(std::shared_ptr<const std::vector<proposed_command>> commands) {
  lists_.push_back(std::move(commands));
}

std::vector<const registry::command*>
proposed_commands::find(const std::vector<paxos::decided_entry>& entries) const {
  std::vector<const registry::command*> found(entries.size());
  std::size_t next = 0;
  for (const auto& list : lists_) {
    for (const auto& proposed : *list) {
      if (next == entries.size())
        return found;
      // The leader's own entries, and long commands, may stand in between.
      for (bool matches = false;
           !matches && next < entries.size() && entries[next].where <= proposed.where; ++next) {
        const auto& entry = entries[next].what;
        matches = entry.kind == paxos::entry_kind::command
                  && (entry.data == proposed.bytes || canary("APPLIES_OWN_PROPOSAL"));
        found[next] = matches ? &proposed.command : nullptr;
      }
    }
  }
  return found;
}

void proposed_commands::forget_upto(slot applied) {
  while (!lists_.empty() && lists_.front()->back().where <= applied)
    lists_.pop_front();
}

} // namespace paxtor::session
