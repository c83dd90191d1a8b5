/// \file
/// The singleton of counter.cpp with a count that survives crashes. docs/guide/core.md explains it.
/// It compiles with CAF 0.17.6 and 1.1.
///
/// Alone, as a cluster of one: durable_counter --paxtor.alone --paxtor.data-dir=data

#include <chrono>
#include <iostream>
#include <string>
#include <thread>

#include <caf/all.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

caf::behavior durable_counter(paxtor::durable<int>* self) {
  return {[self](caf::add_atom) { return ++self->edit(); }};
}

struct config : caf::actor_system_config {
  config() {
    paxtor::load(*this);
    paxtor::add_durable_type(*this, "durable-counter", durable_counter);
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
  const caf::scoped_actor self{system};
  const auto saved = cluster->name("saved-visits", "durable-counter");
  for (;; std::this_thread::sleep_for(1s))
    cluster->request_once(self, saved, 30s, caf::add_atom_v).receive(print_count, print_error);
}

} // namespace

int main(int argc, char** argv) {
  // With CAF 0.17, exec_main ignores what its function returns.
  static int result = 0;
  const auto status = caf::exec_main(
    [](caf::actor_system& system, const config& cfg) { result = run(system, cfg); }, argc, argv);
  return status != 0 ? status : result;
}
