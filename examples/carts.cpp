/// \file
/// One singleton for each shopping cart. A cart is passivated when it is idle, retires when it is
/// ordered, and saves its state when it is asked to end. It runs alone, as a cluster of one, and
/// compiles with CAF 0.17.6 and 1.1.

#include <chrono>
#include <cstdint>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

/// Stands in for your database. It refuses a write with an old fencing token.
class cart_store {
public:
  int load(const std::string& key) {
    const std::lock_guard guard{mutex_};
    return rows_[key].items;
  }

  void save(const std::string& key, std::uint64_t token, int items) {
    const std::lock_guard guard{mutex_};
    if (auto& stored = rows_[key]; token >= stored.token)
      stored = {token, items};
  }

private:
  struct row {
    std::uint64_t token = 0;
    int items = 0;
  };

  std::mutex mutex_;
  std::map<std::string, row> rows_;
};

cart_store& store() {
  static cart_store instance;
  return instance;
}

caf::behavior cart(caf::event_based_actor* self) {
  const auto context = paxtor::singleton_context::of(self);
  const auto items = std::make_shared<int>(store().load(context.key()));
  self->set_exit_handler([=](const caf::exit_msg& exit) {
    std::cout << context.key() << " ends: " << to_string(context.reason()) << '\n';
    store().save(context.key(), context.token(), *items);
    self->quit(exit.reason);
  });
  return {
    [=](caf::add_atom, int count) { return *items += count; },
    [=](caf::close_atom) { context.retire(); },
  };
}

struct config : caf::actor_system_config {
  config() {
    paxtor::load(
      *this, {.name = "a", .listen = "127.0.0.1:0", .voters = {"a=127.0.0.1:0"}, .memory = true});
    paxtor::add_actor_type(*this, "cart", cart);
  }
};

int caf_main(caf::actor_system& sys, const config& cfg) {
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    return 1;
  }
  const caf::scoped_actor self{sys};
  const auto alice = cluster->name("alice", "cart", {}, {.idle_timeout = 100ms});
  const auto add_item = [&] {
    int items = 0;
    self->request(alice, 30s, caf::add_atom_v, 1)
      .receive([&](int count) { items = count; },
               [](const caf::error& error) { std::cerr << paxtor::describe(error) << '\n'; });
    std::cout << "items: " << items << '\n';
    return items;
  };
  add_item();
  std::this_thread::sleep_for(300ms); // The cart is passivated meanwhile.
  add_item();
  self->send(alice, caf::close_atom_v);
  return add_item() == 3 ? 0 : 1;
}

} // namespace

int main(int argc, char** argv) {
  // With CAF 0.17, exec_main ignores what caf_main returns.
  static int result = 0;
  const auto status = caf::exec_main(
    [](caf::actor_system& sys, const config& cfg) { result = caf_main(sys, cfg); }, argc, argv);
  return status != 0 ? status : result;
}
