#pragma once

/// \file
/// What is known of one running (or starting) singleton. Owned by `names`; sessions refer to it.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::registry {

/// R5: then it is not started on yet another node.
inline constexpr std::uint64_t max_lost_starts = 2;

/// Why the registry keeps a singleton that has no host. The numbers are stored in images.
enum class idle_reason : std::uint8_t {
  none,       ///< it has a host
  no_host,    ///< it is wanted, and no node can host it
  back_off,   ///< it is wanted, and has ended or could not be started
  quarantine, ///< R9
  /// It is as good as forgotten. Only its `lost_starts` are kept for a while.
  dormant,
};

/// What feature level 1 keeps about a singleton. At level 0 all of it has its default.
struct supervision {
  idle_reason idle = idle_reason::none;
  /// When its idle time ends, by the registry's clock. For no_host: the last round that tried it.
  std::uint64_t due = 0;
  /// By the registry's clock: when it started, or was placed if it has not started.
  std::uint64_t since = 0;
  /// Its last instance outlived the probation.
  bool proven = false;
  /// The end of its host has raised `lost_starts`, and `reap` has not dealt with it yet.
  bool accused = false;
  /// The node whose silence was counted last in `lost_starts`. That is void if the node comes back.
  node_id silent_node;
  /// Back-offs in a row of an always-on singleton.
  std::uint64_t retries = 0;
  /// Why it is asked to end, or will be once it has started. `none` while it moves: a drain.
  stop_reason intent = stop_reason::none;
  /// The session that it moves from, until it has started somewhere.
  session_id origin;
  /// Sessions that could not start it since it last ran.
  std::vector<session_id> failed_on;
  /// Sessions that its next placement avoids if it can, the worst first.
  std::vector<session_id> avoid;
  /// The last error, for people.
  std::string problem;
  /// As its host has reported in the `backing_off` with this number.
  seq reported;
  bool backs_off = false;
  std::uint64_t failures = 0;
  /// C5: its wake time has started it, and it has not moved that time yet.
  bool woken = false;
  /// With the intent `stop`: its end erases its cell.
  bool erases = false;
};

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
  /// Nodes in a row whose process died while they started it, or from level 1 on soon after (R9).
  std::uint64_t lost_starts = 0;
  /// The entry with which it began to move off its node, which is drained; not valid(): it stays.
  index moving;
  /// Where it goes: an open session that is not drained and keeps room for it. Not valid() while it
  /// moves: that session has ended; where it goes is decided anew when it ends.
  session_id next;
  /// Open sessions that resolved the name and did not forget it.
  std::set<session_id> watchers;
  supervision care{};
};

/// It should run though nobody sends it a message (R10, C5).
[[nodiscard]] inline bool is_wanted(const singleton& x) {
  return x.spec.activate == activation::always || x.care.woken;
}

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
