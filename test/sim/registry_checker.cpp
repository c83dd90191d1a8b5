#include "test/sim/registry_checker.hpp"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <variant>

#include "libpaxtor/base/key_id.hpp"
#include "test/sim/cases.hpp"
#include "test/sim/describe.hpp"

namespace paxtor::sim {

using registry::status;

verdict registry_checker::applied(index at, const registry::command& what,
                                  const registry::outcome& out, bool all_reaped) {
  ++applied_;
  std::string why;
  const auto* from = registry::origin_of(what);
  const auto takes_effect =
    registry::validate(what, why)
    && (from == nullptr || (sessions_.is_open(from->session) && sessions_.counts(*from)));
  took_effect_ = takes_effect;
  if (!takes_effect) {
    // R1: repeated, late, from a session that is over, or malformed.
    if (!out.effects.empty() || !out.events.empty())
      return wrong("once",
                   "entry " + to_string(at) + " took effect, and must not: " + describe(what));
    return {};
  }
  const auto* use = std::get_if<registry::resolve>(&what);
  resolved_for_message_ =
    use != nullptr && use->spec.for_message ? std::optional{use->name} : std::nullopt;
  if (auto bad = events(what, at, out))
    return bad;
  if (const auto* step = std::get_if<registry::reap>(&what))
    cells_.reaped(at, step->cluster_ms);
  if (const auto* step = std::get_if<registry::advance_clock>(&what))
    if (step->at == sessions_.epoch())
      locks_.advance_clock(step->elapsed_ms);
  if (from) {
    if (out.answers.size() != 1 || out.answers.front().what.number != from->number)
      return wrong("every request answered", "entry " + to_string(at) + " has "
                                               + std::to_string(out.answers.size())
                                               + " answers: " + describe(what));
    if (auto bad = carried_out(at, what, out.answers.front().what))
      return bad;
  }
  if (auto bad = effects(at, out))
    return bad;
  if (names_.started_with_voters())
    if (auto bad = names_.placed(sessions_.hosts()))
      return bad;
  keep_versions(at);
  if (auto bad = told_.told(out.told, all_reaped))
    return bad;
  return locks_.settled(all_reaped);
}

verdict registry_checker::placed_at_once(const registry::command& command,
                                         const registry::outcome& out) const {
  const auto* use = std::get_if<registry::resolve>(&command);
  if (use == nullptr || !took_effect_ || locks_.paused()
      || out.answers.front().what.code != status::starting || names_.find(use->name) != nullptr
      || sessions_.is_overtaken(use->from) || ever_held_.contains(use->name))
    return {};
  return wrong("asked first", use->name.text() + " is resolved, and waits for `reap`");
}

void registry_checker::pause() {
  locks_.pause(true);
  // The registry places singletons meanwhile, but the models learn of it only from start orders.
  reads_.skip("name ", index{std::numeric_limits<std::uint64_t>::max()});
}

verdict registry_checker::began(index at, const registry::outcome& out, bool all_reaped) {
  if (!locks_.paused())
    return out.effects.empty() ? verdict{} : wrong("effects", "a second `begin` has some");
  locks_.pause(false);
  reads_.skip("name ", at);
  names_.forget_unstarted();
  begins_ = true;
  if (auto bad = effects(at, out))
    return bad;
  begins_ = false;
  // These were placed earlier, among the hosts of that time.
  (void)names_.placed({});
  keep_versions(at);
  if (auto bad = told_.told(out.told, all_reaped))
    return bad;
  return locks_.settled(all_reaped);
}

verdict registry_checker::events(const registry::command& what, index at,
                                 const registry::outcome& out) {
  auto any_closed = false;
  for (const auto& event : out.events) {
    if (const auto* opened = std::get_if<registry::session_opened>(&event)) {
      if (auto bad = sessions_.opened(at, what, *opened))
        return bad;
    } else if (const auto* closed = std::get_if<registry::session_closed>(&event)) {
      any_closed = true;
      if (auto bad = sessions_.closed(what, *closed))
        return bad;
      // F5: what is held strictly outlives silence.
      locks_.end_session(closed->session, std::holds_alternative<registry::expire_session>(what));
      names_.end_session(closed->session);
      entries_.end_session(closed->session);
    }
  }
  return sessions_.should_have_closed(what, any_closed);
}

verdict registry_checker::carried_out(index at, const registry::command& what,
                                      const registry::answer& reply) {
  const auto from = *registry::origin_of(what);
  const auto owner = [&](local_actor_id actor) { return owner_id{from.session, actor}; };
  const auto has_ended = [&](local_actor_id actor) {
    const auto& ended = sessions_.find(from.session)->ended_owners;
    const auto exit = ended.find(actor);
    return exit != ended.end() && from.number < exit->second;
  };
  const auto ok = reply.code == status::ok;
  if (const auto* x = std::get_if<registry::acquire>(&what)) {
    deadlocks_ += reply.code == status::deadlock ? 1 : 0;
    if (has_ended(x->actor) && (reply.code == status::granted || reply.code == status::queued))
      return wrong("once", to_string(owner(x->actor)) + " has ended, and is given or waits for "
                             + x->keys.front().text());
    if (reply.code == status::not_owner
        && !sessions_.find(from.session)->ended_owners.contains(x->actor))
      return wrong("once", to_string(owner(x->actor)) + " lives, and is told that it has ended");
    return locks_.acquired(at, owner(x->actor), *x, reply);
  }
  if (const auto* x = std::get_if<registry::withdraw>(&what)) {
    sessions_.void_acquire(from.session, x->of);
    return locks_.withdrawn(owner(x->actor), x->of, reply.code);
  }
  if (const auto* x = std::get_if<registry::owner_exited>(&what)) {
    if (ok)
      end_owner(*x);
  } else if (const auto* y = std::get_if<registry::put>(&what)) {
    const auto by = owner(local_actor_id{y->owner.value_or(0)});
    if (ok && y->owner && has_ended(by.actor))
      return wrong("once", to_string(by) + " has ended, and puts");
    if (ok)
      return entries_.put(by, *y, reply.value);
  } else if (std::holds_alternative<registry::resolve>(what)) {
    if (reply.code == status::located)
      return names_.located(reply.where.at(0));
    // R18. Its start order comes with the effects of this entry.
    if (!reply.where.empty() && names_.find(reply.where.front().name) != nullptr)
      return names_.located(reply.where.front());
  } else if (const auto* s = std::get_if<registry::started>(&what)) {
    if (ok)
      for (const auto& one : s->all()) {
        names_.runs(from.session, one.name, one.grant, one.actor);
        cells_.runs(one.name);
      }
  } else if (const auto* f = std::get_if<registry::start_failed>(&what)) {
    if (ok) {
      names_.ended(from.session, f->name, f->grant);
      names_.start_failed(f->name);
    }
  } else if (const auto* e = std::get_if<registry::singleton_exited>(&what)) {
    if (ok)
      names_.ended(from.session, e->name, e->grant);
  } else if (const auto* d = std::get_if<registry::drain>(&what)) {
    if (ok)
      sessions_.drained(d->node, d->on);
  } else if (const auto* save = std::get_if<registry::save>(&what)) {
    return saved(at, *save, reply);
  } else if (const auto* quota = std::get_if<registry::set_quota>(&what)) {
    if (ok)
      cells_.set_quota(quota->bytes);
  } else if (const auto* order = std::get_if<registry::control>(&what)) {
    if (ok)
      cells_.ordered(*order);
    if (ok && order->action == registry::control_action::hold)
      ever_held_.insert(order->name);
  }
  return {};
}

cell_model::ownership registry_checker::ownership_of(const cell_key& key) const {
  if (key.first == state_kind::lock)
    return {!locks_.holders_of(key.second.text()).empty()};
  const auto* life = names_.find(key.second);
  return {life != nullptr, false, all_reaped_ && !locks_.paused(),
          life != nullptr ? life->spec : registry::singleton_spec{}};
}

verdict registry_checker::saved(index at, const registry::save& command,
                                const registry::answer& reply) {
  auto owner = ownership_of({command.kind, command.key});
  if (owner.has_owner && command.kind == state_kind::lock) {
    // F5: a strict holder may have got the lock in an earlier session of its node.
    const auto first = locks_.holders_of(command.key.text()).front();
    const auto holder = first.who;
    owner.writer_owns =
      first.limit == 1 && holder.actor == command.actor
      && sessions_.find(holder.session)->node == sessions_.find(command.from.session)->node;
  } else if (owner.has_owner) {
    const auto& life = *names_.find(command.key);
    owner.writer_owns = life.host == command.from.session && life.grant == command.grant;
  }
  return cells_.saved(at, command, owner, reply);
}

verdict registry_checker::looks_at_cells(index at, const registry::machine& state) {
  all_reaped_ = !state.has_to_reap();
  const auto touched = cells_.take_touched();
  for (const auto& key : touched) {
    auto owner = ownership_of(key);
    const auto record = state.ask(registry::query_name{key.second});
    // R10: an erase leaves an always-on singleton its record, and the same entry may place it anew.
    // R9: a quarantined one keeps its record too.
    owner.certain = owner.certain || !record || (locks_.paused() && record->token == at.value)
                    || (record->state == singleton_state::backing_off && record->session == 0)
                    || record->state == singleton_state::quarantined;
    if (auto bad =
          cells_.look_at(at, key, state.ask(registry::query_state{key.first, key.second}), owner))
      return bad;
  }
  return touched.empty() ? verdict{} : cells_.look_at(state.ask(registry::query_counts{}));
}

void registry_checker::end_owner(const registry::owner_exited& what) {
  auto* whose = sessions_.find(what.owner_session);
  if (whose == nullptr)
    return;
  const owner_id ended{what.owner_session, what.actor};
  if (what.stopped)
    locks_.delay_slots_of(ended);
  locks_.release_keys({what.owner_session, what.lender}, what.keys);
  locks_.end_owner(ended);
  entries_.end_owner(ended);
  auto& last_exit = whose->ended_owners[what.actor];
  last_exit = std::max(last_exit, what.from.number);
}

verdict registry_checker::effects(index at, const registry::outcome& out) {
  for (const auto& to : out.effects) {
    // R20: a hint.
    if (!to.at.valid() && to.effects.size() == 1
        && std::holds_alternative<registry::name_pending>(to.effects.front()))
      continue;
    if (to.at != at)
      return wrong("effects", "those of entry " + to_string(at) + " say " + to_string(to.at));
    if (auto bad = sessions_.told(to))
      return bad;
    for (const auto& one : to.effects)
      if (auto bad = effect_of(at, to, one))
        return bad;
  }
  // Effects are sorted by session, and shared holders are granted in the order of their queues.
  for (auto left = std::exchange(grants_, {}); !left.empty();) {
    auto next = std::ranges::find_if(
      left, [this](const auto& x) { return locks_.has_turn(x.first, x.second.of); });
    next = next != left.end() ? next : left.begin();
    if (auto bad = locks_.granted(at, next->first, next->second))
      return bad;
    left.erase(next);
  }
  return {};
}

verdict registry_checker::effect_of(index at, const registry::effects_for& to,
                                    const registry::effect& what) {
  return std::visit(cases{
                      [&](const registry::lock_granted& x) {
                        grants_.emplace_back(owner_id{to.session, x.actor}, x);
                        return verdict{};
                      },
                      [&](const registry::start_singleton& x) {
                        if (locks_.paused())
                          return wrong("new cluster", x.name.text() + " is started before `begin`");
                        const auto& host = sessions_.find(to.session)->what;
                        // B1: an order that was held back may be that of any resolve.
                        const bool for_message = begins_ || resolved_for_message_ == x.name;
                        if (auto bad =
                              names_.started_by_order(at, to.session, host, x, for_message))
                          return bad;
                        return cells_.started(host, x, begins_);
                      },
                      [&](const registry::name_located& x) { return names_.located(x.where); },
                      [](const registry::name_gone&) { return verdict{}; },
                      [](const registry::name_pending&) { return verdict{}; },
                      [&](const registry::hand_over& x) {
                        names_.moves(x.name);
                        return verdict{};
                      },
                    },
                    what);
}

void registry_checker::keep_versions(index at) {
  last_key_.clear();
  for (const auto& key : locks_.take_touched()) {
    reads_.changed(at, "why " + key, locks_.text(key));
    reads_.changed(at, "holders " + key, holders_text(locks_.holders_of(key)));
    std::optional<event_checker::holder> exclusive;
    std::vector<event_checker::holder> sharing;
    for (const auto& held : locks_.holders_of(key)) {
      if (held.limit == 1)
        exclusive = {held.who, held.grant};
      else
        sharing.push_back({held.who, held.grant});
    }
    told_.changed(key, exclusive);
    told_.shared_by(key, sharing);
    last_key_ = key;
  }
  for (const auto& name : names_.take_touched())
    reads_.changed(at, "name " + name, names_.text(name));
  for (const auto& place : entries_.take_touched())
    reads_.changed(at, "get " + place, entries_.text(place));
}

verdict registry_checker::looks_at(const registry::machine& state, const std::string& key) const {
  const auto says = text_of(state.ask(registry::query_why{term::from_canonical(key)}));
  const auto is = locks_.text(key);
  if (says == is)
    return {};
  return wrong("why agrees", "why(" + key + ") says '" + says + "', but it is '" + is + "'");
}

verdict registry_checker::looks(const registry::machine& state) const {
  if (state.has_to_reap())
    return {}; // S5: it counts what it still has of those that have ended.
  const auto says = state.ask(registry::query_counts{});
  const auto is = locks_.count();
  const lock_model::sizes told{says.locks, says.owners, says.waiters};
  if (told == is && says.entries == entries_.size() && says.sessions == sessions_.open_count())
    return {};
  return wrong("no residue", "the registry holds " + describe(says) + ", but there are "
                               + std::to_string(is.held) + " locks, " + std::to_string(is.owners)
                               + " owners, " + std::to_string(is.waiting) + " waits, "
                               + std::to_string(entries_.size()) + " entries");
}

verdict registry_checker::delivered(session_id session, const session::granted& what) const {
  const auto about = to_string(owner_id{session, what.actor}) + " is given "
                     + (what.keys.empty() ? "nothing" : what.keys.front().text()) + " with token "
                     + to_string(what.grant);
  if (!sessions_.is_open(session))
    return wrong("a grant only to an open session", about + ", but its session is over");
  owner_id owner{session, what.actor};
  // F5: a strict holder may hear of a grant that an earlier session of its node has got.
  if (what.kind == registry::ownership::strict && !what.keys.empty())
    for (const auto& held : locks_.holders_of(id_of_key(what.keys.front().text())))
      if (held.strict && held.who.actor == what.actor
          && sessions_.find(held.who.session)->node == sessions_.find(session)->node)
        owner = held.who;
  if (!locks_.holds(owner, what.keys, what.grant, what.slots))
    return wrong("a grant that was asked for", about + ", but the log does not say so");
  return {};
}

} // namespace paxtor::sim
