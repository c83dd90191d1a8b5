// Whom the hub stays connected with: voters, and nodes that host what is used here.

#include <algorithm>
#include <iterator>
#include <utility>

#include "net/links/hub_actor.hpp"

namespace paxtor::net {

namespace {

/// How long `self` waits before it calls the voter `name`. Of two voters, the one with the smaller
/// name goes first: one connection is enough. No voter calls a client node, so that never waits.
std::chrono::milliseconds courtesy(const session::hello_frame& self, const std::string& name) {
  const bool waits = self.voter.valid() && !name.empty() && self.node_name > name;
  return std::chrono::milliseconds{waits ? 40 : 0};
}

} // namespace

void hub_actor::add_target(std::string name, endpoint address, bool lasting) {
  target made;
  made.name = std::move(name);
  made.address = std::move(address);
  made.next_try = clock::now() + courtesy(join_.self(), made.name);
  if (!lasting)
    made.forget_at = clock::now() + link_to_lasts;
  targets_.emplace(++last_target_, std::move(made));
}

caf::result<std::string> hub_actor::link_to(paxtor::node_id node, const std::string& text) {
  auto where = parse_endpoint(text);
  if (!where) {
    bad_frames_.log(level::warn, "cannot link to that address", {{"address", text}});
    return text.empty() ? "it does not listen" : "'" + text + "' is no address";
  }
  auto at = std::find_if(targets_.begin(), targets_.end(),
                         [&](const auto& entry) { return entry.second.address == *where; });
  if (at != targets_.end() && at->second.forget_at && at->second.name.empty())
    at->second.forget_at = clock::now() + link_to_lasts;
  const auto known = links_.find(node);
  if (known == links_.end() && at == targets_.end()) {
    if (targets_.size() >= max_link_to + options_.targets.size()) {
      bad_frames_.log(level::warn, "too many nodes to link to at once");
      return "this node has too many nodes to link to";
    }
    add_target({}, *where, false);
    arm();
    at = std::prev(targets_.end());
  }
  // Another node answers there, or nobody does.
  if (known == links_.end()
      && (at->second.state == phase::linked || !at->second.last_problem.empty()))
    return at->second.last_problem;
  auto promise = make_response_promise();
  if (known != links_.end())
    users_->want(node, *where, promise);
  else
    at->second.asked.emplace_back(node, promise);
  return caf::delegated<std::string>{};
}

void hub_actor::linked(target& one, paxtor::node_id node, const connection_ptr& by) {
  one.state = phase::linked;
  one.node = node;
  one.link = by;
  one.backoff = std::chrono::milliseconds{0};
  one.last_problem.clear();
  tell_outcome(one);
}

void hub_actor::tell_outcome(target& one) {
  for (auto& [node, who] : std::exchange(one.asked, {}))
    if (links_.count(node) != 0)
      users_->want(node, one.address, who);
    else if (who.pending())
      who.deliver(one.last_problem);
}

void hub_actor::follow_voters() {
  // Where each is: first as the log says, then as this node was told.
  std::map<std::string, std::vector<endpoint>> wanted;
  for (const auto& who : join_.self().voters.voters.members) {
    if (who.name == join_.self().node_name)
      continue;
    auto& all = wanted[who.name];
    if (auto where = parse_endpoint(who.address))
      all.push_back(*where);
    for (const auto& one : options_.targets) {
      if (one.name != who.name)
        continue;
      // Only this node's own list knows of a name's final dot.
      std::erase(all, one.address);
      all.push_back(one.address);
    }
  }
  for (auto& [id, one] : targets_) {
    if (one.name.empty())
      continue;
    const auto found = wanted.extract(one.name);
    if (!found) {
      // It votes no more. The link may stay, but is not made anew.
      one.forget_at = clock::now();
      continue;
    }
    one.forget_at.reset();
    const auto& all = found.mapped();
    if (all.empty())
      continue;
    if (std::ranges::find(all, one.address) == all.end()
        || (all.front() != one.address && all.front() != one.other)) {
      one.address = all.front();
      one.last_problem.clear();
      if (one.state == phase::waiting)
        one.next_try = clock::now();
    }
    one.other = all.front() == one.address ? all.back() : all.front();
  }
  for (const auto& [name, all] : wanted)
    if (!all.empty())
      add_target(name, all.front(), true);
  arm();
}

void hub_actor::on_dialed(std::uint64_t id, const connection_ptr& by) {
  const auto i = targets_.find(id);
  // Meanwhile the other side may have connected to us: then the new connection goes.
  if (stopped_ || i == targets_.end() || i->second.state != phase::dialing)
    return;
  auto& one = i->second;
  one.state = phase::greeting;
  one.link = by;
  one.next_try = clock::now() + hello_timeout;
  greet(by);
  transport_->adopt(by, router_);
  arm();
}

bool hub_actor::forget_stranger(const connection_ptr& whom) {
  const auto known = ungreeted_.erase(whom) > 0;
  if (known)
    --strangers_at_door_;
  return known;
}

auto hub_actor::jitter(std::chrono::milliseconds base) -> clock::duration {
  auto us = static_cast<std::uint64_t>(std::chrono::microseconds{base}.count());
  return std::chrono::microseconds{us / 2 + random_.below(us / 2 + 1)};
}

void hub_actor::retry(target& one, const std::string& why) {
  if (one.last_problem != why) {
    one.last_problem = why;
    log_.info("no link yet", {{"why", why}});
    if (!one.name.empty())
      tell(caf::make_message(no_link_atom::value, one.name, why));
  }
  // Another node may have answered, at another address of the same host name. By chance, as the
  // resolver may rotate them too.
  if (one.state == phase::greeting)
    one.first_address = random_.next();
  one.state = phase::waiting;
  if (one.link)
    std::exchange(one.link, nullptr)->cut(why);
  one.backoff = std::clamp(one.backoff * 2, options_.reconnect_min, options_.reconnect_max);
  one.next_try = clock::now() + jitter(one.backoff);
  tell_outcome(one);
  take_turns(one);
  arm();
}

void hub_actor::take_turns(target& one) {
  if (!one.other || one.other == one.address)
    return;
  std::swap(one.address, *one.other);
  std::swap(one.last_problem, one.other_problem);
}

void hub_actor::retry_soon(target& one) {
  one.state = phase::waiting;
  one.link = nullptr;
  one.node = {};
  one.backoff = std::chrono::milliseconds{0};
  one.next_try = clock::now() + jitter(options_.reconnect_min) + courtesy(join_.self(), one.name);
}

} // namespace paxtor::net
