#pragma once

/// \file
/// The threads on which the jobs of one durable type run.

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include <caf/fwd.hpp>

namespace paxtor::detail {

/// It has threads only while it has work. They are detached actors, so an actor system waits for
/// them at its end. Thread-safe.
class job_pool : public std::enable_shared_from_this<job_pool> {
public:
  explicit job_pool(std::size_t max_threads) : max_threads_(max_threads) {}

  /// Tasks begin in their order, and must not throw. False: it has no thread, and can start none.
  [[nodiscard]] bool submit(caf::actor_system& sys, std::function<void()> task);

private:
  /// Null: there is none, and the calling thread must end.
  [[nodiscard]] std::function<void()> next_task();

  const std::size_t max_threads_;
  std::mutex mutex_;
  std::deque<std::function<void()>> waiting_;
  std::size_t threads_ = 0;
};

} // namespace paxtor::detail
