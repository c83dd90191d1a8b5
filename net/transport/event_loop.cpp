#include "net/transport/event_loop.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <stdexcept>
#include <string>
#include <utility>

#include <pthread.h>
#include <sys/eventfd.h>
#include <uv.h>

#include "net/transport/channel.hpp"
#include "net/transport/descriptors.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::net {

namespace {

[[noreturn]] void throw_no_loop(int code) {
  throw std::runtime_error{std::string{"cannot create an event loop: "} + uv_strerror(code)};
}

/// libuv aborts if its first loop gets too few descriptors, or if it closes one of 0 to 2.
void check_descriptors() {
  fill_standard_descriptors();
  std::array<channel, 3> needed;
  for (auto& one : needed)
    if ((one = channel{::eventfd(0, EFD_CLOEXEC)}).fd() < 0)
      throw_no_loop(uv_translate_sys_error(errno));
}

/// libuv calls it back no more, and frees it at the end of the loop's turn.
template <class Handle>
void close_handle(Handle* handle) {
  uv_close(reinterpret_cast<uv_handle_t*>(&handle->uv),
           [](uv_handle_t* closed) { delete static_cast<Handle*>(closed->data); });
}

} // namespace

void task_queue::post(task work) {
  std::lock_guard guard{mutex_};
  if (bell_ == nullptr)
    return;
  tasks_.push_back(std::move(work));
  if (tasks_.size() == 1)
    uv_async_send(bell_);
}

event_loop::event_loop()
    : uv_(std::make_unique<uv_loop_t>()), bell_(std::make_unique<uv_async_t>()) {
  check_descriptors();
  if (const auto code = uv_loop_init(uv_.get()); code < 0)
    throw_no_loop(code);
  const auto rung = [](uv_async_t* bell) { static_cast<event_loop*>(bell->data)->run_tasks(); };
  if (const auto code = uv_async_init(uv_.get(), bell_.get(), rung); code < 0) {
    uv_loop_close(uv_.get());
    throw_no_loop(code);
  }
  bell_->data = this;
  tasks_->bell_ = bell_.get();
}

event_loop::~event_loop() {
  if (uv_)
    close();
}

void event_loop::start(const char* name) {
  thread_ = quiet_thread([this, name] {
    ::pthread_setname_np(::pthread_self(), name);
    run();
    close();
  });
}

void event_loop::stop(task last) {
  if (!thread_.joinable())
    return;
  {
    std::lock_guard guard{tasks_->mutex_};
    tasks_->tasks_.push_back(std::move(last));
    tasks_->tasks_.emplace_back([this] { quit(); });
    uv_async_send(std::exchange(tasks_->bell_, nullptr));
  }
  thread_.join();
}

void event_loop::run() {
  uv_run(uv_.get(), UV_RUN_DEFAULT);
}

void event_loop::quit() {
  uv_stop(uv_.get());
}

void event_loop::run_tasks() {
  std::vector<task> all;
  {
    std::lock_guard guard{tasks_->mutex_};
    all.swap(tasks_->tasks_);
  }
  for (const auto& work : all)
    work();
}

void event_loop::close() {
  std::vector<task> dropped;
  {
    std::lock_guard guard{tasks_->mutex_};
    tasks_->bell_ = nullptr;
    dropped.swap(tasks_->tasks_);
  }
  uv_close(reinterpret_cast<uv_handle_t*>(bell_.get()), nullptr);
  uv_run(uv_.get(), UV_RUN_NOWAIT);
  uv_loop_close(uv_.get());
  uv_.reset();
}

// -- timer ----------------------------------------------------------------------------------------

struct timer::handle {
  task on_time;
  clock::time_point when{};
  uv_timer_t uv{};

  void start() {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(when - clock::now()).count();
    const auto fired = [](uv_timer_t* which) {
      // libuv's clock is coarse.
      auto& self = *static_cast<handle*>(which->data);
      clock::now() < self.when ? self.start() : self.on_time();
    };
    // Never 0: libuv would run a timer that sets itself again and again, and nothing else.
    uv_timer_start(&uv, fired, static_cast<std::uint64_t>(std::max<std::int64_t>(left, 1)), 0);
  }
};

timer::timer(event_loop& loop, task on_time) : handle_(new handle{std::move(on_time)}) {
  uv_timer_init(loop.uv_.get(), &handle_->uv);
  handle_->uv.data = handle_;
}

timer::~timer() {
  close_handle(handle_);
}

void timer::set(clock::time_point when) {
  handle_->when = when;
  handle_->start();
}

void timer::cancel() {
  uv_timer_stop(&handle_->uv);
}

// -- watcher --------------------------------------------------------------------------------------

struct watcher::handle {
  task on_ready;
  int events = 0;
  uv_poll_t uv{};

  void start() {
    uv_poll_start(&uv, events, [](uv_poll_t* which, int status, int) {
      auto& self = *static_cast<handle*>(which->data);
      // libuv stops at an error, though something may be left to read before it.
      if (status < 0)
        self.start();
      self.on_ready();
    });
  }
};

watcher::watcher(event_loop& loop, int fd, task on_ready)
    : handle_(new handle{std::move(on_ready)}) {
  if (uv_poll_init(loop.uv_.get(), &handle_->uv, fd) < 0) {
    delete std::exchange(handle_, nullptr);
    return;
  }
  handle_->uv.data = handle_;
  wait_for({.read = true});
}

watcher::~watcher() {
  if (valid())
    close_handle(handle_);
}

void watcher::wait_for(events wanted) {
  const auto bits = (wanted.read ? UV_READABLE : 0) | (wanted.write ? UV_WRITABLE : 0)
                    | (wanted.hang_up ? UV_DISCONNECT : 0) | (wanted.reset ? UV_PRIORITIZED : 0);
  if (valid() && bits != std::exchange(handle_->events, bits))
    handle_->start();
}

} // namespace paxtor::net
