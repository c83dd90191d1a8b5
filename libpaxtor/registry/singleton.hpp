#pragma once

/// \file
/// What is known of one running (or starting) singleton. Owned by `names`; sessions refer to it.

#include <cstdint>
#include <map>
#include <set>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::registry {

/// R5: then it is not started on yet another node.
inline constexpr std::uint64_t max_lost_starts = 2;

struct singleton {
  singleton_spec spec;
  /// Where it was placed. An open session, or one that has ended: then it is nowhere until `reap`
  /// places it again (S5), and `actor` and `moving` say what was.
  session_id host;
  /// The entry that placed it there.
  token grant;
  std::uint64_t at = 0; ///< when that was; as event_recorder::now
  /// Not valid() while it is being started.
  local_actor_id actor;
  /// Nodes in a row whose process died while they started it; at most max_lost_starts.
  std::uint64_t lost_starts = 0;
  /// The entry with which it began to move off its node, which is drained; not valid(): it stays.
  index moving;
  /// Where it goes: an open session that is not drained and keeps room for it. Not valid() while it
  /// moves: that session has ended; where it goes is decided anew when it ends.
  session_id next;
  /// Open sessions that resolved the name and did not forget it.
  std::set<session_id> watchers;
};

using name_map = std::map<term, singleton>;
using name_it = name_map::iterator;

/// Orders references to names by the name, never by address: replicas must agree on every order.
struct by_name {
  bool operator()(const name_it& x, const name_it& y) const { return x->first < y->first; }
  bool operator()(const name_it& x, const term& y) const { return x->first < y; }
  bool operator()(const term& x, const name_it& y) const { return x < y->first; }
  using is_transparent = void;
};

} // namespace paxtor::registry
