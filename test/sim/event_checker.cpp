#include "test/sim/event_checker.hpp"

#include <algorithm>

#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::sim {

namespace {

std::string id_of(const event& what) {
  return std::to_string(what.index) + "." + std::to_string(what.part);
}

std::string text_of(const event& what) {
  const auto kind = static_cast<int>(what.kind);
  return "event " + id_of(what) + " (kind " + std::to_string(kind) + ", " + what.key + ")";
}

/// All but the leader's name, which the registry leaves to who knows the voters.
std::string bytes_of(const registry::told_event& told) {
  auto what = told;
  if (what.what.kind == event_kind::leader_elected)
    what.what.who.node.clear();
  return registry::encode(std::vector{std::move(what)});
}

} // namespace

void event_checker::changed(const std::string& key, std::optional<holder> now) {
  const auto known = held_.find(key);
  const auto before = known != held_.end() ? std::optional{known->second} : std::nullopt;
  if (before == now)
    return;
  if (before)
    expected_[key].push_back({event_kind::lock_freed, *before, begun_});
  if (now)
    expected_[key].push_back({event_kind::lock_granted, *now, begun_});
  if (now)
    held_.insert_or_assign(key, *now);
  else
    held_.erase(key);
}

void event_checker::shared_by(const std::string& key, const std::vector<holder>& now) {
  std::vector<std::string> gone;
  for (auto i = held_.lower_bound(key + '\n'); i != held_.lower_bound(key + '\v'); ++i)
    if (std::ranges::count(now, i->second) == 0)
      gone.push_back(i->first);
  for (const auto& seat : gone)
    changed(seat, std::nullopt);
  for (const auto& one : now)
    changed(key + '\n' + to_string(one.who), one);
}

verdict event_checker::lock_event(const event& what) {
  const owner_id who{session_id{what.who.session}, local_actor_id{what.who.actor}};
  const auto id = id_of_key(what.key);
  const auto seat = id + '\n' + to_string(who);
  auto& changes = expected_[expected_.contains(seat) ? seat : id];
  while (!changes.empty()) {
    const auto next = changes.front();
    changes.pop_front();
    if (next.kind == what.kind && next.who == holder{who, token{what.token}})
      return {};
    untold_ += next.counts ? 1 : 0;
  }
  return wrong("events", text_of(what) + " of " + to_string(who)
                           + " tells what has not happened, or not in this order");
}

verdict event_checker::told(const std::vector<registry::told_event>& events, bool all_reaped) {
  const auto untold_before = untold_;
  for (const auto& x : events) {
    const std::pair id{x.what.index, x.what.part};
    if (id <= last_ && number_ != 0)
      return wrong("events", text_of(x.what) + " comes behind a later one");
    if (x.number != number_ + x.dropped + 1
        || std::pair{x.previous_index, x.previous_part} != last_)
      return wrong("events", text_of(x.what) + " does not say what was told before it");
    number_ = x.number;
    last_ = id;
    dropped_ += x.dropped;
    if (x.what.kind == event_kind::lock_granted || x.what.kind == event_kind::lock_freed)
      if (auto bad = lock_event(x.what))
        return bad;
    all_.emplace(id, bytes_of(x));
  }
  if (!all_reaped)
    return {}; // What is still to be freed is told then.
  for (const auto& [key, changes] : expected_)
    for (const auto& x : changes)
      untold_ += x.counts ? 1 : 0;
  expected_.clear();
  if (!events.empty() && (dropped_ < untold_before || dropped_ > untold_))
    return wrong("events", std::to_string(untold_) + " changes of owners were not told, and "
                             + std::to_string(dropped_) + " are said to be missing");
  return {};
}

verdict event_checker::told_by(voter_id who,
                               const std::vector<registry::told_event>& events) const {
  for (const auto& x : events) {
    const auto known = all_.find({x.what.index, x.what.part});
    if (known == all_.end() || known->second != bytes_of(x))
      return wrong("events", "voter " + to_string(who) + " tells " + text_of(x.what)
                               + (known == all_.end() ? ", which nobody else does"
                                                      : " otherwise than others"));
  }
  return {};
}

} // namespace paxtor::sim
