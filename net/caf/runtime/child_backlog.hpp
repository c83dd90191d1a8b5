#pragma once

/// \file
/// Estimates what waits in the mailboxes of the actors that one instance has adopted.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <vector>

#include <caf/actor_control_block.hpp>

#include "net/caf/runtime/backlog.hpp"

namespace paxtor::net {

/// No code of ours sees a message on its way to a child. So the children count their mailboxes
/// when they are asked, and each message counts like the largest that the instance has got lately.
/// Until they have all answered, whatever the instance gets is taken to wait there too.
///
/// All children are asked when the process has grown, and after that only those with a backlog. So
/// a process with steady memory pays nothing. Any thread may call it.
class child_backlog {
public:
  /// `parent` owns this object.
  explicit child_backlog(backlog& parent) : parent_(&parent) {}
  child_backlog(const child_backlog&) = delete;
  child_backlog& operator=(const child_backlog&) = delete;
  ~child_backlog() { set_bytes(0); }

  [[nodiscard]] std::uint64_t bytes() const {
    const auto counted = bytes_.load(std::memory_order_relaxed);
    return counted < memory_gauge::least_backlog ? 0 : counted;
  }

  /// Asks the children if that is due. REQUIRES: the caller keeps `instance` alive.
  void refresh(const caf::abstract_actor& instance) {
    if (bytes() > 0 || growths_.load(std::memory_order_relaxed) != memory_gauge::growths())
      ask(instance);
  }

  /// Refused messages count here, so that an old large one cannot keep small ones out for ever.
  void on_offered(std::uint64_t size) {
    if (const auto before = largest_.load(std::memory_order_relaxed); size != before)
      largest_.store(std::max(size, before - before / 8), std::memory_order_relaxed);
  }

  void on_admitted(std::uint64_t size) {
    if (bytes_.load(std::memory_order_relaxed) > 0)
      add(size);
  }

  /// The instance has ended, but its handles may keep this object.
  void clear();

private:
  class survey;

  void ask(const caf::abstract_actor& instance);
  void add(std::uint64_t size);
  /// REQUIRES: the mutex is held.
  void set_bytes(std::uint64_t count);

  backlog* parent_;
  /// At least 1 during a survey.
  std::atomic<std::uint64_t> bytes_ = 0;
  std::atomic<std::uint64_t> largest_ = waiting_message_bytes;
  std::atomic<std::uint64_t> growths_ = memory_gauge::growths();
  std::mutex mutex_;
  bool is_cleared_ = false;
  /// The end of time during a survey.
  std::chrono::steady_clock::time_point next_survey_{};
  /// Those that had messages at the last survey.
  std::vector<caf::weak_actor_ptr> busy_;
};

} // namespace paxtor::net
