#include "libpaxtor/registry/singletons/names.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"

namespace paxtor::registry {

namespace {

std::size_t bytes_of(const name_map::value_type& x) {
  const auto& [name, one] = x;
  auto result =
    name.text().size() + one.spec.type.size() + one.spec.args.size() + one.spec.note.size();
  for (const auto& [key, value] : one.spec.labels)
    result += key.size() + value.size();
  return result;
}

bool check_type(const resolve& what, const singleton& x, answer& reply) {
  if (x.spec.type == what.spec.type)
    return true;
  reply.code = status::type_mismatch;
  reply.detail = "it runs as type " + x.spec.type + ", not " + what.spec.type
                 + "; use another name, or that type";
  return false;
}

} // namespace

std::string describe_no_host(const sessions& among, const host_needs& needs) {
  const auto& spec = needs.spec;
  const auto too_old = [&](const auto& entry) {
    return !entry.second.drained && can_host(entry.second, {spec})
           && !can_host(entry.second, needs);
  };
  if (std::ranges::any_of(among.all(), too_old))
    return "its saved state has the schema " + std::to_string(needs.schema)
           + ", and no node that can host the type " + spec.type
           + " reads that; start a build whose add_durable_type has this schema or a later one";
  auto result = "no node in the cluster hosts the type " + spec.type
                + (spec.labels.empty() ? "" : " with the required labels")
                + " and has free capacity";
  for (auto id : among.drained()) {
    const auto* who = among.find_open(id);
    if (who != nullptr && can_host(*who, needs))
      return result + " but " + who->name
             + ", which is drained; start another, or run paxtor drain " + who->name + " --undo";
  }
  return result + "; start one that does, or check the type's name and its add_actor_type";
}

std::string differences(const singleton_spec& in_force, const singleton_spec& wanted) {
  std::string result;
  const auto add = [&result](bool differs, const char* setting) {
    if (differs)
      result += (result.empty() ? "" : ", ") + std::string{setting};
  };
  add(in_force.args.view() != wanted.args.view(), "arguments, back-off or idle_timeout");
  add(in_force.labels != wanted.labels, "labels");
  add(in_force.where != wanted.where, "fewest");
  add(in_force.restart != wanted.restart, "restart_on_failure");
  // A caller that only uses an always-on singleton need not say that it is one.
  add(in_force.activate != wanted.activate
        && (in_force.activate != activation::always || wanted.activate != activation::usual),
      "always_on or start_on_demand");
  return wanted.provisional ? std::string{} : result;
}

const singleton* names::find(const term& name) const {
  auto pos = all_.find(name);
  return pos != all_.end() && pos->second.care.idle != idle_reason::dormant ? &pos->second
                                                                            : nullptr;
}

const session* names::host_of(const singleton& x) const {
  return sessions_.find_open(x.host);
}

bool names::can_be_told(const singleton& x) const {
  return x.actor.valid() && !x.moving.valid() && host_of(x) != nullptr;
}

location names::where(const term& name, const singleton& x) const {
  const auto* host = host_of(x);
  PAXTOR_CHECK("I13", host != nullptr);
  return {name,           x.grant, host->id,    host->node,  host->name,
          host->endpoint, x.actor, x.spec.type, host->ttl_ms};
}

void names::watch(session& who, name_it what, seq since) {
  what->second.watchers.insert(who.id);
  auto& known = who.watching[what];
  known = std::max(known, since);
}

/// R5: placed by what all replicas know. The start order is derived from this state (R4).
bool names::place(index at, name_it what, effect_list& out) {
  const auto needs = needs_of(what);
  // Its last save may have raised the schema above what its next host reads.
  auto* host = sessions_.find_open(what->second.next);
  if (host == nullptr || !reads_schema(*host, needs))
    host = choose_host(sessions_, what->first, needs,
                       {what->second.care.failed_on, what->second.care.avoid});
  if (host == nullptr)
    return false;
  start_at(at, what, *host, out);
  return true;
}

void names::detach(name_it what, bool failed, const std::string& reason, effect_list& out) {
  auto& x = what->second;
  for (auto id : std::exchange(x.watchers, {})) {
    auto* watcher = sessions_.find(id);
    PAXTOR_CHECK("I13", watcher != nullptr);
    watcher->watching.erase(what);
    out.add(id, name_gone{what->first, x.grant, failed, reason});
  }
  vacate(what);
  end_move(what);
  if (auto* host = sessions_.find(x.host))
    host->hosted.erase(what);
  x.host = {};
  x.actor = {};
  x.care.intent = stop_reason::none;
  x.care.failed_on.clear();
}

/// Forgets the name, and says so to all who wait for it or use it. R6.
void names::gone(name_it what, bool failed, const std::string& reason, effect_list& out) {
  detach(what, failed, reason, out);
  end_idle(what);
  cells_.set_awake(what->first, false);
  bytes_ -= bytes_of(*what);
  all_.erase(what);
}

void names::replace_spec(name_it what, singleton_spec spec) {
  bytes_ -= bytes_of(*what);
  what->second.spec = std::move(spec);
  bytes_ += bytes_of(*what);
}

void names::adopt(index at, name_it what, const singleton_spec& wanted, effect_list& out) {
  auto& x = what->second;
  if (wanted.activate == activation::always)
    x.spec.activate = activation::always;
  if (!x.spec.provisional || wanted.provisional || bytes_ >= max_names_bytes)
    return;
  // The host has its own copy of these, or may not be the right one any more.
  const bool restart = x.spec.args.view() != wanted.args.view() || x.spec.labels != wanted.labels
                       || x.spec.restart != wanted.restart;
  replace_spec(what, wanted);
  if (restart && x.care.idle == idle_reason::none && x.care.intent != stop_reason::stop)
    ask_to_end(at, what, stop_reason::restart, out);
}

name_it names::define(const term& name, singleton_spec spec) {
  auto [pos, fresh] = all_.try_emplace(name);
  if (fresh)
    bytes_ += bytes_of(*pos);
  if (pos->second.spec.type != spec.type)
    pos->second.lost_starts = 0;
  replace_spec(pos, std::move(spec));
  end_idle(pos);
  cells_.set_awake(name, true);
  return pos;
}

void names::resolve(index at, session& from, const registry::resolve& what, answer& reply,
                    effect_list& out) {
  auto pos = all_.find(what.name);
  const bool fresh = pos == all_.end() || pos->second.care.idle == idle_reason::dormant;
  if (fresh) {
    if (auto refused = check_cell_type(what); refused.code != status::ok)
      return refuse_with(reply, refused.code, std::move(refused.detail));
    pos = define(what.name, what.spec);
    cells_.set_stopped(what.name, false);
  }
  auto& x = pos->second;
  if (fresh) {
    x.spec.provisional = x.spec.provisional && supervises_;
    if (all_.size() > max_names || bytes_ > max_names_bytes) {
      gone(pos, false, {}, out);
      reply.code = status::invalid;
      reply.detail = "the limit on the number of singletons, or on the total size of their "
                     "arguments, is reached";
      return;
    }
  } else if (check_type(what, x, reply)) {
    adopt(at, pos, what.spec, out);
  } else {
    return;
  }
  if (x.care.idle == idle_reason::quarantine) {
    reply.code = status::quarantined;
    reply.detail = x.care.problem;
    return;
  }
  if (fresh || x.care.idle != idle_reason::none) {
    end_idle(pos);
    if (!place(at, pos, out)) {
      reply.code = status::no_host;
      reply.detail = describe_no_host(sessions_, needs_of(pos));
      return set_aside(pos, false, reply.detail, out);
    }
  }
  watch(from, pos, what.from.number);
  locate(from, what, reply);
}

void names::locate(const session& from, const registry::resolve& what, answer& reply) const {
  const auto* x = find(what.name);
  // R1: a repeated resolve watches nothing anew, so what runs now under the name is no answer to
  // it: the session would wait for news that never comes.
  if (x == nullptr || !x->watchers.contains(from.id)) {
    reply.code = status::ended;
    reply.detail = "it has ended since it was resolved; resolve it again";
    return;
  }
  if (!check_type(what, *x, reply))
    return;
  reply.grant = x->grant;
  reply.value = differences(x->spec, what.spec);
  // One that moves takes no new senders where it still runs.
  if (!can_be_told(*x)) {
    reply.code = status::starting;
    return;
  }
  reply.code = status::located;
  reply.where.push_back(where(what.name, *x));
}

void names::forget(session& from, const registry::forget& what) {
  auto pos = all_.find(what.name);
  if (pos == all_.end())
    return;
  auto watched = from.watching.find(pos);
  // R1: an old forget does not undo a newer resolve.
  if (watched == from.watching.end() || watched->second > what.from.number)
    return;
  from.watching.erase(watched);
  pos->second.watchers.erase(from.id);
}

/// The name, if `from` hosts it under this token. A report about an older run is nobody's.
name_it names::hosted_by(const session& from, const term& name, token grant) {
  auto pos = all_.find(name);
  if (pos != all_.end() && (pos->second.host != from.id || pos->second.grant != grant))
    return all_.end();
  return pos;
}

status names::started(index at, session& from, const registry::started& what, effect_list& out) {
  auto pos = hosted_by(from, what.name, what.grant);
  if (pos == all_.end())
    return status::not_owner;
  auto& x = pos->second;
  if (x.actor.valid()) // after a sync the host says it again
    return x.actor == what.actor ? status::ok : status::not_owner;
  x.actor = what.actor;
  ++from.of_hosted.started;
  if (supervises_)
    begin_probation(x);
  else
    x.lost_starts = 0;
  x.care.failed_on.clear();
  end_move(pos);
  events_.add(event_kind::singleton_started, pos->first, x);
  if (x.care.intent != stop_reason::none) {
    ask_to_end(at, pos, x.care.intent, out);
    return status::ok;
  }
  if (from.drained && try_to_move(at, pos, out))
    return status::ok; // Those who wait are told when it has arrived.
  for (auto id : x.watchers)
    out.add(id, name_located{where(pos->first, x)});
  return status::ok;
}

status names::start_failed(index at, session& from, const registry::start_failed& what,
                           effect_list& out) {
  auto pos = hosted_by(from, what.name, what.grant);
  if (pos == all_.end() || pos->second.actor.valid())
    return status::not_owner;
  if (supervises_)
    try_elsewhere(at, pos, from, what.error, out);
  else
    gone(pos, true, what.error, out);
  return status::ok;
}

status names::exited(index at, session& from, const singleton_exited& what, effect_list& out) {
  auto pos = hosted_by(from, what.name, what.grant);
  if (pos == all_.end())
    return status::not_owner;
  auto& x = pos->second;
  events_.because(end_reason::exited, what.reason);
  if (x.actor.valid())
    events_.add(event_kind::singleton_ended, pos->first, x);
  end_probation(x);
  if (x.care.intent == stop_reason::stop)
    finish_stop(pos, false, "an operator has stopped it", out);
  else if (x.moving.valid() || x.care.intent != stop_reason::none)
    follow_intent(at, pos, from, out); // However it ended: that is no restart by policy.
  else if (is_wanted(x) && !canary("ALWAYS_ON_STAYS_OFF"))
    keep_running(at, pos, what.reason, out);
  else // It did start, however it ended: a message that waits already starts a new one.
    gone(pos, false, what.reason, out);
  return status::ok;
}

void names::follow_intent(index at, name_it what, session& from, effect_list& out) {
  auto& x = what->second;
  from.hosted.erase(what);
  const bool restarts = x.care.intent == stop_reason::restart;
  if (restarts && !from.drained && can_host(from, needs_of(what)))
    return start_at(at, what, from, out);
  if (supervises_) {
    end_move(what);
    x.care.origin = from.id;
    departures_[from.id].under_way.insert(what);
  }
  if (place(at, what, out))
    return;
  if (restarts && !can_host(from, needs_of(what)))
    return set_aside(what, true, describe_no_host(sessions_, needs_of(what)), out);
  start_at(at, what, from, out); // Rather where it was than nowhere.
}

void names::end_session(session& who) {
  for (const auto& [what, since] : who.watching)
    what->second.watchers.erase(who.id);
  who.watching.clear();
  turn_away(who);
  if (auto left = departures_.extract(who.id))
    for (auto what : left.mapped().under_way)
      what->second.care.origin = {};
  if (!who.hosted.empty())
    to_reap_.insert(who.id);
}

std::uint64_t names::reap(index at, session& who, std::uint64_t most, effect_list& out) {
  std::uint64_t done = 0;
  const auto* end = sessions_.end_of(who.id);
  // One that only was silent may have ended before it was placed there.
  const bool died = end != nullptr && end->reason == end_reason::process_died;
  for (; done < most && !who.hosted.empty(); ++done) {
    auto what = *who.hosted.begin();
    who.hosted.erase(who.hosted.begin());
    auto& x = what->second;
    if (x.actor.valid())
      events_.add(event_kind::singleton_ended, what->first, x);
    else if (died && !supervises_)
      ++x.lost_starts;
    if (supervises_) {
      fail_over(at, what, who, out);
      continue;
    }
    // R5: a constructor that kills its process must not end one node after the other.
    if (x.lost_starts >= max_lost_starts && !canary("KILLERS_GO_ON")) {
      x.host = {};
      gone(what, true,
           "the last " + std::to_string(max_lost_starts)
             + " nodes that were to start it died before it had started: see their logs",
           out);
    } else if (!place(at, what, out)) {
      what->second.host = {};
      gone(what, false,
           "its node " + who.name + " " + std::string{sessions_.how_ended(who.id)}
             + ", and no other can host it",
           out);
    }
  }
  if (who.hosted.empty())
    to_reap_.erase(who.id);
  return done;
}

void names::start_all(index at, effect_list& out) {
  for (auto pos = all_.begin(); pos != all_.end(); ++pos)
    if (auto* host = sessions_.find_open(pos->second.host); host && !pos->second.actor.valid()) {
      const auto intent = pos->second.care.intent;
      start_at(at, pos, *host, out);
      if (intent == stop_reason::stop)
        pos->second.care.intent = intent;
    }
}

const char* names::audit() const {
  std::size_t hosted = 0;
  std::size_t watching = 0;
  std::size_t bytes = 0;
  for (const auto& [id, who] : sessions_.all()) {
    hosted += who.hosted.size();
    watching += who.watching.size();
  }
  for (auto pos = all_.begin(); pos != all_.end(); ++pos) {
    const auto& x = pos->second;
    bytes += bytes_of(*pos);
    if (x.care.idle != idle_reason::none)
      continue;
    const auto* host = sessions_.find(x.host);
    auto me = const_cast<name_map&>(all_).find(pos->first);
    if (host == nullptr || !host->hosted.contains(me) || !x.grant.valid())
      return "I13";
    if (host->open == to_reap_.contains(x.host))
      return "I65";
    --hosted;
    for (auto id : x.watchers) {
      const auto* watcher = sessions_.find_open(id);
      if (watcher == nullptr || !watcher->watching.contains(me))
        return "I13";
      --watching;
    }
  }
  for (auto id : to_reap_) {
    const auto* who = sessions_.find(id);
    if (who == nullptr || who->hosted.empty())
      return "I65";
  }
  if (hosted != 0 || watching != 0 || bytes != bytes_)
    return "I13";
  const char* broken = audit_moves();
  if (broken == nullptr)
    broken = audit_cells();
  return broken != nullptr ? broken : audit_supervision();
}

void names::save(image_writer& out) const {
  out.number(all_.size());
  for (auto pos = all_.begin(); pos != all_.end(); ++pos) {
    const auto& x = pos->second;
    out.text(pos->first.text());
    out.text(x.spec.type);
    out.text(x.spec.args.view());
    out.number(x.spec.labels.size());
    for (const auto& [key, value] : x.spec.labels) {
      out.text(key);
      out.text(value);
    }
    out.number(static_cast<std::uint64_t>(x.spec.where));
    out.number(static_cast<std::uint64_t>(x.spec.restart));
    out.id(x.host);
    out.id(x.grant);
    out.number(x.at);
    out.text(x.spec.note);
    out.id(x.actor);
    out.number(x.lost_starts);
    out.id(x.moving);
    out.id(x.next);
    out.number(x.watchers.size());
    auto me = const_cast<name_map&>(all_).find(pos->first);
    for (auto id : x.watchers) {
      out.id(id);
      out.id(sessions_.find(id)->watching.at(me));
    }
  }
  if (out.has(level_1_image))
    save_supervision(out);
}

bool names::load(image_reader& in) {
  auto size = in.count();
  for (std::size_t i = 0; in.ok() && i < size; ++i) {
    auto [pos, fresh] =
      all_.try_emplace(term::from_canonical(std::string{in.text(max_term_bytes)}));
    if (!fresh)
      return false;
    auto& x = pos->second;
    x.spec.type = in.text(max_text_bytes);
    x.spec.args = blob{std::string{in.text(max_value_bytes)}};
    auto labels = in.count();
    for (std::size_t k = 0; in.ok() && k < labels; ++k) {
      std::string key{in.text(max_text_bytes)};
      std::string value{in.text(max_text_bytes)};
      if (!x.spec.labels.emplace(std::move(key), std::move(value)).second)
        return false;
    }
    x.spec.where =
      static_cast<placement>(in.number_upto(static_cast<std::uint64_t>(placement::fewest)));
    x.spec.restart = static_cast<restart_policy>(
      in.number_upto(static_cast<std::uint64_t>(restart_policy::always)));
    x.host = in.id<session_id>();
    x.grant = in.id<token>();
    x.at = in.number_since(level_0_image);
    if (in.has(level_0_image))
      x.spec.note = in.text(max_note_bytes);
    x.actor = in.id<local_actor_id>();
    x.lost_starts = in.number();
    x.moving = index{in.number_since(legacy_image)};
    x.next = session_id{in.number_since(legacy_image)};
    auto* host = sessions_.find(x.host);
    auto* next = sessions_.find_open(x.next);
    if (!in.ok() || (x.host.valid() && host == nullptr) || (x.next.valid() && next == nullptr))
      return false;
    bytes_ += bytes_of(*pos);
    if (host == nullptr) { // I68: the audit checks that it is idle.
      if (in.count() != 0)
        return false;
      continue;
    }
    host->hosted.insert(pos);
    host->of_hosted.started += x.actor.valid() ? 1 : 0;
    host->of_hosted.moving += x.moving.valid() ? 1 : 0;
    if (!host->open)
      to_reap_.insert(host->id);
    if (next != nullptr)
      next->incoming.insert(pos);
    auto watchers = in.count();
    for (std::size_t k = 0; in.ok() && k < watchers; ++k) {
      auto id = in.id<session_id>();
      auto since = in.id<seq>();
      auto* watcher = sessions_.find_open(id);
      if (watcher == nullptr || !x.watchers.insert(id).second)
        return false;
      watcher->watching.emplace(pos, since);
    }
  }
  return in.ok() && (!in.has(level_1_image) || load_supervision(in));
}

} // namespace paxtor::registry
