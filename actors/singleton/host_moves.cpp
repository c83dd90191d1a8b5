// The host hands a singleton over: why nothing is lost is said in host_actor.hpp.

#include <algorithm>
#include <cstddef>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/exit_reason.hpp>
#include <caf/message_id.hpp>
#include <caf/sec.hpp>
#include <caf/system_messages.hpp>

#include <paxtor/error.hpp>

#include "actors/singleton/host_actor.hpp"
#include "libpaxtor/base/check.hpp"
#include "net/caf/open_request.hpp"
#include "net/caf/types.hpp"
#include "net/caf/version.hpp"

namespace paxtor::actors {

namespace {

/// Requests to let go that are open at a time, shared by the nodes that must.
constexpr std::size_t max_asked = 1000;

} // namespace

void host_actor::asked(const question& what, const term& name, token grant) {
  // One whose link is lost asks again over the next, and only then can be watched.
  if (!what.asker || net::has_ended(what.asker.get()))
    return;
  auto* found = find(name, grant);
  const auto address = caf::actor_cast<caf::actor_addr>(what.asker);
  // Its link is back.
  if (gone_.contains(address))
    users_gone();
  if (found == nullptr || !found->move.admit(address)) // I58
    return give_nothing(what);
  if (users_.try_emplace(address).second)
    monitor(address);
  if (found->actor && !net::has_ended(found->actor.get()))
    give(*found, what);
  else // It is started again or forgotten soon: to ask again and again would bring nothing sooner.
    found->asked.push_back(what);
}

void host_actor::give(instance& one, const question& to) {
  const auto from_afar = to.asker->node() != system().node();
  if (from_afar && !one.front)
    one.front = net::front_of(one.actor);
  send(caf::actor_cast<caf::actor>(to.asker), given_atom::value, to.number,
       from_afar ? one.front : one.actor, one.interface);
}

void host_actor::give_nothing(const question& to) {
  send(caf::actor_cast<caf::actor>(to.asker), not_given_atom::value, to.number);
}

void host_actor::hand_over(const registry::hand_over& order) {
  auto* one = find(order.name, order.grant);
  const auto users = one != nullptr ? one->move.begin() : std::nullopt;
  if (!users)
    return; // It has ended, and its end is on its way; or R4: the same order again.
  log_.info("handing over singleton",
            {{"name", one->name.text()}, {"token", one->grant.value}, {"nodes", users->size()}});
  for (const auto& who : std::exchange(one->asked, {}))
    give_nothing(who); // I58
  for (const auto& user : *users) {
    holding_[user].next.push_back(one->id);
    ask_to_let_go(user);
  }
  if (one->move.may_end())
    ask_to_end(*one);
}

void host_actor::ask_to_let_go(const caf::actor_addr& user) {
  auto& all = holding_[user];
  const auto share = std::max<std::size_t>(max_asked / holding_.size(), 1);
  while (all.asked < share && !all.next.empty()) {
    const auto which = all.next.front();
    all.next.pop_front();
    const auto i = instances_.find(which);
    // One that has ended has let go: its down_msg is on its way (users_gone).
    const auto agent = caf::actor_cast<caf::actor>(user);
    if (i == instances_.end() || !agent || !i->second.move.waits_for(user))
      continue;
    ++all.asked;
    const auto answered = [this, which, user](const caf::error& why) {
      --holding_[user].asked;
      let_go(which, user, why);
      ask_to_let_go(user);
    };
    request(agent, patience_.let_go, let_go_atom::value, i->second.name.text(),
            i->second.grant.value)
      .then([answered](let_go_atom) { answered({}); }, answered);
  }
  if (all.asked == 0)
    holding_.erase(user);
}

void host_actor::let_go(caf::actor_id which, const caf::actor_addr& user, const caf::error& why) {
  const auto i = instances_.find(which);
  if (i == instances_.end() || !i->second.move.waits_for(user))
    return; // It has ended meanwhile, or its node has.
  if (const auto known = users_.find(user); known != users_.end()) {
    if (!why) {
      known->second = clock::now();
    } else if (why == caf::sec::request_timeout
               && clock::now() - known->second < patience_.let_go) {
      // It lets go of others: it has many to let go of, and is not gone.
      holding_[user].next.push_back(which);
      return;
    }
  }
  // One that has ended, or is not linked any more, has nothing under way.
  if (why && why != caf::sec::request_receiver_down)
    log_.warn("a node did not acknowledge the move of a singleton; messages that it still sends "
              "may be lost",
              {{"name", i->second.name.text()}, {"why", describe(why)}});
  if (i->second.move.release(user))
    ask_to_end(i->second);
}

/// All that came over their links is in the mailboxes.
void host_actor::users_gone() {
  const auto gone = std::exchange(gone_, {});
  for (const auto& user : gone)
    users_.erase(user);
  for (auto& [id, one] : instances_)
    if (one.move.release(gone))
      ask_to_end(one);
}

void host_actor::ask_to_end(const instance& one) {
  PAXTOR_CHECK("I56", one.move.may_end());
  if (!one.actor) {
    if (one.paused)
      send(this, again_atom::value, one.id, one.failures);
    return; // Else it is being made: revive comes back here.
  }
  // Of normal priority, which send_exit has not: it is handled after all that is in the mailbox.
  one.actor->enqueue(
    net::make_element(ctrl(), caf::make_message_id(caf::message_priority::normal),
                      caf::make_message(caf::exit_msg{address(), caf::exit_reason::user_shutdown})),
    context());
  delayed_send(this, patience_.end, overdue_atom::value, one.id);
}

void host_actor::overdue(caf::actor_id which) {
  const auto i = instances_.find(which);
  if (i == instances_.end() || !i->second.move.moves())
    return;
  log_.info("killing singleton: it did not stop in time for its move",
            {{"name", i->second.name.text()}});
  kill(i->second);
}

} // namespace paxtor::actors
