#include "libpaxtor/session/voter/observed_keys.hpp"

#include <iterator>
#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

void observed_keys::add(std::uint64_t key, node_id node, std::uint64_t observer) {
  if (observers_.size() < max_observers && !canary("LEADER_FORGETS_OBSERVERS"))
    observers_[{key, node, observer}] = true;
}

void observed_keys::on_changed(std::uint64_t key, std::vector<to_node>& send) {
  auto next = observers_.lower_bound({key, node_id{}, 0});
  for (; next != observers_.end() && std::get<0>(next->first) == key; next = observers_.erase(next))
    send.push_back({std::get<1>(next->first), holders_changed{std::get<2>(next->first)}});
}

void observed_keys::tick() {
  if (++ticks_ % sweep_ticks != 0)
    return;
  for (auto next = observers_.begin(); next != observers_.end();)
    next = std::exchange(next->second, false) ? std::next(next) : observers_.erase(next);
}

} // namespace paxtor::session
