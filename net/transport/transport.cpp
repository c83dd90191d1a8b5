#include "net/transport/transport.hpp"

#include <mutex>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <pthread.h>
#include <uv.h>

#include "net/transport/quiet_thread.hpp"

namespace paxtor::net {

namespace {

thread_local bool brings_frames = false;

void check(int outcome, const char* what) {
  if (outcome < 0)
    throw std::runtime_error{std::string{what} + ": " + uv_strerror(outcome)};
}

} // namespace

/// What the thread has. Connections hold it too: they may ring after it has ended.
class transport::loop final : public connection::bell, public std::enable_shared_from_this<loop> {
public:
  loop() {
    check(uv_loop_init(&uv_), "no event loop can be made");
    check(uv_async_init(&uv_, &bell_,
                        [](uv_async_t* bell) { static_cast<loop*>(bell->data)->take_orders(); }),
          "no event loop can be made");
    bell_.data = this;
  }

  void run() {
    ::pthread_setname_np(::pthread_self(), "paxtor.links");
    brings_frames = true;
    uv_run(&uv_, UV_RUN_DEFAULT);
    uv_loop_close(&uv_);
  }

  void add(const connection_ptr& one, std::shared_ptr<receiver> who) { order(one, std::move(who)); }

  void ring(connection_ptr who) override { order(std::move(who), nullptr); }

  void stop() {
    std::lock_guard guard{mutex_};
    if (!std::exchange(stopping_, true))
      uv_async_send(&bell_);
  }

private:
  /// A connection, and libuv's handle for its socket.
  struct watcher {
    uv_poll_t handle{};
    loop* home = nullptr;
    connection_ptr who;
    std::shared_ptr<receiver> told;
    int events = 0;
  };
  using orders = std::vector<std::pair<connection_ptr, std::shared_ptr<receiver>>>;

  void order(connection_ptr who, std::shared_ptr<receiver> told) {
    std::lock_guard guard{mutex_};
    if (stopping_)
      return;
    orders_.emplace_back(std::move(who), std::move(told));
    if (orders_.size() == 1)
      uv_async_send(&bell_);
  }

  void take_orders() {
    orders all;
    auto last = false;
    {
      std::lock_guard guard{mutex_};
      all.swap(orders_);
      last = stopping_;
    }
    for (auto& [who, told] : all)
      if (told)
        seat_of(who, std::move(told));
      else if (const auto known = watchers_.find(who.get()); known != watchers_.end())
        serve(*known->second);
    if (!last)
      return;
    while (!watchers_.empty())
      close(*watchers_.begin()->second);
    uv_close(reinterpret_cast<uv_handle_t*>(&bell_), nullptr);
  }

  void seat_of(const connection_ptr& who, std::shared_ptr<receiver> told) {
    auto made = std::make_unique<watcher>();
    made->home = this;
    made->who = who;
    made->told = std::move(told);
    made->handle.data = made.get();
    {
      std::lock_guard guard{who->mutex_};
      who->bell_ = shared_from_this();
    }
    if (uv_poll_init(&uv_, &made->handle, who->socket_.fd()) < 0) {
      who->close();
      made->told->closed(who, "it cannot be waited for");
      return;
    }
    auto& one = *made;
    // libuv's handle lives until it says that it is closed.
    watchers_.emplace(who.get(), made.release());
    serve(one);
  }

  /// Does what can be done now, then waits for what cannot.
  void serve(watcher& one) {
    const auto outcome = one.who->read(*one.told);
    const auto writes = one.who->wants_to_write();
    if (outcome == connection::look::over || one.who->cut_)
      return close(one);
    if (outcome == connection::look::goes_on)
      ring(one.who);
    const auto events = (one.who->paused_ ? 0 : UV_READABLE) | (writes ? UV_WRITABLE : 0);
    if (events == std::exchange(one.events, events))
      return;
    if (events == 0)
      uv_poll_stop(&one.handle);
    else
      uv_poll_start(&one.handle, events, [](uv_poll_t* handle, int status, int) {
        auto& ready = *static_cast<watcher*>(handle->data);
        // Then libuv waits no more, though something may be left to read before the end.
        if (status < 0)
          ready.events = 0;
        ready.home->serve(ready);
      });
  }

  void close(watcher& one) {
    watchers_.erase(one.who.get());
    uv_close(reinterpret_cast<uv_handle_t*>(&one.handle),
             [](uv_handle_t* handle) { delete static_cast<watcher*>(handle->data); });
    one.who->close();
    one.told->closed(one.who, one.who->why_);
  }

  uv_loop_t uv_{};
  uv_async_t bell_{};
  std::map<const connection*, watcher*> watchers_;

  std::mutex mutex_;
  orders orders_;
  bool stopping_ = false;
};

transport::transport() : loop_(std::make_shared<loop>()) {
  thread_ = quiet_thread([all = loop_] { all->run(); });
}

transport::~transport() {
  stop();
}

void transport::adopt(const connection_ptr& one, std::shared_ptr<receiver> who) {
  loop_->add(one, std::move(who));
}

void transport::stop() {
  loop_->stop();
  if (thread_.joinable() && thread_.get_id() != std::this_thread::get_id())
    thread_.join();
}

bool transport::is_here() {
  return brings_frames;
}

} // namespace paxtor::net
