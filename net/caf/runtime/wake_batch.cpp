#include "net/caf/runtime/wake_batch.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <span>
#include <string>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/defaults.hpp>
#include <caf/ref_counted.hpp>
#include <caf/resumable.hpp>

#include "net/caf/runtime/version.hpp"

namespace paxtor::net {

namespace {

using run_clock = std::chrono::steady_clock;

/// A run that takes so long holds up the others no further. A longer one counts as no longer,
/// because the kernel may have interrupted it.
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

/// False if the program lets idle workers look for work less often than CAF does by default.
bool idle_workers_look_often(const caf::actor_system_config& config) {
  namespace usual = caf::defaults::work_stealing;
  const std::string group = caf_version < 10000 ? "work-stealing." : "caf.work-stealing.";
  return get_or(config, group + "relaxed-sleep-duration", usual::relaxed_sleep_duration)
           <= usual::relaxed_sleep_duration
         && get_or(config, group + "relaxed-steal-interval", usual::relaxed_steal_interval)
              <= usual::relaxed_steal_interval;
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

  resume_result resume(executor* worker, std::size_t max_messages) override {
    if (next_ >= count_)
      return done;
    auto now = run_clock::now();
    auto began = run_clock::time_point{};
    if (began_.compare_exchange_strong(began, now))
      began = now;
    // There another worker can steal it, in case a handler blocks this one.
    if (next_ + 1 < count_ && now - began < slow_run) {
      ref();
      give_to(*worker, this);
    }
    while (auto* actor = take()) {
      if (now - began >= slow_run) {
        give_to_next_worker(*system_, actor);
        continue;
      }
      if (actor->resume(worker, max_messages) == resume_later)
        give_to_next_worker(*system_, actor);
      else
        intrusive_ptr_release(actor);
      const auto before = std::exchange(now, run_clock::now());
      pace_->add(now - before);
    }
    return done;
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
  std::atomic<run_clock::time_point> began_{};
};

wake_batch::wake_batch(caf::actor_system& sys)
    : parking_unit(&sys), system_(&sys), pace_(std::make_shared<pace>()) {}

void wake_batch::add(caf::resumable* actor) {
  woken_.push_back(actor);
  if (woken_.size() == max_actors)
    release();
}

void wake_batch::release() {
  // Not in the constructor, because a broker is made with the program's options hidden.
  if (!may_share_ && woken_.size() > 1)
    may_share_ = idle_workers_look_often(system_->config());
  // Among slow actors, one is still timed, so that they can show that they are quick again.
  const auto shared = woken_.size() < 2 || may_share_ != true ? 0
                      : pace_->is_quick()                     ? woken_.size()
                                                              : 1;
  const std::span all{woken_};
  if (shared > 0) // NOLINTNEXTLINE(*-owning-memory): the scheduler takes its one reference.
    give_to_next_worker(*system_, new shared_run{*system_, pace_, all.first(shared)});
  for (auto* actor : all.subspan(shared))
    give_to_next_worker(*system_, actor);
  woken_.clear();
}

} // namespace paxtor::net
