#pragma once

/// \file
/// What all parts of one run share.

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/session/durable/delivery.hpp"
#include "libpaxtor/session/node/durable/feed_followers.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"
#include "test/sim/checkers.hpp"
#include "test/sim/cluster_records.hpp"
#include "test/sim/event_queue.hpp"
#include "test/sim/exclusion_checker.hpp"
#include "test/sim/feed_checker.hpp"
#include "test/sim/feed_cost_checker.hpp"
#include "test/sim/journal.hpp"
#include "test/sim/knobs.hpp"
#include "test/sim/mail.hpp"
#include "test/sim/network.hpp"
#include "test/sim/outcome_checker.hpp"
#include "test/sim/row_checker.hpp"
#include "test/sim/schedule.hpp"
#include "test/sim/state_checker.hpp"
#include "test/sim/stats.hpp"

namespace paxtor::sim {

using delivery_answer = std::function<void(const session::delivery_reply&)>;
/// Hands a delivery to one durable instance. False: that has ended.
using instance_inbox = std::function<bool(const session::delivery&, const delivery_answer&)>;

/// What happens by itself after a thaw (timers, queued messages) happens within this time.
inline constexpr duration thaw_jitter = std::chrono::milliseconds{5};

/// How long after a thaw an owner may still run: "a moment" of promise 2.
inline constexpr duration thaw_grace = std::chrono::milliseconds{10};

/// What operators call the node of this process: stable over its lives.
[[nodiscard]] inline std::string node_name(process_number number) {
  return "n" + std::to_string(number);
}

/// Where the node of this process listens.
[[nodiscard]] inline std::string address_of(process_number number) {
  return "p" + std::to_string(number) + ":1";
}

class process;

/// In runs that join: what the operator gives the voters when they start.
struct site_settings {
  bool first_start = true;
  std::uint64_t token_floor = 0;
  /// The machines' time of day is a year behind that of the first cluster.
  bool clocks_behind = false;
  /// The backup that the next cluster is to start from; null: it starts blank.
  backup_ptr restoring;
  /// The voters' option max_ttl. No process starts with a longer ttl.
  duration max_ttl{};
  /// The highest token of any cluster that was lost.
  std::uint64_t last_lost_token = 0;
};

/// Where each id lives.
struct directory {
  std::map<voter_id, process_number> voters;
  std::map<node_id, process_number> nodes;
  std::vector<process*> processes;
};

struct sim_context {
  sim_context(const knobs& chosen, schedule what_happens, generator network_random)
      : how(chosen),
        plan(std::move(what_happens)),
        exclusion(thaw_grace),
        net(events, story, judge, counts, chosen, network_random) {
    leases.ttl = how.ttl;
    leases.min_session_ttl = how.ttl;
    site.max_ttl = how.longest_ttl();
    leases.reaped_at_once = how.reaped_at_once;
    leases.gather_for = how.gather_for;
    leases.busy_from = 4;
    leases.rebalance_after = std::chrono::milliseconds{how.balance ? 100 : 0};
    leases.clock_speed = 5; // So that probations and quarantines end within a run.
    // As few, so that other inputs come between those that are of one kind.
    leases.names_at_once = how.reaped_at_once;
    times = session::timing_for(how.ttl);
    leases.tick = times.tick;
    bounds.snapshot_entries = how.snapshot_entries;
    bounds.slots_kept = how.slots_kept;
    bounds.slots_known_decided = how.known_decided;
    bounds.promise_bytes = how.promise_bytes;
  }

  sim_context(const sim_context&) = delete;
  sim_context& operator=(const sim_context&) = delete;

  void note(std::uint64_t number, const std::string& text) {
    story.note(events.now(), number, [&] { return text; });
  }

  knobs how;
  schedule plan;
  event_queue events;
  journal story;
  checkers judge;
  stats counts;
  exclusion_checker exclusion;
  outcome_checker outcomes;
  state_checker states;
  row_checker rows;
  feed_checker feed;
  feed_cost_checker feed_costs;
  std::map<state_checker::place, std::vector<instance_inbox>> inboxes;
  cluster_records clusters;
  network net;
  mail_checker letters;
  mail post{events, net, how, letters};
  /// Handles that were made.
  std::uint64_t handles = 0;
  directory where;

  session::lease_options leases;
  paxos::timing times;
  paxos::limits bounds;
  /// The first voters, in runs that start formed.
  paxos::configuration voters;
  site_settings site;

  /// Called when a life of a process has ended.
  std::function<void(process_number)> process_ended = [](process_number) {};

  /// Called when a leader has seen a change of the voters decided, before it tells anybody.
  std::function<void()> voters_changed = [] {};

  /// Called when a pledge or a formation has become durable in the store of this process.
  std::function<void(process&, const paxos::write_formation&)> formation_stored;

  /// Called when a node answers a reader of the feed.
  std::function<void(const session::followed&)> followed;

  /// All faults have ended: actors come to an end and no new ones start.
  bool calm = false;
  /// A deploy_trial runs, so no hand-over may use up its time.
  bool deploys = false;
};

} // namespace paxtor::sim
