#pragma once

#include <functional>
#include <list>
#include <mutex>
#include <utility>

namespace paxtor::tools {

/// While it lives, a `leave_on_signal` runs `clean_up` before it closes the node's session. That
/// happens on another thread, while the command goes on. The destructor waits for such a run.
class before_leaving {
public:
  explicit before_leaving(std::function<void()> clean_up) : clean_up_(std::move(clean_up)) {
    const std::lock_guard guard{mutex_};
    living_.push_front(this);
  }
  ~before_leaving() {
    const std::lock_guard guard{mutex_};
    living_.remove(this);
  }
  before_leaving(const before_leaving&) = delete;
  before_leaving& operator=(const before_leaving&) = delete;

  /// The latest runs first.
  static void run_all() {
    const std::lock_guard guard{mutex_};
    for (const auto* entry : living_)
      entry->clean_up_();
  }

private:
  static inline std::mutex mutex_;
  static inline std::list<const before_leaving*> living_;
  std::function<void()> clean_up_;
};

} // namespace paxtor::tools
