// One node of churn.sh: a steady load in which keys, actors and nodes come and go, and nothing is
// meant to stay. Each node prints the size of its heap every ten seconds.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <memory>
#include <string>
#include <thread>

#include <malloc.h>

#include <caf/all.hpp>

#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>
#include <paxtor/subscription.hpp>

namespace {

using namespace std::chrono_literals;

constexpr auto patience = 20s;
constexpr int rounds_per_second = 25;
constexpr std::uint64_t steps_per_round = 5;

std::atomic<std::uint64_t> steps_done = 0;
std::atomic<std::uint64_t> steps_failed = 0;

caf::behavior plain() {
  auto readers = std::make_shared<paxtor::subscribers>();
  return {[](caf::get_atom) { return 0; },
          [readers](caf::subscribe_atom, const caf::actor& reader) { readers->add(reader, 0); }};
}

caf::behavior saved(paxtor::durable<int>* self) {
  return {[self](caf::add_atom) { return ++self->edit(); },
          [self](caf::delete_atom) {
            self->erase();
            return 0;
          }};
}

struct config : caf::actor_system_config {
  std::string role;

  config() {
    paxtor::load(*this);
    paxtor::add_actor_type(*this, "plain", plain);
    paxtor::add_durable_type(*this, "saved", saved, {.idle = 2s});
    opt_group{custom_options_, "global"}.add(role, "role",
                                             "caller or visitor; none: it only serves");
  }
};

void done(int /*reply*/) {
  ++steps_done;
}

void failed(const caf::error& error) {
  std::cerr << paxtor::describe(error) + '\n';
  ++steps_failed;
}

caf::behavior subscriber(caf::event_based_actor* self, const caf::actor& topic) {
  paxtor::subscribe(self, topic);
  return {[self](int state) {
    done(state);
    self->quit();
  }};
}

void one_round(caf::event_based_actor* self, const paxtor::cluster& cluster, std::uint64_t number) {
  const auto fresh = cluster.node_name() + '/' + std::to_string(number);
  cluster.lock(self, "lock/" + fresh).then([](const paxtor::grant&) { done(0); }, failed);
  const auto idler = cluster.name("plain/" + fresh, "plain", {}, {.idle_timeout = 2s});
  self->request(idler, patience, caf::get_atom_v).then(done, failed);
  const auto order = cluster.name("saved/" + fresh, "saved");
  const auto erase = [self, cluster, order](int) {
    cluster.request_retrying(self, order, patience, caf::delete_atom_v).then(done, failed);
  };
  cluster.request_retrying(self, order, patience, caf::add_atom_v).then(erase, failed);
  const auto account = cluster.name("account/" + std::to_string(number % 10), "saved");
  cluster.request_once(self, account, patience, caf::add_atom_v).then(done, failed);
  self->spawn(subscriber, cluster.name("topic", "plain"));
}

int visit(caf::actor_system& system, const paxtor::cluster& cluster) {
  system.spawn(one_round, cluster, std::uint64_t{0});
  while (steps_done + steps_failed < steps_per_round)
    std::this_thread::sleep_for(50ms);
  cluster.leave();
  return steps_failed == 0 ? 0 : 1;
}

int run(caf::actor_system& system, const config& cfg) {
  if (!cfg.role.empty() && cfg.role != "caller" && cfg.role != "visitor") {
    std::cerr << "--role is caller or visitor\n";
    return 1;
  }
  const auto cluster = paxtor::join(system, cfg);
  if (!cluster) {
    failed(cluster.error());
    return 1;
  }
  if (cfg.role == "visitor")
    return visit(system, *cluster);
  const auto start = std::chrono::steady_clock::now();
  std::uint64_t rounds = 0;
  for (auto time = 0s;; std::this_thread::sleep_until(start + ++time)) {
    if (time % 10s == 0s) {
      const auto heap = ::mallinfo2();
      std::cout << time.count() << " s " << (heap.uordblks + heap.hblkhd) / 1024 << " KiB "
                << steps_done / steps_per_round << " rounds " << steps_failed << " errors\n"
                << std::flush;
    }
    if (cfg.role == "caller")
      for (int i = 0; i < rounds_per_second; ++i)
        system.spawn(one_round, *cluster, rounds++);
  }
}

} // namespace

int main(int argc, char** argv) {
  // With CAF 0.17, exec_main ignores what its function returns.
  static int result = 0;
  const auto status = caf::exec_main(
    [](caf::actor_system& system, const config& cfg) { result = run(system, cfg); }, argc, argv);
  return status != 0 ? status : result;
}
