/// \file
/// Runs the shop of ticket_shop.hpp. With PAXTOR_VOTERS set, some hosts and a caller:
///   ticket_shop --role=host --paxtor.listen=127.0.0.1:0 &
///   ticket_shop --orders=300 --seats=100

#include "ticket_shop.hpp"

#include <iostream>
#include <stdexcept>
#include <thread>
#include <utility>

#include <unistd.h>

namespace {

using namespace std::chrono_literals;

/// Stands for a slow payment service.
constexpr auto pay = [](const auto&... /*order and card*/) {
  std::this_thread::sleep_for(50ms);
  return 1;
};

struct config : caf::actor_system_config {
  std::string role = "caller";
  int orders = 300;
  int seats = 100;

  config() {
    opt_group{custom_options_, "global"}
      .add(role, "role", "caller, or host: serve events and orders until SIGTERM")
      .add(orders, "orders", "how many orders the caller places")
      .add(seats, "seats", "for how many seats");
    paxtor::load(*this, {.drain_on_sigterm = 30s});
    shop::add_shop(*this, {pay, pay});
  }
};

template <class Answer>
Answer answer_of(auto request) {
  Answer answer;
  std::move(request).receive(
    [&](const Answer& value) { answer = value; },
    [](const caf::error& error) { throw std::runtime_error{paxtor::describe(error)}; });
  return answer;
}

std::size_t count_orders(const paxtor::cluster& cluster, caf::scoped_actor& self,
                         const std::string& tag) {
  std::size_t count = 0;
  paxtor::list_options which{.type = "order", .tag = tag};
  do {
    const auto page = answer_of<paxtor::state_list>(
      cluster.list_states(self, paxtor::state_kind::singleton, which));
    count += page.states.size();
    which.after = page.next;
  } while (!which.after.empty());
  return count;
}

void buy(const paxtor::cluster& cluster, caf::scoped_actor& self, const config& cfg) {
  for (int i = 0; i < cfg.orders; ++i) {
    const auto order = cluster.name<shop::order_actor>("order-" + std::to_string(i), "order");
    const shop::purchase wanted{"concert", i * cfg.seats / cfg.orders, "card"};
    std::cout << "order " << i << " is "
              << answer_of<std::string>(cluster.request_retrying(self, order, 60s, wanted)) << '\n'
              << std::flush;
  }
  while (count_orders(cluster, self, "open") > 0)
    std::this_thread::sleep_for(100ms);
  const auto sales = answer_of<shop::sales>(
    cluster.request_retrying(self, cluster.name("concert", "event"), 60s, caf::get_atom_v));
  std::cout << sales.order_of_seat.size() << " seats sold, " << count_orders(cluster, self, "done")
            << " orders done, " << count_orders(cluster, self, "taken") << " too late\n";
}

int run(caf::actor_system& sys, const config& cfg) try {
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster)
    throw std::runtime_error{paxtor::describe(cluster.error())};
  if (cfg.role == "host") {
    std::cout << "serving\n" << std::flush;
    for (;;)
      ::pause();
  }
  caf::scoped_actor self{sys};
  buy(*cluster, self, cfg);
  return 0;
} catch (const std::runtime_error& error) {
  std::cerr << error.what() << '\n';
  return 1;
}

} // namespace

int main(int argc, char** argv) {
  // With CAF 0.17, exec_main ignores what its function returns.
  static int result = 0;
  const auto status = caf::exec_main(
    [](caf::actor_system& sys, const config& cfg) { result = run(sys, cfg); }, argc, argv);
  return status != 0 ? status : result;
}
