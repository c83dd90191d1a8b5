/// \file
/// A typed singleton hands out ticket numbers, and a lock lets one process at a time print. It
/// compiles with CAF 0.17.6 and 1.1.
///
/// Alone: tickets --paxtor.alone
/// In a running cluster, as often as you like:
///   PAXTOR_VOTERS=a=127.0.0.1:4801,b=127.0.0.1:4802,c=127.0.0.1:4803 tickets --count=100

#include <chrono>
#include <iostream>
#include <thread>

#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

// The singleton's interface: it answers get_atom with an int.
#ifdef CAF_VERSION_MAJOR // CAF 1.x
using dispenser = caf::typed_actor<caf::result<int>(caf::get_atom)>;
#else // CAF 0.17
using dispenser = caf::typed_actor<caf::replies_to<caf::get_atom>::with<int>>;
#endif

dispenser::behavior_type make_dispenser(int first) {
  return {[next = first](caf::get_atom) mutable { return next++; }};
}

struct config : caf::actor_system_config {
  int count = 3;

  config() {
    opt_group{custom_options_, "global"}.add(count, "count", "how many tickets to print");
    // Only a node that listens can host singletons. Port 0 picks a free port.
    paxtor::load(*this, {.listen = "127.0.0.1:0"});
    paxtor::add_actor_type(*this, "dispenser", make_dispenser);
  }
};

/// Draws one ticket and prints it. Returns false after an error.
bool print_ticket(caf::actor_system& sys, const paxtor::cluster& cluster) {
  caf::scoped_actor self{sys};
  auto printed = false;
  const auto report = [](const caf::error& error) { std::cerr << paxtor::describe(error) << '\n'; };

  // The first request starts the singleton "tickets" on some node, as make_dispenser(1).
  const auto tickets = cluster.name<dispenser>("tickets", "dispenser", caf::make_message(1));
  int number = 0;
  self->request(tickets, 30s, caf::get_atom_v).receive([&](int next) { number = next; }, report);
  if (number == 0)
    return false;

  // While this function runs, nobody else in the cluster holds the lock "printer".
  const auto print = [number](const paxtor::grant& grant) {
    std::cout << "ticket " << number << ", fencing token " << grant.token() << '\n' << std::flush;
  };
  cluster.with_lock(self, "printer", print).receive([&] { printed = true; }, report);
  return printed;
}

int exit_status = 0;

void caf_main(caf::actor_system& sys, const config& cfg) {
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    exit_status = 1;
    return;
  }
  for (int i = 0; i < cfg.count; ++i) {
    if (!print_ticket(sys, *cluster))
      exit_status = 1;
    std::this_thread::sleep_for(200ms);
  }
}

} // namespace

int main(int argc, char** argv) {
  const auto status = caf::exec_main(caf_main, argc, argv);
  return status != 0 ? status : exit_status;
}
