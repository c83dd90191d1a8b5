#include "libpaxtor/session/client/session_owners.hpp"

#include <algorithm>
#include <cstdint>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

std::optional<std::string> session_owners::why_not(local_actor_id actor) const {
  if (ending_.count(actor) != 0)
    return "the node lost its session, and its owners are stopped";
  if (in_lost(actor) != old_strict_.end())
    return "the actor holds strict locks of a session that was lost: stop it, and lock from a new "
           "actor";
  return std::nullopt;
}

session_id session_owners::outlived_by(local_actor_id actor) const {
  const auto old = in_lost(actor);
  return old != old_strict_.end() && !ending_.contains(actor) ? old->session : session_id{};
}

std::set<owner_id>::const_iterator session_owners::in_lost(local_actor_id actor) const {
  constexpr local_actor_id last{~std::uint64_t{0}};
  // There are many owners, and few sessions.
  for (auto i = old_strict_.begin(); i != old_strict_.end();
       i = old_strict_.upper_bound({i->session, last}))
    if (const auto found = old_strict_.find({i->session, actor}); found != old_strict_.end())
      return found;
  return old_strict_.end();
}

bool session_owners::sent(local_actor_id actor, std::optional<registry::ownership> kind) {
  const auto [i, first] = owners_.try_emplace(actor);
  if (kind == registry::ownership::strict)
    i->second.asked_strict = true;
  if (!kind)
    i->second.has_written = true;
  return first;
}

bool session_owners::may_own(local_actor_id actor) const {
  const auto known = owners_.find(actor);
  return known != owners_.end() && (!known->second.held.empty() || known->second.has_written);
}

void session_owners::disown(local_actor_id actor) {
  owners_.erase(actor);
  io_.commands.push(registry::owner_exited{{}, session_.id, actor, "it was never told of a grant"});
}

void session_owners::granted(local_actor_id actor, token grant, registry::ownership kind) {
  // With one token for several locks of both kinds, the kind that must be stopped counts.
  auto& held = owners_[actor].held.try_emplace(grant, kind).first->second;
  if (kind == registry::ownership::bounded) {
    held = kind;
    bounded_.insert(actor);
  }
}

bool session_owners::ended(local_actor_id actor, const std::string& reason) {
  // F5: at last, the proof for what it held strictly in sessions that were lost.
  const auto old = in_lost(actor);
  const bool frees_old = old != old_strict_.end();
  if (frees_old) {
    const bool stopped =
      uses_delays() && ending_.contains(actor) && !canary("STOPPED_OWNER_HAS_NO_DELAY");
    io_.commands.push(registry::owner_exited{{}, old->session, actor, reason, stopped});
    old_strict_.erase(old);
  }
  ending_.erase(actor);
  bounded_.erase(actor);
  // A session that is being closed needs no report.
  if (owners_.erase(actor) > 0 && session_.at == session_phase::open)
    io_.commands.push(registry::owner_exited{{}, session_.id, actor, reason});
  return frees_old;
}

bool session_owners::release_keys(unused_keys unused) {
  const bool is_open = is_known(unused.lender) && session_.at == session_phase::open;
  const auto holds_in = is_open ? session_.id : outlived_by(unused.lender);
  registry::owner_exited report{{},    holds_in,      unused.release,        {},
                                false, unused.lender, std::move(unused.keys)};
  if (!holds_in.valid() || report.level() > session_.level)
    return false;
  io_.commands.push(std::move(report));
  return true;
}

void session_owners::stop(fence& order, bool strict_too) {
  if (strict_too)
    for (const auto& x : old_strict_)
      order.owners.push_back(x.actor);
  for (const auto& [actor, state] : owners_) {
    // F5: if the session expires instead of being closed, what was granted strictly stays with its
    // owner, also a grant that nobody heard of. So its end is told whatever becomes of the session.
    if (state.held.empty()) {
      // Told of nothing, it holds nothing: that is proof enough, though the actor lives on.
      // R14: a grant that crosses the end of the session must not start a delay either.
      if (state.asked_strict || (strict_too && uses_delays() && !canary("LEAVE_DELAYS_WAITERS")))
        io_.commands.push(
          registry::owner_exited{{}, session_.id, actor, "it was never told of a grant"});
      continue;
    }
    if (state.asked_strict)
      old_strict_.insert({session_.id, actor});
    if (strict_too || bounded_.count(actor) != 0) {
      ending_.insert(actor);
      order.owners.push_back(actor);
    }
  }
  bounded_.clear();
  if (canary("FENCE_STOPS_NOBODY"))
    ending_.clear();
}

bool session_owners::all_ended(std::optional<session_id> which) const {
  // In the session that is open others than those that are guarded are strict owners.
  if ((!which || *which == session_.id)
      && std::any_of(owners_.begin(), owners_.end(),
                     [](const auto& x) { return !x.second.held.empty(); }))
    return false;
  if (!which)
    return old_strict_.empty() || canary("LOST_STRICT_IS_ENDED");
  const auto i = old_strict_.lower_bound({*which, local_actor_id{}});
  return i == old_strict_.end() || i->session != *which;
}

void hosted_singletons::start(const registry::start_singleton& what) {
  if (!all_.try_emplace({what.name, what.grant}).second)
    return;
  ++alive_;
  io_.tell(what);
}

void hosted_singletons::hand_over(const registry::hand_over& what) {
  // It may have ended already.
  const auto i = all_.find({what.name, what.grant});
  if (i == all_.end() || i->second.now != phase::running || i->second.moves
      || (what.offer.valid() && what.offer <= i->second.offer))
    return;
  i->second.moves = !what.offer.valid();
  i->second.offer = what.offer;
  io_.tell(what);
}

void hosted_singletons::answered(const registry::started& was, const registry::answer& what) {
  if (what.code == registry::status::ok)
    return;
  // R16: one of them is rejected, and the others must not end with it.
  if (!was.more.empty() && !canary("BUNDLE_FAILS_WHOLE")) {
    for (const auto& one : was.all())
      if (all_.contains({one.name, one.grant}) && session_.at == session_phase::open)
        io_.commands.push(registry::started{{}, one.name, one.grant, one.actor});
    return;
  }
  // The registry has given it to somebody else, or ended it.
  if (const auto i = all_.find({was.name, was.grant});
      i != all_.end() && i->second.now == phase::running)
    io_.tell(fence{{}, {was.actor}, "the cluster rejected it: " + what.detail});
}

void hosted_singletons::started(const term& name, token grant, local_actor_id actor,
                                bool can_wait) {
  const auto i = all_.find({name, grant});
  const bool ours = i != all_.end() && i->second.now == phase::starting;
  if (ours) {
    i->second.now = phase::running;
    i->second.actor = actor;
  }
  if (!ours || session_.at != session_phase::open)
    // F1: it was still starting when the others were stopped.
    io_.tell(fence{{}, {actor}, "its session ended while it was starting"});
  else
    io_.commands.push_start({name, grant, actor}, can_wait);
}

void hosted_singletons::backing_off(registry::backing_off report) {
  const auto i = all_.find({report.name, report.grant});
  if (i != all_.end() && i->second.now == phase::running && session_.at == session_phase::open)
    io_.commands.push(std::move(report));
}

void hosted_singletons::declined(registry::move_declined report) {
  const auto i = all_.find({report.name, report.grant});
  if (i != all_.end() && i->second.now == phase::running && session_.at == session_phase::open)
    io_.commands.push(std::move(report));
}

bool hosted_singletons::ended(const term& name, token grant, registry::command report) {
  const auto i = all_.find({name, grant});
  if (i == all_.end() || i->second.now == phase::ended)
    return false;
  --alive_;
  i->second.now = phase::ended;
  if (session_.at == session_phase::open) {
    io_.commands.push(std::move(report));
    return false;
  }
  all_.erase(i);
  return true;
}

void hosted_singletons::stop(fence& order) {
  // What has ended needs no report: the whole session goes.
  std::erase_if(all_, [](const auto& x) { return x.second.now == phase::ended; });
  for (const auto& [key, one] : all_)
    if (one.now == phase::running)
      order.singletons.push_back(one.actor);
}

} // namespace paxtor::session
