#pragma once

/// \file
/// Lets one worker run the actors that a batch of messages has woken.

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include <caf/actor_control_block.hpp>
#include <caf/fwd.hpp>

#include "net/caf/runtime/parking_unit.hpp"

namespace paxtor::net {

/// CAF gives each actor that another thread wakes to the next worker in turn. So a frame with four
/// requests wakes four workers, and a wake-up costs more than a usual handler.
///
/// Pass this as the context of `enqueue`, and call `release` after the last message. Messages reach
/// their mailboxes at once, and so keep their order. The actors share a worker only while those of
/// earlier batches have been quick. If one is slow all the same, a timer offers the rest to
/// several workers. Work stealing would not do: a worker steals only when it has nothing to do.
///
/// Only one thread at a time may use it.
class wake_batch final : public parking_unit {
public:
  /// More actors go to the next worker, so that a burst uses all cores.
  static constexpr std::size_t max_actors = 16;
  /// The mean time of an actor's run, below which actors share a worker.
  static constexpr std::chrono::microseconds quick_run{100};
  /// Actors that still wait for their shared worker after this time are offered to others.
  static constexpr std::chrono::milliseconds longest_wait{10};

  explicit wake_batch(caf::actor_system& sys);
  ~wake_batch() override { release(); }
  wake_batch(const wake_batch&) = delete;
  wake_batch& operator=(const wake_batch&) = delete;
  wake_batch(wake_batch&&) = delete;
  wake_batch& operator=(wake_batch&&) = delete;

  void release();

#if CAF_VERSION_MAJOR < 1
  void exec_later(caf::resumable* actor) override {
    add(actor);
  }
#else
  void schedule(caf::resumable* actor) override {
    add(actor);
  }
  void delay(caf::resumable* actor) override {
    add(actor);
  }
#endif

private:
  class pace;
  class shared_run;
  class watch;

  void add(caf::resumable* actor);
  void share(std::span<caf::resumable* const> actors);

  caf::actor_system* system_;
  std::optional<bool> may_share_;
  std::shared_ptr<pace> pace_;
  /// A `watch`, from the first shared run on.
  caf::strong_actor_ptr watch_;
  /// It holds a reference to each.
  std::vector<caf::resumable*> woken_;
};

} // namespace paxtor::net
