#include "actors/singleton/start_queue.hpp"

#include <algorithm>
#include <utility>

#include "net/caf/runtime/version.hpp"

namespace paxtor::actors {

caf::actor start_queue::push(registry::start_singleton order) {
  const std::lock_guard guard{mutex_};
  orders_.push_back(std::move(order));
  for (auto& [id, starter] : starters_)
    if (std::exchange(starter.rests, false))
      return starter.handle;
  return {};
}

void start_queue::add_starter(const caf::actor& starter) {
  const std::lock_guard guard{mutex_};
  starters_.emplace(starter.id(), starter_state{starter});
}

std::vector<made_singleton> start_queue::take_made(std::size_t most) {
  std::vector<made_singleton> taken;
  const std::lock_guard guard{mutex_};
  for (; !made_.empty() && taken.size() < most; made_.pop_front())
    taken.push_back(std::move(made_.front()));
  return taken;
}

std::deque<registry::start_singleton> start_queue::take_orders() {
  const std::lock_guard guard{mutex_};
  return std::exchange(orders_, {});
}

auto start_queue::count() const -> counts {
  const std::lock_guard guard{mutex_};
  const auto working =
    std::ranges::count_if(starters_, [](const auto& one) { return one.second.work.has_value(); });
  return {orders_.size(), starters_.size(), static_cast<std::size_t>(working), made_count_};
}

auto start_queue::mark_slow(clock::time_point before) -> std::vector<start> {
  std::vector<start> slow;
  const std::lock_guard guard{mutex_};
  for (auto& one : starters_) {
    if (auto& work = one.second.work; work && work->since <= before) {
      slow.push_back(*work);
      work->is_slow = true;
    }
  }
  return slow;
}

std::vector<caf::actor> start_queue::close() {
  std::unique_lock guard{mutex_};
  is_closed_ = true;
  orders_.clear();
  const auto orphans = std::exchange(made_, {});
  std::vector<caf::actor> handles;
  for (auto& [id, starter] : std::exchange(starters_, {}))
    handles.push_back(std::move(starter.handle));
  guard.unlock();
  for (const auto& made : orphans)
    if (made.actor)
      net::kill(made.actor);
  return handles;
}

auto start_queue::next_step(caf::actor_id starter) -> step {
  const std::lock_guard guard{mutex_};
  if (is_closed_)
    return leave{};
  if (orders_.empty() && starters_.size() > 1) {
    starters_.erase(starter);
    return leave{};
  }
  auto& state = starters_.at(starter);
  state.rests = orders_.empty();
  if (state.rests)
    return rest{};
  auto order = std::move(orders_.front());
  orders_.pop_front();
  state.work = {order.name, order.spec.type, clock::now()};
  return order;
}

bool start_queue::finish(caf::actor_id starter, made_singleton made) {
  std::unique_lock guard{mutex_};
  if (is_closed_) {
    guard.unlock();
    if (made.actor)
      net::kill(made.actor);
    return false;
  }
  const auto work = std::exchange(starters_.at(starter).work, std::nullopt);
  made.was_slow = work && work->is_slow;
  made_.push_back(std::move(made));
  ++made_count_;
  return made_.size() == 1;
}

} // namespace paxtor::actors
