#include "net/caf/runtime/wake_batch.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <mutex>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/actor_clock.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/intrusive_ptr.hpp>
#include <caf/make_actor.hpp>
#include <caf/make_counted.hpp>
#include <caf/ref_counted.hpp>
#include <caf/resumable.hpp>

#include "net/caf/runtime/passive_actor.hpp"
#include "net/caf/runtime/types.hpp"

#if CAF_VERSION_MAJOR >= 1
#include <caf/disposable.hpp>
#endif

namespace paxtor::net {

namespace {

using run_clock = std::chrono::steady_clock;

/// A longer run counts as no longer, because the kernel may have interrupted it.
constexpr run_clock::duration slow_run = std::chrono::milliseconds{2};

/// Both take over a reference. The second wakes no worker.
void give_to_next_worker(caf::actor_system& sys, caf::resumable* job) {
#if CAF_VERSION_MAJOR < 1
  caf::scoped_execution_unit{&sys}.exec_later(job);
#else
  sys.scheduler().schedule(job);
#endif
}

void give_to(executor& worker, caf::resumable* job) {
#if CAF_VERSION_MAJOR < 1
  worker.exec_later(job);
#else
  worker.delay(job);
#endif
}

} // namespace

/// The mean time of the latest runs. Workers may overwrite each other's samples.
class wake_batch::pace {
public:
  void add(run_clock::duration time) {
    constexpr int runs_in_mean = 32;
    const auto mean = mean_.load(std::memory_order_relaxed);
    mean_.store(mean + (std::min(time, slow_run) - mean) / runs_in_mean, std::memory_order_relaxed);
  }
  [[nodiscard]] bool is_quick() const { return mean_.load(std::memory_order_relaxed) < quick_run; }

private:
  /// Actors count as slow until they have shown otherwise.
  std::atomic<run_clock::duration> mean_{2 * quick_run};
};

/// A job that runs its actors one after the other. Several workers may have it at once.
class wake_batch::shared_run final : public caf::resumable, public caf::ref_counted {
public:
  shared_run(caf::actor_system& sys, std::shared_ptr<pace> times,
             std::span<caf::resumable* const> actors)
      : system_(&sys), pace_(std::move(times)), count_(actors.size()) {
    std::ranges::copy(actors, actors_.begin());
  }
  /// Some are left only if the scheduler has stopped.
  ~shared_run() override {
    while (auto* actor = take())
      intrusive_ptr_release(actor);
  }
  shared_run(const shared_run&) = delete;
  shared_run& operator=(const shared_run&) = delete;
  shared_run(shared_run&&) = delete;
  shared_run& operator=(shared_run&&) = delete;

  /// Runs one actor.
  resume_result resume(executor* worker, std::size_t max_messages) override {
    auto* actor = take();
    if (actor == nullptr)
      return done;
    // The rest comes next on this worker, after those that this actor wakes. An idle worker can
    // steal it from there.
    if (next_ < count_) {
      ref();
      give_to(*worker, this);
    }
    const auto began = run_clock::now();
    if (actor->resume(worker, max_messages) == resume_later)
      give_to_next_worker(*system_, actor);
    else
      intrusive_ptr_release(actor);
    pace_->add(run_clock::now() - began);
    return done;
  }

  /// Gives this job to as many workers as CAF would have given its actors to. Those that are free
  /// take the rest. An actor itself might go to the worker that is held up. Any thread.
  void hand_out() {
    for (std::size_t turn = 0; turn < count_ && next_ < count_; ++turn) {
      ref();
      give_to_next_worker(*system_, this);
    }
  }

#if CAF_VERSION_MAJOR < 1
  void intrusive_ptr_add_ref_impl() override {
    ref();
  }
  void intrusive_ptr_release_impl() override {
    deref();
  }
#else
  void ref_resumable() const noexcept override {
    ref();
  }
  void deref_resumable() const noexcept override {
    deref();
  }
#endif

  /// For `intrusive_ptr`, which would else find those of both base classes.
  friend void intrusive_ptr_add_ref(shared_run* run) {
    run->ref();
  }
  friend void intrusive_ptr_release(shared_run* run) {
    run->deref();
  }

private:
  /// Null: none is left.
  caf::resumable* take() {
    const auto place = next_++;
    return place < count_ ? actors_.at(place) : nullptr;
  }

  caf::actor_system* system_;
  std::shared_ptr<pace> pace_;
  std::array<caf::resumable*, max_actors> actors_{};
  std::size_t count_;
  std::atomic<std::size_t> next_ = 0;
};

/// Hands out what is left of the shared runs, on the thread of CAF's clock. One timer serves all
/// runs that begin while it is set.
class wake_batch::watch final : public passive_actor {
public:
  using passive_actor::passive_actor;

  void add(caf::intrusive_ptr<shared_run> run) {
    {
      const std::lock_guard guard{mutex_};
      runs_.push_back(std::move(run));
      if (runs_.size() > 1)
        return;
    }
    // Without the lock: with CAF 0.17, this may wait for the clock's thread.
    auto& clock = home_system().clock();
    clock.schedule_message(clock.now() + longest_wait, caf::strong_actor_ptr{ctrl()},
                           make_element(nullptr, caf::make_message_id(), caf::message{}));
  }

  void take(caf::mailbox_element_ptr /*what*/, executor* /*context*/) override {
    std::unique_lock guard{mutex_};
    const auto runs = std::exchange(runs_, {});
    guard.unlock();
    for (const auto& run : runs)
      run->hand_out();
  }

  [[nodiscard]] const char* name() const override { return "paxtor.wake_batch"; }

private:
  std::mutex mutex_;
  std::vector<caf::intrusive_ptr<shared_run>> runs_;
};

wake_batch::wake_batch(caf::actor_system& sys)
    : parking_unit(&sys), system_(&sys), pace_(std::make_shared<pace>()) {}

void wake_batch::add(caf::resumable* actor) {
  woken_.push_back(actor);
  if (woken_.size() == max_actors)
    release();
}

void wake_batch::release() {
  // The profiler of CAF 0.17 would charge a shared run to no actor. This is not asked in the
  // constructor, because a broker is made with the program's options hidden.
  if (!may_share_ && woken_.size() > 1)
    may_share_ = !get_or(system_->config(), "scheduler.enable-profiling", false);
  // Among slow actors, one is still timed, so that they can show that they are quick again.
  const auto shared = woken_.size() < 2 || may_share_ != true ? 0
                      : pace_->is_quick()                     ? woken_.size()
                                                              : 1;
  const std::span all{woken_};
  if (shared > 0)
    share(all.first(shared));
  for (auto* actor : all.subspan(shared))
    give_to_next_worker(*system_, actor);
  woken_.clear();
}

void wake_batch::share(std::span<caf::resumable* const> actors) {
  if (!watch_) {
    caf::actor_config cfg;
    watch_ = caf::make_actor<watch, caf::strong_actor_ptr>(system_->next_actor_id(),
                                                           system_->node(), system_, cfg);
  }
  const auto run = caf::make_counted<shared_run>(*system_, pace_, actors);
  run->ref();
  give_to_next_worker(*system_, run.get());
  if (actors.size() > 1)
    caf::actor_cast<watch*>(watch_)->add(run);
}

} // namespace paxtor::net
