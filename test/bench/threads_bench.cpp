// A thread's lock against an actor's, in alternating blocks. threads.py starts it and its cluster.
// Usage: paxtor-threads-bench BLOCKS
// Prints a line "actor|thread MICROSECONDS" with the time from each request to its grant.

#include <chrono>
#include <future>
#include <iostream>
#include <mutex>
#include <string>
#include <vector>

#include <caf/all.hpp>

#include <paxtor/mutex.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using bench_clock = std::chrono::steady_clock;
using microseconds = std::chrono::duration<double, std::micro>;

constexpr std::size_t locks_in_block = 100;

struct actor_block {
  paxtor::cluster cluster;
  std::vector<microseconds> waits{};
  std::promise<void> done{};
};

/// As in `paxtor bench --part cycles`, the next actor asks when this one has ended.
void lock_as_actor(caf::event_based_actor* self, actor_block* block) {
  self->attach_functor([block, &system = self->system()] {
    if (block->waits.size() < locks_in_block)
      system.spawn(lock_as_actor, block);
    else
      block->done.set_value();
  });
  const auto begun = bench_clock::now();
  block->cluster.lock(self, "actor").then([block, begun](const paxtor::grant&) {
    block->waits.emplace_back(bench_clock::now() - begun);
  });
}

} // namespace

int main(int argc, char** argv) {
  caf::actor_system_config config;
  paxtor::load(config);
  caf::actor_system system{config};
  // Both nodes would take the same name from this process's id.
  const paxtor::node node{{"name=threads"}};
  const auto cluster = paxtor::join(system, config);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    return 1;
  }
  paxtor::mutex mutex{node, "thread"};
  for (int left = argc > 1 ? std::stoi(argv[1]) : 1; left > 0; --left) {
    actor_block block{*cluster};
    const auto done = block.done.get_future();
    system.spawn(lock_as_actor, &block);
    done.wait();
    system.await_all_actors_done();
    for (const auto wait : block.waits)
      std::cout << "actor " << wait.count() << '\n';
    for (std::size_t taken = 0; taken < locks_in_block; ++taken) {
      const auto begun = bench_clock::now();
      mutex.lock();
      const microseconds wait = bench_clock::now() - begun;
      mutex.unlock();
      std::cout << "thread " << wait.count() << '\n';
    }
  }
}
