#include "libpaxtor/session/voter/pending_commands.hpp"

#include <algorithm>
#include <iterator>

namespace paxtor::session {

bool pending_commands::contains(session_id session, seq number) const {
  const auto found = sessions_.find(session);
  if (found == sessions_.end() || found->second.back().number < number)
    return false;
  const auto known = std::ranges::lower_bound(found->second, number, {}, &command::number);
  return known->number == number && known->where > applied_;
}

void pending_commands::add(session_id session, seq number, slot where) {
  auto& commands = sessions_[session];
  if (commands.empty() || commands.back().number < number)
    commands.push_back({number, where});
  else // In front of an applied copy, so that `contains` finds this one.
    commands.insert(std::ranges::lower_bound(commands, number, {}, &command::number),
                    {number, where});
}

void pending_commands::prune() {
  for (auto i = sessions_.begin(); i != sessions_.end();) {
    std::erase_if(i->second, [this](const command& known) { return known.where <= applied_; });
    i = i->second.empty() ? sessions_.erase(i) : std::next(i);
  }
}

} // namespace paxtor::session
