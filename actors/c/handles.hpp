#pragma once

/// \file
/// What threads and event loops wait for: the base of all handles, and all kinds but locks.

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <caf/actor.hpp>

#include <paxtor/cluster.hpp>

#include "actors/c/failure.hpp"

namespace paxtor::c {

class embedded_node;
class queue_handle;

/// Holds the one mutex of all handles. Every member function below requires that mutex.
using table_guard = std::unique_lock<std::mutex>;

/// Empty: for ever.
using wait_limit = std::optional<std::chrono::milliseconds>;

/// Shared, so that the end of many handles allocates nothing.
using handle_end = std::shared_ptr<const failure>;

[[nodiscard]] handle_end make_reason(int status, const std::string& text);

class handle : public std::enable_shared_from_this<handle> {
public:
  handle(paxtor_handle number, std::shared_ptr<embedded_node> node);
  handle(const handle&) = delete;
  handle& operator=(const handle&) = delete;
  virtual ~handle();

  /// These two return PAXTOR_OK or PAXTOR_PENDING, as `paxtor_wait` and `paxtor_check` do.
  /// THROWS: failure, once the handle has ended.
  virtual int wait(table_guard& guard, wait_limit timeout) = 0;
  virtual int check();

  /// The caller closes it.
  [[nodiscard]] int open_descriptor();
  /// Closes its own copy. The node's thread may keep a released handle for a moment.
  void close_descriptor();
  /// As `paxtor_notify`.
  void notify_once(std::shared_ptr<queue_handle> queue);
  void forget_queue(const std::shared_ptr<queue_handle>& queue);

  /// Tells all who wait. Only the first reason counts.
  void end(const handle_end& reason);

  /// Gives up what the handle has in its node. It may let go of the mutex meanwhile.
  /// REQUIRES: `end` was called, and the caller keeps the node alive.
  virtual void close(table_guard& /*guard*/) {}
  /// Drop the result without the mutex, because the node leaves with its last reference.
  [[nodiscard]] std::shared_ptr<embedded_node> take_node() { return std::move(node_); }

  [[nodiscard]] paxtor_handle number() const { return number_; }
  [[nodiscard]] bool belongs_to(const embedded_node& node) const { return node_.get() == &node; }
  [[nodiscard]] bool has_ended() const { return reason_ != nullptr; }
  /// True once the program has been told of a grant, also after its loss.
  [[nodiscard]] virtual bool is_held() const { return false; }

  /// Wakes the threads that wait for this handle. It needs no mutex, and they run sooner without.
  void wake_threads() { changed_.notify_all(); }

protected:
  /// Tells descriptors and queues. The caller wakes the threads.
  void set_news(bool has_news);
  [[nodiscard]] bool has_news() const { return has_news_; }
  /// Waits for news. False: there is none yet. THROWS: as `wait`.
  bool await_news(table_guard& guard, wait_limit timeout);

  template <class Condition>
  void wait_until(table_guard& guard, wait_limit timeout, Condition holds) {
    if (!timeout)
      changed_.wait(guard, holds);
    else if (timeout->count() > 0)
      changed_.wait_for(guard, *timeout, holds);
  }

  [[nodiscard]] embedded_node& node() const { return *node_; }

private:
  void announce();

  const paxtor_handle number_;
  std::condition_variable changed_;
  std::shared_ptr<embedded_node> node_;
  handle_end reason_;
  std::vector<std::shared_ptr<queue_handle>> queues_;
  /// An eventfd, once somebody has asked for a descriptor.
  int event_ = -1;
  bool has_news_ = false;
};

/// The numbers of handles that have news, so that one descriptor serves any number of them.
class queue_handle final : public handle {
public:
  explicit queue_handle(paxtor_handle number) : handle(number, nullptr) {}

  int wait(table_guard& guard, wait_limit timeout) override;

  void post(paxtor_handle news);
  /// Returns how many it has written.
  std::size_t read(std::span<paxtor_handle> into);

private:
  std::deque<paxtor_handle> posted_;
};

/// A node from `paxtor_start_join`. It has news from its first outcome on, and ends if it gives up.
class join_handle final : public handle {
public:
  explicit join_handle(paxtor_handle number) : handle(number, nullptr) {}

  int wait(table_guard& guard, wait_limit timeout) override;
  int check() override;

  /// `problem` is empty once the node has joined.
  void on_attempt_ended(std::string problem);

private:
  std::string problem_;
};

/// The lines of the log that the program has not read yet.
class log_handle final : public handle {
public:
  /// With more, a line goes to stderr.
  static constexpr std::size_t max_lines = 4096;

  explicit log_handle(paxtor_handle number) : handle(number, nullptr) {}

  int wait(table_guard& guard, wait_limit timeout) override;

  /// False: it is full.
  [[nodiscard]] bool add(std::uint32_t level, std::string_view text);
  /// Empty: no line waits.
  [[nodiscard]] std::optional<paxtor_log_line> read();

private:
  std::deque<std::pair<std::uint32_t, std::string>> lines_;
};

/// An actor that observes a key. REQUIRES: after `start`, `close` returns before its destructor.
class observer_handle final : public handle {
public:
  using handle::handle;

  void start(std::mutex& mutex, const key& observed);
  int wait(table_guard& guard, wait_limit timeout) override;
  void close(table_guard& guard) override;

  [[nodiscard]] paxtor_holder read_holder(std::uint32_t index) const;

private:
  caf::actor actor_;
  bool actor_runs_ = false;
  holder_report newest_;
  /// Stays the same while the program reads its holders one by one.
  holder_report taken_;
};

} // namespace paxtor::c
