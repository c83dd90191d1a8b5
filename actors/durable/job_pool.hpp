#pragma once

/// \file
/// The threads on which the jobs of one durable type run.

#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include <caf/fwd.hpp>
#include <caf/message.hpp>

#include "libpaxtor/base/result.hpp"

namespace paxtor::detail {

/// It has threads only while it has work. They are detached actors, so an actor system waits for
/// them at its end. Thread-safe.
class job_pool : public std::enable_shared_from_this<job_pool> {
public:
  /// Neither function may throw.
  struct job {
    std::function<result<caf::message>()> run;
    std::function<void(result<caf::message>)> on_end;
  };

  explicit job_pool(std::size_t max_threads) : max_threads_(max_threads) {}

  /// Jobs begin in their order. One that has the `id` of a job that waits takes its place. If that
  /// job runs, the new one only gets its result: a job outlives an instance that fails, and the
  /// next one must not start it beside itself. False: it has no thread, and can start none.
  [[nodiscard]] bool submit(caf::actor_system& sys, const std::string& id, job added);
  /// True: the job has waited, and is gone without a call of `on_end`.
  bool recall(const std::string& id);

private:
  struct known_job {
    job work;
    /// In `waiting_`. None: it runs.
    std::optional<std::list<std::string>::iterator> place;
  };

  /// False: no job waits, and the calling thread must end.
  [[nodiscard]] bool run_next();

  const std::size_t max_threads_;
  std::mutex mutex_;
  /// Those that wait or run.
  std::map<std::string, known_job> jobs_;
  std::list<std::string> waiting_;
  std::size_t threads_ = 0;
};

} // namespace paxtor::detail
