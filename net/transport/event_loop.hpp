#pragma once

/// \file
/// libuv's event loop, and its handles as objects that C++ destroys. No other file includes libuv.

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

struct uv_async_s;
struct uv_loop_s;

namespace paxtor::net {

using task = std::function<void()>;

/// Takes tasks for a loop from any thread. It may outlive the loop: then it drops them.
class task_queue {
public:
  /// The loop runs tasks in the order in which they were posted.
  void post(task work);

private:
  friend class event_loop;

  std::mutex mutex_;
  std::vector<task> tasks_;
  uv_async_s* bell_ = nullptr; ///< null: the loop takes no more
};

/// Runs either on a thread of its own (`start`, `stop`) or on its owner's (`run`, `quit`). Only
/// that thread makes, uses and destroys the loop's timers and watchers. The loop outlives them.
class event_loop {
public:
  /// ERRORS: throws std::runtime_error if the process has no descriptors left.
  event_loop();
  /// REQUIRES: `stop` was called if `start` was.
  ~event_loop();
  event_loop(const event_loop&) = delete;
  event_loop& operator=(const event_loop&) = delete;

  /// `name`: the thread's, a literal of at most 15 characters.
  /// ERRORS: throws std::runtime_error if the process has no thread left.
  void start(const char* name);
  /// Runs the tasks that wait, then `last`, and joins the thread. Idempotent.
  /// REQUIRES: `last` destroys all timers and watchers. Another thread than the loop's calls this.
  void stop(task last);

  /// Returns when a callback has called `quit`.
  void run();
  void quit();

  void post(task work) { tasks_->post(std::move(work)); }
  [[nodiscard]] const std::shared_ptr<task_queue>& tasks() const { return tasks_; }

private:
  friend class timer;
  friend class watcher;

  void run_tasks();
  /// Frees what libuv holds.
  void close();

  std::unique_ptr<uv_loop_s> uv_;
  std::unique_ptr<uv_async_s> bell_;
  std::shared_ptr<task_queue> tasks_ = std::make_shared<task_queue>();
  std::thread thread_;
};

/// Calls back once for each `set`. The callback may destroy the timer.
class timer {
public:
  using clock = std::chrono::steady_clock;

  timer(event_loop& loop, task on_time);
  ~timer();
  timer(const timer&) = delete;
  timer& operator=(const timer&) = delete;

  /// Replaces the time that was set before. The callback never comes before `when`.
  void set(clock::time_point when);
  void cancel();

private:
  struct handle;
  handle* handle_; ///< libuv frees it, after this object
};

/// Calls back for as long as a descriptor is ready, has an error or has ended. The callback may
/// destroy the watcher. Makes the descriptor non-blocking.
/// REQUIRES: the descriptor stays open while the watcher lives, and has no other in this loop.
class watcher {
public:
  /// Waits for something to read at first.
  watcher(event_loop& loop, int fd, task on_ready);
  ~watcher();
  watcher(const watcher&) = delete;
  watcher& operator=(const watcher&) = delete;

  /// False: the kernel cannot wait for this descriptor, as for a file's. No callback comes.
  [[nodiscard]] bool valid() const { return handle_ != nullptr; }

  struct events {
    bool read = false;
    bool write = false;
    /// The peer has closed its side, whether or not bytes are left to read.
    bool hang_up = false;
    /// The connection is reset. libuv cannot wait for that alone, so urgent data counts too.
    bool reset = false;
  };
  void wait_for(events wanted);

private:
  struct handle;
  handle* handle_; ///< libuv frees it, after this object
};

} // namespace paxtor::net
