#include "actors/c/thread_locks.hpp"

#include <algorithm>
#include <limits>
#include <string>
#include <thread>
#include <utility>

#include <caf/send.hpp>
#include <sys/resource.h>
#include <unistd.h>

#include "actors/c/embedded_node.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::c {

namespace {

/// A killed process runs no more of its code, but may take a moment to close its files.
constexpr int max_kill_rounds = 20;
constexpr std::chrono::milliseconds kill_round_pause{2};

/// Returns false if there was no such process. The program may have used up its descriptors, so
/// this runs in a thread with a table of its own.
bool kill_and_await(std::uint64_t first_mark, std::uint64_t last_mark) {
  int round = 0;
  std::thread{[&] {
    constexpr unsigned needed = 4;
    rlimit files{};
    ::getrlimit(RLIMIT_NOFILE, &files);
    ::close_range(static_cast<unsigned>(files.rlim_cur) - needed, ~0U, CLOSE_RANGE_UNSHARE);
    for (; round < max_kill_rounds && !guardian::kill_marked(first_mark, last_mark, -1); ++round)
      std::this_thread::sleep_for(kill_round_pause);
  }}.join();
  return round > 0;
}

/// Of two marks, where 0 is none.
std::uint64_t earlier(std::uint64_t one, std::uint64_t other) {
  return one == 0 || other == 0 ? std::max(one, other) : std::min(one, other);
}

const handle_end& lock_lost() {
  static const auto* const reason = new handle_end{make_reason(
    PAXTOR_OWNERSHIP_LOST, "the node is losing its lease: stop the work and release the lock "
                           "at once, or the process exits with status 70")};
  return *reason;
}

} // namespace

// -- lock_handle ----------------------------------------------------------------------------------

lock_handle::lock_handle(paxtor_handle number, std::shared_ptr<embedded_node> node,
                         const registry::acquire& request)
    : handle(number, std::move(node)),
      locks_(this->node().locks()),
      owner_(request.actor),
      keys_(request.co_holders != 0 ? request.keys : std::vector<term>{}),
      slots_(request.keys.size()),
      owner_kind_(request.kind) {}

bool lock_handle::has_lost_lease() const {
  return session_.valid() && !locks_->lease().valid(session_.value);
}

void lock_handle::end_if_lost() {
  if (!has_ended() && has_lost_lease())
    end(lock_lost());
}

int lock_handle::wait(table_guard& guard, wait_limit timeout) {
  if (await_news(guard, timeout)) {
    set_news(false);
    if (!has_lost_lease()) {
      locks_->hold(*this);
      wake_threads();
    }
  }
  // Also after `hold`: the watchdog may have looked before this holder was counted.
  return check();
}

int lock_handle::check() {
  end_if_lost();
  handle::check();
  return is_held_ ? PAXTOR_OK : PAXTOR_PENDING;
}

void lock_handle::close(table_guard& guard) {
  locks_->give_up(*this);
  locks_->ring(guard);
}

void lock_handle::await_release(table_guard& guard) {
  wait_until(guard, std::nullopt, [this] { return has_release_returned(); });
}

void lock_handle::require_held() const {
  if (!is_held_)
    throw failure{PAXTOR_INVALID, "the lock was not granted: paxtor_wait must succeed first"};
}

int lock_handle::wait_lost(table_guard& guard, wait_limit timeout) {
  using clock = std::chrono::steady_clock;
  require_held();
  const auto deadline = timeout ? clock::now() + *timeout : clock::time_point::max();
  // With many locks, the agent takes a part of the notice before it tells them.
  for (end_if_lost(); !has_ended() && clock::now() < deadline; end_if_lost()) {
    auto left = std::min<clock::duration>(deadline - clock::now(), std::chrono::hours{1});
    if (session_.valid())
      left = std::min(left, clock::duration{locks_->lease().left_ns(session_.value)});
    wait_until(guard, std::chrono::ceil<std::chrono::milliseconds>(left),
               [this] { return has_ended(); });
  }
  return check();
}

paxtor_grant lock_handle::read_grant(std::uint32_t index) {
  require_held();
  if (index >= slots_.size())
    throw failure{PAXTOR_INVALID, "the lock has no key with the index " + std::to_string(index)};
  constexpr std::int64_t ns_per_ms = 1'000'000;
  auto left_ms = std::numeric_limits<std::int64_t>::max();
  if (session_.valid())
    left_ms = locks_->lease().left_ns(session_.value) / ns_per_ms;
  return {.size = sizeof(paxtor_grant),
          .slot = slots_[index],
          .token = token_.value,
          .time_left_ms = has_ended() ? 0 : left_ms};
}

// -- the program's side ---------------------------------------------------------------------------

thread_locks::thread_locks(parts all) : parts_(std::move(all)) {
  parts_.marks.publish_in(parts_.page);
}

void thread_locks::request(const std::shared_ptr<lock_handle>& lock, actors::thread_request asked,
                           const session::nested_locks::site* site) {
  if (has_agent_ended_)
    throw failure{PAXTOR_NOT_JOINED, "this node has left the cluster"};
  if (site != nullptr) {
    if (const auto refusal = nested_.enter(*site, asked.command))
      throw failure{*refusal};
    lock->is_nested_ = true;
    if (nested_.is_inside_bounded(lock->owner_))
      lock->session_ = session_of_holders_;
  }
  locks_.emplace(lock->owner_.value, lock);
  if (lock->has_lost_lease()) {
    // Its caller must release the enclosing lock now, and would not do so while it waits.
    lock->end(lock_lost());
    give_up(*lock);
  } else if (asked.command.keys.empty()) {
    on_granted(*lock, {.id = {}, .actor = lock->owner_, .grant = {}, .keys = {}},
               session_of_holders_);
  } else {
    lock->is_owner_ = true;
    order(std::move(asked));
  }
}

void thread_locks::hold(lock_handle& lock) {
  lock.is_held_ = true;
  auto& marks = lock.session_.valid() ? bounded_marks_ : strict_marks_;
  lock.mark_ = marks.insert(marks.end(), parts_.marks.advance());
  publish_marks();
  if (lock.session_.valid()) {
    session_of_holders_ = lock.session_;
    (*parts_.page)->owners = bounded_marks_.size();
  }
}

void thread_locks::give_up(lock_handle& lock) {
  if (std::exchange(lock.is_given_up_, true))
    return;
  if (lock.is_held_)
    forget_holder(lock);
  if (!lock.is_nested_)
    return end_owner(lock.owner_, lock);
  auto left = nested_.leave(lock.owner_);
  for (auto& unused : left.keys)
    if (const auto lender = find(unused.lender)) {
      const auto held_as = expect_report(unused.release, *lender, lock);
      order(actors::thread_key_release{std::move(unused), held_as});
    }
  for (const auto owner : left.owners)
    end_owner(owner, lock);
}

void thread_locks::lose_all() {
  woken_handles lost;
  for (const auto& [owner, lock] : locks_)
    if (lock->session_.valid())
      lost.push_back(lock);
  for (const auto& lock : lost) {
    lock->end(lock_lost());
    give_up(*lock);
  }
}

void thread_locks::end_owner(local_actor_id owner, lock_handle& released) {
  // It is missing if the agent has ended.
  if (const auto ended = locks_.extract(owner.value); ended && ended.mapped()->is_owner_)
    order(actors::thread_release{owner, expect_report(owner, *ended.mapped(), released)});
}

std::optional<registry::ownership>
thread_locks::expect_report(local_actor_id id, const lock_handle& owner, lock_handle& released) {
  if (!owner.is_held_ || has_agent_ended_)
    return std::nullopt;
  const bool is_strict = owner.owner_kind_ == registry::ownership::strict;
  unstored_releases_ += is_strict ? 1 : 0;
  // Its holder may have other locks, which it must release before the lease ends.
  const bool is_awaited = released.is_held_ && awaits_releases_ && lease().valid();
  if (is_awaited) {
    releases_.emplace(id.value, std::static_pointer_cast<lock_handle>(released.shared_from_this()));
    ++released.open_releases_;
  }
  return is_awaited || is_strict ? std::optional{owner.owner_kind_} : std::nullopt;
}

void thread_locks::forget_holder(const lock_handle& lock) {
  if (lock.has_lost_lease())
    first_lost_mark_ = earlier(first_lost_mark_, *lock.mark_);
  if (lock.session_.valid()) {
    bounded_marks_.erase(lock.mark_);
    // If the lease ends meanwhile, the watchdog ends this process, and the guardian kills the rest.
    if (bounded_marks_.empty() && first_lost_mark_ != 0)
      kill_children_of_lost_locks();
    (*parts_.page)->owners = bounded_marks_.size();
  } else {
    strict_marks_.erase(lock.mark_);
  }
  publish_marks();
}

void thread_locks::kill_children_of_lost_locks() {
  const auto first = std::exchange(first_lost_mark_, 0);
  if (lease().valid(session_of_holders_.value))
    return; // A renewal has come at the last moment.
  // This process itself gets a mark beyond them.
  const auto last = parts_.marks.advance() - 1;
  if (kill_and_await(first, last))
    net::log(net::level::warn, "has killed the processes that were started under a lost lock");
}

void thread_locks::publish_marks() {
  const auto first_of = [](const auto& marks) { return marks.empty() ? 0 : marks.front(); };
  const auto first_bounded = earlier(first_lost_mark_, first_of(bounded_marks_));
  const auto& page = *parts_.page;
  page->first_mark.store(earlier(first_bounded, first_of(strict_marks_)),
                         std::memory_order_release);
  page->first_bounded_mark.store(first_bounded, std::memory_order_release);
}

void thread_locks::order(actors::thread_order next) {
  must_ring_ = must_ring_ || orders_.empty();
  orders_.push_back(std::move(next));
}

void thread_locks::ring(table_guard& guard) {
  if (!std::exchange(must_ring_, false) || !parts_.agent)
    return;
  const auto agent = parts_.agent;
  guard.unlock();
  caf::anon_send(agent, actors::thread_orders_atom::value);
  guard.lock();
}

void thread_locks::await_strict_releases(table_guard& guard) {
  const auto is_done = [this] { return unstored_releases_ == 0 || has_agent_ended_; };
  if (stored_.wait_for(guard, parts_.exit_timeout, is_done))
    return;
  net::log(net::level::warn,
           "the cluster has not confirmed the release of strict locks: they stay held until a "
           "guardian or an operator frees them",
           {{"locks", unstored_releases_}});
}

// -- the agent's side -----------------------------------------------------------------------------

void thread_locks::take_orders(std::vector<actors::thread_order>& orders) {
  const std::lock_guard guard{parts_.mutex};
  orders.swap(orders_);
}

std::shared_ptr<lock_handle> thread_locks::find(local_actor_id owner) const {
  const auto found = locks_.find(owner.value);
  return found != locks_.end() ? found->second : nullptr;
}

void thread_locks::on_news(actors::thread_news& news) {
  woken_handles woken;
  table_guard guard{parts_.mutex};
  awaits_releases_ = news.awaits_releases;
  has_agent_ended_ = news.has_agent_ended;
  for (auto& [grant, session] : news.grants)
    if (auto lock = find(grant.actor); lock && !lock->is_given_up_) {
      on_granted(*lock, std::move(grant), session);
      woken.push_back(std::move(lock));
    }
  for (const auto& [owner, error] : news.failures)
    if (const auto lock = find(owner)) {
      lock->end(std::make_shared<const failure>(error));
      give_up(*lock);
    }
  for (const auto owner : news.releases.returned)
    on_returned(owner, woken);
  unstored_releases_ -= news.releases.stored.size();
  if (news.is_lease_lost || has_agent_ended_)
    on_lease_lost();
  if (has_agent_ended_) {
    locks_.clear();
    while (!releases_.empty())
      on_returned(local_actor_id{releases_.begin()->first}, woken);
  }
  if (!news.releases.stored.empty() || has_agent_ended_)
    stored_.notify_all();
  if (!has_agent_ended_)
    ring(guard);
  guard.unlock();
  for (const auto& lock : woken)
    lock->wake_threads();
}

void thread_locks::on_granted(lock_handle& lock, session::granted grant, session_id session) {
  if (lock.is_nested_)
    grant = nested_.on_granted(std::move(grant));
  lock.token_ = grant.grant;
  lock.session_ = grant.kind == registry::ownership::bounded ? session : session_id{};
  for (std::size_t index = 0; index < lock.keys_.size() && !grant.slots.empty(); ++index) {
    const auto is_same = [id = id_of_key(lock.keys_[index].text())](const term& granted) {
      return id_of_key(granted.text()) == id;
    };
    const auto position = std::ranges::find_if(grant.keys, is_same) - grant.keys.begin();
    lock.slots_[index] = grant.slots.at(static_cast<std::size_t>(position));
  }
  lock.set_news(true);
}

void thread_locks::on_returned(local_actor_id owner, woken_handles& woken) {
  const auto report = releases_.extract(owner.value);
  auto released = report ? std::move(report.mapped()) : nullptr;
  if (!released || --released->open_releases_ > 0)
    return;
  if (const auto queue = std::move(released->release_queue_))
    queue->post(released->number());
  woken.push_back(std::move(released));
}

void thread_locks::on_lease_lost() {
  woken_handles unseen;
  for (const auto& [owner, lock] : locks_) {
    if (lock->is_given_up_ || !(lock->session_.valid() || has_agent_ended_))
      continue;
    lock->end(lock_lost());
    // A program that has not heard of its grant does no work under it, and need not be ended.
    if (!lock->is_held_)
      unseen.push_back(lock);
  }
  for (const auto& lock : unseen)
    give_up(*lock);
}

} // namespace paxtor::c
