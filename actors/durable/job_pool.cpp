#include "actors/durable/job_pool.hpp"

#include <system_error>
#include <utility>

#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>

#include "net/caf/runtime/version.hpp"

namespace paxtor::detail {

bool job_pool::submit(caf::actor_system& sys, const std::string& id, job added) {
  const std::lock_guard guard{mutex_};
  if (const auto known = jobs_.find(id); known != jobs_.end()) {
    // The old one is destroyed when the mutex is free.
    std::swap(known->second.work, added);
    return true;
  }
  if (threads_ < max_threads_) {
    try {
      // Not counted: the system would wait for all jobs before its node stops their singletons.
      sys.spawn<caf::detached + caf::hidden>([pool = shared_from_this()] {
        for (bool has_run = true; has_run;)
          has_run = pool->run_next();
      });
      ++threads_;
    } catch (const std::system_error&) {
      net::thread_failed(sys, false);
      if (threads_ == 0)
        return false;
    }
  }
  jobs_.emplace(id, known_job{std::move(added), waiting_.insert(waiting_.end(), id)});
  return true;
}

bool job_pool::recall(const std::string& id) {
  job recalled; // It is destroyed when the mutex is free.
  const std::lock_guard guard{mutex_};
  const auto known = jobs_.find(id);
  if (known == jobs_.end() || !known->second.place)
    return false;
  waiting_.erase(*known->second.place);
  recalled = std::move(known->second.work);
  jobs_.erase(known);
  return true;
}

bool job_pool::run_next() {
  std::unique_lock guard{mutex_};
  if (waiting_.empty()) {
    --threads_;
    return false;
  }
  const auto next = jobs_.find(waiting_.front());
  waiting_.pop_front();
  next->second.place.reset();
  const auto run = std::move(next->second.work.run);
  guard.unlock();
  auto outcome = run();
  guard.lock();
  const auto ended = jobs_.extract(next);
  guard.unlock();
  ended.mapped().work.on_end(std::move(outcome));
  return true;
}

} // namespace paxtor::detail
