// Redefines a singleton, as release d251aed4 (0.6.0) first could, and runs the stored definitions.
// This file also compiles against the headers of that release, so never adapt it to a later API.
//
//   gauges store   for data/make.sh, linked with the release. Its gauges save nothing.
//   gauges         names no singleton itself. Each gauge saves its argument.

#include <cstdlib>
#include <iostream>
#include <string>

#include <caf/all.hpp>
#include <paxtor/admin.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>

namespace {

void give_up(const caf::error& error) {
  std::cerr << paxtor::describe(error) << '\n';
  std::_Exit(1);
}

void store(caf::actor_system& system, const paxtor::cluster& cluster) {
  const caf::scoped_actor self{system};
  for (const auto* key : {"gauge/held", "gauge/redefined"})
    cluster.whereis(self, key, "gauge", caf::make_message(21), {.always_on = true})
      .receive([](const paxtor::whereabouts& /*host*/) {}, give_up);
  paxtor::admin{cluster}
    .redefine_singleton(self, "gauge/redefined", "gauge", caf::make_message(22),
                        {.restart_on_failure = true})
    .receive([](const paxtor::control_report& /*report*/) { std::cout << "stored" << std::endl; },
             give_up);
}

} // namespace

int main(int argc, char** argv) {
  const bool stores = argc > 1 && std::string{argv[1]} == "store";
  const auto gauge = [stores](paxtor::durable<int>* self, int reading) -> caf::behavior {
    if (!stores)
      self->edit() = reading;
    return {[self](caf::get_atom) { return self->state(); }};
  };
  caf::actor_system_config config;
  paxtor::load(config, {.name = "gauges", .listen = "127.0.0.1:0", .guardian = false});
  paxtor::add_durable_type(config, "gauge", gauge, {.transactional = true});
  caf::actor_system system{config};
  const auto cluster = paxtor::join(system, config);
  if (!cluster)
    give_up(cluster.error());
  if (stores)
    store(system, *cluster);
  cluster->serve();
}
