/// \file
/// A semaphore and a read-write lock, in a cluster of one. Twelve jobs share four connections.

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <thread>
#include <vector>

#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

std::atomic<int> done = 0;

const auto on_done = [] { ++done; };
const auto on_error = [](const caf::error& error) { std::cerr << paxtor::describe(error) << '\n'; };

/// Stands for a call to a service. It fails if the connection is in use.
caf::error charge_over(std::uint32_t connection) {
  static std::array<std::atomic<bool>, 4> in_use;
  if (in_use.at(connection).exchange(true))
    return caf::make_error(caf::sec::runtime_error);
  std::this_thread::sleep_for(20ms);
  in_use.at(connection) = false;
  return {};
}

void job(caf::event_based_actor* self, const paxtor::cluster& cluster) {
  // At most 4 of these functions run in the cluster. Each has another slot, from 0 to 3.
  const auto charge = [](const paxtor::grant& grant) { return charge_over(grant.slot()); };
  cluster.with_lock(self, "payments", charge, {.holders = 4}).then(on_done, on_error);
}

void read_and_write(caf::event_based_actor* self, const paxtor::cluster& cluster) {
  const auto read = [](const paxtor::grant&) { std::cout << "reading beside other readers\n"; };
  const auto write = [](const paxtor::grant&) { std::cout << "writing alone\n"; };
  cluster.with_lock(self, "prices", read, {.holders = paxtor::shared}).then(on_done, on_error);
  cluster.with_lock(self, "prices", write).then(on_done, on_error);
}

} // namespace

int main() {
  caf::actor_system_config cfg;
  paxtor::load(cfg,
               {.name = "a", .listen = "127.0.0.1:0", .voters = {"a=127.0.0.1:0"}, .memory = true});
  caf::actor_system sys{cfg};
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster) {
    on_error(cluster.error());
    return 1;
  }
  std::vector<caf::actor> actors{sys.spawn(read_and_write, *cluster)};
  while (actors.size() <= 12)
    actors.push_back(sys.spawn(job, *cluster));
  caf::scoped_actor self{sys};
  self->wait_for(actors);
  return done == 14 ? 0 : 1;
}
