#pragma once

/// \file
/// Locks and observers: each is an actor that ordinary threads wait for.

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include <caf/event_based_actor.hpp>
#include <caf/scoped_actor.hpp>

#include <paxtor/cluster.hpp>

#include "actors/c/embedded_node.hpp"
#include "actors/c/failure.hpp"

namespace paxtor::c {

/// Holds the one mutex of all handles. Every member function below requires that mutex.
using table_guard = std::unique_lock<std::mutex>;

/// Empty: for ever.
using wait_limit = std::optional<std::chrono::milliseconds>;

/// REQUIRES: once its actor has started, `close` has returned before the destructor runs.
class handle {
public:
  handle(std::mutex& mutex, std::shared_ptr<embedded_node> node);
  handle(const handle&) = delete;
  handle& operator=(const handle&) = delete;
  virtual ~handle();

  virtual void start() = 0;

  /// These two return PAXTOR_OK or PAXTOR_PENDING, as `paxtor_wait` and `paxtor_check` do.
  /// THROWS: failure, once the handle has ended.
  virtual int wait(table_guard& guard, wait_limit timeout) = 0;
  virtual int check();

  /// The caller closes it.
  [[nodiscard]] int open_descriptor();

  /// Tells all who wait, and asks the actor to quit. Only the first reason counts.
  void end(const failure& reason);

  /// Waits until the actor has ended, and frees its locks. Drop the result without the mutex,
  /// because the node leaves with its last reference. REQUIRES: `end` was called.
  [[nodiscard]] std::shared_ptr<embedded_node> close(table_guard& guard);

  [[nodiscard]] bool belongs_to(const embedded_node& node) const { return node_.get() == &node; }

  /// True once the program has been told of a grant, also after its loss.
  [[nodiscard]] virtual bool is_held() const { return false; }

protected:
  /// `begin` runs in the new actor, without the mutex. It returns the actor's handlers.
  void spawn(std::function<caf::message_handler(caf::event_based_actor*, const cluster&)> begin);

  /// The actor has ended, or `close` has found that it had.
  virtual void on_actor_ended(bool /*is_closed*/) {}

  void set_news(bool has_news);
  /// Waits for news. False: there is none yet. THROWS: as `wait`.
  bool take_news(table_guard& guard, wait_limit timeout);
  void wait_for_end(table_guard& guard, wait_limit timeout);

  [[nodiscard]] std::mutex& mutex() const { return mutex_; }
  [[nodiscard]] caf::actor_system& system() const { return node_->system(); }
  [[nodiscard]] bool has_ended() const { return reason_.has_value(); }

private:
  void on_exit();
  void announce();

  std::mutex& mutex_;
  std::condition_variable changed_;
  std::shared_ptr<embedded_node> node_;
  caf::actor actor_;
  bool actor_runs_ = false;
  bool has_news_ = false;
  std::optional<failure> reason_;
  /// An eventfd, once somebody has asked for a descriptor.
  int event_ = -1;
};

/// An event-based actor owns the lock. The node kills it when the lease is about to end, and that
/// tells the holder. But nobody can kill the holder's thread. So the owner adopts a blocking actor,
/// which stands for that thread and ends only in `close`. Until then the cluster does not hear of
/// the owner's end, and the watchdog stays armed (F2, F9).
class lock_handle final : public handle {
public:
  lock_handle(std::mutex& mutex, std::shared_ptr<embedded_node> node, std::vector<key> wanted,
              lock_options options);

  void start() override;
  int wait(table_guard& guard, wait_limit timeout) override;
  int check() override;
  [[nodiscard]] bool is_held() const override { return is_held_; }

  int wait_lost(table_guard& guard, wait_limit timeout);
  [[nodiscard]] paxtor_grant read_grant(std::uint32_t index) const;

  [[nodiscard]] const std::vector<key>& wanted() const { return wanted_; }

private:
  void on_actor_ended(bool is_closed) override;
  void require_held() const;
  void end_if_invalid();

  const std::vector<key> wanted_;
  const lock_options options_;
  std::optional<caf::scoped_actor> holder_;
  std::optional<grant> grant_;
  bool is_held_ = false;
};

class observer_handle final : public handle {
public:
  observer_handle(std::mutex& mutex, std::shared_ptr<embedded_node> node, key observed);

  void start() override;
  int wait(table_guard& guard, wait_limit timeout) override;

  [[nodiscard]] paxtor_holder read_holder(std::uint32_t index) const;

private:
  const key observed_;
  holder_report newest_;
  /// Stays the same while the program reads its holders one by one.
  holder_report taken_;
};

} // namespace paxtor::c
