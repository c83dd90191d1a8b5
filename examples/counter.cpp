/// \file
/// The program of docs/start.md: each process counts a visit every second, until it is stopped. It
/// compiles with CAF 0.17.6 and 1.1.
///
/// Alone, as a cluster of one: counter --paxtor.alone

#include <chrono>
#include <iostream>
#include <string>
#include <thread>

#include <caf/all.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

caf::behavior counter() {
  return {[count = 0](caf::add_atom) mutable { return ++count; }};
}

caf::behavior durable_counter(paxtor::durable<int>* self) {
  return {[self](caf::add_atom) { return ++self->edit(); }};
}

struct config : caf::actor_system_config {
  std::string kind = "plain";

  config() {
    paxtor::load(*this);
    paxtor::add_actor_type(*this, "counter", counter);
    paxtor::add_durable_type(*this, "durable-counter", durable_counter, {.transactional = true});
    opt_group{custom_options_, "global"}.add(kind, "kind", "which counter: plain or durable");
  }
};

void print_count(int count) {
  std::cout << "visit " + std::to_string(count) + '\n' << std::flush;
}

void print_error(const caf::error& error) {
  std::cerr << paxtor::describe(error) << '\n';
}

caf::behavior reporter(caf::event_based_actor* self, const paxtor::cluster& cluster) {
  cluster.lock(self, "report").await([](const paxtor::grant&) {
    std::cout << "this process writes the report\n" << std::flush;
  });
  // No handler runs before the lock is granted.
  return {[](caf::get_atom) { return std::string{"the report"}; }};
}

int run(caf::actor_system& system, const config& cfg) {
  if (cfg.kind != "plain" && cfg.kind != "durable") {
    std::cerr << "--kind is plain or durable\n";
    return 1;
  }
  const auto cluster = paxtor::join(system, cfg);
  if (!cluster) {
    print_error(cluster.error());
    return 1;
  }
  const caf::actor visits = cluster->name("visits", "counter"); // was: system.spawn(counter)
  const auto owner = system.spawn(reporter, *cluster);
  const caf::scoped_actor self{system};
  for (;; std::this_thread::sleep_for(1s)) {
    if (cfg.kind == "plain") {
#ifdef CAF_VERSION_MAJOR
      self->mail(caf::add_atom_v).request(visits, 30s).receive(print_count, print_error);
#else // CAF 0.17
      self->request(visits, 30s, caf::add_atom_v).receive(print_count, print_error);
#endif
    } else {
      const auto saved = cluster->name("saved-visits", "durable-counter");
      cluster->request_once(self, saved, 30s, caf::add_atom_v).receive(print_count, print_error);
    }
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
