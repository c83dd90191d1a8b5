// Actors that one batch has woken share a worker, unless one of them is slow.

#include "net/caf/runtime/wake_batch.hpp"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <future>
#include <mutex>
#include <optional>
#include <set>
#include <thread>
#include <vector>

#include <caf/io/middleman.hpp>

#include "net/caf/remoting/modules.hpp"
#include "net/caf/runtime/types.hpp"
#include "test/actors/nodes.hpp"

namespace wake_batch_test {

using namespace test;
using paxtor::net::wake_batch;

namespace {

enum class workers : std::uint8_t { idle, never_steal, profiled };

struct four_workers : caf::actor_system_config {
  explicit four_workers(workers kind) {
    paxtor::load(*this);
    paxtor::net::set_workers(*this, 4);
    if (kind == workers::idle)
      return;
    // Nor does a busy worker steal.
    const auto group = paxtor::net::option_prefix + "work-stealing.";
    set(group + "aggressive-poll-attempts", std::size_t{0});
    set(group + "moderate-poll-attempts", std::size_t{0});
    set(group + "relaxed-sleep-duration", caf::timespan{1h});
  }
};

/// An actor that gets `true` blocks its worker until `blocked` has reached `blocks_until`.
struct woken_actors {
  explicit woken_actors(workers kind = workers::idle) : config(kind) {
    // The I/O thread reads the options while its brokers start.
    std::promise<void> brokers_run;
    system.middleman().run_later([&brokers_run] { brokers_run.set_value(); });
    brokers_run.get_future().wait();
    // Only now, so that CAF starts no profiler.
    if (kind == workers::profiled)
      caf::put(config.content, "scheduler.enable-profiling", true);
    // A broker makes its batch while the program's options are hidden.
    auto options = std::exchange(config.content, {});
    batch.emplace(system);
    config.content = std::move(options);
    while (actors.size() < 2 * wake_batch::max_actors + 1)
      actors.push_back(
        system.spawn([this] { return caf::behavior{[this](bool blocks) { run(blocks); }}; }));
  }

  void run(bool blocks) {
    blocked += blocks ? 1 : 0;
    if (blocks)
      (void)eventually([this] { return blocked >= blocks_until; });
    const std::lock_guard guard{mutex};
    threads.insert(std::this_thread::get_id());
    ++runs;
  }

  /// Wakes `count` actors as a batch, and then `by_timers` others, each of which takes a turn of
  /// CAF's round robin. Returns on how many threads they have run.
  std::size_t wake(std::size_t count, bool blocks = false, std::size_t by_timers = 0) {
    runs = 0;
    for (std::size_t i = 0; i < count; ++i)
      actors[i]->enqueue(paxtor::net::make_anonymous_element(blocks), &*batch);
    batch->release();
    for (std::size_t i = count; i < count + by_timers; ++i)
      system.clock().schedule_message(system.clock().now(),
                                      caf::actor_cast<caf::strong_actor_ptr>(actors[i]),
                                      paxtor::net::make_anonymous_element(false));
    REQUIRE(eventually([&] { return runs == count + by_timers; }));
    const std::lock_guard guard{mutex};
    return std::exchange(threads, {}).size();
  }

  void await_shared_worker() {
    int in_a_row = 0;
    REQUIRE(eventually([&] { return (in_a_row = wake(4) == 1 ? in_a_row + 1 : 0) == 3; }));
  }

  std::mutex mutex;
  std::set<std::thread::id> threads;
  std::atomic<std::size_t> runs = 0;
  std::atomic<int> blocked = 0;
  int blocks_until = 4;
  four_workers config;
  caf::actor_system system{config};
  std::vector<caf::actor> actors;
  std::optional<wake_batch> batch;
};

} // namespace

TEST_CASE_FIXTURE(woken_actors, "wake_batch: quick actors share a worker, and all of a burst run") {
  await_shared_worker();
  for (std::size_t count = 1; count <= actors.size(); ++count)
    CHECK(wake(count) >= 1);
}

TEST_CASE_FIXTURE(woken_actors, "wake_batch: handlers that block still run in parallel") {
  SUBCASE("from the start") {}
  SUBCASE("after quick ones") {
    await_shared_worker();
  }
  CHECK(wake(4, true) == 4);
  await_shared_worker();
}

TEST_CASE("wake_batch: if no worker steals, actors still do not wait for a handler that blocks") {
  woken_actors busy{workers::never_steal};
  // Whichever worker's turn it is when the rest is handed out.
  for (std::size_t turns = 0; turns < 8; ++turns) {
    CAPTURE(turns);
    busy.await_shared_worker();
    busy.blocked = 0;
    CHECK(busy.wake(4, true, turns) == 4);
  }
}

TEST_CASE("wake_batch: an actor that one of the batch wakes does not wait for the others") {
  std::atomic<bool> has_run = false;
  std::atomic<bool> was_first = false;
  woken_actors busy{workers::never_steal};
  const auto actor_that = [&busy](auto handler) {
    return busy.system.spawn([handler] { return caf::behavior{[handler](bool) { handler(); }}; });
  };
  const auto child = actor_that([&] { has_run = true; });
  const auto parent = busy.system.spawn([child](caf::event_based_actor* self) {
    return caf::behavior{[self, child](bool) { self->send(child, true); }};
  });
  const auto slow = actor_that([&] { was_first = eventually([&] { return has_run.load(); }); });
  busy.await_shared_worker();
  for (const auto& actor : {parent, slow})
    actor->enqueue(paxtor::net::make_anonymous_element(true), &*busy.batch);
  busy.batch->release();
  CHECK(eventually([&] { return was_first.load(); }));
}

TEST_CASE("wake_batch: with CAF's profiler, actors share no worker") {
  woken_actors profiled{workers::profiled};
  int shared = 0;
  for (int round = 0; round < 200; ++round)
    shared += profiled.wake(4) == 1 ? 1 : 0;
  CHECK(shared < 100);
}

} // namespace wake_batch_test
