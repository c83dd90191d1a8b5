#include "test/sim/lock_model.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/key_id.hpp"

namespace paxtor::sim {

namespace {

/// R23: the model knows a lock by its id, however a request spells it.
std::vector<std::string> texts(const std::vector<term>& keys) {
  std::vector<std::string> out;
  for (const auto& key : keys)
    out.push_back(id_of_key(key.text()));
  return out;
}

std::string joined(const std::vector<std::string>& keys) {
  std::string out;
  for (const auto& key : keys)
    out += (out.empty() ? "" : "+") + key;
  return out;
}

/// An answer to why names so many of those that wait, and how many there are.
constexpr std::size_t most_shown = 100;

std::string more_than_shown(std::size_t all) {
  return all > most_shown ? " of " + std::to_string(all) : "";
}

std::string line(const std::string& holder, const std::string& waiters) {
  return (holder.empty() ? "free" : "held by " + holder)
         + (waiters.empty() ? "" : ", wanted by" + waiters);
}

} // namespace

const lock_model::holding* lock_model::mine(const std::string& key, owner_id who) const {
  if (auto i = keys_.find(key); i != keys_.end())
    for (const auto& held : i->second.held)
      if (held.who == who)
        return &held;
  return nullptr;
}

std::uint32_t lock_model::limit_of(const std::string& key, owner_id who,
                                   std::uint32_t asked) const {
  if (const auto* held = mine(key, who))
    return held->limit;
  auto i = keys_.find(key);
  const bool waits = i != keys_.end() && std::ranges::count(i->second.queue, who) != 0;
  return waits ? i->second.limits.at(who) : asked;
}

bool lock_model::may_take(const std::string& key, owner_id who, std::uint32_t asked) const {
  auto i = keys_.find(key);
  if (i != keys_.end() && !i->second.queue.empty() && i->second.queue.front() != who)
    return false;
  const auto others = occupants(key);
  return others.size() < limit_of(key, who, asked)
         && std::ranges::all_of(others, [&](const holding& x) { return others.size() < x.limit; });
}

bool lock_model::can_have(const std::vector<std::string>& keys, owner_id who,
                          std::uint32_t asked) const {
  return std::all_of(keys.begin(), keys.end(),
                     [&](const auto& key) { return mine(key, who) || may_take(key, who, asked); });
}

bool lock_model::has_turn(owner_id who, seq of) const {
  return std::ranges::any_of(
    waits_, [&](const request& x) { return x.who == who && x.of == of && can_have(x.keys, who); });
}

void lock_model::add_waited_for(const std::string& key, owner_id who,
                                std::vector<owner_id>& out) const {
  auto i = keys_.find(key);
  if (i == keys_.end() || mine(key, who))
    return;
  for (const auto& held : i->second.held)
    out.push_back(held.who);
  for (const auto& earlier : i->second.queue) {
    if (earlier == who)
      break;
    out.push_back(earlier);
  }
}

bool lock_model::closes_cycle(const request& asked) const {
  std::vector<owner_id> open;
  for (const auto& key : asked.keys)
    add_waited_for(key, asked.who, open);
  std::set<owner_id> seen;
  while (!open.empty()) {
    const auto next = open.back();
    open.pop_back();
    if (asked.blocked.contains(next))
      return true;
    if (!seen.insert(next).second)
      continue;
    for (const auto& x : waits_)
      if (x.blocked.contains(next))
        for (const auto& key : x.keys)
          add_waited_for(key, x.who, open);
  }
  return false;
}

verdict lock_model::acquired(index at, owner_id who, const registry::acquire& what,
                             const registry::answer& reply) {
  using registry::status;
  const auto keys = texts(what.keys);
  const auto about = [&] { return to_string(who) + " for " + joined(keys); };
  const auto limit = what.co_holders + 1;
  const bool upgrades =
    std::ranges::any_of(keys, [&](const auto& key) { return limit < limit_of(key, who, limit); });
  if (upgrades && reply.code != status::invalid)
    return wrong("upgrade", about() + " asks for fewer holders than before, and is not refused");
  const auto free = can_have(keys, who, limit);
  // S5: an ended holder keeps its slot until it is reaped.
  const auto may_wait = !free || paused_ || is_to_reap(keys);
  const auto tries = what.mode == registry::acquire_mode::try_once;
  const bool strict = what.kind == registry::ownership::strict;
  request asked{who, what.from.number, keys, strict, what.delay_ms, {who}};
  for (const auto outer : what.enclosing)
    asked.blocked.insert({outer.session.valid() ? outer.session : who.session, outer.actor});
  switch (reply.code) {
    case status::granted: {
      if (paused_ && !holds(who, what.keys, reply.grant, reply.slots))
        return wrong("new cluster", about() + " was granted before `begin`");
      if (!free)
        return wrong("first come, first served",
                     about() + " was granted at once, out of turn: " + text(keys.front()));
      if (auto bad = take(keys, {who, token{at.value}, strict, limit, 0, what.delay_ms},
                          reply.slots))
        return bad;
      if (!holds(who, what.keys, reply.grant, reply.slots))
        return wrong("token order", about() + " was granted with token " + to_string(reply.grant)
                                      + " at index " + to_string(at));
      return {};
    }
    case status::busy:
      if (!tries || (free && !may_be_delayed(keys) && !(may_wait && closes_cycle(asked))))
        return wrong("first come, first served",
                     about() + " was told busy, " + (free ? "but may have it" : "but waits"));
      return {};
    case status::deadlock:
      if (tries || !may_wait || !closes_cycle(asked))
        return wrong("deadlock", about() + " was refused, but closes no cycle");
      return {};
    case status::queued:
      if (!may_wait || (tries && !free))
        return wrong("first come, first served",
                     about() + " has to wait, " + (free ? "but may have it" : "but only tried"));
      if (closes_cycle(asked))
        return wrong("deadlock", about() + " waits in a cycle");
      for (const auto& key : keys) {
        auto& x = keys_[key];
        touched_.insert(key);
        x.limits[who] = limit_of(key, who, limit);
        if (!mine(key, who) && std::find(x.queue.begin(), x.queue.end(), who) == x.queue.end())
          x.queue.push_back(who);
      }
      waits_.push_back(std::move(asked));
      return {};
    default:
      return {}; // refused for other reasons: nothing was done
  }
}

verdict lock_model::granted(index at, owner_id who, const registry::lock_granted& what) {
  auto wait = std::find_if(waits_.begin(), waits_.end(),
                           [&](const request& x) { return x.who == who && x.of == what.of; });
  const auto about = to_string(who) + " for " + joined(texts(what.keys));
  if (wait == waits_.end())
    return wrong("a grant that was asked for",
                 about + " was granted, but does not wait any more, or never did");
  if (paused_)
    return wrong("new cluster", about + " was granted before `begin`");
  if (!std::ranges::is_permutation(texts(what.keys), wait->keys))
    return wrong("all keys at once", about + " was granted, but asked for " + joined(wait->keys));
  if (!can_have(wait->keys, who))
    return wrong("first come, first served", about + " was granted out of turn");
  if (what.grant.value != at.value)
    return wrong("token order", about + " was granted with token " + to_string(what.grant)
                                  + " at index " + to_string(at));
  const auto done = *wait;
  waits_.erase(wait);
  return take(done.keys, {who, what.grant, done.strict, 1, 0, done.delay_ms}, what.slots);
}

verdict lock_model::take(const std::vector<std::string>& keys, const holding& asked,
                         const slot_list& slots) {
  for (std::size_t n = 0; n < keys.size(); ++n) {
    const auto& key = keys[n];
    for (auto& held : keys_[key].held)
      if (held.who == asked.who)
        held.delay_ms = std::max(held.delay_ms, asked.delay_ms);
    if (mine(key, asked.who))
      continue;
    auto next = asked;
    next.limit = limit_of(key, asked.who, asked.limit);
    next.slot = slots.empty() ? 0 : slots.at(n);
    if (next.slot >= next.limit || std::ranges::count(occupants(key), next.slot, &holding::slot))
      return wrong("one holder", key + " is given to " + to_string(next.who) + " in slot "
                                   + std::to_string(next.slot) + ": " + text(key));
    auto& x = keys_[key];
    std::erase(x.queue, next.who);
    x.held.push_back(next);
    std::ranges::sort(x.held, {}, [](const holding& y) { return std::pair{y.grant, y.slot}; });
    touched_.insert(key);
    // The next waiter may fit too, and one entry grants only so many.
    if (next.limit > 1)
      to_reap_.insert(key);
  }
  return {};
}

verdict lock_model::withdrawn(owner_id who, seq of, registry::status code) {
  auto wait = std::find_if(waits_.begin(), waits_.end(),
                           [&](const request& x) { return x.who == who && x.of == of; });
  if (wait == waits_.end())
    return {};
  if (code != registry::status::withdrawn)
    return wrong("withdraw", "the wait of " + to_string(who) + " for " + joined(wait->keys)
                               + " was to end, and goes on");
  const auto keys = wait->keys;
  waits_.erase(wait);
  leave(who, keys);
  return {};
}

void lock_model::leave(owner_id who, const std::vector<std::string>& keys) {
  for (const auto& key : keys) {
    const auto wanted = std::any_of(waits_.begin(), waits_.end(), [&](const request& x) {
      return x.who == who && std::find(x.keys.begin(), x.keys.end(), key) != x.keys.end();
    });
    auto i = keys_.find(key);
    if (wanted || i == keys_.end())
      continue;
    std::erase(i->second.queue, who);
    touched_.insert(key);
    forget_if_free(key);
  }
}

void lock_model::forget_if_free(const std::string& key) {
  auto i = keys_.find(key);
  if (i != keys_.end() && i->second.held.empty() && i->second.queue.empty())
    keys_.erase(i);
}

void lock_model::delay_slots_of(owner_id who) {
  for (const auto& [key, x] : keys_)
    for (const auto& held : x.held)
      if (held.who == who && held.delay_ms != 0)
        dead_.push_back({key, held});
}

void lock_model::end_owner(owner_id who) {
  std::erase_if(waits_, [&](const request& x) { return x.who == who; });
  for (auto i = keys_.begin(); i != keys_.end();) {
    auto& x = i->second;
    const auto its_own = [who](const holding& held) { return held.who == who; };
    const auto changed = std::erase(x.queue, who) + std::erase_if(x.held, its_own) != 0;
    if (changed) {
      touched_.insert(i->first);
      to_reap_.insert(i->first);
    }
    i = x.held.empty() && x.queue.empty() ? keys_.erase(i) : std::next(i);
  }
}

void lock_model::release_keys(owner_id who, const std::vector<term>& keys) {
  for (const auto& key : texts(keys))
    if (mine(key, who)) {
      std::erase_if(keys_[key].held, [who](const holding& held) { return held.who == who; });
      touched_.insert(key);
      to_reap_.insert(key);
      forget_if_free(key);
    }
}

void lock_model::end_session(session_id who, bool keep_strict) {
  const auto of_it = [who](owner_id x) { return x.session == who; };
  std::erase_if(waits_, [&](const request& x) { return of_it(x.who); });
  for (auto i = keys_.begin(); i != keys_.end();) {
    auto& x = i->second;
    const auto ends = [&](const holding& held) {
      return of_it(held.who) && !(keep_strict && held.strict);
    };
    for (const auto& held : x.held)
      if (ends(held) && held.delay_ms != 0)
        dead_.push_back({i->first, held});
    const auto changed = std::erase_if(x.queue, of_it) + std::erase_if(x.held, ends) != 0;
    if (changed) {
      touched_.insert(i->first);
      to_reap_.insert(i->first);
    }
    i = x.held.empty() && x.queue.empty() ? keys_.erase(i) : std::next(i);
  }
}

bool lock_model::is_to_reap(const std::vector<std::string>& keys) const {
  return std::any_of(keys.begin(), keys.end(),
                     [this](const auto& key) { return to_reap_.contains(key); })
         || may_be_delayed(keys);
}

void lock_model::advance_clock(std::uint64_t elapsed_ms) {
  clock_ms_ += elapsed_ms;
  for (auto& dead : dead_) {
    dead.earliest = dead.earliest.value_or(clock_ms_ + dead.held.delay_ms);
    if (dead.reaped)
      dead.latest = dead.latest.value_or(clock_ms_ + dead.held.delay_ms);
  }
}

std::vector<lock_model::holding> lock_model::occupants(const std::string& key) const {
  auto all = holders_of(key);
  for (const auto& dead : dead_)
    if (dead.key == key && (!dead.earliest || clock_ms_ < *dead.earliest))
      all.push_back(dead.held);
  return all;
}

bool lock_model::may_be_delayed(const std::vector<std::string>& keys) const {
  return std::ranges::any_of(dead_, [&](const dead_holder& dead) {
    return dead.earliest && *dead.earliest <= clock_ms_ && std::ranges::count(keys, dead.key) != 0;
  });
}

verdict lock_model::settled(bool all_reaped) {
  if (all_reaped) {
    to_reap_.clear();
    std::erase_if(dead_, [this](const auto& x) { return x.latest && *x.latest <= clock_ms_; });
    for (auto& dead : dead_)
      dead.reaped = true;
  }
  for (const auto& x : waits_)
    if (!paused_ && can_have(x.keys, x.who) && !is_to_reap(x.keys))
      return wrong("first come, first served",
                   to_string(x.who) + " waits for " + joined(x.keys) + ", which it may have");
  return {};
}

std::vector<lock_model::holding> lock_model::holders_of(const std::string& key) const {
  const auto known = keys_.find(key);
  return known != keys_.end() ? known->second.held : std::vector<holding>{};
}

bool lock_model::holds(owner_id who, const std::vector<term>& keys, token grant,
                       const slot_list& slots) const {
  token highest;
  for (std::size_t n = 0; n < keys.size(); ++n) {
    const auto* held = mine(id_of_key(keys[n].text()), who);
    if (held == nullptr || held->slot != (slots.empty() ? 0 : slots.at(n)))
      return false;
    highest = std::max(highest, held->grant);
  }
  return highest == grant;
}

bool lock_model::holds_any(session_id who) const {
  return std::any_of(keys_.begin(), keys_.end(), [who](const auto& x) {
    return std::ranges::any_of(x.second.held,
                               [who](const auto& y) { return y.who.session == who; });
  });
}

lock_model::sizes lock_model::count() const {
  sizes out;
  std::set<owner_id> owners;
  for (const auto& [key, x] : keys_)
    for (const auto& held : x.held) {
      ++out.held;
      owners.insert(held.who);
    }
  for (const auto& x : waits_)
    owners.insert(x.who);
  out.owners = owners.size();
  out.waiting = waits_.size();
  return out;
}

std::string lock_model::text(const std::string& key) const {
  auto i = keys_.find(key);
  if (i == keys_.end())
    return line("", "");
  const auto holder = holders_text(i->second.held);
  std::string waiters;
  const auto& queue = i->second.queue;
  for (std::size_t n = 0; n < std::min(queue.size(), most_shown); ++n)
    waiters += " " + to_string(queue[n]);
  return line(holder, waiters + more_than_shown(queue.size()));
}

std::string holders_text(const std::vector<lock_model::holding>& holders) {
  std::string out;
  for (const auto& held : holders) {
    out += (out.empty() ? "" : " and ") + to_string(held.who) + " token " + to_string(held.grant)
           + (held.strict ? " strict" : "");
    if (held.limit > 1)
      out += " slot " + std::to_string(held.slot) + " of " + std::to_string(held.limit);
  }
  return out;
}

std::string holders_text(const std::vector<lock_holder>& reported) {
  std::vector<lock_model::holding> holders;
  for (const auto& held : reported)
    holders.push_back({{session_id{held.session}, local_actor_id{held.actor}},
                       token{held.token},
                       held.kind == ownership::strict,
                       held.max_holders,
                       held.slot});
  return holders_text(holders);
}

std::string text_of(const lock_report& what) {
  const auto text = [](const owner_info& x) {
    return to_string(owner_id{session_id{x.session}, local_actor_id{x.actor}});
  };
  const auto holder = holders_text(what.holders());
  std::string waiters;
  for (const auto& who : what.waiting)
    waiters += " " + text(who);
  return line(holder, waiters + more_than_shown(what.waiting_count));
}

} // namespace paxtor::sim
