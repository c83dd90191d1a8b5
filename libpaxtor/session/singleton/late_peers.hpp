#pragma once

/// \file
/// R22: the requests to let go that no hand-over waits for any more.

#include <map>
#include <utility>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/singleton/host_output.hpp"

namespace paxtor::session {

/// A peer answers in the order of the requests. So the next answers about a singleton belong to
/// these, and must not count for a later hand-over. Owned by `host`.
class late_peers {
public:
  void on_asked(time_point asked_at, peer_id peer, const term& name, token grant) {
    ++all_.try_emplace(peer, owed{asked_at}).first->second.answers[{name, grant}];
  }

  /// False: this answer is not a late one.
  [[nodiscard]] bool on_answer(time_point now, peer_id peer, const term& name, token grant) {
    const auto known = all_.find(peer);
    if (known == all_.end())
      return false;
    auto& [since, answers] = known->second;
    const auto count = answers.find({name, grant});
    if (count == answers.end())
      return false;
    since = now;
    if (--count->second == 0)
      answers.erase(count);
    if (answers.empty())
      all_.erase(known);
    return true;
  }

  void on_gone(peer_id peer) { all_.erase(peer); }

  /// True if it has owed an answer since that time, and has given none.
  [[nodiscard]] bool is_silent_since(time_point time, peer_id peer) const {
    const auto known = all_.find(peer);
    return known != all_.end() && known->second.since <= time;
  }
  [[nodiscard]] bool empty() const { return all_.empty(); }

private:
  struct owed {
    time_point since;
    std::map<std::pair<term, token>, unsigned> answers{};
  };

  std::map<peer_id, owed> all_;
};

} // namespace paxtor::session
