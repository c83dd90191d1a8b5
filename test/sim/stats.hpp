#pragma once

#include <cstdint>

namespace paxtor::sim {

/// What happened in a run, or in many.
struct stats {
  std::uint64_t runs = 0;
  std::uint64_t steps = 0;
  std::uint64_t simulated_us = 0;
  std::uint64_t messages = 0;
  std::uint64_t messages_lost = 0;
  std::uint64_t cuts = 0;
  std::uint64_t crashes = 0;
  std::uint64_t watchdog_deaths = 0;
  std::uint64_t pauses = 0;
  std::uint64_t leaves = 0;
  std::uint64_t flaps = 0;
  std::uint64_t blackouts = 0;
  std::uint64_t load_trials = 0;
  std::uint64_t deploy_trials = 0;
  std::uint64_t balance_trials = 0;
  std::uint64_t automatic_moves = 0;
  std::uint64_t passages = 0;
  std::uint64_t forgeries = 0;
  std::uint64_t disk_errors = 0;
  std::uint64_t disks_lost = 0;
  std::uint64_t clusters_founded = 0;
  std::uint64_t second_clusters = 0;
  std::uint64_t restores = 0;
  std::uint64_t old_copies = 0;
  std::uint64_t stores_rejected = 0;
  std::uint64_t old_logs = 0;
  std::uint64_t changes = 0;
  std::uint64_t drains = 0;
  std::uint64_t fences = 0;
  std::uint64_t grants = 0;
  std::uint64_t overlaps_exempted = 0;
  std::uint64_t requests = 0;
  std::uint64_t slots_chosen = 0;
  std::uint64_t images_compared = 0;
  std::uint64_t durability_checked = 0;
  std::uint64_t puts_checked = 0;
  std::uint64_t entries_judged = 0;
  std::uint64_t answers_checked = 0;
  std::uint64_t deadlocks = 0;
  std::uint64_t messages_to_names = 0;
  std::uint64_t outcomes_unknown = 0;
  std::uint64_t refused_by_names = 0;
  std::uint64_t restarts = 0;
  std::uint64_t passivations = 0;
  std::uint64_t clock_jumps = 0;
  /// Merges and staged pages; copies of stored cells that a voter has begun.
  std::uint64_t cell_writes = 0;
  std::uint64_t cell_copies = 0;
  std::uint64_t repairs = 0;
  std::uint64_t saves_checked = 0;
  std::uint64_t saves_refused = 0;
  std::uint64_t states_loaded = 0;
  std::uint64_t state_answers = 0;
  std::uint64_t turns_undone = 0;
  /// Replies of promises and delegates that have left, and those that an error has replaced.
  std::uint64_t promises_kept = 0;
  std::uint64_t promises_broken = 0;
  std::uint64_t repeats = 0;
  std::uint64_t alarms = 0;
  std::uint64_t row_effects = 0;
  std::uint64_t requests_given_up = 0;
  /// Calls whose first try has heard "not yet".
  std::uint64_t waits = 0;
  /// Tries that have waited at an instance: until a change, until their end, or until a hand-over.
  std::uint64_t waits_woken = 0;
  std::uint64_t waits_ended = 0;
  std::uint64_t waits_returned = 0;
  /// Tries that follow one whose outcome is unknown.
  std::uint64_t waits_resent = 0;
  std::uint64_t hang_ups = 0;
  std::uint64_t feed_pages = 0;
  /// Pages that were current.
  std::uint64_t feed_moments = 0;
  std::uint64_t feed_resets = 0;
  std::uint64_t feed_erases = 0;
  std::uint64_t feed_clears = 0;
  /// Changes of singletons whose rows are spilled.
  std::uint64_t feed_spills = 0;

  /// Calls `f(name, number)` for each.
  template <class Self, class F>
  static void each(Self& self, F&& f) {
    f("runs", self.runs);
    f("steps", self.steps);
    f("simulated_us", self.simulated_us);
    f("messages", self.messages);
    f("messages_lost", self.messages_lost);
    f("cuts", self.cuts);
    f("crashes", self.crashes);
    f("watchdog_deaths", self.watchdog_deaths);
    f("pauses", self.pauses);
    f("leaves", self.leaves);
    f("flaps", self.flaps);
    f("blackouts", self.blackouts);
    f("load_trials", self.load_trials);
    f("deploy_trials", self.deploy_trials);
    f("balance_trials", self.balance_trials);
    f("automatic_moves", self.automatic_moves);
    f("passages", self.passages);
    f("forgeries", self.forgeries);
    f("disk_errors", self.disk_errors);
    f("disks_lost", self.disks_lost);
    f("clusters_founded", self.clusters_founded);
    f("second_clusters", self.second_clusters);
    f("restores", self.restores);
    f("old_copies", self.old_copies);
    f("stores_rejected", self.stores_rejected);
    f("old_logs", self.old_logs);
    f("changes", self.changes);
    f("drains", self.drains);
    f("fences", self.fences);
    f("grants", self.grants);
    f("overlaps_exempted", self.overlaps_exempted);
    f("requests", self.requests);
    f("slots_chosen", self.slots_chosen);
    f("images_compared", self.images_compared);
    f("durability_checked", self.durability_checked);
    f("puts_checked", self.puts_checked);
    f("entries_judged", self.entries_judged);
    f("answers_checked", self.answers_checked);
    f("deadlocks", self.deadlocks);
    f("messages_to_names", self.messages_to_names);
    f("outcomes_unknown", self.outcomes_unknown);
    f("refused_by_names", self.refused_by_names);
    f("restarts", self.restarts);
    f("passivations", self.passivations);
    f("clock_jumps", self.clock_jumps);
    f("cell_writes", self.cell_writes);
    f("cell_copies", self.cell_copies);
    f("repairs", self.repairs);
    f("saves_checked", self.saves_checked);
    f("saves_refused", self.saves_refused);
    f("states_loaded", self.states_loaded);
    f("state_answers", self.state_answers);
    f("turns_undone", self.turns_undone);
    f("promises_kept", self.promises_kept);
    f("promises_broken", self.promises_broken);
    f("repeats", self.repeats);
    f("alarms", self.alarms);
    f("row_effects", self.row_effects);
    f("requests_given_up", self.requests_given_up);
    f("waits", self.waits);
    f("waits_woken", self.waits_woken);
    f("waits_ended", self.waits_ended);
    f("waits_returned", self.waits_returned);
    f("waits_resent", self.waits_resent);
    f("hang_ups", self.hang_ups);
    f("feed_pages", self.feed_pages);
    f("feed_moments", self.feed_moments);
    f("feed_resets", self.feed_resets);
    f("feed_erases", self.feed_erases);
    f("feed_clears", self.feed_clears);
    f("feed_spills", self.feed_spills);
  }
};

} // namespace paxtor::sim
