#pragma once

/// \file
/// Locks: who owns what, who waits for what. Ends only with the owner: there is no release of one
/// key.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/history/event_recorder.hpp"
#include "libpaxtor/registry/locks/delays.hpp"
#include "libpaxtor/registry/locks/lock_state.hpp"
#include "libpaxtor/registry/locks/seats.hpp"
#include "libpaxtor/registry/locks/wait_graph.hpp"

namespace paxtor::registry {

/// The keys that these locks are for.
[[nodiscard]] std::vector<term> to_terms(const std::vector<lock_it>& keys);

class image_reader;
class image_writer;

/// The most keys that one session's owners hold, and the most acquires that may wait, for a session
/// and for one owner. Beyond, an acquire is refused as invalid.
inline constexpr std::uint64_t max_keys_per_session = std::uint64_t{4} << 20;
inline constexpr std::uint64_t max_waits_per_session = std::uint64_t{1} << 18;
inline constexpr std::size_t max_waits_per_owner = 256;
/// The most bytes of all keys that are held or waited for.
inline constexpr std::size_t max_key_bytes = std::size_t{256} << 20;

/// A wait that ended with a grant.
struct grant_note {
  owner_id who;
  seq of;
  token grant;
  std::vector<term> keys;
};

struct acquire_result {
  status code = status::granted;
  token grant;
  std::vector<cycle_hop> cycle;
  const char* detail = "";
};

/// One holder of a key. `record` has its owner and token. The rest is as in `seat`.
struct key_holder {
  const lock* record = nullptr;
  std::uint32_t slot = 0;
  std::uint32_t holders = 1;
};

/// What an acquire asks for beside its keys.
struct lock_terms {
  ownership kind = ownership::bounded;
  /// As in `seat`.
  std::uint32_t holders = 1;
  /// R14. It is the longest that the owner has asked for, key by key.
  std::uint64_t delay_ms = 0;
  /// As in `acquire`.
  std::span<const owner_id> enclosing{};
};

/// How much a session has.
struct lock_tally {
  std::uint64_t held = 0;
  std::uint64_t waits = 0;
};

class locks {
public:
  /// REQUIRES: `events` lives as long as this.
  explicit locks(event_recorder& events) : events_(events) {}
  locks(const locks&) = delete;
  locks& operator=(const locks&) = delete;

  /// REQUIRES: `keys` are sorted and distinct, at least one; `at` is above all before. `notes`: the
  /// owner's earlier requests that were granted with this one.
  acquire_result acquire(index at, owner_id who, seq of, const std::vector<term>& keys,
                         acquire_mode mode, lock_terms terms, std::vector<grant_note>& notes);

  /// What an owner says of itself, for people: until it has nothing any more. Before its acquire;
  /// if that was refused, `drop_note` forgets it unless the owner has something.
  void describe(owner_id who, const std::string& note) { notes_.insert_or_assign(who, note); }
  void drop_note(owner_id who);
  [[nodiscard]] std::string_view note_of(owner_id who) const;

  /// Ends the wait of acquire `of`, if it waits.
  bool withdraw(index at, owner_id who, seq of, std::vector<grant_note>& notes);

  /// The token of acquire `of`, if a lock of the owner still tells.
  [[nodiscard]] std::optional<token> granted(owner_id who, seq of) const;

  /// True if the owner holds a key that it got under this token.
  [[nodiscard]] bool holds(owner_id who, token grant) const;

  /// All of an owner ends, without its delays unless it was `stopped`. `dropped`: the acquires that
  /// waited.
  void end_owner(index at, owner_id who, bool stopped, std::vector<seq>& dropped,
                 std::vector<grant_note>& notes);

  /// R25: frees these keys of an owner that lives on, without their delays. It does nothing for an
  /// owner that waits or has mixed grants: those count on what it holds.
  void release_keys(index at, owner_id who, const std::vector<term>& keys,
                    std::vector<grant_note>& notes);

  /// S5, F5: all owners of a session end; with `keep_strict` they keep what they hold strictly.
  void end_session(index at, session_id who, bool keep_strict, std::vector<grant_note>& notes);

  /// S5: from here on at most `most` locks and waits are freed per entry.
  void reap_at_once(std::uint64_t most) { most_ = most; }
  /// S5: goes on with an end in this session that was too large for its entry. Whose it was (actor
  /// 0: the session's); not valid: nobody's.
  owner_id reap(index at, session_id who, std::vector<grant_note>& notes);

  /// R12: more waiters could share a key than one entry may grant. `serve_rest` goes on with them.
  [[nodiscard]] bool has_to_serve() const { return !unserved_.empty(); }
  void serve_rest(index at, std::vector<grant_note>& notes);
  /// The most waiters that one entry grants a seat.
  [[nodiscard]] std::uint64_t most_seated() const { return std::min(shared_places_, most_); }

  /// R14: the slots that stay taken after their owners' sessions have ended.
  [[nodiscard]] const delay_timers& delays() const { return delays_; }
  void advance_clock(std::uint64_t elapsed_ms) { delays_.advance(elapsed_ms); }
  /// Frees those that are due, as many as one entry may. Returns the session of their dead owners.
  /// It is not valid if nothing was due, or if the owners had several sessions.
  session_id end_delays(index at, std::vector<grant_note>& notes);
  /// The delay in ms that a holder of the key has asked for; 0: none.
  [[nodiscard]] std::uint64_t delay_of(std::string_view key, owner_id owner) const;

  /// R13: while this is on, each key that is granted or freed is noted by its id's `key_number`.
  void track_changes(bool on) { tracks_changes_ = on; }
  [[nodiscard]] std::vector<std::uint64_t> take_changes() { return std::exchange(changes_, {}); }

  /// Ends that are not done yet, by owner (lock_state.hpp).
  [[nodiscard]] const remains_map& to_reap() const { return remains_; }
  [[nodiscard]] std::uint64_t reaped_at_once() const {
    return unlimited_ ? std::numeric_limits<std::uint64_t>::max() : most_;
  }

  /// B1: while paused, every request waits, also for a free key. Call `serve_all` after the pause.
  void pause_grants(bool paused) { paused_ = paused; }
  [[nodiscard]] bool paused() const { return paused_; }
  /// Grants every free key to its first waiter.
  void serve_all(index at, std::vector<grant_note>& notes);

  /// V2: applies commands as the build 19d7842 did. One entry frees everything of an owner or a
  /// session, and the keys have no limit in bytes.
  void lift_limits(bool lifted) { unlimited_ = lifted; }
  /// Returns the strict locks of a session, one key each, and each owner's oldest first.
  [[nodiscard]] std::vector<grant_note> strict_locks(session_id session) const;
  /// V2: gives each lock of an expired session its key in today's form. If that key is held too,
  /// the lock gets a spare key, and the key itself stays held until both owners have ended.
  void migrate_keys(const std::function<bool(session_id)>& has_expired,
                    std::vector<key_collision>& collisions);

  /// R4: every grant of the session above `above`, in a fixed order.
  [[nodiscard]] std::vector<grant_note> grants(session_id who, token above) const;

  [[nodiscard]] lock_tally tally(session_id who) const;
  /// How many locks of this owner somebody waits for, and in how many queues somebody stands behind
  /// it.
  [[nodiscard]] std::uint64_t wanted_of(owner_id who) const;
  /// How many keys it holds, counted up to `most`.
  [[nodiscard]] std::uint64_t held_by(owner_id who, std::uint64_t most) const;
  [[nodiscard]] std::uint64_t held() const { return held_; }
  [[nodiscard]] std::uint64_t waiting() const { return waiting_; }
  [[nodiscard]] std::size_t owners() const { return owners_.size(); }
  [[nodiscard]] bool empty() const { return locks_.empty() && owners_.empty(); }

  /// The cluster has reached this feature level.
  void use_level(std::uint64_t level) { level_ = level; }
  /// R23: the record of the key, or else that of another spelling. `all().end()` if nobody holds or
  /// waits for it.
  [[nodiscard]] lock_map::const_iterator record_of(const term& key) const;
  /// The same; null if there is none.
  [[nodiscard]] const lock* find(const term& key) const;
  /// The exclusive or shared holders that are not `is_free`, the oldest first.
  [[nodiscard]] std::vector<key_holder> holders_of(const lock& key) const;
  /// The owner's slot for each of the keys, or for each key of its granted acquire. Empty if it
  /// shares none of them.
  [[nodiscard]] std::vector<std::uint32_t> slots_of(owner_id owner,
                                                    const std::vector<term>& keys) const;
  [[nodiscard]] std::vector<std::uint32_t> slots_of(owner_id owner, seq acquire) const;
  /// True if an owner of the session is a shared holder. It may walk all locks of the session.
  [[nodiscard]] bool has_seat(session_id session) const;
  [[nodiscard]] const seat_table& seats() const { return seats_; }
  /// Nobody who lives holds it (or has ended silently and held it strictly, F5). This concerns one
  /// record, so it is true for the key of shared holders.
  [[nodiscard]] bool is_free(const lock& x) const;
  /// True if all that `x` holds is held strictly.
  [[nodiscard]] bool all_strict(const owner& x) const;
  [[nodiscard]] const owner_map& all_owners() const { return owners_; }
  /// What is held, waited for or still to be reaped, by key. It begins with the seats' records.
  [[nodiscard]] const lock_map& all() const { return locks_; }

  /// The cheap part of I11 and I13.
  [[nodiscard]] bool counts_agree() const;
  /// All of I11, I13, I14, I15 as far as locks go: the broken one, or null. O(state).
  [[nodiscard]] const char* audit() const;

  void save(image_writer& out) const;
  /// REQUIRES: empty. Checks references, not yet the invariants.
  [[nodiscard]] bool load(image_reader& in);

private:
  /// R23: for each key the spelling that its record has, or will have. None: that is `keys`.
  [[nodiscard]] std::optional<std::vector<term>>
  spellings_in_use(const std::vector<term>& keys) const;
  /// REQUIRES: as `acquire`, and no key has a record under another spelling.
  acquire_result acquire_records(index at, owner_id who, seq of, const std::vector<term>& keys,
                                 acquire_mode mode, lock_terms terms,
                                 std::vector<grant_note>& notes);
  [[nodiscard]] bool may_take(lock_it key, owner_it me) const;
  [[nodiscard]] bool is_next(lock_it key, owner_it me, std::uint32_t holders) const;
  /// How `me` holds the key, if it does. An exclusive lock counts as the seat in slot 0.
  [[nodiscard]] std::optional<seat> holding(lock_it key, owner_map::const_iterator me) const;
  /// True if an owner without a place may take the key now.
  [[nodiscard]] bool may_join(lock_it key, std::uint32_t holders) const;
  [[nodiscard]] bool has_room_after_reaping(lock_it key, std::uint32_t holders) const;
  /// True if `me` holds the key, or waits for it, with more holders than these.
  [[nodiscard]] bool is_upgrade(lock_it key, owner_it me, std::uint32_t holders) const;
  /// Returns the record that a new holder is linked with: the key's own, or that of a new seat.
  lock_it record_for(lock_it key, owner_it me, std::uint32_t holders);
  /// Grants the waiters that have come to the front of `advanced_`, as far as one entry may.
  void serve_advanced(index at, std::vector<grant_note>& notes);
  [[nodiscard]] owner_map::const_iterator find_alive(owner_id who) const;
  [[nodiscard]] bool ready(const request& req, owner_it me) const;
  [[nodiscard]] std::optional<place_it> own_place(lock_it key, owner_it me) const;
  /// Why a session gets no more keys; null: it may have these.
  [[nodiscard]] const char* no_room(session_id who, const std::vector<term>& keys) const;
  lock_it add(lock_it before, const std::string& key);
  void drop(lock_it key);
  owner_extra& extra_of(owner_it me);
  owner_it ensure_owner(owner_id who);
  void note_granted(lock_it key, std::uint64_t asked);
  void note_change(lock_it key);
  void link(lock_it key, owner_it me, token grant, seq of, ownership kind);
  static void make_strict(lock_it key, ownership wanted);
  lock_it take(lock_it key, owner_it me, token grant, seq of, ownership kind);
  acquire_result grant_now(index at, owner_id who, seq of, const std::vector<term>& keys,
                           lock_terms terms, std::vector<grant_note>& notes);
  acquire_result enqueue(index at, owner_id who, seq of, const std::vector<term>& keys,
                         lock_terms terms);
  /// Each waiting request begins and ends with these two.
  void count_wait(session_id session, const request& added);
  void forget_wait(session_id session, const request& ended);
  void grant_request(index at, owner_it me, std::size_t which, std::vector<grant_note>& notes);
  void settle(index at, owner_it me, std::vector<grant_note>& notes);
  void leave(const wait& from, owner_it me, std::vector<lock_it>& touched);
  void drop_waits(owner_it me, std::vector<lock_it>& touched);
  void end(index at, owner_id who, bool keep_strict, std::vector<grant_note>& notes);
  void free_some(index at, owner_id who, remains what, std::uint64_t most,
                 std::vector<grant_note>& notes);
  bool free_some(owner_id who, remains& what, std::uint64_t left, std::vector<lock_it>& touched);
  bool release(owner_it me, remains& what, std::uint64_t& left, std::vector<lock_it>& touched);
  /// REQUIRES: the record has left its owner's list.
  void free_record(lock_it record, owner_it me, std::vector<lock_it>& touched);
  void serve(index at, std::vector<lock_it>& touched, std::vector<grant_note>& notes);
  void forget_if_idle(owner_it me);
  void drop_tally(session_id who);
  /// REQUIRES: `old` is held and has no waiters, and nobody holds `key`.
  void rename(lock_it old, const term& key);
  /// Sets `has_spare_keys_` after a load.
  void look_for_spare_keys();
  /// V2: hands a key that `from` has let go to the owner of one of its spare keys, if there is one.
  [[nodiscard]] bool pass_to_other_holder(lock_it key, owner_it from);

  /// REQUIRES: the owner holds the key.
  void want_delay(lock_it key, owner_id owner, std::uint64_t delay_ms);
  [[nodiscard]] bool has_delay(lock_it key, owner_id owner) const;
  /// The owner has ended by itself.
  void waive_delays(owner_it me);
  /// Forgets the owner's delay for the key, and returns it. REQUIRES: `has_delay`.
  std::uint64_t take_delay(lock_it key, owner_id owner);
  /// Takes the slot again that the owner has just lost. REQUIRES: `has_delay`.
  void start_delay(lock_it key, owner_id owner, const seat& held);
  void save_delays(image_writer& out) const;
  [[nodiscard]] bool load_delays(image_reader& in);

  [[nodiscard]] const char* audit_owner(owner_map::const_iterator me, lock_tally& sum) const;
  [[nodiscard]] const char* audit_queues() const;
  [[nodiscard]] const char* audit_cycles() const;
  [[nodiscard]] const char* audit_remains() const;
  /// Returns the record of a key, which may be new; `locks_.end()` if the text is no key.
  lock_it load_key(std::string_view text);
  [[nodiscard]] bool load_unserved(image_reader& in);
  /// Reads ahead. Returns the lock for each line of the owners' part; `end()` for a bad key.
  [[nodiscard]] std::vector<lock_it> add_held_keys(image_reader in);
  [[nodiscard]] bool load_owners(image_reader& in);
  [[nodiscard]] bool load_queues(image_reader& in);
  [[nodiscard]] bool load_requests(image_reader& in);
  void save_notes(image_writer& out) const;
  [[nodiscard]] bool load_notes(image_reader& in);
  void save_remains(image_writer& out) const;
  [[nodiscard]] bool load_remains(image_reader& in);

  event_recorder& events_;
  lock_map locks_;
  /// R23: the id and the key of each record whose key has quotes that its id has not.
  std::set<std::pair<std::string, std::string_view>> quoted_;
  std::uint64_t level_ = 0;
  owner_map owners_;
  seat_table seats_{locks_};
  /// Places whose `holders` is above 1.
  std::uint64_t shared_places_ = 0;
  /// Keys whose first waiter has taken a seat in this entry, so that the next one may fit too.
  std::vector<lock_it> advanced_;
  /// Such keys that are left to `reap`.
  std::set<std::string, std::less<>> unserved_;
  /// By holder and key, in ms.
  std::map<owner_id, std::map<std::string_view, std::uint64_t>> wanted_delays_;
  delay_timers delays_;
  std::map<session_id, lock_tally> tallies_;
  std::size_t key_bytes_ = 0;
  std::uint64_t held_ = 0;
  std::uint64_t waiting_ = 0;
  nested_waits nested_;
  remains_map remains_;
  std::uint64_t most_ = reaped_at_first;
  bool paused_ = false;
  bool unlimited_ = false;
  bool tracks_changes_ = false;
  std::vector<std::uint64_t> changes_;
  /// False only if no lock has a spare key. It saves each release a look-up.
  bool has_spare_keys_ = false;
  std::map<owner_id, std::string> notes_; ///< of those who have said something
  std::vector<lock_it> found_;            // of the acquire at hand; kept for its memory
};

} // namespace paxtor::registry
