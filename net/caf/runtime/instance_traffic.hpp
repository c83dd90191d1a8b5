#pragma once

/// \file
/// What handles have sent to one instance of a singleton, as far as its host must know.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include <caf/actor_control_block.hpp>
#include <caf/config.hpp>
#include <caf/fwd.hpp>

#include "libpaxtor/session/singleton/work_survey.hpp"

namespace paxtor::net {

/// Whether `self` has sent a request that is not answered yet. Only `self` may call it.
[[nodiscard]] bool awaits_replies(const caf::scheduled_actor& self);

/// How many of them there are. Only `self` may call it.
[[nodiscard]] std::uint64_t count_awaited_replies(const caf::scheduled_actor& self);

/// False while the actor runs, or waits for a thread. Any thread may call it.
[[nodiscard]] bool waits_for_message(const caf::strong_actor_ptr& instance);

/// Puts a mark into the mailbox of a local actor. The result tells whether the actor has handled
/// all messages before it, also those that an `.await` has put aside. Call it until it is true.
[[nodiscard]] std::function<bool()> mark_mailbox(const caf::strong_actor_ptr& instance);

using session::work_kinds;
namespace work_kind = session::work_kind;

/// Lets `actor` tell, behind the messages in its mailbox, whether it has work left: skipped
/// messages, a request or lock that it waits for, or an open stream. It is called as in `put_mark`.
void look_for_work(caf::scheduled_actor& actor, std::function<void(work_kinds)> on_result);

/// The same, and a message that has come meanwhile is work too: the actor may have sent it itself.
/// It errs towards true while the actor is busy.
void look_for_any_work(caf::scheduled_actor& actor, std::function<void(work_kinds)> on_result);

/// Senders' threads write it, and the host reads it from time to time. A message costs one relaxed
/// load. A request also costs an addition, or two with CAF 0.17.
class instance_traffic : public std::enable_shared_from_this<instance_traffic> {
public:
  void on_message() {
    if (const auto seen = flags_.load(std::memory_order_relaxed); seen != received) {
      flags_.fetch_or(received, std::memory_order_relaxed);
      ever_received_.store(true, std::memory_order_relaxed);
      if ((seen & counting) != 0)
        arrivals_.fetch_add(1, std::memory_order_relaxed);
    }
  }
  [[nodiscard]] bool has_had_message() const { return ever_received_ || has_new_message(); }

  void on_request() { requests_.fetch_add(1, std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t requests() const { return requests_.load(std::memory_order_relaxed); }

#if CAF_VERSION_MAJOR < 1
  void on_answer() {
    answers_.fetch_add(1, std::memory_order_release);
  }
#endif

  /// True if `instance` has had a message since the last call, runs, or has messages in its
  /// mailbox. With CAF 0.17 also if it has open requests.
  [[nodiscard]] bool is_active(const caf::strong_actor_ptr& instance);

  /// True if a message has come since `is_active` was last called.
  [[nodiscard]] bool has_new_message() const {
    return (flags_ & received) != 0;
  }

  /// Whether the instance has requests that it has not answered. It is always false with CAF 1.x,
  /// which shows nobody a promise or its answer.
  [[nodiscard]] bool has_open_requests() const {
    return open_requests() != 0;
  }
  [[nodiscard]] std::uint64_t open_requests() const;

  /// Asks an event-based instance for a sign of life. `is_probing` until it gets to its next
  /// message. Messages are counted only meanwhile. Call it again while that lasts. If this call
  /// begins a probe, the instance calls `on_mark` ahead of its backlog, and again behind it.
  void probe(const caf::strong_actor_ptr& instance,
             const std::function<void(bool is_behind_backlog)>& on_mark = {});
  [[nodiscard]] bool is_probing() const {
    return (flags_ & counting) != 0;
  }
  /// Since the probe began.
  [[nodiscard]] std::uint64_t arrivals() const {
    return arrivals_;
  }

private:
  static constexpr unsigned received = 1;
  static constexpr unsigned counting = 2;

  std::atomic<unsigned> flags_ = 0;
  std::atomic<std::uint32_t> arrivals_ = 0;
  /// What the last look has found. Only the instance's thread uses it.
  struct awaiting {
    std::uint64_t request = 0;
    std::size_t waiting_messages = 0;
    /// Never followed.
    const caf::mailbox_element* oldest_message = nullptr;
  } last_look_;
  std::atomic<bool> is_looking_ = false;
  std::atomic<bool> ever_received_ = false;
#if CAF_VERSION_MAJOR < 1
  /// A cache line each: one thread asks, and another one answers.
  alignas(CAF_CACHE_LINE_SIZE) std::atomic<std::uint64_t> requests_ = 0;
  alignas(CAF_CACHE_LINE_SIZE) std::atomic<std::uint64_t> answers_ = 0;
#else
  std::atomic<std::uint64_t> requests_ = 0;
#endif
};

} // namespace paxtor::net
