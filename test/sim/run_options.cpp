#include "test/sim/run_options.hpp"

#include "test/sim/knobs.hpp"

namespace paxtor::sim {

std::string changes::text() const {
  std::string out;
  for (const auto& [name, value] : set)
    out += (out.empty() ? " --set " : ",") + name + "=" + value;
  if (!without_faults.empty())
    out += " --without-faults " + without_faults.text();
  if (!without_actors.empty())
    out += " --without-actors " + without_actors.text();
  return out;
}

std::string run_options::replay() const {
  return "--replay " + std::to_string(seed) + " --steps " + std::to_string(steps) + differs.text();
}

generator generator_of(std::uint64_t seed) {
  return generator{seed * 0x9e3779b97f4a7c15ULL + 1};
}

std::string knobs_of(const run_options& options, knobs& out) {
  out = knobs::draw(generator_of(options.seed).fork());
  // By the number and not by a draw, so that the seeds in seeds.txt stay the runs that they were.
  out.joins = options.seed % 6 == 2 || options.seed % 6 == 3;
  out.new_options_percent = options.seed % 7 == 5 ? 60 : 0;
  // The first thousand stay as they were too, for the canaries.
  out.require_operator = options.seed > 1000 && options.seed % 11 == 7;
  out.parent_percent = options.seed > 1000 && options.seed % 19 / 3 == 2 ? 50 : 0;
  out.alone = options.seed > 1000;
  out.mends = options.seed > 1000 && options.seed % 23 < 16;
  out.load = options.seed % 13 == 6;
  out.calls = options.seed > 1000 && options.seed % 29 / 3 == 3;
  bool with_state = options.seed > 1000 && options.seed % 5 == 4;
  for (const auto& [name, value] : options.differs.set)
    with_state = name == "state" ? value == "1" : with_state;
  bool with_feed = with_state && options.seed > 100'000 && options.seed % 4 >= 2;
  for (const auto& [name, value] : options.differs.set)
    with_feed = name == "feed" ? value == "1" : with_feed;
  out.waits = with_state && options.seed > 1000 && options.seed % 61 >= 39;
  for (const auto& [name, value] : options.differs.set)
    out.waits = name == "waits" ? value == "1" : out.waits;
  out.promises = with_state && options.seed > 10'000 && options.seed % 37 < 18;
  for (const auto& [name, value] : options.differs.set)
    out.promises = name == "promises" ? value == "1" : out.promises;
  if (with_state || with_feed || out.waits || out.promises)
    out.add_state();
  if (with_feed)
    out.add_feed();
  out.sharing = options.seed > 100'000 && options.seed % 3 == 0;
  for (const auto& [name, value] : options.differs.set)
    out.sharing = name == "sharing" ? value == "1" : out.sharing;
  out.balance = options.seed > 1'000'000 && options.seed % 31 < 4;
  for (const auto& [name, value] : options.differs.set)
    out.balance = name == "balance" ? value == "1" : out.balance;
  bool may_join_with_old_log = options.seed > 1000;
  for (const auto& [name, value] : options.differs.set)
    may_join_with_old_log = may_join_with_old_log || name == "old_slots";
  for (const auto& [name, value] : options.differs.set)
    if (!out.set(name, value))
      return "no knob takes " + name + "=" + value + "; a trace begins with all of them";
  // The founder must stay a voter, or the older cluster would not call it.
  if (out.joins && out.grows)
    out.change_every = {};
  // Only a cluster that has kept its stores and its list of voters joins with an old log.
  if (out.joins && (out.grows || !out.durable || !may_join_with_old_log))
    out.old_slots = 0;
  // The checkers cannot continue from the backup of an old log.
  if (out.old_slots != 0)
    out.restore_weight = 0;
  return out.problem();
}

} // namespace paxtor::sim
