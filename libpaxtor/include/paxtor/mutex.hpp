#pragma once

/// \file
/// Cluster-wide locks for ordinary threads. This header needs only <paxtor/paxtor.h>, and neither
/// CAF nor JSON: link `paxtor::mutex`. The manual's page is "Locks without actors".

#if __cplusplus < 202002L
#error "<paxtor/mutex.hpp> needs C++20: compile with -std=c++20, or use <paxtor/paxtor.h>"
#endif

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <paxtor/paxtor.h>

namespace paxtor {

/// Every error of this header.
class lock_error : public std::runtime_error {
public:
  lock_error(int code, const char* text) : std::runtime_error(text), code_(code) {}

  /// A status of <paxtor/paxtor.h>, such as PAXTOR_DEADLOCK.
  [[nodiscard]] int code() const noexcept { return code_; }

private:
  int code_;
};

namespace detail {

inline void throw_unless_ok(int status) {
  if (status != PAXTOR_OK)
    throw lock_error{status, paxtor_last_error()};
}

inline const char* c_text(const std::string& text) {
  if (text.find('\0') != std::string::npos)
    throw lock_error{PAXTOR_INVALID, "a key, a note or an option has a zero byte: remove it"};
  return text.c_str();
}

inline std::vector<const char*> c_texts(const std::vector<std::string>& texts) {
  std::vector<const char*> result;
  result.reserve(texts.size() + 1);
  for (const auto& text : texts)
    result.push_back(c_text(text));
  result.push_back(nullptr);
  return result;
}

/// Floating point, so that no duration of the caller overflows.
using c_timeout = std::chrono::duration<double, std::milli>;

inline std::int64_t rounded_up(c_timeout timeout) {
  if (timeout >= std::chrono::years{100})
    return PAXTOR_FOREVER;
  return timeout.count() > 0 ? std::chrono::ceil<std::chrono::milliseconds>(timeout).count() : 0;
}

/// How many times this thread has locked any mutex, and not yet unlocked it.
inline thread_local std::uint64_t locks_of_this_thread = 0;

/// Releases a request, a lock or an observer.
struct scoped_handle {
  scoped_handle() = default;
  scoped_handle(const scoped_handle&) = delete;
  scoped_handle& operator=(const scoped_handle&) = delete;
  ~scoped_handle() {
    if (value != 0)
      paxtor_release(value);
  }

  paxtor_handle value = 0;
};

} // namespace detail

/// This process's node of the cluster. All threads share one.
class node {
public:
  /// Joins with options such as `{"ttl=5s"}`, and with variables such as PAXTOR_VOTERS.
  explicit node(const std::vector<std::string>& options = {}) {
    detail::throw_unless_ok(paxtor_join(detail::c_texts(options).data(), &handle_));
  }
  node(const node&) = delete;
  node& operator=(const node&) = delete;
  ~node() { leave(); }

  /// Waiting threads get PAXTOR_NOT_JOINED. Held locks stay valid until they are unlocked.
  void leave() const noexcept { paxtor_leave(handle_); }

  /// For the functions of <paxtor/paxtor.h>.
  [[nodiscard]] paxtor_handle native_handle() const noexcept { return handle_; }

private:
  paxtor_handle handle_ = 0;
};

/// <paxtor/paxtor.h> describes these options.
struct mutex_options {
  bool strict = false;
  std::string note{};
  std::uint32_t holders = 1;
  std::chrono::milliseconds lock_delay{0};
  std::vector<std::string> more_keys{};
  bool json_keys = false;
};

/// A lock of the whole cluster, with the interface of `std::shared_timed_mutex`. Threads may share
/// one object, or have one each for the same key. A lock belongs to the thread that took it. That
/// thread may lock the key again, through any mutex of this node, and unlocks as often.
///
/// If the node loses the cluster, the holder must unlock before the lease ends, or the process
/// exits with status 70. So long work checks `valid` or the stop token.
class mutex {
public:
  mutex(const node& member, std::string key, mutex_options options = {})
      : node_(member.native_handle()), key_(std::move(key)), options_(std::move(options)) {}
  mutex(const mutex&) = delete;
  mutex& operator=(const mutex&) = delete;
  /// A lock that is still held stays held, because its thread may still rely on it.
  ~mutex() = default;

  /// ERRORS: PAXTOR_DEADLOCK if the wait could never end, as when a reader asks to write.
  void lock() { detail::throw_unless_ok(acquire(options_.holders, PAXTOR_FOREVER)); }
  /// False: a stop was requested, and nothing is held.
  [[nodiscard]] bool lock(const std::stop_token& cancel) {
    const int status = acquire(options_.holders, PAXTOR_FOREVER, cancel);
    return status != PAXTOR_PENDING && is_acquired(status);
  }
  [[nodiscard]] bool try_lock() { return acquire_now(options_.holders); }
  [[nodiscard]] bool try_lock_for(detail::c_timeout timeout) {
    return acquire_for(options_.holders, timeout);
  }
  template <class Clock, class Duration>
  [[nodiscard]] bool try_lock_until(const std::chrono::time_point<Clock, Duration>& deadline) {
    return acquire_until<Clock>(options_.holders, deadline.time_since_epoch());
  }

  /// Does nothing in a child of `fork`. ERRORS: PAXTOR_INVALID unless this thread has locked it.
  void unlock() {
    if (is_forked())
      return;
    std::list<holding> mine;
    {
      const std::lock_guard guard{holdings_mutex_};
      mine.splice(mine.end(), holdings_, own_holding());
    }
    // No token may say "held" while the next holder runs. But a stop callback may need a mutex that
    // our caller has, as in `std::condition_variable_any`. So the watcher runs the callbacks.
    if (mine.front().watched != 0) {
      paxtor_release(mine.front().watched);
      while (!mine.front().stop.stop_requested())
        std::this_thread::yield();
    }
    paxtor_release(mine.front().lock);
    --detail::locks_of_this_thread;
  }

  /// The same for a reader.
  void lock_shared() { detail::throw_unless_ok(acquire(PAXTOR_SHARED, PAXTOR_FOREVER)); }
  [[nodiscard]] bool try_lock_shared() { return acquire_now(PAXTOR_SHARED); }
  [[nodiscard]] bool try_lock_shared_for(detail::c_timeout timeout) {
    return acquire_for(PAXTOR_SHARED, timeout);
  }
  template <class Clock, class Duration>
  [[nodiscard]] bool
  try_lock_shared_until(const std::chrono::time_point<Clock, Duration>& deadline) {
    return acquire_until<Clock>(PAXTOR_SHARED, deadline.time_since_epoch());
  }
  void unlock_shared() { unlock(); }

  /// True while this thread holds the lock and has not lost it.
  [[nodiscard]] bool valid() const {
    if (is_forked())
      return false;
    const std::lock_guard guard{holdings_mutex_};
    const auto mine = find_own_holding();
    return mine != holdings_.end() && paxtor_check(mine->lock) == PAXTOR_OK;
  }

  /// The fencing token of this thread's lock. ERRORS, here and below: PAXTOR_INVALID unless this
  /// thread has locked it; PAXTOR_FORKED.
  [[nodiscard]] std::uint64_t token() const {
    paxtor_grant grant{sizeof(paxtor_grant), 0, 0, 0};
    detail::throw_unless_ok(paxtor_read_grant(native_handle(), 0, &grant));
    return grant.token;
  }

  /// Its stop is requested when this thread's lock is lost or unlocked. Any thread may use the
  /// token. The first call for a lock starts a thread, which runs the stop callbacks.
  [[nodiscard]] std::stop_token get_stop_token() {
    refuse_if_forked();
    const std::lock_guard guard{holdings_mutex_};
    auto& mine = *own_holding();
    if (mine.watched == 0)
      start_watcher(mine);
    return mine.stop.get_token();
  }

  /// This thread's lock, for `paxtor_descriptor` and `paxtor_read_grant`. Do not release it.
  [[nodiscard]] paxtor_handle native_handle() const {
    refuse_if_forked();
    const std::lock_guard guard{holdings_mutex_};
    return own_holding()->lock;
  }

private:
  struct holding {
    /// As `paxtor_lock_options::caller`.
    std::uint64_t thread = 0;
    paxtor_handle lock = 0;
    std::stop_source stop{};
    /// The queue that the watcher waits for. The loss fills it, and `unlock` releases it.
    paxtor_handle watched = 0;
  };

  /// `std::lock` waits for one mutex, tries the others, and starts over if one is taken. A released
  /// key goes to the next in line, so two such threads would swap their keys for ever. If both wait
  /// for a few round trips instead, the cluster refuses just one of them.
  bool acquire_now(std::uint32_t holders) {
    constexpr int round_trips = 4;
    const auto begun = std::chrono::steady_clock::now();
    int status = acquire(holders, 0);
    if (status == PAXTOR_BUSY && detail::locks_of_this_thread > 0)
      status = acquire(
        holders, detail::rounded_up(round_trips * (std::chrono::steady_clock::now() - begun)));
    return status != PAXTOR_DEADLOCK && is_acquired(status);
  }

  /// The cluster measures a timeout with a clock of its own, and `Clock` may be slower or set back.
  template <class Clock>
  bool acquire_until(std::uint32_t holders, detail::c_timeout deadline) {
    const auto left = [&] { return deadline - detail::c_timeout{Clock::now().time_since_epoch()}; };
    do {
      const int status = acquire(holders, detail::rounded_up(left()));
      // Another thread of the cycle may give up before this one.
      if (status == PAXTOR_DEADLOCK)
        std::this_thread::sleep_for(std::min(left(), detail::c_timeout{50}));
      else if (is_acquired(status))
        return true;
    } while (left().count() > 0);
    return false;
  }

  bool acquire_for(std::uint32_t holders, detail::c_timeout timeout) {
    using clock = std::chrono::steady_clock;
    return acquire_until<clock>(holders, timeout + clock::now().time_since_epoch());
  }

  static bool is_acquired(int status) {
    if (status == PAXTOR_BUSY || status == PAXTOR_TIMED_OUT || status == PAXTOR_UNREACHABLE)
      return false;
    detail::throw_unless_ok(status);
    return true;
  }

  static void start_watcher(holding& mine) {
    detail::scoped_handle queue;
    detail::throw_unless_ok(paxtor_open_queue(&queue.value));
    detail::throw_unless_ok(paxtor_notify(mine.lock, queue.value));
    try {
      std::thread{[watched = queue.value, stop = mine.stop]() mutable {
        paxtor_wait(watched, PAXTOR_FOREVER);
        stop.request_stop();
      }}.detach();
    } catch (const std::system_error&) {
      throw lock_error{PAXTOR_CANNOT_OPEN, "cannot start a thread: raise the process limit"};
    }
    mine.watched = std::exchange(queue.value, 0);
  }

  /// A child must ask this before it takes `holdings_mutex_`, which a lost thread may have had.
  [[nodiscard]] bool is_forked() const { return paxtor_check(node_) == PAXTOR_FORKED; }

  void refuse_if_forked() const {
    if (is_forked())
      detail::throw_unless_ok(PAXTOR_FORKED);
  }

  [[nodiscard]] std::list<holding>::iterator find_own_holding() const {
    const auto thread = paxtor_thread_caller();
    auto next = holdings_.begin();
    while (next != holdings_.end() && next->thread != thread)
      ++next;
    return next;
  }

  [[nodiscard]] std::list<holding>::iterator own_holding() const {
    const auto mine = find_own_holding();
    if (mine == holdings_.end())
      throw lock_error{PAXTOR_INVALID, "this thread has not locked the mutex"};
    return mine;
  }

  /// Returns PAXTOR_PENDING if it was cancelled.
  int acquire(std::uint32_t holders, std::int64_t timeout_ms, const std::stop_token& cancel = {}) {
    if (holders == 0)
      throw lock_error{PAXTOR_INVALID, "holders is 0: use 1 to 4096"};
    const auto more_keys = detail::c_texts(options_.more_keys);
    paxtor_lock_options options{};
    options.size = sizeof options;
    options.flags = PAXTOR_REENTRANT | (options_.strict ? PAXTOR_STRICT : 0U)
                    | (options_.json_keys ? PAXTOR_JSON_KEYS : 0U);
    options.holders = holders;
    options.lock_delay_ms = options_.lock_delay.count();
    options.caller = paxtor_thread_caller();
    options.note = detail::c_text(options_.note);
    options.more_keys = more_keys.data();
    detail::scoped_handle request;
    int status = paxtor_request(node_, detail::c_text(key_), timeout_ms, &options, &request.value);
    if (status != PAXTOR_OK)
      return status;
    {
      const std::stop_callback withdraw{cancel, [&request] { paxtor_release(request.value); }};
      status = paxtor_wait(request.value, PAXTOR_FOREVER);
    }
    // The callback may have released the lock right after its grant.
    if (cancel.stop_requested())
      return PAXTOR_PENDING;
    if (status == PAXTOR_OK) {
      const std::lock_guard guard{holdings_mutex_};
      holdings_.push_front({options.caller, request.value});
      request.value = 0;
      ++detail::locks_of_this_thread;
    }
    return status;
  }

  paxtor_handle node_;
  std::string key_;
  mutex_options options_;
  mutable std::mutex holdings_mutex_;
  /// The newest first. A thread has one for each time that it has locked.
  mutable std::list<holding> holdings_;
};

/// Reports who holds a key: once now, and after each change. One thread uses it at a time.
class observer {
public:
  struct holder {
    std::string node;
    std::string note;
    std::uint64_t token = 0;
    std::uint32_t slot = 0;
  };

  struct report {
    /// False: the node cannot reach the cluster, and `holders` are the last that it knew.
    bool current = false;
    /// The oldest first.
    std::vector<holder> holders;
  };

  /// `flags` is 0 or PAXTOR_JSON_KEYS.
  observer(const node& member, const std::string& key, std::uint32_t flags = 0) {
    detail::throw_unless_ok(
      paxtor_observe(member.native_handle(), detail::c_text(key), flags, &handle_.value));
  }

  /// Waits for a report that it has not returned yet. Empty: none came within the timeout.
  /// ERRORS: PAXTOR_NOT_JOINED, also if the node leaves meanwhile.
  [[nodiscard]] std::optional<report> next(detail::c_timeout timeout = detail::c_timeout::max()) {
    const int status = paxtor_wait(handle_.value, detail::rounded_up(timeout));
    if (status == PAXTOR_PENDING)
      return std::nullopt;
    detail::throw_unless_ok(status);
    report result;
    paxtor_holder read{};
    read.size = sizeof read;
    for (std::uint32_t index = 0;; ++index) {
      detail::throw_unless_ok(paxtor_read_holder(handle_.value, index, &read));
      result.current = read.current != 0;
      if (index >= read.count)
        return result;
      result.holders.push_back({read.node, read.note, read.token, read.slot});
    }
  }

  /// For `paxtor_descriptor`. Do not release it.
  [[nodiscard]] paxtor_handle native_handle() const noexcept { return handle_.value; }

private:
  detail::scoped_handle handle_;
};

} // namespace paxtor
