#include "test/sim/script.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <set>

namespace paxtor::sim {

using namespace std::chrono_literals;

namespace {

step draw_acquire(generator& random, const knobs& how, bool strict) {
  step out;
  out.what = step::kind::acquire;
  std::set<term> keys{lock_key(random.below(how.keys))};
  if (random.chance(how.multi_percent))
    for (auto more = random.between(1, 3); more > 0; --more)
      keys.insert(lock_key(random.below(how.keys)));
  out.keys.assign(keys.begin(), keys.end());
  out.mode = random.chance(how.try_percent) ? registry::acquire_mode::try_once
                                            : registry::acquire_mode::wait;
  out.ownership = strict ? registry::ownership::strict : registry::ownership::bounded;
  if (random.chance(how.deadline_percent))
    out.deadline = draw(random, 0us, how.ttl);
  if (how.sharing) {
    constexpr std::array<std::uint32_t, 7> holders{1, 2, 3, 3, shared, shared, shared};
    out.holders = holders[random.below(holders.size())];
    out.delay_ms = random.chance(40) ? random.between(1, 2000) : 0;
  }
  return out;
}

/// R23: replaces each key with a number, in either spelling. Returns false if it leaves them.
bool draw_spellings(generator& random, const knobs& how, step& acquire) {
  if (how.spelling_percent == 0 || !random.chance(how.spelling_percent))
    return false;
  std::set<std::uint64_t> ids;
  for (auto left = acquire.keys.size(); left > 0; --left)
    ids.insert(random.below(how.keys));
  acquire.keys.clear();
  for (const auto id : ids) {
    // A cluster that begins with an old log may be below the level at which both are one lock.
    const std::string quote = how.old_slots == 0 && random.chance(50) ? "\"" : "";
    acquire.keys.push_back(term::from_canonical(quote + std::to_string(id) + quote));
  }
  std::sort(acquire.keys.begin(), acquire.keys.end());
  return true;
}

step draw_work(generator& random, const knobs& how) {
  step out;
  out.time = draw_around(random, how.hold);
  return out;
}

} // namespace

term lock_key(std::uint64_t number) {
  return term::from_canonical("\"k" + std::to_string(number) + "\"");
}

term singleton_name(std::uint64_t number) {
  return term::from_canonical("\"s" + std::to_string(number) + "\"");
}

term calling_name(std::uint64_t number) {
  return term::from_canonical("\"c" + std::to_string(number) + "\"");
}

std::set<std::string> durable_types(std::uint64_t schema) {
  return schema == 0 ? std::set<std::string>{} : std::set<std::string>{"t0", "t1"};
}

registry::singleton_spec spec_of(std::uint64_t number) {
  registry::singleton_spec out;
  out.type = "t" + std::to_string(number % 3);
  out.where = number % 2 == 0 ? registry::placement::rendezvous : registry::placement::fewest;
  switch (number % 4) {
    case 0:
    case 1:
      out.restart = registry::restart_policy::never;
      break;
    case 2:
      out.restart = registry::restart_policy::on_failure;
      break;
    default:
      // Seldom the reserved one, which every release applies and stores.
      out.restart =
        number % 8 == 7 ? registry::reserved_restart_policy : registry::restart_policy::on_failure;
  }
  return out;
}

script draw_script(generator& random, const knobs& how) {
  script out;
  auto strict = random.chance(how.strict_percent);
  if (random.chance(how.put_percent)) {
    step put;
    put.what = step::kind::put;
    put.keys = {lock_key(random.below(how.keys))};
    put.owned = random.chance(40);
    if (random.chance(how.deadline_percent))
      put.deadline = draw(random, 0us, how.ttl);
    out.push_back(std::move(put));
  }
  if (random.chance(how.ask_percent)) {
    step ask;
    ask.what = step::kind::ask;
    ask.keys = {lock_key(random.below(how.keys))};
    ask.owned = random.chance(30);
    if (random.chance(how.why_percent)) {
      ask.about = step::subject::lock;
      if (random.chance(30)) {
        ask.about = step::subject::name;
        ask.keys = {singleton_name(random.below(how.names))};
      }
    }
    if (random.chance(how.deadline_percent))
      ask.deadline = draw(random, 0us, how.ttl);
    out.push_back(std::move(ask));
  }
  if (!out.empty() && random.chance(50))
    return out;
  out.push_back(draw_acquire(random, how, strict));
  const bool is_spelled = draw_spellings(random, how, out.back());
  if (!is_spelled && how.state && random.chance(how.keep_percent)) {
    step keep;
    keep.what = step::kind::keep;
    keep.keys = {out.back().keys.front()};
    out.push_back(std::move(keep));
  }
  out.push_back(draw_work(random, how));
  // Nested: may close a cycle with another actor, which must then be refused (R3).
  for (unsigned depth = 0; depth < 3 && random.chance(how.nested_percent); ++depth) {
    out.push_back(draw_acquire(random, how, strict));
    draw_spellings(random, how, out.back());
    out.push_back(draw_work(random, how));
  }
  return out;
}

} // namespace paxtor::sim
