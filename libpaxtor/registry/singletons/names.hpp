#pragma once

/// \file
/// Names: which singleton runs where, and who wants to know.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/term.hpp"
#include "libpaxtor/registry/cells/cells.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/history/event_recorder.hpp"
#include "libpaxtor/registry/sessions.hpp"
#include "libpaxtor/registry/singleton.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"
#include "libpaxtor/registry/singletons/singleton_timers.hpp"

namespace paxtor::registry {

class image_reader;
class image_writer;

/// The most names that run or start at once. Beyond, a resolve of a new one is refused as invalid.
inline constexpr std::size_t max_names = std::size_t{1} << 20;
/// The most bytes of what they are made with, likewise. Each voter has them in memory, and in its
/// snapshots.
inline constexpr std::size_t max_names_bytes = std::size_t{256} << 20;

/// The order that asks the instance of a singleton to end. REQUIRES: it is `ending`.
[[nodiscard]] hand_over hand_over_of(const term& name, const singleton& record);

/// Its state as users see it.
[[nodiscard]] singleton_state reported_state(const singleton& record);

/// R22: names in the order of a hash. Each stretch of it is a fair sample of all types and
/// prefixes.
class shuffled_names {
public:
  struct place {
    std::uint64_t hash = 0;
    name_it entry;
  };

  void insert(name_it entry) { places_.insert({hash_of(entry->first.text()), entry}); }
  void erase(name_it entry) { places_.erase({hash_of(entry->first.text()), entry}); }
  /// The first place behind the name with this canonical text, which need not exist. Empty: the
  /// first of all.
  [[nodiscard]] auto after(std::string_view name) const {
    return name.empty() ? places_.begin() : places_.upper_bound(position{hash_of(name), name});
  }
  [[nodiscard]] auto end() const { return places_.end(); }

private:
  using position = std::pair<std::uint64_t, std::string_view>;
  struct by_hash {
    using is_transparent = void;
    bool operator()(const place& x, const place& y) const {
      return x.hash != y.hash ? x.hash < y.hash : x.entry->first.text() < y.entry->first.text();
    }
    bool operator()(const position& x, const place& y) const {
      return x < position{y.hash, y.entry->first.text()};
    }
  };

  static std::uint64_t hash_of(std::string_view name) {
    return rendezvous_score(hash_text(name), 0);
  }

  std::set<place, by_hash> places_;
};

/// Keeps the records of singletons and their watchers, and makes the transitions between the states
/// of `lifecycle`. It does not decide on a transition: `singleton_table` and `mover` do.
///
/// A transition sends the orders that its new state implies. It also updates all that is derived
/// from states: the sets and counts in `session`, the timers, and which cells are awake.
///
/// I68 a singleton without a host has watchers only while it is held, and stands in exactly one
/// queue of timers.
/// I55 what moves runs, and its next host, if it has one, is open, not drained, and keeps room for
/// it. No node keeps room for anything else, and only open sessions are drained.
class names {
public:
  /// REQUIRES: all three live as long as this.
  names(sessions& who, const event_recorder& events, cells& states)
      : sessions_(who), events_(events), cells_(states) {}
  names(const names&) = delete;
  names& operator=(const names&) = delete;

  // -- records -----------------------------------------------------------------------------------

  /// None if there is no record, or if it is dormant.
  [[nodiscard]] std::optional<name_it> find(const term& name) const;
  [[nodiscard]] const name_map& all() const { return all_; }
  [[nodiscard]] const shuffled_names& shuffled() const { return shuffled_; }
  [[nodiscard]] bool any_hosted() const { return all_.size() > timers_.size(); }
  /// What counts for `max_names_bytes`.
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  /// D6: of all names and their tokens. Alarms start singletons, so it depends on the cell store.
  [[nodiscard]] std::uint64_t checksum() const { return checksum_; }
  /// Where it is, or is being started. Null if it has no host, or if its host has ended (S5).
  [[nodiscard]] const session* host_of(const singleton& record) const;
  /// It is `running` on an open session: only then anybody is told where it is.
  [[nodiscard]] bool can_be_told(const singleton& record) const;
  /// The same, or its move is only offered.
  [[nodiscard]] bool can_be_moved(const singleton& record) const;
  /// REQUIRES: `host_of` is not null.
  [[nodiscard]] location where(const term& name, const singleton& record) const;
  /// R20: where it still runs, if anywhere. REQUIRES: not `can_be_told`.
  [[nodiscard]] std::vector<location> leaves(const term& name, const singleton& record) const;
  [[nodiscard]] host_needs needs_of(name_it entry) const;
  [[nodiscard]] singleton_report report_of(const term& name, const singleton& record) const;
  /// Sessions that have ended, and of whose singletons some wait for `reap`.
  [[nodiscard]] const std::set<session_id>& to_reap() const { return to_reap_; }
  [[nodiscard]] const singleton_timers& timers() const { return timers_; }

  void set_spec(name_it entry, singleton_spec spec);
  void set_failures(name_it entry, failure_record failures);
  void set_woken(name_it entry, bool woken);
  void pin(name_it entry, session_id host) { edit(entry).pinned_to = host; }
  void set_declined_at(name_it entry, index at) { edit(entry).declined_at = at; }
  /// Ignores a report that is older than the one it has: they may be applied in any order (R1).
  void set_report(name_it entry, host_report report);
  void advance_clock(std::uint64_t elapsed_ms, std::uint64_t ttl_ms);
  /// A host may have become available, so the singletons that are `waiting` are due.
  void retry_waiting() { timers_.begin_round(); }

  // -- watchers ----------------------------------------------------------------------------------

  /// `request` is the number of the resolve or the forget.
  void watch(session& watcher, name_it entry, seq request);
  void unwatch(session& watcher, const term& name, seq request);
  void tell_located(name_it entry, effect_list& out) const;
  /// Its watchers watch it no more.
  void tell_gone(name_it entry, bool failed, const std::string& reason, effect_list& out);

  // -- transitions -------------------------------------------------------------------------------

  /// No record, or a dormant one -> `placing`. Another transition must follow in the same entry.
  name_it define(const term& name, singleton_spec spec);
  /// Frees the room that it takes on its host and its next host, so that a placement may choose
  /// them. `start`, `pause` or `erase` must follow in the same entry.
  void vacate(name_it entry);
  /// Any state -> `starting`, under a new token.
  void start(index at, name_it entry, lifecycle::starting state, effect_list& out);
  /// `starting` -> `running`, or `ending` if an order was deferred.
  void run(index at, name_it entry, local_actor_id actor, effect_list& out);
  /// -> `ending`. REQUIRES: `can_be_moved`.
  void move(index at, name_it entry, move_cause cause, const session& next, effect_list& out);
  /// `ending` for an offer -> `running`.
  void stay(name_it entry);
  /// `running` or `ending` -> `ending`. Defers the order while `starting`, or on an ended host.
  void stop(index at, name_it entry, stop_order order, effect_list& out);
  /// Any state -> `unhosted`. REQUIRES: it has no watchers.
  void pause(name_it entry, unhosted_reason why, std::uint64_t duration_ms, std::string problem);
  /// Any state without an instance -> `unhosted` as `held`. If it is held, its time begins anew.
  void hold(index at, name_it entry, effect_list& out);
  /// Any state -> no record (R6). REQUIRES: it has no watchers.
  void erase(name_it entry);

  /// The singletons that move to this session lose their room there. They may have been told to end
  /// already, so they move on, and are placed when they have ended.
  void turn_away(session& target);
  /// S5: the session watches nothing, and no move begins or ends there. What it hosted waits for
  /// `reap`. REQUIRES: `shut` was called.
  void end_session(session& ended);

  /// The broken invariant, or null.
  [[nodiscard]] const char* audit() const;

  // -- names_image.cpp: `singleton_table` knows the order of these parts --------------------------

  /// What every image has.
  void save_records(image_writer& out) const;
  /// REQUIRES: empty, and the sessions are loaded.
  [[nodiscard]] bool load_records(image_reader& in);
  /// What image 9 adds.
  void save_clock(image_writer& out) const { timers_.save(out); }
  void load_clock(image_reader& in) { timers_.load(in); }
  void save_supervision(image_writer& out) const;
  [[nodiscard]] bool load_supervision(image_reader& in);

private:
  /// All others hold a `name_it`, through which they can only read. Erasing the empty range turns
  /// it into a mutable iterator without a search.
  [[nodiscard]] singleton& edit(name_it entry) { return all_.erase(entry, entry)->second; }
  /// Adds a record that is `placing`, unless there is one.
  name_it insert(const term& name);
  void set_grant(name_it entry, token grant);
  /// Every change of a state goes through here.
  void set_state(name_it entry, lifecycle::state next);
  /// Enters a record into all that is derived from its state, or takes it out again. `unlink`
  /// leaves `session::hosted` to `vacate`, because a sweep walks that set while states change.
  void link(name_it entry);
  void unlink(name_it entry);
  [[nodiscard]] const char* audit_record(name_it entry) const;

  sessions& sessions_;
  const event_recorder& events_;
  cells& cells_;
  name_map all_;
  shuffled_names shuffled_;
  std::size_t bytes_ = 0;
  std::uint64_t checksum_ = 0;
  std::set<session_id> to_reap_;
  singleton_timers timers_;
};

} // namespace paxtor::registry
