#include "test/sim/name_model.hpp"

#include <algorithm>

namespace paxtor::sim {

namespace {

std::string place_of(session_id host, token grant) {
  return "session " + to_string(host) + " token " + to_string(grant);
}

bool votes(const registry::open_session& host) {
  const auto label = host.labels.find("paxtor.votes");
  return label != host.labels.end() && label->second == "yes";
}

} // namespace

bool can_host(const registry::open_session& host, const registry::singleton_spec& what,
              std::uint64_t schema) {
  const auto reads_schema = [&](const std::string& tag) {
    return tag.starts_with(what.type + "@") && !registry::is_rebalance_tag(tag)
           && std::stoull(tag.substr(what.type.size() + 1)) >= schema;
  };
  if (schema != 0 && std::none_of(host.types.begin(), host.types.end(), reads_schema))
    return false;
  return std::find(host.types.begin(), host.types.end(), what.type) != host.types.end()
         && std::all_of(what.labels.begin(), what.labels.end(), [&](const auto& label) {
              auto has = host.labels.find(label.first);
              return has != host.labels.end() && has->second == label.second;
            });
}

auto name_model::find(const term& name) const -> const life* {
  const auto found = all_.find(name.text());
  return found != all_.end() ? &found->second : nullptr;
}

verdict name_model::started_by_order(index at, session_id to, const registry::open_session& host,
                                     const registry::start_singleton& what, bool for_message) {
  const auto& name = what.name.text();
  if (what.grant.value != at.value)
    return wrong("token order", name + " is started under token " + to_string(what.grant)
                                  + " by entry " + to_string(at));
  if (auto i = all_.find(name); i != all_.end())
    return wrong("one live singleton", name + " is started at " + place_of(to, what.grant)
                                         + " while it is at "
                                         + place_of(i->second.host, i->second.grant));
  if (!can_host(host, what.spec))
    return wrong("placement", name + " is started at " + place_of(to, what.grant)
                                + ", which does not host " + what.spec.type);
  auto load =
    std::count_if(all_.begin(), all_.end(), [to](const auto& x) { return x.second.host == to; });
  // A singleton that moves had its place before a receiver took the spare room.
  const bool has_spare_room = for_message || std::ranges::any_of(all_, [to](const auto& x) {
                                return x.second.host == to && x.second.for_message;
                              });
  const auto spare = has_spare_room ? std::max<std::uint64_t>(host.capacity / 10, 1) : 0;
  if (host.capacity != 0 && static_cast<std::uint64_t>(load) >= host.capacity + spare)
    return wrong("placement",
                 name + " is started at " + place_of(to, what.grant) + ", which has no room");
  all_[name] = {to, what.grant, {}, what.spec, for_message};
  touched_.insert(name);
  if (moving_.erase(name) == 0 && !failed_.contains(name) && votes(host))
    with_voters_.push_back(what);
  return {};
}

verdict name_model::placed(const std::vector<const registry::open_session*>& hosts) {
  for (const auto& what : std::exchange(with_voters_, {}))
    for (const auto* host : hosts)
      // One with a bound may have been full before this entry ended something there.
      if (!votes(*host) && host->capacity == 0 && can_host(*host, what.spec, what.state.schema))
        return wrong("placement", what.name.text() + " is started beside a voter, and " + host->name
                                    + " could host it");
  return {};
}

void name_model::runs(session_id host, const term& name, token grant, local_actor_id actor) {
  auto i = all_.find(name.text());
  if (i != all_.end() && i->second.host == host && i->second.grant == grant) {
    i->second.actor = actor;
    failed_.erase(i->first);
  }
}

void name_model::ended(session_id host, const term& name, token grant) {
  auto i = all_.find(name.text());
  if (i == all_.end() || i->second.host != host || i->second.grant != grant)
    return;
  touched_.insert(i->first);
  all_.erase(i);
}

void name_model::end_session(session_id who) {
  std::erase_if(all_, [&](const auto& x) {
    if (x.second.host != who)
      return false;
    touched_.insert(x.first);
    return true;
  });
}

void name_model::forget_unstarted() {
  std::erase_if(all_, [&](const auto& x) {
    if (!x.second.actor.valid())
      touched_.insert(x.first);
    return !x.second.actor.valid();
  });
}

verdict name_model::located(const registry::location& where) const {
  auto i = all_.find(where.name.text());
  if (i != all_.end() && i->second.grant == where.grant && i->second.host == where.session
      && i->second.actor == where.actor)
    return {};
  return wrong("one live singleton", "somebody is told that " + where.name.text() + " is at "
                                       + place_of(where.session, where.grant) + "; it is at "
                                       + text(where.name.text()));
}

std::string name_model::text(const std::string& name) const {
  auto i = all_.find(name);
  return i == all_.end() ? nothing_there : place_of(i->second.host, i->second.grant);
}

std::string text_of(const std::optional<singleton_report>& what) {
  // S5: it has no host while it waits to be placed again.
  return what && what->session != 0 ? place_of(session_id{what->session}, token{what->token})
                                    : nothing_there;
}

verdict entry_model::put(owner_id from, const registry::put& what, const std::string& answered) {
  const auto place = what.bucket + "/" + what.key.text();
  auto [i, fresh] = all_.try_emplace(place, entry{what.value, what.owner.has_value(), from});
  if (fresh)
    touched_.insert(place);
  if (i->second.value == answered)
    return {};
  return wrong("put once", place + " is answered as " + answered + ", and is " + i->second.value);
}

template <class Ends>
void entry_model::erase(Ends&& ends) {
  std::erase_if(all_, [&](const auto& x) {
    if (!x.second.owned || !ends(x.second.owner))
      return false;
    touched_.insert(x.first);
    return true;
  });
}

void entry_model::end_owner(owner_id who) {
  erase([who](owner_id x) { return x == who; });
}

void entry_model::end_session(session_id who) {
  erase([who](owner_id x) { return x.session == who; });
}

std::string entry_model::text(const std::string& place) const {
  auto i = all_.find(place);
  return i == all_.end() ? nothing_there : i->second.value;
}

std::string text_of(const std::optional<stored_entry>& what) {
  return what ? what->value : nothing_there;
}

} // namespace paxtor::sim
