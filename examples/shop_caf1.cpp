/// \file
/// `shop` for CAF 1.x, which wants other things of a message type.
///
/// Alone, as a cluster of one: shop_caf1
/// In a cluster that runs, as a node that does not vote; several sell from one till:
///   shop_caf1 --paxtor.name=d
///     --paxtor.voters=a=127.0.0.1:4801,b=127.0.0.1:4802,c=127.0.0.1:4803

#include <chrono>
#include <iostream>
#include <string>

#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

struct sale {
  std::string what;
  int pieces = 0;
};

// On all nodes: messages travel under these numbers.
CAF_BEGIN_TYPE_ID_BLOCK(shop, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(shop, (sale))
CAF_END_TYPE_ID_BLOCK(shop)

template <class Inspector>
bool inspect(Inspector& f, sale& x) {
  return f.object(x).fields(f.field("what", x.what), f.field("pieces", x.pieces));
}

caf::behavior till(caf::stateful_actor<int>* self) {
  return {[self](const sale& x) { return self->state() += x.pieces; }};
}

struct config : caf::actor_system_config {
  config() {
    // In memory: a voter that is to outlive its process has a data_dir.
    paxtor::load(
      *this, {.name = "a", .listen = "127.0.0.1:0", .voters = {"a=127.0.0.1:0"}, .memory = true});
    // On all nodes: any may be the one that starts it.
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
  caf::init_global_meta_objects<caf::id_block::shop>();
  const auto status = caf::exec_main(caf_main, argc, argv);
  return failed ? 1 : status;
}
