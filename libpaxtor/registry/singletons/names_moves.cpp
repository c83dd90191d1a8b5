// Singletons that move off a node that an operator drains (R5). Decided here: that one moves, and
// where it goes. It is started there only after the entry that says it has ended where it was: its
// own node's singleton_exited, or the end of that node's session.

#include <algorithm>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/singletons/names.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"

namespace paxtor::registry {

hand_over hand_over_of(const term& name, const singleton& x) {
  hand_over order{name, x.grant};
  if (x.care.intent != stop_reason::none)
    order.reason = x.care.intent;
  return order;
}

void names::start_at(index at, name_it what, session& host, effect_list& out) {
  vacate(what);
  auto& x = what->second;
  x.host = host.id;
  x.grant = token{at.value};
  x.at = events_.now();
  x.actor = {};
  if (host.id == x.care.origin)
    end_move(what);
  x.care.intent = stop_reason::none;
  x.care.avoid.clear();
  x.care.reported = {};
  x.care.backs_off = false;
  x.care.failures = 0;
  x.care.problem.clear();
  if (supervises_)
    begin_probation(x);
  host.hosted.insert(what);
  out.add(host.id, start_singleton{what->first, x.grant, x.spec});
}

void names::vacate(name_it what) {
  auto& x = what->second;
  if (auto* host = sessions_.find_open(x.host)) {
    host->of_hosted.started -= x.actor.valid() ? 1 : 0;
    host->of_hosted.moving -= x.moving.valid() ? 1 : 0;
  }
  if (auto* next = sessions_.find_open(x.next))
    next->incoming.erase(what);
  x.next = {};
  x.moving = {};
}

bool names::try_to_move(index at, name_it what, effect_list& out) {
  if (what->second.moving.valid())
    return true;
  // One that is being started is looked at when it has: its node knows it only then.
  if (!what->second.actor.valid() || has_halted(*sessions_.find(what->second.host)))
    return false;
  auto* next = choose_host(sessions_, what->first, needs_of(what));
  if (next == nullptr)
    return false; // It runs on where it is, rather than nowhere.
  begin_to_move(at, what, *next, out);
  return true;
}

void names::begin_to_move(index at, name_it what, session& next, effect_list& out) {
  auto& x = what->second;
  PAXTOR_CHECK("I55", x.actor.valid() && !x.moving.valid() && next.id != x.host && !next.drained);
  x.moving = at;
  ++sessions_.find(x.host)->of_hosted.moving;
  x.next = next.id;
  next.incoming.insert(what);
  out.add(x.host, hand_over_of(what->first, x));
}

void names::ask_to_end(index at, name_it what, stop_reason reason, effect_list& out) {
  auto& x = what->second;
  x.care.intent = reason;
  if (auto* next = sessions_.find_open(std::exchange(x.next, {})))
    next->incoming.erase(what);
  if (!x.actor.valid() || x.moving.valid() || host_of(x) == nullptr)
    return;
  x.moving = at;
  ++sessions_.find(x.host)->of_hosted.moving;
  out.add(x.host, hand_over_of(what->first, x));
}

void names::end_move(name_it what) {
  const auto from = departures_.find(std::exchange(what->second.care.origin, {}));
  if (from == departures_.end())
    return;
  from->second.under_way.erase(what);
  if (from->second.under_way.empty() && from->second.failed == 0)
    departures_.erase(from);
}

void names::fail_move(name_it what, const std::string& node, const std::string& error) {
  auto* origin = sessions_.find_open(what->second.care.origin);
  if (origin == nullptr)
    return;
  ++failed_moves_;
  last_failed_move_ = {brief(what->first.text()), node, error};
  if (!origin->drained || canary("FAILED_DRAIN_GOES_ON"))
    return;
  auto& moves = departures_[origin->id];
  if (++moves.failed <= max_failed_moves_listed)
    moves.failures.push_back(last_failed_move_);
  origin->sweep = {};
}

const departures* names::departures_of(session_id whose) const {
  const auto found = departures_.find(whose);
  return found != departures_.end() ? &found->second : nullptr;
}

bool names::has_halted(const session& whose) const {
  const auto* moves = departures_of(whose.id);
  return moves != nullptr && moves->failed > 0;
}

void names::turn_away(session& whose) {
  // They may have been told to end already, so they move on: their place is found when they have.
  for (auto what : whose.incoming)
    what->second.next = {};
  whose.incoming.clear();
}

void names::drain(session& whose, bool on, bool retry) {
  bool before = whose.drained;
  sessions_.drain(whose, on);
  if (has_halted(whose)) {
    if (on && !retry)
      return;
    auto& moves = departures_.at(whose.id);
    moves = {std::move(moves.under_way), 0, {}};
    if (moves.under_way.empty())
      departures_.erase(whose.id);
    before = false;
  }
  if (!on)
    return offer(whose);
  turn_away(whose);
  // Who waits for a drain asks again and again.
  if (whose.sweep.left == 0 && !whose.hosted.empty())
    whose.sweep = {whose.hosted.size(), {}, before};
}

void names::offer(const session& fresh) {
  if (fresh.drained || fresh.types.empty())
    return;
  round_ += unplaced_.empty() ? 0 : 1;
  for (auto id : sessions_.drained()) {
    auto& whose = *sessions_.find(id);
    // Once round from where it is: nodes that come and go must not keep it from the last names.
    if (!whose.hosted.empty() && !has_halted(whose))
      whose.sweep = {whose.hosted.size(), std::move(whose.sweep.after), false};
  }
}

void names::sweep(index at, std::uint64_t most, effect_list& out) {
  const auto nodes = to_sweep();
  if (nodes == 0)
    return;
  const auto share = std::max<std::uint64_t>(1, most / nodes);
  for (auto id : sessions_.drained()) {
    auto* whose = sessions_.find_open(id);
    PAXTOR_CHECK("I55", whose != nullptr);
    auto& walk = whose->sweep;
    const auto& all = whose->hosted;
    walk.left = std::min<std::uint64_t>(walk.left, all.size());
    auto pos = walk.after ? all.upper_bound(*walk.after) : all.begin();
    for (auto steps = std::min(share, walk.left); steps > 0; --steps, --walk.left, ++pos) {
      if (pos == all.end())
        pos = all.begin();
      try_to_move(at, *pos, out);
      walk.after = (*pos)->first;
    }
    if (walk.left == 0)
      walk = {};
  }
}

std::uint64_t names::to_sweep() const {
  return static_cast<std::uint64_t>(std::ranges::count_if(
    sessions_.drained(), [this](auto id) { return sessions_.find(id)->sweep.left > 0; }));
}

const char* names::audit_moves() const {
  std::size_t incoming = 0;
  for (const auto& [id, who] : sessions_.all()) {
    incoming += who.incoming.size();
    session::tally counted;
    for (auto what : who.hosted) {
      counted.started += what->second.actor.valid() ? 1 : 0;
      counted.moving += what->second.moving.valid() ? 1 : 0;
    }
    if (who.open && counted != who.of_hosted)
      return "I55";
  }
  for (auto pos = all_.begin(); pos != all_.end(); ++pos) {
    const auto& x = pos->second;
    if (!x.moving.valid()) {
      if (x.next.valid())
        return "I55";
      continue;
    }
    if (!x.actor.valid() || x.moving.value <= x.grant.value)
      return "I55";
    if (!x.next.valid())
      continue;
    const auto* next = sessions_.find_open(x.next);
    auto me = const_cast<name_map&>(all_).find(pos->first);
    if (next == nullptr || next->drained || next->id == x.host || !next->incoming.contains(me))
      return "I55";
    --incoming;
  }
  return incoming == 0 ? nullptr : "I55";
}

} // namespace paxtor::registry
