#include "actors/common/locked_calls.hpp"

#include <algorithm>
#include <utility>

#include <paxtor/detail/requests.hpp>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/caf/runtime/running_actor.hpp"

namespace paxtor {

namespace {

constinit thread_local const caf::event_based_actor* lock_worker_of_thread = nullptr;

} // namespace

detail::locked_function_scope::locked_function_scope(const caf::event_based_actor* worker) {
  lock_worker_of_thread = worker;
}

detail::locked_function_scope::~locked_function_scope() {
  lock_worker_of_thread = nullptr;
}

} // namespace paxtor

namespace paxtor::actors {

lock_call_site current_lock_call_site() {
  if (lock_worker_of_thread != nullptr)
    return {lock_worker_of_thread->address(), true};
  return {{}, net::is_thread_of_caf()};
}

std::string first_lock_keys(const std::vector<std::string>& keys) {
  std::vector<std::string> named;
  for (std::size_t i = 0; i < std::min(keys.size(), max_named_lock_keys); ++i)
    named.push_back(shortened(keys[i]));
  if (keys.size() > max_named_lock_keys)
    named.emplace_back("and more");
  return join_text(named, ", ");
}

bool locked_calls::has_worker(const caf::actor_addr& worker) const {
  // Ids are unique in one actor system only.
  const auto known = worker ? calls_.find(worker.id()) : calls_.end();
  return known != calls_.end() && known->second.worker == worker;
}

bool locked_calls::admits(const lock_call_site& site) const {
  const auto current = phase_.load();
  return current == phase::open || (current == phase::stopping && site.is_in_actor)
         || has_worker(site.enclosing);
}

bool locked_calls::on_call(const caf::actor_addr& worker, const lock_call_site& site) {
  const std::lock_guard guard{mutex_};
  if (!admits(site))
    return false;
  calls_.emplace(worker.id(), open_call{worker, site});
  return true;
}

bool locked_calls::may_start(caf::actor_id worker) const {
  const std::lock_guard guard{mutex_};
  const auto known = calls_.find(worker);
  return known == calls_.end() || admits(known->second.site);
}

bool locked_calls::on_granted(time_point now, caf::actor_id worker, std::string key) {
  const std::lock_guard guard{mutex_};
  const auto known = calls_.find(worker);
  if (known == calls_.end() || !admits(known->second.site))
    return false;
  known->second.key = std::move(key);
  if (is_stopping())
    known->second.valid_until = halfway_from(now);
  return true;
}

std::optional<std::string> locked_calls::on_killed(caf::actor_id owner) {
  const std::lock_guard guard{mutex_};
  const auto known = calls_.find(owner);
  if (known == calls_.end())
    return std::nullopt;
  known->second.is_killed = true;
  return known->second.key;
}

std::optional<std::string> locked_calls::on_ended(caf::actor_id owner) {
  const std::lock_guard guard{mutex_};
  auto ended = calls_.extract(owner);
  if (!ended || !is_stopping())
    return std::nullopt;
  auto& call = ended.mapped();
  if (ended_.size() == max_ended)
    ended_.pop_front();
  ended_.push_back(std::move(call.worker));
  if (call.is_killed && call.key && !call.is_excused)
    killed_keys_.push_back(*call.key);
  return call.has_seen_invalid_grant ? call.key : std::nullopt;
}

std::optional<duration> locked_calls::valid_for(time_point now, caf::actor_id owner) {
  const std::lock_guard guard{mutex_};
  const auto known = calls_.find(owner);
  if (known == calls_.end())
    return std::nullopt;
  auto& call = known->second;
  if (!call.valid_until)
    return std::nullopt;
  call.has_seen_invalid_grant = call.has_seen_invalid_grant || now >= *call.valid_until;
  return std::max(*call.valid_until - now, duration::zero());
}

void locked_calls::begin_stop(time_point now, time_point end) {
  const std::lock_guard guard{mutex_};
  if (is_stopping())
    return;
  phase_ = phase::stopping;
  end_ = end;
  for (auto& [id, call] : calls_) {
    call.ran_before_stop = call.key.has_value();
    if (call.ran_before_stop)
      call.valid_until = halfway_from(now);
  }
}

void locked_calls::excuse(caf::actor_addr worker) {
  const std::lock_guard guard{mutex_};
  while (has_worker(worker)) {
    auto& call = calls_.at(worker.id());
    call.is_excused = true;
    worker = call.site.enclosing;
  }
}

bool locked_calls::has_early_function(time_point now) const {
  if (canary("STOP_CUTS_LOCKED_WORK"))
    return false;
  const std::lock_guard guard{mutex_};
  return std::ranges::any_of(calls_, [now](const auto& entry) {
    const open_call& call = entry.second;
    return call.ran_before_stop && !call.is_excused && now < call.valid_until;
  });
}

bool locked_calls::has_open_calls() const {
  if (canary("STOP_CUTS_LOCKED_WORK"))
    return false;
  const std::lock_guard guard{mutex_};
  return std::ranges::any_of(calls_, [](const auto& entry) { return !entry.second.is_excused; });
}

std::vector<std::string> locked_calls::unfinished_keys() const {
  const std::lock_guard guard{mutex_};
  auto keys = killed_keys_;
  for (const auto& [id, call] : calls_)
    if (call.key && !call.is_excused)
      keys.push_back(*call.key);
  return keys;
}

std::deque<caf::actor_addr> locked_calls::take_ended() {
  const std::lock_guard guard{mutex_};
  return std::exchange(ended_, {});
}

} // namespace paxtor::actors
