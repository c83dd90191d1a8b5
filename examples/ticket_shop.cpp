/// \file
/// Runs the shop of ticket_shop.hpp. With PAXTOR_VOTERS set, some hosts and a caller:
///   ticket_shop --role=host --paxtor.listen=127.0.0.1:0 &
///   ticket_shop --orders=300 --seats=100
/// A host appends its spans to the file that SPANS_FILE names.

#include "ticket_shop.hpp"

#include <csignal>
#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <stdexcept>
#include <thread>
#include <utility>

#include <semaphore.h>

#include "otlp_exporter.hpp"

namespace {

using namespace std::chrono_literals;

/// Stands for a slow payment service.
constexpr auto pay = [](const auto&... /*order and card*/) {
  std::this_thread::sleep_for(50ms);
  return 1;
};

/// A signal handler may post a semaphore, but do little else.
sem_t stopped;

struct config : caf::actor_system_config {
  std::string role = "caller";
  int orders = 300;
  int seats = 100;
  std::string traceparent;

  config() {
    opt_group{custom_options_, "global"}
      .add(role, "role", "caller, or host: serve events and orders until SIGTERM")
      .add(orders, "orders", "how many orders the caller places")
      .add(seats, "seats", "for how many seats")
      .add(traceparent, "traceparent", "the trace that the caller's requests belong to");
    paxtor::load(*this);
    shop::add_shop(*this, {pay, pay});
    if (const char* file = std::getenv("SPANS_FILE")) {
      const auto spans = std::make_shared<otlp::exporter>("ticket_shop", otlp::to_file(file));
      paxtor::on_span(*this, [spans](const paxtor::trace_span& span) { spans->add(span); });
      // SIGTERM would skip the exporter's destructor, so it lets `main` return, which drains too.
      (void)std::signal(SIGTERM, [](int) { ::sem_post(&stopped); });
    }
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

void buy(const paxtor::cluster& cluster, caf::scoped_actor& self, const config& cfg) {
  const paxtor::trace_scope traced{paxtor::trace_context{cfg.traceparent}};
  const auto order = [&](int number) {
    return cluster.name<shop::order_actor>("order-" + std::to_string(number), "order");
  };
  for (int i = 0; i < cfg.orders; ++i) {
    const shop::purchase wanted{"concert", i * cfg.seats / cfg.orders, "card"};
    std::cout << "order " << i << " is "
              << answer_of<std::string>(cluster.request_retrying(self, order(i), 60s, wanted))
              << '\n'
              << std::flush;
  }
  // A payment may take 5 minutes.
  std::map<std::string, int> outcomes;
  for (int i = 0; i < cfg.orders; ++i)
    ++outcomes[answer_of<std::string>(
      cluster.request_retrying(self, order(i), 10min, shop::outcome_atom{}))];
  const auto sales = answer_of<shop::sales>(
    cluster.request_retrying(self, cluster.name("concert", "event"), 60s, caf::get_atom_v));
  std::cout << sales.order_of_seat.size() << " seats sold, " << outcomes["done"] << " orders done, "
            << outcomes["taken"] << " too late\n";
}

int run(caf::actor_system& sys, const config& cfg) try {
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster)
    throw std::runtime_error{paxtor::describe(cluster.error())};
  if (cfg.role == "host") {
    std::cout << "serving\n" << std::flush;
    while (::sem_wait(&stopped) != 0) {
    }
    return 0;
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
  ::sem_init(&stopped, 0, 0);
  // With CAF 0.17, exec_main ignores what its function returns.
  static int result = 0;
  const auto status = caf::exec_main(
    [](caf::actor_system& sys, const config& cfg) { result = run(sys, cfg); }, argc, argv);
  return status != 0 ? status : result;
}
