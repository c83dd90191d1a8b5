// A thread's lock against an actor's, in alternating blocks. threads.py starts it and its cluster.
// Usage: paxtor-threads-bench BLOCKS CALLERS
// Each caller has a key of its own. For each block, it prints "actor|thread MICROSECONDS RATE": the
// median time from a request to its grant, and the locks a second.

#include <algorithm>
#include <chrono>
#include <iostream>
#include <latch>
#include <string>
#include <thread>
#include <vector>

#include <caf/all.hpp>

#include <paxtor/mutex.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using bench_clock = std::chrono::steady_clock;
using microseconds = std::chrono::duration<double, std::micro>;

constexpr std::size_t locks_in_block = 100;

struct caller {
  std::string key;
  std::vector<microseconds> waits{};
};

/// As in `paxtor bench --part cycles`, the next actor asks when this one has ended.
void lock_as_actor(caf::event_based_actor* self, const paxtor::cluster* cluster, caller* who,
                   std::latch* done) {
  self->attach_functor([cluster, who, done, &system = self->system()] {
    if (who->waits.size() < locks_in_block)
      system.spawn(lock_as_actor, cluster, who, done);
    else
      done->count_down();
  });
  const auto begun = bench_clock::now();
  cluster->lock(self, who->key).then([who, begun](const paxtor::grant&) {
    who->waits.emplace_back(bench_clock::now() - begun);
  });
}

void lock_as_thread(const paxtor::node& node, caller& who) {
  paxtor::mutex mutex{node, who.key};
  while (who.waits.size() < locks_in_block) {
    const auto begun = bench_clock::now();
    mutex.lock();
    who.waits.emplace_back(bench_clock::now() - begun);
    mutex.unlock();
  }
}

void time_block(const std::string& side, std::size_t count, const auto& run_all) {
  std::vector<caller> callers;
  while (callers.size() < count)
    callers.push_back({side + std::to_string(callers.size())});
  const auto begun = bench_clock::now();
  run_all(callers);
  const std::chrono::duration<double> taken = bench_clock::now() - begun;
  std::vector<microseconds> waits;
  for (const auto& who : callers)
    waits.insert(waits.end(), who.waits.begin(), who.waits.end());
  std::ranges::sort(waits);
  std::cout << side << ' ' << waits[waits.size() / 2].count() << ' '
            << static_cast<double>(waits.size()) / taken.count() << '\n';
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
  const std::size_t count = argc > 2 ? std::stoul(argv[2]) : 1;
  for (int left = argc > 1 ? std::stoi(argv[1]) : 1; left > 0; --left) {
    time_block("actor", count, [&](std::vector<caller>& callers) {
      std::latch done{std::ssize(callers)};
      for (auto& who : callers)
        system.spawn(lock_as_actor, &*cluster, &who, &done);
      done.wait();
      system.await_all_actors_done();
    });
    time_block("thread", count, [&](std::vector<caller>& callers) {
      std::vector<std::jthread> threads;
      threads.reserve(callers.size());
      for (auto& who : callers)
        threads.emplace_back([&node, &who] { lock_as_thread(node, who); });
    });
  }
}
