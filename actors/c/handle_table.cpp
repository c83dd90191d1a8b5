#include "actors/c/handle_table.hpp"

#include <utility>

#include <pthread.h>

#include <caf/logger.hpp>

#include "libpaxtor/base/key_id.hpp"

namespace paxtor::c {

namespace {

/// A spawn leaves the system's logger with the calling thread. The end of the system would then
/// wait until that thread of the program has ended.
struct forget_logger_guard {
  forget_logger_guard() = default;
  forget_logger_guard(const forget_logger_guard&) = delete;
  forget_logger_guard& operator=(const forget_logger_guard&) = delete;
  ~forget_logger_guard() { CAF_SET_LOGGER_SYS(nullptr); }
};

} // namespace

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
  has_lost_threads_ = embedded_node::any_exists();
  mutex_.unlock();
}

void handle_table::refuse_inherited(paxtor_handle number) const {
  if (number != 0 && number < first_own_)
    throw failure{PAXTOR_FORKED, "this process is a child of fork: it holds none of its parent's "
                                 "locks, and cannot use its parent's node"};
}

std::shared_ptr<embedded_node> handle_table::find_node(paxtor_handle number) const {
  refuse_inherited(number);
  const auto found = nodes_.find(number);
  if (found == nodes_.end())
    throw failure{PAXTOR_NOT_JOINED, "this node has not joined the cluster, or has left it"};
  return found->second;
}

auto handle_table::find(paxtor_handle number) -> entry& {
  refuse_inherited(number);
  const auto found = handles_.find(number);
  if (found == handles_.end())
    throw failure{PAXTOR_INVALID, "this handle was released, or is no lock and no observer"};
  return found->second;
}

paxtor_handle handle_table::join(const char* const* options) {
  table_guard guard{mutex_};
  if (has_lost_threads_)
    throw failure{PAXTOR_FORKED, "this process cannot join, because its parent had a node when it "
                                 "forked: fork before the parent joins, or start a new program"};
  guard.unlock();
  auto node = std::make_shared<embedded_node>(options);
  guard.lock();
  nodes_.emplace(next_, std::move(node));
  return next_++;
}

void handle_table::leave(paxtor_handle number) {
  // Before the guard, so that the node ends without the mutex.
  std::shared_ptr<embedded_node> node;
  table_guard guard{mutex_};
  node = find_node(number);
  std::vector<std::shared_ptr<handle>> ended;
  for (const auto& [_, other] : handles_)
    if (other.target->belongs_to(*node) && !other.target->is_held())
      ended.push_back(other.target);
  nodes_.erase(number);
  // All end first, because `close` lets other threads run, and they could take a grant.
  for (const auto& target : ended)
    target->end({PAXTOR_NOT_JOINED, "this node has left the cluster"});
  for (const auto& target : ended)
    (void)target->close(guard);
}

void handle_table::refuse_self_deadlock(paxtor_handle node, const lock_handle& lock,
                                        std::uint64_t caller) {
  for (const auto& wanted : lock.wanted()) {
    const auto id = id_of_key(wanted.text());
    const auto last = claims_.upper_bound({node, caller, id, next_});
    for (auto next = claims_.lower_bound({node, caller, id, 0}); next != last; ++next) {
      // Also a reader, which would wait behind a writer that waits for its first lock.
      if (find(std::get<3>(*next)).target->is_held())
        throw failure{PAXTOR_DEADLOCK, "this thread or task holds " + wanted.text()
                                         + " already, and could wait for itself: release it first"};
    }
  }
}

paxtor_handle handle_table::request(paxtor_handle node, const std::vector<key>& wanted,
                                    const lock_options& options, std::uint64_t caller) {
  const table_guard guard{mutex_};
  const auto lock = std::make_shared<lock_handle>(mutex_, find_node(node), wanted, options);
  entry added{lock};
  if (caller != 0) {
    if (options.deadline != std::chrono::milliseconds{0})
      refuse_self_deadlock(node, *lock, caller);
    for (const auto& claimed : wanted)
      added.claims.emplace_back(node, caller, id_of_key(claimed.text()), next_);
  }
  return start(std::move(added));
}

paxtor_handle handle_table::observe(paxtor_handle node, const key& observed) {
  const table_guard guard{mutex_};
  return start({std::make_shared<observer_handle>(mutex_, find_node(node), observed)});
}

paxtor_handle handle_table::start(entry added) {
  // All that can throw comes before the actor starts, because the actor points to its handle.
  std::set<claim> claims{added.claims.begin(), added.claims.end()};
  const auto stored = handles_.emplace(next_, std::move(added)).first;
  try {
    const forget_logger_guard afterwards;
    stored->second.target->start();
  } catch (...) {
    handles_.erase(stored);
    throw;
  }
  claims_.merge(claims);
  return next_++;
}

int handle_table::check(paxtor_handle number) {
  const table_guard guard{mutex_};
  refuse_inherited(number);
  return nodes_.contains(number) ? PAXTOR_OK : find(number).target->check();
}

void handle_table::release(paxtor_handle number) {
  // Before the guard, so that a node which has left meanwhile ends without the mutex.
  std::shared_ptr<embedded_node> node;
  table_guard guard{mutex_};
  find(number).target->end({PAXTOR_INVALID, "this handle was released"});
  const auto released = std::move(handles_.extract(number).mapped());
  for (const auto& claimed : released.claims)
    claims_.erase(claimed);
  node = released.target->close(guard);
}

} // namespace paxtor::c
