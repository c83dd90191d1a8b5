#pragma once

/// \file
/// The locks of threads and tasks. Each is a record: it has no actor, thread or descriptor.

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <vector>

#include "actors/c/handles.hpp"
#include "actors/client/thread_port.hpp"
#include "actors/common/lease_view.hpp"
#include "libpaxtor/session/client/nested_locks.hpp"
#include "net/guardian/child_marks.hpp"

namespace paxtor::c {

class thread_locks;

class lock_handle final : public handle {
public:
  lock_handle(paxtor_handle number, std::shared_ptr<embedded_node> node,
              const registry::acquire& request);

  int wait(table_guard& guard, wait_limit timeout) override;
  int check() override;
  /// Begins the release.
  void close(table_guard& guard) override;
  [[nodiscard]] bool is_held() const override { return is_held_; }

  int wait_lost(table_guard& guard, wait_limit timeout);
  [[nodiscard]] paxtor_grant read_grant(std::uint32_t index);

  /// R24. These three come after `close`.
  [[nodiscard]] bool has_release_returned() const { return open_releases_ == 0; }
  void await_release(table_guard& guard);
  void post_release_to(std::shared_ptr<queue_handle> queue) { release_queue_ = std::move(queue); }

private:
  friend class thread_locks;

  void require_held() const;
  [[nodiscard]] bool has_lost_lease() const;
  /// The clock may know before the node's threads have run.
  void end_if_lost();

  /// It outlives the node, as this handle may.
  std::shared_ptr<thread_locks> locks_;
  const local_actor_id owner_;
  /// As the program has listed them. Only a shared lock needs them, to find its slots.
  std::vector<term> keys_;
  /// One for each key.
  std::vector<std::uint32_t> slots_;
  /// The kind that the cluster knows. Borrowed keys may make the whole lock another one.
  const registry::ownership owner_kind_;
  token token_{};
  /// The lock, or its wait, ends with the lease of this session. Not valid(): it does not.
  session_id session_{};
  std::list<std::uint64_t>::iterator mark_{};
  bool is_nested_ = false;
  /// False if it has borrowed all its keys.
  bool is_owner_ = false;
  bool is_held_ = false;
  bool is_given_up_ = false;
  /// How many reports to the cluster this lock's release waits for.
  std::size_t open_releases_ = 0;
  std::shared_ptr<queue_handle> release_queue_;
};

/// The locks of one node. The functions of `thread_port` take the table's mutex, and all others
/// require it.
///
/// A grant counts as held once the program has taken it. Before that, a loss simply ends
/// the request. After it, only `give_up` lets the node report the owner's end, and the watchdog and
/// the guardian count it (F2, F10).
class thread_locks final : public actors::thread_port {
public:
  struct parts {
    std::mutex& mutex;
    guardian::child_marks& marks;
    caf::actor agent;
    std::shared_ptr<const detail::lease_view> lease;
    std::shared_ptr<guardian::shared_page> page;
    /// The longest `await_strict_releases`.
    std::chrono::milliseconds exit_timeout;
  };

  explicit thread_locks(parts all);

  /// `site` is null for a lock without a caller. THROWS: failure.
  void request(const std::shared_ptr<lock_handle>& lock, actors::thread_request asked,
               const session::nested_locks::site* site);
  /// The program takes the grant.
  void hold(lock_handle& lock);
  /// Releases the lock, or withdraws its request. It may be repeated.
  void give_up(lock_handle& lock);
  /// As `paxtor_lose_locks`.
  void lose_all();
  /// Tells the agent of new orders, without the mutex. REQUIRES: the caller keeps the node alive.
  void ring(table_guard& guard);

  /// Waits until the cluster has stored the releases of strict locks: nothing else would free them.
  void await_strict_releases(table_guard& guard);
  /// The node ends. Returns the agent, whose handle would keep the actor system alive.
  [[nodiscard]] caf::actor detach() { return std::move(parts_.agent); }

  [[nodiscard]] const detail::lease_view& lease() const { return *parts_.lease; }

  void take_orders(std::vector<actors::thread_order>& orders) override;
  void on_news(actors::thread_news& news) override;

private:
  using woken_handles = std::vector<std::shared_ptr<lock_handle>>;

  [[nodiscard]] std::shared_ptr<lock_handle> find(local_actor_id owner) const;
  void order(actors::thread_order next);
  void on_granted(lock_handle& lock, session::granted grant, session_id session);
  void on_returned(local_actor_id owner, woken_handles& woken);
  void on_lease_lost();
  void end_owner(local_actor_id owner, lock_handle& released);
  /// Lets `released` wait for the report of this id, if it should. Returns the order's `held_as`.
  std::optional<registry::ownership> expect_report(local_actor_id id, const lock_handle& owner,
                                                   lock_handle& released);
  void forget_holder(const lock_handle& lock);
  void publish_marks();
  void kill_children_of_lost_locks();

  parts parts_;
  std::vector<actors::thread_order> orders_;
  bool must_ring_ = false;
  /// By owner, from the request until its end.
  std::unordered_map<std::uint64_t, std::shared_ptr<lock_handle>> locks_;
  /// The releases that wait, by the id of each of their reports.
  std::unordered_map<std::uint64_t, std::shared_ptr<lock_handle>> releases_;
  session::nested_locks nested_;
  bool awaits_releases_ = true;
  bool has_agent_ended_ = false;
  /// Of the locks that the program holds, the oldest first.
  std::list<std::uint64_t> strict_marks_;
  std::list<std::uint64_t> bounded_marks_;
  /// Of the bounded ones. The next session waits for them (F3).
  session_id session_of_holders_{};
  /// The least mark of the locks that were released after their loss. 0: there is none.
  std::uint64_t first_lost_mark_ = 0;
  std::size_t unstored_releases_ = 0;
  std::condition_variable stored_;
};

} // namespace paxtor::c
