/// \file
/// The program of docs/start.md: each process asks for a lock, and counts a visit at a singleton
/// every second, until it is stopped. It compiles with CAF 0.17.6 and 1.1.
///
/// Alone, as a cluster of one: counter --paxtor.alone

#include <chrono>
#include <iostream>
#include <string>
#include <thread>

#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

// The singleton: an ordinary CAF actor, which runs on one node at a time.
caf::behavior counter() {
  return {[count = 0](caf::add_atom) mutable { return ++count; }};
}

// The lock's owner: each process spawns one, and one of them holds "report" until it terminates.
caf::behavior reporter(caf::event_based_actor* self, const paxtor::cluster& cluster) {
  cluster.lock(self, "report").await([](const paxtor::grant&) {
    std::cout << "this process writes the report\n" << std::flush;
  });
  // No handler runs before the lock is granted.
  return {[](caf::get_atom) { return std::string{"the report"}; }};
}

struct config : caf::actor_system_config {
  config() {
    paxtor::load(*this); // Adds the options --paxtor.*
    paxtor::add_actor_type(*this, "counter", counter);
  }
};

void print_count(int count) {
  std::cout << "visit " + std::to_string(count) + '\n' << std::flush;
}

void print_error(const caf::error& error) {
  std::cerr << paxtor::describe(error) << '\n';
}

int run(caf::actor_system& system, const config& cfg) {
  const auto cluster = paxtor::join(system, cfg);
  if (!cluster) {
    print_error(cluster.error());
    return 1;
  }
  const caf::actor visits = cluster->name("visits", "counter"); // was: system.spawn(counter)
  const auto owner = system.spawn(reporter, *cluster);
  const caf::scoped_actor self{system};
  for (;; std::this_thread::sleep_for(1s)) {
#ifdef CAF_VERSION_MAJOR
    self->mail(caf::add_atom_v).request(visits, 30s).receive(print_count, print_error);
#else // CAF 0.17
    self->request(visits, 30s, caf::add_atom_v).receive(print_count, print_error);
#endif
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
