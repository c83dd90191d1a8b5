#include <sstream>
#include <string>

#include <doctest/doctest.h>

#include "test/sim/report.hpp"
#include "test/sim/world.hpp"

namespace world_test {

using namespace paxtor;
using namespace paxtor::sim;

namespace {

run_result run_seed(std::uint64_t seed, std::ostream* follow = nullptr) {
  install_check_handler();
  run_options options;
  options.seed = seed;
  options.steps = 4000;
  options.follow = follow;
  return run(options);
}

} // namespace

TEST_CASE("world: a seed is one run, bit for bit, with its story told or not") {
  auto first = run_seed(7);
  std::ostringstream story;
  auto second = run_seed(7, &story);
  CHECK(first.digest == second.digest);
  CHECK(first.counts.steps == second.counts.steps);
  CHECK(first.counts.simulated_us == second.counts.simulated_us);
  CHECK(first.knobs == second.knobs);
  CHECK(story.str().size() > 1000);
}

TEST_CASE("world: what is left out does not happen, and the rest is numbered as before") {
  install_check_handler();
  run_options how;
  how.steps = 4000;
  run_result all;
  do {
    ++how.seed;
    all = run(how);
  } while (all.faults <= 3 || all.counts.grants == 0);
  REQUIRE(all.refused.empty());
  REQUIRE(all.faults > 3);
  REQUIRE(all.actors > 3);
  how.differs.set.emplace_back("loss_percent", "0");
  CHECK(how.differs.without_faults.add("1-1000"));
  CHECK(how.differs.without_actors.add("1-100000"));
  auto none = run(how);
  CHECK(!none.found);
  CHECK(none.counts.cuts + none.counts.crashes + none.counts.pauses == 0);
  CHECK(none.counts.grants == 0);
  CHECK(none.actors > 3);
  CHECK(none.knobs.find("loss_percent=0") != std::string::npos);
  how.differs.set.emplace_back("voters", "9");
  CHECK(!run(how).refused.empty());
}

TEST_CASE("world: another seed is another run") {
  CHECK(run_seed(7).digest != run_seed(8).digest);
}

TEST_CASE("world: runs do what they are for") {
  stats all;
  for (std::uint64_t seed = 1; seed <= 150; ++seed) {
    auto result = run_seed(seed);
    INFO("seed ", seed, ": ", explain(result, "paxtor-sim"));
    CHECK(!result.found);
    add(all, result.counts);
  }
  CHECK(all.runs == 150);
  CHECK(all.grants > 500);
  CHECK(all.slots_chosen > 1000);
  CHECK(all.images_compared > 100);
  CHECK(all.cuts > 10);
  CHECK(all.crashes > 5);
  CHECK(all.pauses > 5);
  CHECK(all.changes > 2);
  CHECK(all.disk_errors > 5);
  CHECK(all.disks_lost > 0);
  CHECK(all.durability_checked > 1000);
  CHECK(all.fences > 0);
  CHECK(all.flaps > 5);
  CHECK(all.blackouts > 0);
  CHECK(all.load_trials > 2);
  CHECK(all.drains > 5);
  CHECK(all.old_logs > 10);
  CHECK(all.entries_judged > 5000);
  CHECK(all.answers_checked > 100);
  CHECK(all.deadlocks > 5);
  CHECK(all.messages_to_names > 100);
  CHECK(all.outcomes_unknown > 10);
  CHECK(all.refused_by_names > 5);
  CHECK(all.messages_lost > 100);
}

namespace {

/// No run may have a finding.
stats counts_of_runs_with(const std::string& feature, std::uint64_t seeds,
                          const std::string& value = "1") {
  install_check_handler();
  run_options options;
  options.steps = 10'000;
  options.differs.set = {{feature, value}};
  stats all;
  for (options.seed = 1; options.seed <= seeds; ++options.seed) {
    const auto result = run(options);
    INFO("seed ", options.seed, ": ", explain(result, "paxtor-sim"));
    CHECK(!result.found);
    add(all, result.counts);
  }
  return all;
}

} // namespace

TEST_CASE("world: runs with saved state do what they are for") {
  const auto all = counts_of_runs_with("state", 40);
  CHECK(all.saves_checked > 500);
  CHECK(all.saves_refused > 0);
  CHECK(all.states_loaded > 20);
  CHECK(all.state_answers > 500);
  CHECK(all.repeats > 20);
  CHECK(all.alarms > 20);
  CHECK(all.clock_jumps > 10);
  CHECK(all.cell_writes > 100);
  CHECK(all.cell_copies > 2);
}

TEST_CASE("world: readers of the feed meet every kind of change") {
  const auto all = counts_of_runs_with("feed", 30);
  CHECK(all.feed_moments > 500);
  CHECK(all.feed_pages > all.feed_moments + 200);
  CHECK(all.feed_resets > 50);
  CHECK(all.feed_erases > 10);
  CHECK(all.feed_clears > 3);
  CHECK(all.feed_spills > 50);
}

TEST_CASE("world: both spellings of an id are one lock") {
  CHECK(counts_of_runs_with("spelling_percent", 6, "100").grants > 50);
}

TEST_CASE("world: the nested locks of threads deadlock, and their releases return") {
  const auto all = counts_of_runs_with("thread_percent", 12, "100");
  CHECK(all.grants > 100);
  CHECK(all.deadlocks > 5);
}

TEST_CASE("world: promises are kept, and broken") {
  const auto all = counts_of_runs_with("promises", 20);
  CHECK(all.promises_kept > 100);
  CHECK(all.promises_broken > 10);
}

TEST_CASE("world: calls that wait come to an end in every way") {
  const auto all = counts_of_runs_with("waits", 20);
  CHECK(all.waits > 200);
  CHECK(all.waits_woken > 100);
  CHECK(all.waits_ended > 30);
  CHECK(all.waits_returned > 30);
  CHECK(all.waits_resent > 30);
  CHECK(all.hang_ups > 30);
}

TEST_CASE("world: V3: the old log of each level is raised, and the cluster then grants") {
  install_check_handler();
  run_options options;
  options.steps = 4000;
  for (std::uint64_t level = 0; level < registry::oldest_served_level; ++level) {
    options.differs.set = {
      {"grows", "0"}, {"durable", "1"}, {"old_slots", "60"}, {"old_level", std::to_string(level)}};
    stats all;
    // Two of these seeds join.
    for (options.seed = 1; options.seed <= 6; ++options.seed) {
      const auto result = run(options);
      INFO("level ", level, ": ", explain(result, "paxtor-sim"));
      CHECK(!result.found);
      add(all, result.counts);
    }
    CHECK(all.old_logs == 6);
    CHECK(all.grants > 0);
  }
}

TEST_CASE("world: runs that join lose their stores in each way, and recover") {
  install_check_handler();
  run_options options;
  options.steps = 10'000;
  auto& set = options.differs.set;
  set = {{"joins", "1"},           {"durable", "1"},
         {"voters", "3"},          {"wipe_weight", "0"},
         {"old_copy_weight", "0"}, {"refound_weight", "0"},
         {"restore_weight", "0"},  {"grows", "0"}};
  const auto happens = [&options](auto&& happened) {
    for (options.seed = 1; options.seed <= 100; ++options.seed) {
      const auto result = run(options);
      INFO("seed ", options.seed, ": ", explain(result, "paxtor-sim"));
      CHECK(!result.found);
      if (happened(result.counts))
        return true;
    }
    return false;
  };
  SUBCASE("founded again") {
    set.emplace_back("refound_weight", "1");
    CHECK(happens([](const stats& seen) { return seen.clusters_founded > 1 && seen.grants > 0; }));
  }
  SUBCASE("restored from a restored cluster") {
    set.emplace_back("restore_weight", "1");
    CHECK(happens([](const stats& seen) { return seen.restores > 1; }));
  }
  SUBCASE("an old copy") {
    set.emplace_back("old_copy_weight", "1");
    CHECK(
      happens([](const stats& seen) { return seen.old_copies > 0 && seen.stores_rejected > 0; }));
  }
  SUBCASE("a second cluster") {
    set.emplace_back("grows", "1");
    set.emplace_back("wipe_weight", "1");
    CHECK(happens(
      [](const stats& seen) { return seen.second_clusters > 0 && seen.stores_rejected > 0; }));
  }
}

TEST_CASE("world: knobs keep within their bounds, and every kind of cluster comes up") {
  bool sizes[8] = {};
  bool memory = false;
  bool durable = false;
  bool changing = false;
  bool fixed = false;
  for (std::uint64_t seed = 0; seed < 500; ++seed) {
    auto k = knobs::draw(generator{seed});
    REQUIRE(k.voters >= 1);
    REQUIRE(k.voters <= 7);
    REQUIRE(k.clients <= 20);
    REQUIRE(k.standbys <= k.clients);
    REQUIRE(k.problem().empty());
    (k.change_every != duration{} ? changing : fixed) = true;
    REQUIRE(k.ttl >= session::min_ttl);
    REQUIRE(k.ttl <= std::chrono::seconds{3});
    // 1 %: the rates of two clocks.
    REQUIRE((1'000'000.0 + k.clock_skew_ppm) / (1'000'000.0 - k.clock_skew_ppm) <= 1.01);
    sizes[k.voters] = true;
    (k.durable ? durable : memory) = true;
    session::lease_options leases;
    leases.ttl = k.ttl;
    std::string why;
    REQUIRE_MESSAGE(session::validate(leases, session::timing_for(k.ttl), why), why);
  }
  for (int n = 1; n <= 7; ++n)
    CHECK(sizes[n]);
  CHECK(memory);
  CHECK(durable);
  CHECK(changing);
  CHECK(fixed);
}

TEST_CASE("world: a finding says what, when, and how to see it again") {
  run_result result;
  result.seed = 42;
  result.steps = 100;
  result.replay = run_options{42, 100, {}, 0, nullptr}.replay();
  result.found = wrong("one holder", "k has two");
  result.tail = {"0.1 first", "0.2 second"};
  auto text = explain(result, "paxtor-sim");
  CHECK(text.find("wrong: one holder: k has two") != std::string::npos);
  CHECK(text.find("paxtor-sim --replay 42 --steps 100") != std::string::npos);
  CHECK(text.find("0.2 second") != std::string::npos);
  CHECK(to_json(result)["finding"]["kind"] == "wrong");
}

} // namespace world_test
