// The host of drill.py. It serves until its stdin ends.

#include <cstdint>
#include <filesystem>
#include <iostream>
#include <sstream>
#include <stdexcept>
#include <string>

#include <caf/all.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/paxtor.hpp>

namespace {

struct account {
  std::int64_t cents = 0;
  std::string last_id;
  double rate = 1.0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(account, cents, last_id, rate)

/// A payment stays under way at this step while the drill keeps a file for it.
void pass_gate(const std::string& step, const std::string& id) {
  if (std::filesystem::exists("gate-" + step + "-" + id))
    throw std::runtime_error{"the gate is closed"};
}

/// An order is "close", "skim 0 CENTS", "credit ID CENTS" or "pay ID CENTS TYPE PAYEE".
std::int64_t carry_out(paxtor::durable<account>* self, const std::string& order) {
  std::string verb;
  std::uint64_t id = 0;
  std::int64_t cents = 0;
  std::string type;
  std::string payee;
  std::istringstream{order} >> verb >> id >> cents >> type >> payee;
  if (verb == "close") {
    self->erase();
    return 0;
  }
  if (verb == "skim") // The bug.
    return self->edit().cents -= cents;
  if (verb == "pay") {
    self->request_durably({"paid", std::to_string(id)},
                          paxtor::cluster::of(self->system()).name(payee, type),
                          "credit " + std::to_string(id) + " " + std::to_string(cents));
    cents = -cents;
  } else {
    pass_gate("credit", std::to_string(id));
  }
  // A booking that runs twice shows as twice its amount.
  const auto bookings = self->map<std::uint64_t, std::int64_t>("bookings");
  bookings.put(id, bookings.get(id).value_or(0) + cents);
  self->edit().last_id = std::to_string(id);
  return self->edit().cents += cents;
}

caf::behavior bank(paxtor::durable<account>* self) {
  self->on_answer(
    "paid", [self] { pass_gate("answer", self->answer_id()); },
    [](const caf::error& error) { throw std::runtime_error{paxtor::describe(error)}; });
  return {[self](const std::string& order) { return carry_out(self, order); }};
}

struct config : caf::actor_system_config {
  config() {
    paxtor::load(*this);
    for (const char* type : {"account", "trader"})
      paxtor::add_durable_type(
        *this, type, bank, {.calls = {{"order", paxtor::json_call<std::int64_t(std::string)>}}});
  }
};

void serve(caf::actor_system& system, const config& settings) {
  auto cluster = paxtor::join(system, settings);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    return;
  }
  std::cin.get();
  cluster->leave();
}

} // namespace

int main(int argc, char** argv) {
  return caf::exec_main(serve, argc, argv);
}
