// Stores named handles, as release 5a0aec43 (0.5.0) first did, and uses the stored ones.
// This file also compiles against the headers of that release, so never adapt it to a later API.
//
//   handles store   for data/make.sh, linked with the release. It hosts only the type `payer`.
//   handles         hosts all types, and names no singleton itself.
//
// Each handle names a purse that has never run. So only the stored handle knows its key, its type,
// its argument and its note.

#include <chrono>
#include <iostream>
#include <string>

#include <unistd.h>

#include <caf/all.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

#ifdef CAF_VERSION_MAJOR
using purse_actor = caf::typed_actor<caf::result<int>(caf::add_atom)>;
#else
using purse_actor = caf::typed_actor<caf::replies_to<caf::add_atom>::with<int>>;
#endif

purse_actor::behavior_type purse(paxtor::durable<int>* self, int cents) {
  return {[self, cents](caf::add_atom) { return self->edit() += cents; }};
}

caf::behavior relay(paxtor::durable<>* self) {
  return {[self](caf::put_atom, const caf::actor& first, const caf::actor& second) {
    self->send_durably(first, caf::add_atom_v);
    self->send_durably(second, caf::add_atom_v);
    return true;
  }};
}

/// Its argument is stored with its state, because its message to the relay waits.
caf::behavior payer(paxtor::durable<>* self, const caf::actor& payee) {
  self->on_answer(
    "relayed", [self, payee] { self->send_durably(payee, caf::add_atom_v); },
    [](const caf::error& error) { std::cerr << paxtor::describe(error) << '\n'; });
  return {[self](caf::put_atom, const caf::actor& first, const caf::actor& second) {
    const auto receiver = paxtor::cluster::of(self->system()).name("relay", "relay");
    self->request_durably("relayed", receiver, caf::put_atom_v, first, second);
    return true;
  }};
}

/// Its argument is stored in the registry, because it is always on.
// NOLINTNEXTLINE(performance-unnecessary-value-param): CAF 0.17 requires a value.
caf::behavior donor(caf::event_based_actor* self, caf::actor payee) {
  self->request(payee, caf::infinite, caf::add_atom_v).then([](int /*balance*/) {});
  return {[](caf::get_atom) { return true; }};
}

template <class Handle = caf::actor>
caf::actor name_purse(const paxtor::cluster& cluster, const std::string& key, int cents) {
  return caf::actor_cast<caf::actor>(
    cluster.name<Handle>(key, "purse", caf::make_message(cents), {.note = "stored"}));
}

} // namespace

int main(int argc, char** argv) {
  const bool stores = argc > 1 && std::string{argv[1]} == "store";
  caf::actor_system_config config;
  paxtor::load(config, {.name = "handles", .listen = "127.0.0.1:0", .guardian = false});
  paxtor::add_durable_type(config, "payer", payer, {.transactional = true});
  if (!stores) {
    paxtor::add_actor_type(config, "donor", donor);
    paxtor::add_durable_type(config, "purse", purse, {.transactional = true});
    paxtor::add_durable_type(config, "relay", relay, {.transactional = true});
  }
  caf::actor_system system{config};
  const auto cluster = paxtor::join(system, config);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    return 1;
  }
  caf::actor always_on;
  if (stores) {
    const auto donee = name_purse(*cluster, "purse/always-on", 11);
    always_on = cluster->name("donor", "donor", caf::make_message(donee), {.always_on = true});
    const auto payee = name_purse(*cluster, "purse/argument", 12);
    const caf::scoped_actor self{system};
    self
      ->request(cluster->name("payer", "payer", caf::make_message(payee)), 60s, caf::put_atom_v,
                name_purse(*cluster, "purse/message", 13),
                name_purse<purse_actor>(*cluster, "purse/typed", 14))
      .receive([](bool /*saved*/) {},
               [](const caf::error& error) { std::cerr << paxtor::describe(error) << '\n'; });
  }
  for (;;)
    ::pause();
}
