// The agent's side of a `thread_port`. A burst of orders is one input, and its news is one call.

#include <utility>
#include <variant>

#include "actors/client/agent_actor.hpp"

namespace paxtor::actors {

void agent_actor::take_thread_orders(time_point now) {
  threads_.port->take_orders(threads_.orders);
  for (auto& order : threads_.orders)
    std::visit([&](auto& kind) { carry_out(now, kind); }, order);
  threads_.orders.clear();
}

void agent_actor::carry_out(time_point now, thread_request& request) {
  const auto owner = request.command.actor;
  if (request.command.kind == ownership::strict && setup_.strict_wanted)
    setup_.strict_wanted();
  const auto deadline = deadline_at(now, request.deadline);
  const auto id = node_->submit(now, std::move(request.command), deadline, owner);
  threads_.requests.emplace(id.value, std::pair{owner, now});
}

void agent_actor::carry_out(time_point now, const thread_release& release) {
  if (const auto granted = threads_.granted_at.extract(release.owner.value)) {
    setup_.peers->numbers().agent.hold.observe(now - granted.mapped());
    setup_.dog->keys().remove_locks(release.owner);
  }
  if (release.held_as)
    agent().release(now, release.owner, *release.held_as);
  else
    agent().owner_exited(now, release.owner, {});
}

void agent_actor::carry_out(time_point now, thread_key_release& release) {
  agent().release_keys(now, std::move(release.unused), release.held_as);
}

bool agent_actor::complete_for_thread(const session::granted& outcome) {
  const auto request = threads_.requests.extract(outcome.id.value);
  if (!request)
    return false;
  note_grant(outcome, request.mapped().second);
  threads_.granted_at.emplace(outcome.actor.value, now_);
  threads_.news.grants.emplace_back(outcome, agent().session());
  return true;
}

bool agent_actor::complete_for_thread(const session::failed& outcome) {
  const auto request = threads_.requests.extract(outcome.id.value);
  if (request)
    threads_.news.failures.emplace_back(request.mapped().first, outcome);
  return !request.empty();
}

void agent_actor::tell_threads() {
  if (!threads_.port)
    return;
  auto& news = threads_.news;
  bool is_changed = false;
  if (node_) {
    news.releases = agent().take_release_news();
    const bool awaits = agent().awaits_releases();
    is_changed = std::exchange(news.awaits_releases, awaits) != awaits;
  }
  if (is_changed || !news.grants.empty() || !news.failures.empty() || !news.releases.empty()
      || news.is_lease_lost || news.has_agent_ended)
    threads_.port->on_news(news);
  news.grants.clear();
  news.failures.clear();
  news.is_lease_lost = false;
}

} // namespace paxtor::actors
