/// \file
/// A service for the dashboard to show. Each process hosts accounts, carts, invoices and prices,
/// and sends them requests until it is killed. Invoices are slow, and invoice/acme gets the most.
/// With --bad-deposits, half of its requests to accounts fail.

#include <chrono>
#include <cstdint>
#include <iostream>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <caf/all.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

caf::behavior account(paxtor::durable<std::int64_t>* self) {
  self->on_alarm([=](paxtor::wall_time due) { self->set_alarm(due + 24h); });
  return {[=](caf::add_atom, int cents) -> caf::result<std::int64_t> {
    if (cents < 0)
      return caf::make_error(caf::sec::invalid_argument);
    if (!self->alarm())
      self->set_alarm(self->now() + 24h);
    return self->edit() += cents;
  }};
}

caf::behavior invoice(paxtor::durable<std::vector<std::string>>* self) {
  return {[=](const std::string& line) {
    std::this_thread::sleep_for(180ms);
    self->edit().push_back(line);
    return true;
  }};
}

caf::behavior cart(paxtor::durable<>* self) {
  const auto items = self->map<std::string, int>("items");
  self->on_alarm("expire", [=](const std::string& item, paxtor::wall_time) { items.erase(item); });
  return {[=](const std::string& item) {
    items.put(item, items.get(item).value_or(0) + 1);
    self->set_alarm("expire", item, self->now() + 30min);
    return true;
  }};
}

/// It is not durable, so the cluster knows less about it.
caf::behavior prices(caf::event_based_actor* /*self*/) {
  return {[](caf::get_atom) { return 499; }};
}

struct config : caf::actor_system_config {
  config() {
    paxtor::load(*this);
    paxtor::add_actor_type(*this, "prices", prices);
    paxtor::add_durable_type(*this, "cart", cart);
    paxtor::add_durable_type(*this, "account", account);
    paxtor::add_durable_type(*this, "invoice", invoice);
    opt_group{custom_options_, "global"}.add(bad_deposits, "bad-deposits", "half of them fail");
  }

  bool bad_deposits = false;
};

/// Sends one request after the other, with random pauses of up to `pause`.
class customer {
public:
  customer(caf::actor_system& sys, paxtor::cluster cluster, std::chrono::milliseconds pause,
           bool bad_deposits)
      : self_(sys), cluster_(std::move(cluster)), pause_(pause), bad_deposits_(bad_deposits) {}

  void deposit() {
    const auto key = "account/" + std::to_string(1001 + skewed(0.08));
    const int cents = below(200) - (bad_deposits_ ? 100 : 1);
    ask<std::int64_t>(cluster_.name(key, "account"), caf::add_atom_v, cents);
  }

  void bill() {
    const auto* name = pick({"acme", "globex", "initech", "hooli"});
    ask<bool>(cluster_.name(std::string{"invoice/"} + name, "invoice"), std::string(200, 'x'));
  }

  void shop() {
    ask<int>(cluster_.name(std::string{"prices/"} + pick({"eu", "us"}), "prices"), caf::get_atom_v);
    const auto key = "cart/" + std::to_string(7001 + skewed(0.02));
    ask<bool>(cluster_.name(key, "cart"), std::string{pick({"tea", "coffee", "cocoa"})});
  }

private:
  template <class Answer, class... Args>
  void ask(const caf::actor& receiver, const Args&... args) {
    cluster_.request_retrying(self_, receiver, 10s, args...)
      .receive([](const Answer&) {}, [](const caf::error&) {});
    std::this_thread::sleep_for(pause_ * below(100) / 100);
  }

  int below(int end) { return std::uniform_int_distribution<int>{0, end - 1}(random_); }
  int skewed(double share) { return std::geometric_distribution<int>{share}(random_); }

  /// The first name gets most of the picks.
  const char* pick(const std::vector<const char*>& names) {
    return names[static_cast<std::size_t>(skewed(0.7)) % names.size()];
  }

  caf::scoped_actor self_;
  paxtor::cluster cluster_;
  std::chrono::milliseconds pause_;
  bool bad_deposits_;
  std::mt19937 random_{std::random_device{}()};
};

void serve(caf::actor_system& sys, const config& cfg) {
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    return;
  }
  const auto keep_doing = [&](void (customer::*step)(), std::chrono::milliseconds pause) {
    return std::jthread{[&sys, &cfg, &cluster, step, pause] {
      for (customer one{sys, *cluster, pause, cfg.bad_deposits};;)
        (one.*step)();
    }};
  };
  const auto deposits = keep_doing(&customer::deposit, 20ms);
  const auto bills = keep_doing(&customer::bill, 800ms);
  const auto orders = keep_doing(&customer::shop, 60ms);
}

} // namespace

int main(int argc, char** argv) {
  return caf::exec_main(serve, argc, argv);
}
