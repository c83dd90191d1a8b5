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

caf::behavior counter() {
  return {[count = 0](caf::add_atom) mutable { return ++count; }};
}

int main() {
  caf::actor_system_config cfg;
  paxtor::load(cfg, {.listen = "127.0.0.1:0"}); // A node that listens can host singletons.
  if (std::getenv("PAXTOR_VOTERS") == nullptr)  // Without a cluster, form a cluster of one.
    paxtor::load(cfg, {.name = "a", .voters = {"a=127.0.0.1:0"}, .memory = true});
  paxtor::add_actor_type(cfg, "counter", counter);
  caf::actor_system sys{cfg};

  int status = 0;
  const auto fail = [&](const caf::error& error) {
    std::cerr << paxtor::describe(error) << '\n';
    status = 1;
  };
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster) {
    fail(cluster.error());
    return status;
  }
  caf::scoped_actor self{sys};

  // The cluster has one "visits". The first message starts it on some node.
  const auto visits = cluster->name("visits", "counter");
  const auto print = [](int count) { std::cout << "visit " << count << '\n'; };
#ifdef CAF_VERSION_MAJOR // CAF 1.x
  self->mail(caf::add_atom_v).request(visits, std::chrono::seconds{20}).receive(print, fail);
#else // CAF 0.17
  self->request(visits, std::chrono::seconds{20}, caf::add_atom_v).receive(print, fail);
#endif

  // While this function runs, nobody else in the cluster holds the lock "report".
  const auto write_report = [](const paxtor::grant& grant) {
    std::cout << "writing the report with fencing token " << grant.token() << '\n';
  };
  cluster->with_lock(self, "report", write_report).receive([] {}, fail);
  return status;
}
