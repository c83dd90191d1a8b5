/// \file
/// The program of docs/guide/state.md. It hosts the accounts of account.hpp, or pays into one. It
/// compiles with CAF 1.1 and 0.17.6.
///
/// Alone, as a cluster of one: account --paxtor.alone --paxtor.data-dir=data --deposit=500
/// With PAXTOR_VOTERS set, some hosts and a caller:
///   account --role=host --paxtor.listen=127.0.0.1:0 &
///   account --who=alice --deposit=500 --times=3

#include "account.hpp"

#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>

#include <unistd.h>

#include <caf/all.hpp>
#include <paxtor/paxtor.hpp>

namespace {

using namespace std::chrono_literals;

struct config : caf::actor_system_config {
  std::string role = "caller";
  std::string who = "alice";
  std::int64_t deposit = 0;
  int times = 1;

  config() {
    opt_group{custom_options_, "global"}
      .add(role, "role", "caller, or host: serve accounts until SIGTERM")
      .add(who, "who", "the account")
      .add(deposit, "deposit", "cents to pay in; negative: to withdraw")
      .add(times, "times", "how often");
    paxtor::load(*this);
    bank::add_accounts(*this);
  }
};

bool pay_in(const paxtor::cluster& cluster, caf::scoped_actor& self, const config& cfg) {
  auto paid = false;
  const auto mine = cluster.name(cfg.who, "account");
  cluster.request_once(self, mine, 30s, caf::add_atom_v, cfg.deposit)
    .receive(
      [&](std::int64_t cents) {
        std::cout << cfg.who << " has " << cents << '\n' << std::flush;
        paid = true;
      },
      [](const caf::error& error) { std::cerr << paxtor::describe(error) << '\n'; });
  return paid;
}

int run(caf::actor_system& sys, const config& cfg) {
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    return 1;
  }
  if (cfg.role == "host") {
    std::cout << "serving\n" << std::flush;
    for (;;)
      ::pause();
  }
  caf::scoped_actor self{sys};
  for (int i = 0; i < cfg.times; ++i)
    if (!pay_in(*cluster, self, cfg))
      return 1;
  return 0;
}

} // namespace

int main(int argc, char** argv) {
  // With CAF 0.17, exec_main ignores what its function returns.
  static int result = 0;
  const auto status = caf::exec_main(
    [](caf::actor_system& sys, const config& cfg) { result = run(sys, cfg); }, argc, argv);
  return status != 0 ? status : result;
}
