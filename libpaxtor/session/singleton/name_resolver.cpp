#include "libpaxtor/session/singleton/name_resolver.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/session/singleton/host_output.hpp"

namespace paxtor::session {

namespace {

/// Singletons that end, one after the other, before they take what waits. Then it is refused.
constexpr unsigned max_lives = 3;

/// R18: with more open resolves the log's entries are shared by many, and processor time is what
/// counts. A call that travels with its question then saves more than an early question does.
constexpr std::size_t max_resolves_to_ask_early = 16;

/// How often a host that cannot be reached is looked for, while messages to it wait.
constexpr duration search_every = std::chrono::seconds{1};

/// How often name_links::link_to is said again.
constexpr duration relink_every = std::chrono::seconds{20};

} // namespace

name_resolver::name_resolver(agent& agent, name_links& links, node_id self, duration link_within,
                             duration lingers, std::size_t at_once)
    : agent_(agent),
      links_(links),
      self_(self),
      link_within_(link_within),
      lingers_(lingers),
      at_once_(at_once) {}

auto name_resolver::find(const proxy_ptr& proxy) -> use* {
  const auto i = names_.find(proxy->name());
  if (i == names_.end())
    return nullptr;
  const auto j = std::find_if(i->second.begin(), i->second.end(),
                              [&proxy](const use& one) { return one.proxy == proxy; });
  return j != i->second.end() ? &*j : nullptr;
}

// -- from proxies ---------------------------------------------------------------------------------

auto name_resolver::find_or_add(const proxy_ptr& proxy) -> use* {
  auto* known = find(proxy);
  return known != nullptr ? known : &names_[proxy->name()].emplace_back(use{proxy, ++last_use_});
}

void name_resolver::turn_on(time_point now, const proxy_ptr& proxy) {
  // A proxy that has let go may have done so for a stop, after which nothing else would ask.
  if (auto* one = find_or_add(proxy); one->at == step::idle || one->at == step::suspect)
    resolve(now, *one);
}

void name_resolver::wanted(time_point now, const proxy_ptr& proxy) {
  auto* one = find_or_add(proxy);
  report_waiting(*one);
  serve_hand_over(now, *one);
  switch (one->at) {
    case step::idle:
      // Old news must not start a singleton that has served what waited, and has ended.
      if (proxy->waiting() > 0)
        resolve(now, *one);
      return;
    case step::direct:
      // Its target has ended; `lost` comes behind this.
    case step::resolving:
    case step::suspect:
      return;
    case step::fetching:
      if (one->question == 0)
        wait_for_link(now, *one);
      return;
  }
}

void name_resolver::lost(time_point now, const proxy_ptr& proxy) {
  if (auto* one = find(proxy); one != nullptr && one->at == step::direct && !proxy->connected())
    suspect(now, *one);
}

void name_resolver::idle(time_point now, const proxy_ptr& proxy) {
  auto* one = find(proxy);
  if (one == nullptr) {
    // Never used: nobody knows of it here. False: a new handle has it.
    [[maybe_unused]] const auto gone = proxy->retire();
    return;
  }
  rest(now, *one);
}

void name_resolver::report_waiting(use& one) {
  const auto& proxy = *one.proxy;
  // An exit message must not start a singleton.
  const bool wait = proxy.waiting() > 0 && !proxy.connected() && !proxy.exit_comes_first();
  if (std::exchange(one.messages_wait, wait) != wait)
    agent_.set_messages_wait(proxy.name(),
                             std::ranges::any_of(names_.at(proxy.name()), &use::messages_wait));
}

void name_resolver::rest(time_point now, use& one) {
  report_waiting(one);
  if (one.proxy->in_use() || one.at == step::resolving || one.proxy->waiting() > 0)
    return; // This is called again when that ends.
  if (one.unused_since)
    unused_.erase({*one.unused_since, one.number});
  one.unused_since = now;
  unused_[{now, one.number}] = one.proxy;
}

// -- from the agent -------------------------------------------------------------------------------

void name_resolver::resolve(time_point now, use& one) {
  if (one.at == step::idle)
    one.leaving.reset();
  one.at = step::resolving;
  const auto& name = one.proxy->name();
  // A resolve starts the singleton, and a query does not.
  const auto id = one.proxy->exit_comes_first() && !canary("EXIT_STARTS_SINGLETON")
                    ? agent_.ask(now, registry::query_name{name}, std::nullopt)
                    : agent_.resolve(now, name, one.proxy->spec());
  asked_[id] = one.proxy;
  // R20: the agent does not ask twice for a name, so it does not tell of a hand-over again.
  for (const auto& other : names_.at(name))
    if (!one.leaving && other.leaving && !other.leaving->is_past
        && other.leaving->where.type == one.proxy->spec().type)
      on_hand_over(now, one, other.leaving->where);
}

bool name_resolver::replied(time_point now, const session::replied& what) {
  auto node = asked_.extract(what.id);
  if (node.empty())
    return false;
  auto* one = find(node.mapped());
  if (one == nullptr || one->at != step::resolving)
    return true;
  const auto* found = std::get_if<std::optional<singleton_report>>(what.what.get());
  if (found != nullptr && found->has_value()) {
    asked_[agent_.resolve(now, one->proxy->name(), one->proxy->spec())] = one->proxy;
    return true;
  }
  one->at = step::idle;
  one->lives = 0;
  abandon(*one);
  unsettle(*one);
  one->proxy->drop_first_exits();
  report_waiting(*one);
  if (one->proxy->waiting() > 0)
    resolve(now, *one);
  else
    rest(now, *one);
  return true;
}

bool name_resolver::located(time_point now, const session::located& what) {
  auto node = asked_.extract(what.id);
  if (node.empty())
    return false;
  if (auto* one = find(node.mapped()); one != nullptr && one->at == step::resolving)
    fetch(now, *one, what.where);
  return true;
}

bool name_resolver::failed(time_point now, const session::failed& what) {
  auto node = asked_.extract(what.id);
  if (node.empty())
    return false;
  if (auto* one = find(node.mapped()); one != nullptr && one->at == step::resolving) {
    // R10: no message waits that could carry this error. With no_host, the cluster has stored it.
    if (one->proxy->spec().activate == registry::activation::always && what.code != errc::no_host
        && what.code != errc::not_joined && one->proxy->waiting() == 0)
      links_.warn("the always-on singleton " + one->proxy->name().text()
                  + " was not started: " + what.detail);
    refuse(now, *one, what.code, what.detail);
  }
  return true;
}

void name_resolver::refuse(time_point now, use& one, errc code, const std::string& why) {
  // Idle first: the next message asks anew.
  one.at = step::idle;
  one.lives = 0;
  abandon(one);
  unsettle(one);
  one.proxy->refuse(code, why);
  rest(now, one);
}

void name_resolver::suspect(time_point now, use& one, token over) {
  one.proxy->disconnect();
  abandon(one);
  one.at = step::suspect;
  agent_.suspect(now, one.proxy->name(), over);
  report_waiting(one);
}

void name_resolver::moved(time_point now, const session::name_moved& what) {
  const auto i = names_.find(what.name);
  if (i == names_.end())
    return;
  // A passivated instance has served others, so the next one may well take what waits here.
  const bool passivated = (what.reason == ended_idle || what.reason == ended_retired)
                          && !canary("PASSIVATION_IS_FAILURE");
  for (auto& one : i->second) {
    if (passivated)
      one.lives = 0;
    close_passage(one, true);
    if (one.at == step::resolving)
      continue; // Its own answer comes.
    const auto same = what.where && one.where.grant == what.where->grant;
    if (same && one.at == step::direct && one.proxy->connected())
      continue;
    if (same && one.at == step::fetching)
      continue;
    const auto was = one.at;
    // The old target must not get messages any more (I33), also if it still runs.
    one.proxy->disconnect();
    abandon(one);
    if (what.reason == ended_task && was != step::idle && one.proxy->use_up_first())
      one.lives = 0;
    const auto waits = one.proxy->waiting() > 0;
    if (what.where && (waits || was != step::idle)) {
      if (what.where->type == one.proxy->spec().type)
        fetch(now, one, *what.where);
      else
        refuse(now, one, errc::type_mismatch,
               what.name.text() + " runs as type " + what.where->type + ", not "
                 + one.proxy->spec().type);
    } else if (waits && what.failed) {
      refuse(now, one, *what.failed, what.reason);
    } else if (waits && one.lives >= max_lives) {
      // What it does first ends it: who waits should hear of that, not wait for ever.
      refuse(now, one, errc::start_failed,
             "it has ended " + std::to_string(one.lives)
               + " times before it received a message: " + what.reason);
    } else if (waits) {
      resolve(now, one);
    } else {
      one.at = step::idle;
      unsettle(one);
      rest(now, one);
    }
  }
}

void name_resolver::starts(time_point now, const name_starts& what) {
  const auto known = names_.find(what.where.name);
  if (known == names_.end() || asked_.size() > max_resolves_to_ask_early)
    return;
  for (auto& one : known->second)
    if (one.at == step::resolving && one.messages_wait && one.proxy->spec().type == what.where.type)
      ask_host(now, one, what.where, true);
}

// -- the handle -----------------------------------------------------------------------------------

void name_resolver::fetch(time_point now, use& one, const registry::location& where) {
  one.at = step::fetching;
  if (std::exchange(one.last_life, where.grant) != where.grant)
    ++one.lives;
  // The answer to an early question is still good.
  if (one.question == 0 || one.where.grant != where.grant)
    ask_host(now, one, where, false);
  // Linked to its voters alone, as yet: link_up comes back to it.
  if (one.question == 0)
    wait_for_link(now, one);
}

void name_resolver::ask_host(time_point now, use& one, const registry::location& where,
                             bool is_early) {
  abandon(one);
  settle_at(now, one, where);
  one.is_early = is_early;
  // A call that is lent to a host which dies would have an unknown outcome.
  const bool may_lend = !is_early || canary("EARLY_QUESTION_TAKES_CALL");
  if (!links_.ask_host(++last_question_, where, may_lend ? one.proxy : nullptr))
    return;
  one.question = last_question_;
  questions_[one.question] = one.proxy;
}

void name_resolver::abandon(use& one) {
  close_passage(one, true);
  const auto question = std::exchange(one.question, 0);
  if (question != 0 && questions_.erase(question) > 0)
    links_.forget_question(question);
}

void name_resolver::settle_at(time_point now, use& one, const registry::location& where) {
  if (one.where.node != where.node)
    unsettle(one);
  one.where = where;
  auto& there = places_[where.node];
  there.endpoint = where.endpoint;
  if (there.proxies.emplace(one.number, one.proxy).second && there.proxies.size() == 1)
    link(now, where.node, there);
}

void name_resolver::unsettle(const use& one) {
  const auto there = places_.find(one.where.node);
  if (there != places_.end() && there->second.proxies.erase(one.number) > 0
      && there->second.proxies.empty())
    places_.erase(there);
}

void name_resolver::link(time_point now, node_id node, const place& there) {
  if (node == self_ || there.endpoint.empty())
    return;
  links_.link_to(node, there.endpoint);
  if (!relink_at_)
    relink_at_ = now + relink_every;
}

void name_resolver::wait_for_link(time_point now, use& one) {
  auto& there = places_.at(one.where.node);
  if (!there.far_since)
    there.far_since = now;
  if (!std::exchange(there.asking, true))
    links_.look_for(one.where.node, there.endpoint);
  // A host that has died is expired only after its own ttl (S8).
  const auto refuse_at =
    *there.far_since + std::max(link_within_, 2 * logged_ttl(one.where.ttl_ms));
  const auto look_at = std::max(refuse_at, now + search_every);
  look_at_ = look_at_ ? std::min(*look_at_, look_at) : look_at;
  const auto incompatible = links_.incompatibility(one.where.node);
  if (now < refuse_at && incompatible.empty())
    return;
  // By the leader's word it lives, so this does not end by itself.
  const auto why =
    "its host, node " + one.where.node_name + ", cannot be reached from here: "
    + (!incompatible.empty()
         ? incompatible
         : (there.problem.empty() ? "another node answers at " + there.endpoint : there.problem)
             + ". Is the address that it advertises (" + there.endpoint
             + ") right, or has it just been restarted?");
  if (!std::exchange(there.told, true))
    links_.warn(why);
  one.proxy->refuse(incompatible.empty() ? errc::not_delivered : errc::invalid,
                    one.proxy->name().text() + ": " + why);
  // Should it live elsewhere by now, the agent finds that out.
  agent_.suspect(now, one.proxy->name(), {});
  rest(now, one);
}

void name_resolver::look_for_hosts(time_point now) {
  look_at_.reset();
  for (const auto& [node, there] : places_)
    if (there.far_since)
      news_.push_back({node, link_news::kind::missing, 0, last_use_});
  pass_on_news(now);
}

void name_resolver::looked_for(node_id node, const std::string& problem) {
  if (const auto i = places_.find(node); i != places_.end()) {
    i->second.asking = false;
    i->second.problem = problem;
  }
}

// -- from hosts and links -------------------------------------------------------------------------

auto name_resolver::answered(std::uint64_t question) -> use* {
  const auto asked = questions_.extract(question);
  if (asked.empty())
    return nullptr; // It moved meanwhile.
  auto* one = find(asked.mapped());
  PAXTOR_CHECK("I35", one != nullptr && one->question == question);
  one->question = 0;
  return one;
}

bool name_resolver::fits(const name_proxy& proxy, const std::set<std::string>& interface) {
  const auto& wanted = proxy.interface();
  return wanted.empty() || std::ranges::find_first_of(wanted, interface) != wanted.end();
}

void name_resolver::given(time_point now, std::uint64_t question,
                          const std::set<std::string>& interface,
                          const std::function<void(name_proxy&)>& connect) {
  auto* one = answered(question);
  if (one == nullptr || (one->at == step::resolving && !agent_.runs_at(now, one->where)))
    return;
  // I35: a typed handle to something else would be answered with garbage, or not at all. An untyped
  // one may call a typed actor. If only some messages are missing, the proxy refuses those.
  if (!fits(*one->proxy, interface)) {
    refuse(now, *one, errc::type_mismatch,
           one->proxy->name().text() + " runs as type " + one->where.type
             + ", which does not implement this handle's interface; or one of the interface's "
               "message types is registered on only one of the two nodes");
    return;
  }
  serve_hand_over(now, *one);
  one->leaving.reset();
  one->at = step::direct;
  one->lives = 0;
  connect(*one->proxy);
  rest(now, *one);
}

void name_resolver::not_given(time_point now, std::uint64_t question, bool over) {
  auto* one = answered(question);
  if (one == nullptr)
    return;
  if (one->at != step::resolving) {
    // The question may have come before the start order.
    if (one->is_early)
      return fetch(now, *one, registry::location{one->where});
    suspect(now, *one, over ? one->where.grant : token{});
  }
  if (over)
    on_hand_over(now, *one, one->where);
}

void name_resolver::let_go(time_point now, const term& name, token grant) {
  const auto i = names_.find(name);
  if (i == names_.end())
    return; // Not used any more, and so disconnected.
  for (auto& one : i->second) {
    if (one.where.grant != grant)
      continue;
    // Its new place is news that comes by itself.
    const bool is_new = one.at == step::direct || one.at == step::fetching;
    if (is_new)
      suspect(now, one, grant);
    if (is_new || (one.leaving && !one.leaving->is_past && one.leaving->where.grant == grant))
      on_hand_over(now, one, one.where);
    PAXTOR_CHECK("I57", !one.proxy->connected());
  }
}

void name_resolver::link_up(time_point now, node_id node) {
  if (const auto there = places_.find(node); there != places_.end()) {
    there->second.far_since.reset();
    there->second.told = false;
  }
  link_changed(now, node, link_news::kind::up);
}

void name_resolver::link_down(time_point now, node_id node) {
  link_changed(now, node, link_news::kind::down);
}

void name_resolver::link_changed(time_point now, node_id node, link_news::kind what) {
  if (places_.count(node) == 0)
    return;
  news_.push_back({node, what, 0, last_use_});
  pass_on_news(now);
}

void name_resolver::pass_on_news(time_point now) {
  for (std::size_t heard = 0; heard < at_once_ && !news_.empty();) {
    auto& news = news_.front();
    const auto there = places_.find(news.node);
    const auto i = there != places_.end() ? there->second.proxies.lower_bound(news.next)
                                          : decltype(place::proxies)::iterator{};
    if (there == places_.end() || i == there->second.proxies.end() || i->first > news.last) {
      news_.pop_front();
      continue;
    }
    ++heard;
    news.next = i->first + 1;
    hear(now, *find(proxy_ptr{i->second}), news.what);
  }
}

void name_resolver::hear(time_point now, use& one, link_news::kind what) {
  const auto waits_for_link = one.at == step::fetching && one.question == 0;
  switch (what) {
    case link_news::kind::up:
      if (waits_for_link)
        fetch(now, one, registry::location{one.where});
      serve_hand_over(now, one);
      return;
    case link_news::kind::down:
      if (one.at == step::direct || one.at == step::fetching)
        suspect(now, one);
      else if (one.leaving && !one.leaving->is_past)
        close_passage(one, false); // It asks again over the next link.
      else
        abandon(one);
      return;
    case link_news::kind::missing:
      if (waits_for_link && one.proxy->waiting() > 0)
        wait_for_link(now, one);
      return;
  }
}

std::optional<time_point> name_resolver::next_wake() const {
  std::optional<time_point> due;
  if (!news_.empty())
    return time_point{}; // At once, but behind what waits already.
  if (!unused_.empty()) {
    const auto oldest = unused_.begin()->first.first;
    due = unused_.size() > max_lingering ? oldest : oldest + lingers_;
  }
  const auto glance =
    glances_.empty() ? std::nullopt : std::optional{glances_.front().first + lingers_};
  for (const auto& other : {relink_at_, look_at_, glance})
    if (other)
      due = due ? std::min(*due, *other) : *other;
  return due;
}

void name_resolver::tick(time_point now) {
  if (relink_at_ && now >= *relink_at_) {
    relink_at_.reset();
    for (const auto& [node, there] : places_)
      link(now, node, there);
  }
  if (!news_.empty())
    pass_on_news(now);
  else if (look_at_ && now >= *look_at_)
    look_for_hosts(now);
  forget_unused(now);
  forget_glances(now);
}

void name_resolver::forget_unused(time_point now) {
  for (std::size_t n = 0; n < at_once_ && !unused_.empty(); ++n) {
    const auto [since, number] = unused_.begin()->first;
    const auto proxy = unused_.begin()->second;
    if (now - since < lingers_ && unused_.size() <= max_lingering)
      return;
    unused_.erase(unused_.begin());
    auto* one = find(proxy);
    one->unused_since.reset();
    // False: a handle was made just now; its end comes back to it. So does what waits.
    const auto busy = one->at == step::resolving || proxy->waiting() > 0;
    if (!busy && proxy->retire())
      drop(now, proxy);
  }
}

void name_resolver::forget_glances(time_point now) {
  for (std::size_t n = 0; n < at_once_ && !glances_.empty(); ++n) {
    if (now - glances_.front().first < lingers_)
      return;
    auto name = std::move(glances_.front().second);
    glances_.pop_front();
    // Handles see to it themselves; who still waits for an answer is looked at again.
    if (names_.count(name) == 0 && !agent_.forget(now, name))
      glanced_at(now, std::move(name));
  }
}

void name_resolver::drop(time_point now, const proxy_ptr& proxy) {
  const auto i = names_.find(proxy->name());
  auto& all = i->second;
  const auto one =
    std::find_if(all.begin(), all.end(), [&proxy](const use& x) { return x.proxy == proxy; });
  proxy->disconnect();
  abandon(*one);
  unsettle(*one);
  report_waiting(*one);
  all.erase(one);
  if (!all.empty())
    return;
  // Else it is asked for without a handle, too.
  if (!agent_.forget(now, i->first))
    glanced_at(now, i->first);
  names_.erase(i);
}

} // namespace paxtor::session
