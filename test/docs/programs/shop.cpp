/// \file
/// A whole program, to begin with: a message type of its own, a singleton and a lock.
///
/// Alone, as a cluster of one: shop
/// In a cluster that runs, as a node that does not vote; several sell from one till:
///   shop --paxtor.name=d
///     --paxtor.voters=a=127.0.0.1:4801,b=127.0.0.1:4802,c=127.0.0.1:4803

#include <chrono>
#include <iostream>
#include <memory>
#include <string>

#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

struct sale {
  std::string what;
  int pieces = 0;
};
PAXTOR_MESSAGE(sale, what, pieces)

caf::behavior till() {
  return {[sold = std::make_shared<int>(0)](const sale& x) { return *sold += x.pieces; }};
}

struct config : caf::actor_system_config {
  config() {
    // In memory: a voter that is to outlive its process has a data_dir.
    paxtor::load(
      *this, {.name = "a", .listen = "127.0.0.1:0", .voters = {"a=127.0.0.1:0"}, .memory = true});
    // Any node that has the type may be the one that starts it.
    paxtor::add_actor_type(*this, "till", till);
  }
};

bool failed = false;

void caf_main(caf::actor_system& sys, const config& cfg) {
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    failed = true;
    return;
  }
  const auto complain = [](const caf::error& why) { std::cerr << paxtor::describe(why) << '\n'; };
  caf::scoped_actor self{sys};
  int sold = 0;
  bool alone = false;
  // The cluster has one till: the first message starts it, on some node.
  self->request(cluster->name("till", "till"), std::chrono::seconds{20}, sale{"apple", 3})
    .receive([&](int all) { sold = all; }, complain);
  // While this function runs, nobody else in the cluster holds the key.
  cluster->with_lock(self, "stock/apple", [](const paxtor::grant& held) { return held.valid(); })
    .receive([&](bool held) { alone = held; }, complain);
  std::cout << "sold by all nodes: " << sold << ", alone with the stock: " << alone << '\n';
  failed = sold == 0 || !alone;
}

int main(int argc, char** argv) {
  const auto status = caf::exec_main(caf_main, argc, argv);
  return failed ? 1 : status;
}
