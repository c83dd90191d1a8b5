/// \file
/// A service in the style of CAF 1.x: a supervisor and its worker, both state classes. Each process
/// serves until it is stopped, and one of them runs the two actors.
///
/// Alone, as a cluster of one: service_caf1 --paxtor.alone

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>
#include <utility>

#include <caf/actor_from_state.hpp>
#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

struct worker_state {
  worker_state(caf::event_based_actor* actor, caf::actor supervisor)
      : self(actor), parent(std::move(supervisor)) {}

  caf::behavior make_behavior() {
    return {[this](caf::tick_atom) {
      self->mail(caf::put_atom_v, ++readings).send(parent);
      self->mail(caf::tick_atom_v).delay(1s).send(self);
    }};
  }

  caf::event_based_actor* self;
  caf::actor parent;
  std::int32_t readings = 0;
};

struct supervisor_state {
  supervisor_state(caf::event_based_actor* actor, std::string device_name)
      : self(actor), device(std::move(device_name)) {}

  caf::behavior make_behavior() {
    start_worker();
    return {[this](caf::put_atom, std::int32_t reading) {
      std::cout << device << ": reading " << reading << " with fencing token " << context.token()
                << std::endl;
    }};
  }

  void start_worker() {
    // Only the supervisor has a name. So the worker gets its parent as in any CAF program.
    worker = self->spawn(caf::actor_from_state<worker_state>, caf::actor{self});
    paxtor::adopt(self, worker); // It ends with self, and before the next instance starts.
    self->monitor(worker, [this](const caf::error&) { start_worker(); });
    self->mail(caf::tick_atom_v).send(worker);
  }

  caf::event_based_actor* self;
  std::string device;
  paxtor::singleton_context context = paxtor::singleton_context::of(self);
  caf::actor worker;
};

struct config : caf::actor_system_config {
  config() {
    // Only a node that listens can host singletons. Port 0 picks a free port.
    paxtor::load(*this, {.listen = "127.0.0.1:0"});
    paxtor::add_actor_type(*this, "supervisor", caf::actor_from_state<supervisor_state>,
                           caf::type_list_v<std::string>); // the arguments after self
  }
};

int caf_main(caf::actor_system& system, const config& cfg) {
  const auto cluster = paxtor::join(system, cfg);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    return EXIT_FAILURE;
  }
  // was: system.spawn(caf::actor_from_state<supervisor_state>, "ttyS0")
  const auto meter =
    cluster->name("meter", "supervisor", caf::make_message("ttyS0"), {.always_on = true});
  cluster->serve();
  return EXIT_SUCCESS;
}

} // namespace

CAF_MAIN()
