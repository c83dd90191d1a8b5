#include "actors/durable/job_pool.hpp"

#include <system_error>
#include <utility>

#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>

#include "net/caf/version.hpp"

namespace paxtor::detail {

bool job_pool::submit(caf::actor_system& sys, std::function<void()> task) {
  const std::lock_guard guard{mutex_};
  if (threads_ < max_threads_) {
    try {
      // Not counted: the system would wait for all jobs before its node stops their singletons.
      sys.spawn<caf::detached + caf::hidden>([pool = shared_from_this()] {
        while (const auto next = pool->next_task())
          next();
      });
      ++threads_;
    } catch (const std::system_error&) {
      net::thread_failed(sys, false);
      if (threads_ == 0)
        return false;
    }
  }
  waiting_.push_back(std::move(task));
  return true;
}

std::function<void()> job_pool::next_task() {
  const std::lock_guard guard{mutex_};
  if (waiting_.empty()) {
    --threads_;
    return nullptr;
  }
  auto task = std::move(waiting_.front());
  waiting_.pop_front();
  return task;
}

} // namespace paxtor::detail
