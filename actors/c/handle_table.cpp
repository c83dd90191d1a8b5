#include "actors/c/handle_table.hpp"

#include <cstdlib>
#include <utility>

#include <pthread.h>

#include "net/telemetry/log.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::c {

handle_table& handle_table::of_process() {
  static auto* const table = [] {
    auto* made = new handle_table;
    ::pthread_atfork([] { of_process().mutex_.lock(); }, [] { of_process().mutex_.unlock(); },
                     [] { of_process().on_fork_in_child(); });
    return made;
  }();
  return *table;
}

void handle_table::on_fork_in_child() {
  first_own_ = next_;
  has_lost_threads_ = embedded_node::any_exists() || joining_threads_ > 0;
  log_ = 0;
  locks_of_nodes_.clear();
  marks_.start_over();
  mutex_.unlock();
}

void handle_table::on_exit() {
  table_guard guard{mutex_};
  for (const auto& known : std::exchange(locks_of_nodes_, {}))
    if (const auto locks = known.lock())
      locks->await_strict_releases(guard);
  guard.unlock();
  net::flush_log(std::chrono::milliseconds{100});
}

void handle_table::refuse_inherited(paxtor_handle number) const {
  if (number != 0 && number < first_own_)
    throw failure{PAXTOR_FORKED, "this process is a child of fork: it holds none of its parent's "
                                 "locks, and cannot use its parent's node"};
}

std::shared_ptr<embedded_node> handle_table::find_node(paxtor_handle number) const {
  refuse_inherited(number);
  const auto found = nodes_.find(number);
  if (found != nodes_.end())
    return found->second;
  if (const auto other = handles_.find(number); other != handles_.end())
    if (auto* joining = dynamic_cast<join_handle*>(other->second.get())) {
      (void)joining->check();
      throw failure{PAXTOR_UNREACHABLE, "this node has not reached the cluster yet"};
    }
  throw failure{PAXTOR_NOT_JOINED, "this node has not joined the cluster, or has left it"};
}

const std::shared_ptr<handle>& handle_table::find_any(paxtor_handle number) const {
  refuse_inherited(number);
  const auto found = handles_.find(number);
  if (found == handles_.end())
    throw failure{PAXTOR_INVALID, "this handle was released, or is no lock, observer or queue"};
  return found->second;
}

void handle_table::refuse_lost_threads() const {
  if (has_lost_threads_)
    throw failure{PAXTOR_FORKED, "this process cannot join, because its parent had a node when it "
                                 "forked: fork before the parent joins, or start a new program"};
}

void handle_table::add_node(paxtor_handle number, std::shared_ptr<embedded_node> node) {
  // After a join, so that it runs before the destructors of the statics that a node uses.
  [[maybe_unused]] static const int registered = std::atexit([] { of_process().on_exit(); });
  std::erase_if(locks_of_nodes_, [](const auto& known) { return known.expired(); });
  locks_of_nodes_.push_back(node->locks());
  nodes_.emplace(number, std::move(node));
}

paxtor_handle handle_table::join(std::vector<std::string> options) {
  table_guard guard{mutex_};
  refuse_lost_threads();
  guard.unlock();
  auto node =
    std::make_shared<embedded_node>(embedded_node::setup{std::move(options), mutex_, marks_});
  guard.lock();
  add_node(next_, std::move(node));
  return next_++;
}

paxtor_handle handle_table::start_join(std::vector<std::string> options) {
  const table_guard guard{mutex_};
  refuse_lost_threads();
  const auto joining = std::make_shared<join_handle>(next_);
  net::quiet_thread([this, joining, given = std::move(options)]() mutable {
    keep_joining(*joining, std::move(given));
  }).detach();
  ++joining_threads_;
  handles_.emplace(next_, joining);
  return next_++;
}

void handle_table::keep_joining(join_handle& joining, std::vector<std::string> options) {
  const auto tries_again = [&](const failure& problem) {
    const table_guard guard{mutex_};
    joining.on_attempt_ended(problem.what());
    return !joining.has_ended();
  };
  // Before the guard, so that a node which was left meanwhile ends without the mutex.
  std::shared_ptr<embedded_node> node;
  handle_end refusal;
  try {
    node = std::make_shared<embedded_node>(
      embedded_node::setup{std::move(options), mutex_, marks_, tries_again});
  } catch (const failure& problem) {
    refusal = make_reason(problem.status, problem.what());
  } catch (const std::exception& problem) {
    refusal = make_reason(PAXTOR_FAILED, problem.what());
  }
  const table_guard guard{mutex_};
  --joining_threads_;
  if (refusal) {
    joining.end(refusal);
  } else if (!joining.has_ended()) {
    add_node(joining.number(), std::move(node));
    joining.on_attempt_ended({});
  }
}

void handle_table::lose_locks(paxtor_handle node) {
  std::shared_ptr<embedded_node> member;
  table_guard guard{mutex_};
  member = find_node(node);
  if (!member->is_alone())
    throw failure{PAXTOR_INVALID, "this frees keys whose holders still run, so it is only for "
                                  "tests: join with the option alone"};
  member->locks()->lose_all();
  member->locks()->ring(guard);
}

void handle_table::leave(paxtor_handle number) {
  // Before the guard, so that the node ends without the mutex.
  std::shared_ptr<embedded_node> node;
  table_guard guard{mutex_};
  refuse_inherited(number);
  const auto reason = make_reason(PAXTOR_NOT_JOINED, "this node has left the cluster");
  if (const auto found = handles_.find(number);
      found != handles_.end() && dynamic_cast<join_handle*>(found->second.get()) != nullptr) {
    handles_.extract(found).mapped()->end(reason);
    if (!nodes_.contains(number))
      return;
  }
  node = find_node(number);
  std::vector<std::shared_ptr<handle>> ended;
  for (const auto& [_, other] : handles_)
    if (other->belongs_to(*node) && !other->is_held())
      ended.push_back(other);
  nodes_.erase(number);
  // All end first, because `close` lets other threads run, and they could take a grant.
  for (const auto& target : ended)
    target->end(reason);
  for (const auto& target : ended) {
    target->close(guard);
    (void)target->take_node();
  }
}

paxtor_handle handle_table::request(paxtor_handle node, actors::thread_request asked,
                                    const session::nested_locks::site* site) {
  std::shared_ptr<embedded_node> member;
  table_guard guard{mutex_};
  member = find_node(node);
  const auto number = next_++;
  asked.command.actor = local_actor_id{member->system().next_actor_id()};
  auto lock = std::make_shared<lock_handle>(number, member, asked.command);
  member->locks()->request(lock, std::move(asked), site);
  handles_.emplace(number, std::move(lock));
  member->locks()->ring(guard);
  return number;
}

paxtor_handle handle_table::observe(paxtor_handle node, const key& observed) {
  const table_guard guard{mutex_};
  const auto observer = std::make_shared<observer_handle>(next_, find_node(node));
  // All that can throw comes before the actor starts, because the actor points to its handle.
  const auto stored = handles_.emplace(next_, observer).first;
  try {
    observer->start(mutex_, observed);
  } catch (...) {
    handles_.erase(stored);
    throw;
  }
  return next_++;
}

paxtor_handle handle_table::open_queue() {
  const table_guard guard{mutex_};
  handles_.emplace(next_, std::make_shared<queue_handle>(next_));
  return next_++;
}

paxtor_handle handle_table::open_log() {
  const table_guard guard{mutex_};
  handles_.emplace(next_, std::make_shared<log_handle>(next_));
  log_ = next_;
  net::divert_log([](net::level how, std::string_view text) {
    return of_process().take_log_line(static_cast<std::uint32_t>(how), text);
  });
  return next_++;
}

bool handle_table::take_log_line(std::uint32_t level, std::string_view text) {
  const table_guard guard{mutex_};
  const auto found = handles_.find(log_);
  return found != handles_.end() && static_cast<log_handle&>(*found->second).add(level, text);
}

void handle_table::notify(paxtor_handle number, paxtor_handle queue) {
  const table_guard guard{mutex_};
  const auto& watched = find_any(number);
  if (dynamic_cast<queue_handle*>(watched.get()) != nullptr)
    throw failure{PAXTOR_INVALID, "a queue tells of locks and observers, and not of queues"};
  watched->notify_once(find<queue_handle>(queue));
}

int handle_table::check(paxtor_handle number) {
  const table_guard guard{mutex_};
  refuse_inherited(number);
  return nodes_.contains(number) ? PAXTOR_OK : find_any(number)->check();
}

std::shared_ptr<embedded_node> handle_table::remove(handle& released, table_guard& guard) {
  auto node = released.take_node();
  handles_.erase(released.number());
  released.end(released_);
  released.close_descriptor();
  released.close(guard);
  return node;
}

void handle_table::release(paxtor_handle number) {
  // Before the guard, so that a node which has left meanwhile ends without the mutex.
  std::shared_ptr<embedded_node> node;
  table_guard guard{mutex_};
  const auto released = find<handle>(number);
  if (dynamic_cast<join_handle*>(released.get()) != nullptr)
    throw failure{PAXTOR_INVALID, "this handle is a node: call paxtor_leave"};
  node = remove(*released, guard);
  if (released->is_held())
    static_cast<lock_handle&>(*released).await_release(guard);
}

int handle_table::start_release(paxtor_handle number, paxtor_handle queue) {
  std::shared_ptr<embedded_node> node;
  table_guard guard{mutex_};
  const auto lock = find<lock_handle>(number);
  auto told = queue != 0 ? find<queue_handle>(queue) : nullptr;
  // The queue could not tell the news of the handle's end from that of the release's arrival.
  lock->forget_queue(told);
  node = remove(*lock, guard);
  if (lock->has_release_returned())
    return PAXTOR_OK;
  lock->post_release_to(std::move(told));
  return PAXTOR_PENDING;
}

} // namespace paxtor::c
