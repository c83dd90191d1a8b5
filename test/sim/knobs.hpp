#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/time.hpp"

namespace paxtor::sim {

/// How long messages are under way.
enum class delay_shape : std::uint8_t {
  uniform,   ///< anything from delay_min to delay_max
  constant,  ///< delay_max, always
  long_tail, ///< mostly near delay_min; one in hundreds takes many times delay_max
  distances, ///< each direction of each link has its own, and keeps to it within a tenth
};

/// Everything that differs between two runs and is not a single event. All drawn from the seed;
/// percentages are of 100.
struct knobs {
  // The cluster.
  unsigned voters = 3;
  unsigned clients = 2;
  duration ttl{};
  /// True: voters keep a store and come back from a crash under their voter_id, with what was
  /// durable. False: the memory store; a crashed voter is gone (L5), and at most a minority may go.
  bool durable = false;
  /// How much clock rates differ, in parts per million to each side of true time.
  unsigned clock_skew_ppm = 0;

  // The network.
  delay_shape shape = delay_shape::uniform;
  duration delay_min{};
  duration delay_max{};
  unsigned slow_percent = 0; ///< of messages take up to delay_slow
  duration delay_slow{};
  unsigned loss_percent = 0;
  unsigned repeat_percent = 0;
  bool in_order = false; ///< as TCP: no reordering, no repetition within one direction of a link
  bool through_bytes = false; ///< encode and decode every message as a frame

  // Stores.
  duration write_min{};
  duration write_max{};
  bool group_commit = false;     ///< one sync covers all that waits; else each write has its own
  bool disk_any_order = false;   ///< what a crash leaves of unsynced writes: crash_order::any
  unsigned snapshot_entries = 0; ///< small, so that truncation and snapshot transfer happen
  unsigned slots_kept = 0;
  unsigned known_decided = 0; ///< paxos::limits::slots_known_decided
  unsigned promise_bytes = 0; ///< small, so that promises come in many parts

  /// Of the turns of a voter's roles, so many come late: ground::turns.
  unsigned late_turn_percent = 0;

  // Faults: mean time between two of them; weights against each other.
  duration fault_every{};
  unsigned cut_weight = 0;
  unsigned crash_weight = 0;
  unsigned pause_weight = 0;
  unsigned leave_weight = 0;
  unsigned flap_weight = 0;     ///< whoever leads is hit again and again for a while
  unsigned blackout_weight = 0; ///< all that may end do so at one instant
  unsigned slow_disk_weight = 0;
  unsigned full_disk_weight =
    0;                          ///< writes fail until there is room again: the voter's process ends
  unsigned bad_disk_weight = 0; ///< reads fail as well: it cannot start before the disk is mended
  unsigned lost_disk_weight = 0; ///< gone for good, with the voter (L5); a minority at most
  unsigned at_leader_percent = 0;
  unsigned guardian_percent = 0; ///< of crashes are certified soon after (F4)
  unsigned forger_percent = 0;   ///< of faults come with a forged certificate

  // Changes of the voters (L6): mean time between two that an operator wants; zero: none, and a
  // store that is lost is not replaced. Clients that stand by from the start.
  duration change_every{};
  unsigned standbys = 0;
  unsigned at_change_percent = 0; ///< of changes are followed by a cut at once

  /// Mean time between two moves of the leader that an operator wants (L7); zero: none.
  duration move_leader_every{};

  /// Mean time between two drains (or their end) that an operator wants; zero: none.
  duration drain_every{};

  /// Mean time between two orders of an operator for singletons. Zero: none, and no singleton is
  /// always on or starts on demand.
  duration order_every{};
  /// Of the starts of the first name, so many crash their process soon after (R9).
  unsigned poison_percent = 0;

  // What actors do.
  duration spawn_every{};
  unsigned actors_per_node = 0;
  unsigned keys = 0;
  unsigned names = 0;
  unsigned multi_percent = 0;
  unsigned nested_percent = 0;
  unsigned try_percent = 0;
  unsigned deadline_percent = 0;
  unsigned strict_percent = 0;
  /// R23, never drawn: of lock requests name numbers, and spell each as `42` or as `"42"`.
  unsigned spelling_percent = 0;
  /// R3 and R24, never drawn: of actors are threads. Each of their locks is an owner of its own.
  unsigned thread_percent = 0;
  /// R12 to R14: actors also share, observe and delay locks. It follows from the seed's number.
  bool sharing = false;
  unsigned put_percent = 0;
  unsigned ask_percent = 0;
  unsigned why_percent = 0; ///< of questions are about a lock or a name
  unsigned name_percent = 0;
  unsigned stuck_percent = 0; ///< of killed actors do not end: the watchdog must
  duration hold{};

  /// Bytes of effects in one message to a node; small ones make syncs come in parts.
  unsigned effect_bytes = 0;
  /// Locks and waits that one entry frees at most (S5); with few an end takes many entries.
  unsigned reaped_at_once = 0;
  /// How long a node with a few unanswered commands holds back further ones. 0: never.
  duration gather_for{};
  /// V3: the stores begin with a log of about so many slots, at this feature level: see
  /// write_old_log. 0 slots: they begin empty.
  unsigned old_slots = 0;
  unsigned old_level = 0;

  // Joining (L5, B1, B2). The knobs after `joins` count only with it.
  /// True: stores start blank, and every node runs session::joining. False: the run starts with a
  /// formed cluster. It follows from the seed's number: see knobs_of.
  bool joins = false;
  /// The voters have the option first_start, until a cluster is founded again.
  bool first_start = false;
  /// One voter founds the cluster and the others are added, but all lists name only the first.
  bool grows = false;
  /// Mean time between two of the following faults, and their weights.
  duration store_fault_every{};
  unsigned wipe_weight = 0;
  unsigned old_copy_weight = 0; ///< a store is copied, or the copy is put back
  unsigned refound_weight = 0;  ///< all stores are lost, and blank voters found a cluster
  unsigned restore_weight = 0;  ///< all stores are lost, and a backup is restored

  /// S11: a single first voter has the option `alone`.
  bool alone = false;

  // Saved state (C). The knobs after `state` count only with it.
  /// True: the types t0 and t1 are durable, and lock holders save. It follows from the seed's
  /// number: see knobs_of.
  bool state = false;
  /// Receivers wait for their challenges (C15), and operators hold keys and erase in steps (C20).
  bool mends = false;
  /// C21: some handlers say "not yet". It follows from the seed's number: see knobs_of.
  bool waits = false;
  /// C4: some handlers answer by a promise, or delegate. It follows from the seed's number too.
  bool promises = false;
  /// How long an idempotency key is remembered.
  duration remember{};
  unsigned keep_percent = 0;       ///< of lock holders load and save
  unsigned large_percent = 0;      ///< of values are too large for a start order
  unsigned parent_percent = 0;     ///< of lock owners and singletons adopt children
  unsigned rows_percent = 0;       ///< of changes also use a map, named alarms and messages
  unsigned new_schema_percent = 0; ///< of the lives of processes run a build with schema 2
  /// Mean time between two of the following faults, and their weights.
  duration state_fault_every{};
  unsigned clock_jump_weight = 0; ///< a wall clock jumps by seconds or years, or is set right
  unsigned erase_weight = 0;      ///< an operator stops a singleton, or erases state
  unsigned quota_weight = 0;      ///< an operator sets a tiny quota
  unsigned damage_weight = 0;     ///< a voter finds its cell store damaged, and is repaired
  unsigned low_disk_weight = 0;   ///< a voter's disk is below its reserve for a while
  // The voters' `cell_limits` in runs with state, and the longest transaction of their cell stores.
  unsigned cell_cache_bytes = 0;
  unsigned unmerged_bytes = 1000;
  unsigned batch_rows = 1;
  unsigned erased_rows = 0;
  duration cell_io_max{};
  /// D9: readers follow the feed of changes. It follows from the seed's number: see knobs_of.
  bool feed = false;

  // Options that change across restarts (S8, B1, B2).
  /// Of the lives of processes draw their options anew: a ttl from `ttl` to `longest_ttl()`, and
  /// whatever else an operator may change. It follows from the seed's number: see knobs_of.
  unsigned new_options_percent = 0;

  /// S6: the voters want an operator's certificate for operators' calls. Processes with odd numbers
  /// have none, and claim one in their frames. It follows from the seed's number: see knobs_of.
  bool require_operator = false;

  /// F7, F8: the run ends with a load_trial. It follows from the seed's number: see knobs_of.
  bool load = false;

  /// R20: singletons call each other, nodes drain themselves before they leave, and the run ends
  /// with a deploy_trial. It follows from the seed's number: see knobs_of.
  bool calls = false;

  /// R22: the voters have the option rebalance_after, and the run ends with a balance_trial. It
  /// follows from the seed's number: see knobs_of.
  bool balance = false;

  /// Never drawn. The same run with other delays, losses and repetitions, for the minimiser.
  unsigned salt = 0;

  /// Stores may be lost for good, with their voters.
  [[nodiscard]] bool loses_stores() const {
    return !durable || lost_disk_weight != 0 || (joins && wipe_weight + old_copy_weight != 0);
  }

  [[nodiscard]] duration longest_ttl() const { return new_options_percent != 0 ? 4 * ttl : ttl; }

  /// In runs that join: so many processes, from the first on, are in every node's --voters list.
  [[nodiscard]] unsigned listed() const { return grows ? 1 : voters; }

  /// The knobs of a seed.
  [[nodiscard]] static knobs draw(generator random);

  /// Makes this a run with saved state. That needs callers of singletons.
  void add_state();
  /// Makes this a run with readers of the feed, and with much for them to read.
  /// REQUIRES: `add_state` was called.
  void add_feed();

  /// One line, `name=value` each. Durations are in microseconds.
  [[nodiscard]] std::string text() const;

  /// Sets the knob of this name, as text() writes it. Returns false if there is none or it does not
  /// take the value.
  [[nodiscard]] bool set(std::string_view name, std::string_view value);

  /// Why no run can have these; empty if one can.
  [[nodiscard]] std::string problem() const;

  /// Calls `f(name, field)` for each.
  template <class Self, class F>
  static void each(Self& self, F&& f);
};

template <class Self, class F>
void knobs::each(Self& self, F&& f) {
  f("voters", self.voters);
  f("clients", self.clients);
  f("ttl_us", self.ttl);
  f("durable", self.durable);
  f("clock_skew_ppm", self.clock_skew_ppm);
  f("delay_shape", self.shape);
  f("delay_min_us", self.delay_min);
  f("delay_max_us", self.delay_max);
  f("slow_percent", self.slow_percent);
  f("delay_slow_us", self.delay_slow);
  f("loss_percent", self.loss_percent);
  f("repeat_percent", self.repeat_percent);
  f("in_order", self.in_order);
  f("through_bytes", self.through_bytes);
  f("write_min_us", self.write_min);
  f("write_max_us", self.write_max);
  f("group_commit", self.group_commit);
  f("disk_any_order", self.disk_any_order);
  f("snapshot_entries", self.snapshot_entries);
  f("slots_kept", self.slots_kept);
  f("known_decided", self.known_decided);
  f("promise_bytes", self.promise_bytes);
  f("late_turn_percent", self.late_turn_percent);
  f("fault_every_us", self.fault_every);
  f("cut_weight", self.cut_weight);
  f("crash_weight", self.crash_weight);
  f("pause_weight", self.pause_weight);
  f("leave_weight", self.leave_weight);
  f("flap_weight", self.flap_weight);
  f("blackout_weight", self.blackout_weight);
  f("slow_disk_weight", self.slow_disk_weight);
  f("full_disk_weight", self.full_disk_weight);
  f("bad_disk_weight", self.bad_disk_weight);
  f("lost_disk_weight", self.lost_disk_weight);
  f("at_leader_percent", self.at_leader_percent);
  f("guardian_percent", self.guardian_percent);
  f("forger_percent", self.forger_percent);
  f("change_every_us", self.change_every);
  f("standbys", self.standbys);
  f("at_change_percent", self.at_change_percent);
  f("move_leader_every_us", self.move_leader_every);
  f("drain_every_us", self.drain_every);
  f("spawn_every_us", self.spawn_every);
  f("actors_per_node", self.actors_per_node);
  f("keys", self.keys);
  f("names", self.names);
  f("multi_percent", self.multi_percent);
  f("nested_percent", self.nested_percent);
  f("try_percent", self.try_percent);
  f("deadline_percent", self.deadline_percent);
  f("strict_percent", self.strict_percent);
  f("spelling_percent", self.spelling_percent);
  f("thread_percent", self.thread_percent);
  f("sharing", self.sharing);
  f("put_percent", self.put_percent);
  f("ask_percent", self.ask_percent);
  f("why_percent", self.why_percent);
  f("name_percent", self.name_percent);
  f("stuck_percent", self.stuck_percent);
  f("hold_us", self.hold);
  f("effect_bytes", self.effect_bytes);
  f("reaped_at_once", self.reaped_at_once);
  f("gather_for_us", self.gather_for);
  f("old_slots", self.old_slots);
  f("old_level", self.old_level);
  f("joins", self.joins);
  f("first_start", self.first_start);
  f("grows", self.grows);
  f("store_fault_every_us", self.store_fault_every);
  f("wipe_weight", self.wipe_weight);
  f("old_copy_weight", self.old_copy_weight);
  f("refound_weight", self.refound_weight);
  f("restore_weight", self.restore_weight);
  f("order_every_us", self.order_every);
  f("poison_percent", self.poison_percent);
  f("alone", self.alone);
  f("state", self.state);
  f("mends", self.mends);
  f("waits", self.waits);
  f("promises", self.promises);
  f("remember_us", self.remember);
  f("keep_percent", self.keep_percent);
  f("large_percent", self.large_percent);
  f("parent_percent", self.parent_percent);
  f("rows_percent", self.rows_percent);
  f("new_schema_percent", self.new_schema_percent);
  f("state_fault_every_us", self.state_fault_every);
  f("clock_jump_weight", self.clock_jump_weight);
  f("erase_weight", self.erase_weight);
  f("quota_weight", self.quota_weight);
  f("damage_weight", self.damage_weight);
  f("low_disk_weight", self.low_disk_weight);
  f("cell_cache_bytes", self.cell_cache_bytes);
  f("unmerged_bytes", self.unmerged_bytes);
  f("batch_rows", self.batch_rows);
  f("erased_rows", self.erased_rows);
  f("cell_io_max_us", self.cell_io_max);
  f("feed", self.feed);
  f("new_options_percent", self.new_options_percent);
  f("require_operator", self.require_operator);
  f("load", self.load);
  f("calls", self.calls);
  f("balance", self.balance);
  f("salt", self.salt);
}

} // namespace paxtor::sim
