#pragma once

/// \file
/// How locks, owners and waits refer to each other. Built for many held locks: a key is stored
/// once, what only contended keys and waiting owners need hangs on a pointer that is null for all
/// others. A held lock with an owner of its own costs two tree nodes: about 216 bytes with a key of
/// 13.

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::registry {

struct lock;
struct owner;

// References between the two are iterators: stable until the element goes, and they erase without a
// search. `end()` of the map means "none". (std::map takes an incomplete mapped type in libstdc++,
// libc++ and MSVC's library, as long as nothing is instantiated that needs its size.)
using lock_map = std::map<std::string, lock, std::less<>>;
using lock_it = lock_map::iterator;
using owner_map = std::map<owner_id, owner>;
using owner_it = owner_map::iterator;

/// An owner's place in the queue of a key. One per owner and queue, shared by all its requests for
/// the key: else an owner that asks twice would wait behind those that wait for itself.
struct place {
  owner_it who;
  index since;
  std::uint32_t requests = 0;
  /// R12: as in `seat`. The owner's first request for the key decides.
  std::uint32_t holders = 1;
  std::uint64_t at = 0; ///< when that was; as event_recorder::now
};
using place_list = std::list<place>;
using place_it = place_list::iterator;

/// Keeps owner::followed: call it with 1 after `where` was put into its queue, and with -1 before
/// it leaves.
void note_place(place_list& queue, place_it where, int by);

/// A key that a request still waits for.
struct wait {
  lock_it key;
  place_it where;
};

/// A waiting acquire.
struct request {
  index id; ///< the entry that queued it
  seq of;
  ownership kind = ownership::bounded;
  std::uint64_t at = 0;      ///< when that was; as event_recorder::now
  std::vector<lock_it> keys; ///< all of them, in order
  std::vector<wait> missing; ///< those that its owner does not hold, in order
  std::uint64_t delay_ms = 0;
  std::vector<owner_id> enclosing; ///< as in `acquire`, and each with its session
};

/// R3: each waiting request under each of its enclosing owners, and its own id.
using nested_waits = std::map<std::pair<owner_id, index>, const request*>;

/// An acquire whose keys were not all new to its owner when it was granted, so that the grant can
/// not be read from the locks alone (R4).
struct mixed_grant {
  seq of;
  token grant;
  std::vector<lock_it> keys;
};

struct owner_extra {
  std::vector<std::unique_ptr<request>> waits; // in the order of the log
  std::vector<mixed_grant> mixed;
};

struct owner {
  lock_it held;                       ///< head of the list of its locks, latest first
  std::unique_ptr<owner_extra> extra; ///< null unless it waits or has mixed grants
  std::uint32_t contended = 0;        ///< its locks that somebody waits for, and all its seats
  std::uint32_t followed = 0;         ///< how many of its places somebody stands behind
};

struct lock {
  owner_it who;             ///< none: shared, or free while somebody waits (for another key too)
  std::uint64_t grant : 63; ///< the token
  std::uint64_t strict : 1;
  lock_it next;                      ///< the owner's next lock
  seq of;                            ///< the acquire that it was granted to
  std::unique_ptr<place_list> queue; ///< in the order of the log; null: nobody waits
  std::uint64_t at : 63;             ///< when it was granted; as event_recorder::now
  std::uint64_t told : 1;            ///< an event said so

  lock() : grant(0), strict(0), at(0), told(0) {}
};

/// S5: an end that was too large for one entry. Who has ended neither holds nor waits from then on;
/// what they had is freed bit by bit, and nobody else gets it before.
struct remains {
  bool keep_strict = false; ///< F5: silence ended them
  /// Where to go on: the owner, and behind which of its locks (none: from the first on).
  local_actor_id next;
  lock_it after;
};

/// By owner; actor 0, which nobody is: all owners of the session.
using remains_map = std::map<owner_id, remains>;

[[nodiscard]] inline bool has_ended(const remains_map& ended, owner_id who) {
  return !ended.empty()
         && (ended.contains(who) || ended.contains(owner_id{who.session, local_actor_id{}}));
}

} // namespace paxtor::registry
