/// \file
/// The program of README.md: one singleton and one lock. It compiles with CAF 0.17.6 and 1.1.
///
/// Alone, as a cluster of one: quickstart
/// In a running cluster, as a node that does not vote:
///   PAXTOR_VOTERS=a=127.0.0.1:4801,b=127.0.0.1:4802,c=127.0.0.1:4803 quickstart

#include <chrono>
#include <cstdlib>
#include <iostream>

#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

using namespace std::chrono_literals;

caf::behavior counter() {
  return {[count = 0](caf::add_atom) mutable { return ++count; }};
}

void visitor(caf::event_based_actor* self, const paxtor::cluster& cluster) {
  // The cluster has one "visits". Its first message, from any node, starts it.
  const caf::actor visits = cluster.name("visits", "counter");
  self->request(visits, 20s, caf::add_atom_v).then([](int count) {
    std::cout << "visit " << count << '\n';
  });
  // Await a cluster-wide lock. It is released when this actor ends.
  cluster.lock(self, "report").await([](const paxtor::grant& held) {
    std::cout << "writing the report with fencing token " << held.token() << '\n';
  });
}

int main() {
  caf::actor_system_config config;
  // Only a node that listens can host singletons. Port 0 picks a free port.
  paxtor::load(config, {.listen = "127.0.0.1:0", .alone = std::getenv("PAXTOR_VOTERS") == nullptr});
  paxtor::add_actor_type(config, "counter", counter); // Any CAF actor can run under a name.
  caf::actor_system system{config};

  caf::error error;
  if (const auto cluster = paxtor::join(system, config)) {
    // A request that fails ends the visitor with its error.
    const caf::scoped_actor self{system};
    self->spawn<caf::monitored>(visitor, *cluster);
    self->receive([&](const caf::down_msg& down) { error = down.reason; });
  } else {
    error = cluster.error();
  }
  if (error)
    std::cerr << paxtor::describe(error) << '\n';
  return error ? 1 : 0;
}
