#pragma once

/// \file
/// What an instance of a singleton shares with its host, and how the instance finds it.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include <caf/actor_addr.hpp>
#include <caf/actor_control_block.hpp>
#include <caf/fwd.hpp>
#include <caf/node_id.hpp>

#include <paxtor/message_type.hpp>
#include <paxtor/options.hpp>
#include <paxtor/reports.hpp>
#include <paxtor/trace.hpp>

#include "actors/common/lease_view.hpp"
#include "actors/common/time_of_day.hpp"
#include "actors/common/type_meter.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/durable/cell.hpp"
#include "libpaxtor/session/durable/recent_refusals.hpp"
#include "libpaxtor/session/singleton/call_terms.hpp"

namespace paxtor::actors {

/// A node's recent_refusals, for instances on any thread.
class shared_refusals {
public:
  void remember(const term& name, const session::after_refusal& next) {
    const std::lock_guard guard{mutex_};
    refusals_.remember(name, next);
  }
  [[nodiscard]] session::after_refusal find(const term& name) const {
    const std::lock_guard guard{mutex_};
    return refusals_.find(name);
  }

private:
  mutable std::mutex mutex_;
  session::recent_refusals refusals_;
};

/// How durable instances send requests that they do not wait for, as in once_relay::post. Any
/// thread may call these, and none keeps the node alive.
struct message_post {
  using reply_handler = std::function<void(caf::message)>;

  /// To the singleton with this name and spec. Returns its handle; null: the node has left.
  std::function<caf::strong_actor_ptr(const term& name, const registry::singleton_spec& spec,
                                      caf::message request, reply_handler done)>
    to_name;
  /// The same, but it starts no singleton. Unless a handle of this node is connected to an
  /// instance, it returns false, and `done` is not called.
  std::function<bool(const term& name, const registry::singleton_spec& spec, caf::message request,
                     reply_handler done)>
    to_instance;
  /// `done` is not called if the node has left.
  std::function<void(const caf::actor_addr& receiver, caf::message request, reply_handler done)>
    to_actor;
};

/// Bounds the log entries that a node's instances spend on reports of outcomes. Thread-safe.
class report_budget {
public:
  static constexpr std::uint64_t max_reports_per_second = 10;

  /// None: this report must be left out. Otherwise, how many were left out before it.
  [[nodiscard]] std::optional<std::uint64_t> take(std::uint64_t now_ms) {
    const std::lock_guard guard{mutex_};
    if (const auto second = now_ms / 1000; std::exchange(second_, second) != second)
      taken_ = 0;
    if (++taken_ <= max_reports_per_second)
      return std::exchange(left_out_, 0);
    ++left_out_;
    return std::nullopt;
  }

private:
  std::mutex mutex_;
  std::uint64_t second_ = 0;
  std::uint64_t taken_ = 0;
  std::uint64_t left_out_ = 0;
};

using span_handler = std::function<void(const trace_span&)>;

/// What the constructor of a durable instance gets from its host.
struct durable_start {
  std::string node;
  caf::actor_addr agent;
  std::shared_ptr<const time_of_day> clock;
  std::shared_ptr<shared_refusals> refusals = std::make_shared<shared_refusals>();
  /// How long an instance that is asked to end waits for the replies to its own requests.
  std::chrono::milliseconds reply_patience{};
  /// Whatever durable_options::verify_saves says.
  bool verifies_saves = false;
  std::shared_ptr<const message_post> post{};
  std::shared_ptr<report_budget> reports = std::make_shared<report_budget>();
  std::shared_ptr<const type_meters> meters{};
  /// Null: the program wants no spans.
  std::shared_ptr<const span_handler> on_span{};
  std::string type{};
  registry::cell state{};
};

/// That constructor throws this. The text becomes the error of the start.
class unreadable_state : public std::runtime_error {
public:
  using std::runtime_error::runtime_error;
};

} // namespace paxtor::actors

namespace paxtor::detail {

/// The state behind a singleton_context. Thread-safe. It keeps no actor alive.
class instance_state {
public:
  /// `lease`: null if the host belongs to no node.
  instance_state(std::string key, std::uint64_t token, std::shared_ptr<const lease_view> lease,
                 caf::actor_addr host)
      : key_(std::move(key)), token_(token), lease_(std::move(lease)), host_(std::move(host)) {}

  [[nodiscard]] const std::string& key() const { return key_; }
  [[nodiscard]] std::uint64_t token() const { return token_; }
  [[nodiscard]] bool valid() const { return !is_over() && lease_->valid(); }
  [[nodiscard]] std::chrono::nanoseconds time_left() const;
  [[nodiscard]] stop_reason reason() const { return reason_; }
  void retire();

  // -- for a durable instance ---------------------------------------------------------------------
  /// These two are called by the thread that makes the instance.
  void set_durable_start(std::unique_ptr<actors::durable_start> start) {
    durable_start_ = std::move(start);
  }
  [[nodiscard]] std::unique_ptr<actors::durable_start> take_durable_start() {
    return std::move(durable_start_);
  }
  /// As registry::start_singleton::is_woken. It is set before the instance is made.
  void set_woken(bool is_woken) { is_woken_ = is_woken; }
  [[nodiscard]] bool is_woken() const { return is_woken_; }
  /// As lease_view::cluster_ms.
  [[nodiscard]] std::uint64_t cluster_ms() const { return lease_ ? lease_->cluster_ms() : 0; }
  /// 0: it has no alarm. The host does not passivate an instance whose alarm is near.
  void set_alarm_ms(std::uint64_t due_ms) { alarm_ms_.store(due_ms, std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t alarm_ms() const { return alarm_ms_; }
  /// The host does not passivate an instance that waits for the reply to a request of its own.
  void set_awaits_replies(bool awaits) { awaits_replies_.store(awaits, std::memory_order_relaxed); }
  [[nodiscard]] bool awaits_replies() const { return awaits_replies_; }
  /// R22: a job is about to begin. False: it must not, because the host has accepted a move.
  [[nodiscard]] bool begin_job() { return change_jobs(job_state::none, job_state::running); }
  /// No job runs or waits for a thread, and the instance keeps no result of one.
  void end_jobs() { (void)change_jobs(job_state::running, job_state::none); }
  [[nodiscard]] bool runs_jobs() const { return jobs_ == job_state::running; }
  /// For the host: no job begins until `allow_jobs`. False: one runs.
  [[nodiscard]] bool bar_jobs() { return change_jobs(job_state::none, job_state::barred); }
  void allow_jobs() { (void)change_jobs(job_state::barred, job_state::none); }
  /// Messages that have reached its handlers. Only the instance counts them.
  void count_handled() { handled_.add(); }
  [[nodiscard]] std::uint64_t handled() const { return handled_.value(); }
  /// A handler or a job has failed. `why` shows the latest one.
  void note_failed_handler(std::string text, wall_time at);
  [[nodiscard]] std::optional<handler_failures> failed_handlers() const;
  /// One-way messages that it has refused because it was ending.
  void count_refused() { refused_.add(); }
  [[nodiscard]] std::uint64_t refused() const { return refused_.value(); }

  // -- for the records of slow requests, by the clock of net::deadline_now ------------------------
  /// When its host began to load or make it. The host sets it before the instance runs.
  void set_start_began(time_point began) { start_began_ = began; }
  [[nodiscard]] time_point start_began() const { return start_began_; }
  /// Its mailbox_limit notes the current request here. Only for its own thread.
  [[nodiscard]] session::admitted_request& current_request() { return current_request_; }

  // -- for an instance with children (F9) ---------------------------------------------------------
  /// The instance's actor id, from its first adoption on. A constructor that throws leaves no other
  /// trace of it.
  void set_group(caf::actor_id root) { group_ = root; }
  [[nodiscard]] caf::actor_id group() const { return group_; }
  /// Messages that its children had not handled when they ended with it.
  void count_lost_by_child(std::uint64_t messages) { lost_by_children_ += messages; }
  [[nodiscard]] std::uint64_t lost_by_children() const { return lost_by_children_; }

  // -- for handles (R20) --------------------------------------------------------------------------
  /// The requests of the instance and its children that wait in a handle.
  void count_held_requests(int more) { held_requests_ += more; }
  [[nodiscard]] bool has_held_requests() const { return held_requests_ > 0; }

  // -- for subscribers (R26) ----------------------------------------------------------------------
  using reader_id = std::pair<caf::node_id, caf::actor_id>;
  /// The host calls these two. All three take the time from `boot_now`.
  void set_initialized_at(time_point now) { initialized_at_ = now; }
  void add_returning_reader(time_point now, reader_id reader);
  [[nodiscard]] bool keeps_events(time_point now) const;
  [[nodiscard]] bool is_returning_reader(const reader_id& reader) const;

  // -- for the host -------------------------------------------------------------------------------
  /// From now on `retire` tells the host. Returns true if it was called before.
  [[nodiscard]] bool adopt(caf::actor_id id);
  void set_reason(stop_reason reason) { reason_ = reason; }
  /// As in actor_type_options. It is set before any hand-over.
  void set_quits_when_ready() { quits_when_ready_ = true; }
  [[nodiscard]] bool quits_when_ready() const { return quits_when_ready_; }
  /// Shortens durable_start::reply_patience, when the node leaves sooner.
  void set_exit_patience(std::chrono::milliseconds time) { exit_patience_ = time; }
  [[nodiscard]] std::chrono::milliseconds exit_patience() const { return exit_patience_; }
  /// It had work of its own when it got to its exit message.
  void set_had_work(bool had_work) { had_work_ = had_work; }
  [[nodiscard]] bool had_work() const { return had_work_; }
  void set_ended() { ended_ = true; }

private:
  enum class job_state : std::uint8_t { none, running, barred };

  [[nodiscard]] bool is_over() const;
  /// True if the state is `next` afterwards.
  [[nodiscard]] bool change_jobs(job_state from, job_state next) {
    auto seen = jobs_.load();
    return (seen == from && jobs_.compare_exchange_strong(seen, next)) || seen == next;
  }

  const std::string key_;
  const std::uint64_t token_;
  const std::shared_ptr<const lease_view> lease_;
  const caf::actor_addr host_;
  std::unique_ptr<actors::durable_start> durable_start_;
  std::atomic<std::uint64_t> alarm_ms_ = 0;
  time_point start_began_{};
  session::admitted_request current_request_;
  net::counter handled_;
  net::counter refused_;
  /// Guards the next two. They are null until the first, as a host may have a million instances.
  mutable std::mutex mutex_;
  std::unique_ptr<handler_failures> failures_;
  std::unique_ptr<std::set<reader_id>> returning_readers_;
  std::atomic<time_point> initialized_at_ = time_point::max();
  std::atomic<caf::actor_id> adopted_as_ = 0;
  std::atomic<caf::actor_id> group_ = 0;
  std::atomic<std::uint64_t> lost_by_children_ = 0;
  std::atomic<std::chrono::milliseconds> exit_patience_ = std::chrono::milliseconds::max();
  std::atomic<int> held_requests_ = 0;
  std::atomic<bool> quits_when_ready_ = false;
  std::atomic<stop_reason> reason_ = stop_reason::none;
  std::atomic<bool> awaits_replies_ = false;
  std::atomic<job_state> jobs_ = job_state::none;
  std::atomic<bool> retires_ = false;
  std::atomic<bool> had_work_ = false;
  std::atomic<bool> ended_ = false;
  bool is_woken_ = false;
};

} // namespace paxtor::detail

namespace paxtor::actors {

/// Instance -> its host: (retire_instance_atom, actor id).
using retire_instance_atom = detail::atom<"pxRetire">;

struct running_instance {
  caf::actor_system* system = nullptr;
  std::shared_ptr<detail::instance_state> state;
};

/// Lives while this thread makes an instance. The instance's constructor finds `state` meanwhile.
class instance_in_making {
public:
  instance_in_making(caf::actor_system& system, std::shared_ptr<detail::instance_state> state);
  /// Without `made`, the instance counts as ended.
  ~instance_in_making();
  instance_in_making(const instance_in_making&) = delete;
  instance_in_making& operator=(const instance_in_making&) = delete;
  instance_in_making(instance_in_making&&) = delete;
  instance_in_making& operator=(instance_in_making&&) = delete;

  /// `actor` finds the state until its `on_exit` has returned.
  void made(const caf::strong_actor_ptr& actor);

private:
  friend std::shared_ptr<detail::instance_state> find_instance(caf::actor_control_block* actor);
  friend std::shared_ptr<detail::instance_state>
  find_crashed_instance(const caf::actor_system& system, std::thread::id thread,
                        caf::actor_id actor);

  friend running_instance instance_of_this_thread();

  caf::actor_system* system_;
  /// The instance's id is larger.
  caf::actor_id id_before_;
  std::shared_ptr<detail::instance_state> state_;
};

/// Lives while this thread runs a job of an instance. A crash meanwhile counts against it (R9).
class working_for {
public:
  explicit working_for(std::shared_ptr<detail::instance_state> state);
  ~working_for();
  working_for(const working_for&) = delete;
  working_for& operator=(const working_for&) = delete;
};

/// Null if `actor` is no instance of a singleton. Any thread.
[[nodiscard]] std::shared_ptr<detail::instance_state>
find_instance(caf::actor_control_block* actor);

/// The running instance that is this actor, or has adopted it. Null if there is none. Any thread.
[[nodiscard]] std::shared_ptr<detail::instance_state>
instance_around(const caf::actor_system& system, caf::actor_id actor);

/// The instance that this thread constructs, or that its running actor is part of. Both members are
/// null if there is none.
[[nodiscard]] running_instance instance_of_this_thread();

/// The instance that `thread` constructs or works for, or else the one that this actor is part of.
/// Null if there is none. It allocates nothing.
[[nodiscard]] std::shared_ptr<detail::instance_state>
find_crashed_instance(const caf::actor_system& system, std::thread::id thread, caf::actor_id actor);

} // namespace paxtor::actors
