#include "test/sim/actor_model.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "libpaxtor/base/key_id.hpp"
#include "test/sim/describe.hpp"
#include "test/sim/process.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

actor_model::actor_model(sim_context& all, process& home, node_side& node, generator random)
    : all_(all),
      home_(home),
      node_(node),
      random_(random),
      host_(all, home, node, random_.fork()),
      names_(all, home, node, random_.fork()),
      keeper_(all, home, node),
      observer_(all, home, node),
      children_(all, home, generator{random_}.fork().fork()) {}

claimant actor_model::me(local_actor_id id) const {
  return {home_.number(), home_.life(), id};
}

void actor_model::start() {
  if (all_.how.sharing)
    observer_.start(random_.fork());
  spawn_later();
}

void actor_model::spawn_later() {
  home_.later(draw_around(random_, all_.how.spawn_every), [this] {
    if (all_.calm || node_.leaving())
      return;
    auto own = random_.fork();
    if (!all_.plan.next_actor())
      return spawn_later();
    if (own.chance(all_.how.name_percent))
      use_name(own);
    else if (actors_.size() < all_.how.actors_per_node)
      spawn(own);
    spawn_later();
  });
}

void actor_model::spawn(generator own) {
  auto id = next_actor();
  all_.note(all_.plan.actors(), home_.name() + " a" + to_string(id) + " starts, actor "
                                  + std::to_string(all_.plan.actors()));
  auto& who = actors_[id];
  who.plan = draw_script(own, all_.how);
  // R3: a cluster that begins with an old log is below the level that sees nested waits.
  who.is_thread =
    all_.how.thread_percent != 0 && all_.how.old_slots == 0 && own.chance(all_.how.thread_percent);
  who.random = own;
  children_.on_started(id);
  run(id);
}

void actor_model::run(local_actor_id id) {
  auto i = actors_.find(id);
  if (i == actors_.end() || i->second.dying)
    return;
  auto& who = i->second;
  if (who.next == who.plan.size())
    return end(id, "done");
  const auto what = who.plan[who.next++];
  switch (what.what) {
    case step::kind::work:
      home_.later(all_.calm ? std::min(what.time, all_.how.ttl / 8) : what.time,
                  [this, id] { run(id); });
      break;
    case step::kind::acquire:
      do_acquire(id, who, what);
      break;
    case step::kind::put:
      do_put(id, who, what);
      break;
    case step::kind::ask:
      do_ask(id, who, what);
      break;
    case step::kind::keep:
      keeper_.keep(id, what.keys.front(), !who.owns.empty() && who.holders == 1 && !who.is_thread,
                   who.random.fork(), [this, id] { run(id); });
      break;
  }
}

void actor_model::do_acquire(local_actor_id id, actor& who, const step& what) {
  who.holders = what.holders;
  registry::acquire command{{}, id, what.keys, what.mode, what.ownership};
  if (who.is_thread) {
    command.actor = next_actor();
    for (const auto& outer : who.locks)
      command.enclosing.push_back({{}, outer.first});
    who.locks.emplace_back(command.actor, what.ownership);
  } else {
    who.known_to_agent = true;
  }
  command.co_holders = what.holders - 1;
  command.delay_ms = what.delay_ms;
  if (id.value % 4 == 0)
    command.note = "actor " + to_string(id);
  std::optional<time_point> deadline;
  if (what.deadline)
    deadline = node_.now() + *what.deadline;
  auto patience =
    who.random.chance(10) ? std::optional{draw(who.random, 0us, all_.how.hold * 2)} : std::nullopt;
  auto request =
    node_.request("acquire by a" + to_string(id), [&](session::node_core& node, time_point t) {
      auto r = node.submit(t, command, deadline, command.actor);
      asked_[r].who = id;
      who.waits_for = r;
      return r;
    });
  if (patience)
    home_.later(*patience, [this, id, request] { grow_impatient(id, request); });
}

void actor_model::grow_impatient(local_actor_id id, session::request_id request) {
  auto i = actors_.find(id);
  if (i == actors_.end() || i->second.waits_for != request || i->second.dying)
    return;
  if (i->second.random.chance(50))
    end(id, "gave up waiting");
  else
    node_.use([request](session::agent& a, time_point t) { a.cancel(t, request); });
}

void actor_model::do_put(local_actor_id id, actor& who, const step& what) {
  auto value =
    "\"" + home_.name() + "." + std::to_string(home_.life()) + "/" + std::to_string(++puts_) + "\"";
  auto key = what.keys.front();
  std::optional<time_point> deadline;
  if (what.deadline)
    deadline = node_.now() + *what.deadline;
  if (!what.owned)
    home_.record().puts.offered(key.text(), value);
  registry::put command{{}, what.owned ? owned_bucket : kept_bucket, key, value, {}};
  if (what.owned) {
    command.own_by(id);
    who.known_to_agent = true;
  }
  (void)node_.request("put by a" + to_string(id), [&](session::node_core& node, time_point t) {
    auto r = node.submit(t, command, deadline, id);
    auto& about = asked_[r];
    about.who = id;
    about.put_key = key.text();
    about.put_value = value;
    about.owned = what.owned;
    who.waits_for = r;
    return r;
  });
}

void actor_model::do_ask(local_actor_id id, actor& who, const step& what) {
  auto key = what.keys.front();
  std::optional<time_point> deadline;
  if (what.deadline)
    deadline = node_.now() + *what.deadline;
  asked about;
  about.who = id;
  registry::query question = registry::query_why{key};
  if (what.about == step::subject::name)
    question = registry::query_name{key};
  else if (what.about == step::subject::entry)
    question = registry::query_get{what.owned ? owned_bucket : kept_bucket, key};
  about.question = describe(question);
  about.oldest = home_.record().log.reads().asked(about.question);
  if (what.about == step::subject::entry && !what.owned) {
    about.put_key = key.text();
    about.must_exist = home_.record().puts.known(key.text());
  }
  (void)node_.request("ask by a" + to_string(id), [&](session::node_core& node, time_point t) {
    auto r = node.get_agent().ask(t, question, deadline, id);
    asked_[r] = about;
    who.waits_for = r;
    return r;
  });
}

void actor_model::replied(const asked& about, const registry::report& what) {
  const auto kind = about.question.substr(0, about.question.find(' '));
  const auto text = describe(what);
  const auto before_all = kind == "why" ? lock_model{}.text({}) : std::string{nothing_there};
  all_.judge.hear(home_.record().log.reads().answered(about.question, text, about.oldest,
                                                      home_.record().log.last(), before_all));
  if (!about.put_key.empty())
    all_.judge.hear(
      home_.record().puts.answered(about.put_key, text != nothing_there, text, about.must_exist));
}

void actor_model::completed(session::request_id id, const session::completion& how) {
  keeper_.completed(id, how);
  auto i = asked_.find(id);
  if (i == asked_.end())
    return;
  auto about = std::move(i->second);
  asked_.erase(i);
  if (const auto* bad = std::get_if<session::failed>(&how)) {
    all_.note(id.value, home_.name() + " request " + to_string(id) + " of a" + to_string(about.who)
                          + " failed: " + describe(bad->code) + " " + bad->detail);
    if (!about.put_value.empty() && !about.owned && bad->code != errc::outcome_unknown)
      all_.judge.hear(home_.record().puts.refused(about.put_key, about.put_value));
  }
  if (const auto* reply = std::get_if<session::replied>(&how)) {
    if (!about.question.empty())
      replied(about, *reply->what);
    else if (!about.owned)
      all_.judge.hear(home_.record().puts.stored(
        about.put_key, std::get<registry::put::reply>(*reply->what)->value));
  }
  // The actor's own mailbox.
  home_.later(draw(random_, 0us, 200us),
              [this, id, who = about.who, how] { received(who, id, how); });
}

void actor_model::received(local_actor_id id, session::request_id request,
                           const session::completion& how) {
  auto i = actors_.find(id);
  if (i == actors_.end())
    return;
  auto& who = i->second;
  if (who.waits_for == request)
    who.waits_for = session::request_id{};
  if (const auto* yes = std::get_if<session::granted>(&how))
    granted(id, who, *yes);
  else if (std::holds_alternative<session::failed>(how) && who.random.chance(60))
    return end(id, "could not get what it wants");
  run(id);
}

void actor_model::granted(local_actor_id id, actor& who, const session::granted& what) {
  // Read before delivery: what a user's actor sees of grant.valid() may have changed since.
  for (std::size_t i = 0; i < what.keys.size(); ++i) {
    const auto& key = what.keys[i];
    all_.note(what.grant.value, home_.name() + " a" + to_string(id) + " owns " + key.text()
                                  + " token " + to_string(what.grant));
    const auto slot = what.slots.empty() ? 0 : what.slots.at(i);
    if (slot >= who.holders)
      all_.judge.hear(wrong("one holder", key.text() + " has no slot " + std::to_string(slot)));
    // R12: each slot is a resource. An exclusive holder excludes the first few of them.
    const auto end = who.holders == 1 && all_.how.sharing ? 8 : slot + 1;
    for (auto claimed = slot; claimed < end; ++claimed) {
      const auto resource =
        id_of_key(key.text()) + (claimed > 0 ? " slot " + std::to_string(claimed) : "");
      all_.judge.hear(
        all_.exclusion.granted(all_.events.now(), "key " + resource, me(id), what.grant));
      if (std::find(who.owns.begin(), who.owns.end(), resource) == who.owns.end())
        who.owns.push_back(resource);
    }
  }
  if (who.is_thread && who.holders == 1 && what.keys.size() > 1 && who.random.chance(50))
    release_first_key(id, who, what);
}

void actor_model::release_first_key(local_actor_id id, actor& who, const session::granted& what) {
  const auto key = id_of_key(what.keys.front().text());
  std::erase_if(who.owns, [&](const std::string& resource) {
    if (resource != key && !resource.starts_with(key + " slot "))
      return false;
    all_.judge.hear(all_.exclusion.ended(all_.events.now(), "key " + resource, me(id)));
    return true;
  });
  const session::unused_keys unused{next_actor(), what.actor, {what.keys.front()}};
  node_.use([&](session::agent& a, time_point t) { a.release_keys(t, unused, std::nullopt); });
}

void actor_model::end(local_actor_id id, const char* why) {
  auto i = actors_.find(id);
  if (i == actors_.end())
    return;
  all_.note(id.value, home_.name() + " a" + to_string(id) + " ends: " + why);
  auto end_claims = [this, owner = me(id), owns = std::move(i->second.owns)] {
    for (const auto& key : owns)
      all_.judge.hear(all_.exclusion.ended(all_.events.now(), "key " + key, owner));
  };
  auto known = i->second.known_to_agent;
  auto& random = i->second.random;
  auto told = draw(random, 0us, random.chance(5) ? duration{20ms} : duration{300us});
  auto locks = std::move(i->second.locks);
  actors_.erase(i);
  keeper_.ended(id);
  children_.on_exited(id, std::move(end_claims), [this, id, known, told, locks] {
    for (const auto& lock : locks)
      home_.later(told, [this, lock] { release(lock.first, lock.second); });
    if (known)
      home_.later(told, [this, id] {
        node_.use([id](session::agent& a, time_point t) { a.owner_exited(t, id, "ended"); });
      });
  });
}

void actor_model::release(local_actor_id owner, registry::ownership kind) {
  node_.use([this, owner, kind](session::agent& a, time_point t) {
    if (releasing_.empty())
      await_releases();
    releasing_.insert(owner);
    a.release(t, owner, kind);
  });
}

void actor_model::await_releases() {
  home_.later(10ms, [this] {
    node_.use([this](session::agent& a, time_point) {
      for (const auto owner : a.take_release_news().returned)
        if (releasing_.erase(owner) == 0)
          all_.judge.hear(wrong("once", "the release of a" + to_string(owner) + " returns twice"));
      if (!releasing_.empty())
        await_releases();
    });
  });
}

void actor_model::kill(local_actor_id id) {
  auto i = actors_.find(id);
  if (i == actors_.end() || i->second.dying)
    return;
  i->second.dying = true;
  children_.on_killed(id);
  home_.later(draw_dying(i->second.random, all_, home_), [this, id] { end(id, "killed"); });
}

void actor_model::fenced(const session::fence& what) {
  for (auto id : what.owners) {
    kill(id);
    for (const auto& [thread, who] : actors_)
      if (std::ranges::any_of(who.locks, [id](const auto& lock) { return lock.first == id; }))
        kill(thread);
  }
  host_.fenced(what.singletons);
}

void actor_model::process_ended() {
  for (const auto& [id, who] : actors_)
    for (const auto& key : who.owns)
      all_.judge.hear(all_.exclusion.ended(all_.events.now(), "key " + key, me(id)));
  actors_.clear();
  children_.process_ended();
  keeper_.process_ended();
  host_.process_ended();
  names_.process_ended();
}

void actor_model::use_name(generator own) {
  if (all_.how.calls && own.chance(50)) {
    call_chain chain;
    for (auto left = own.between(2, 4); left > 0; --left)
      chain.stops.push_back(own.below(calling_singletons));
    return names_.call(chain);
  }
  auto number = own.below(all_.how.names);
  auto spec = spec_of(own.chance(3) ? number + 1 : number);
  if (all_.how.order_every != duration{} && own.chance(70))
    spec.activate = static_cast<registry::activation>((number + 2) % 3);
  if (all_.how.state && number == 0)
    spec.restart = registry::restart_policy::on_failure;
  names_.use(singleton_name(number), spec, own);
}

std::string actor_model::unsettled_names() const {
  // R6: all handles are dropped in the end.
  if (node_.core().names().size() != 0 && !node_.leaving())
    return "it follows names for which it has no handle";
  if (!releasing_.empty() && !node_.leaving())
    return "the release of a" + to_string(*releasing_.begin()) + " does not return";
  if (auto stale = observer_.unsettled(); !stale.empty())
    return stale;
  return host_.unsettled();
}

void actor_model::receive(process_number from, const letter& what) {
  if (what.what != letter::kind::given && what.what != letter::kind::not_given
      && what.what != letter::kind::let_go)
    host_.receive(from, what);
  if (what.what != letter::kind::fetch && what.what != letter::kind::message
      && what.what != letter::kind::let_gone)
    names_.receive(from, what);
}

} // namespace paxtor::sim
