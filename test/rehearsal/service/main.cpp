/// \file
/// One process of the service, which rehearse.py starts. It is a host if REHEARSAL_HOST is set.
/// Each line of its input is an order for its gateway.

#include <cstdlib>
#include <iostream>
#include <thread>

#include <unistd.h>

#include "test/rehearsal/service/ledger.hpp"
#include "test/rehearsal/service/service.hpp"

namespace rehearsal {

namespace {

#ifdef CAF_VERSION_MAJOR
constexpr auto caf_major = "1";
#else
constexpr auto caf_major = "0";
#endif

struct service_config : caf::actor_system_config {
  service_config() {
    // The manual advises this policy for handlers as slow as the indexer's.
#ifdef CAF_VERSION_MAJOR
    set("caf.scheduler.policy", "sharing").set("caf.scheduler.max-threads", 3);
#else
    set("scheduler.policy", caf::atom("sharing")).set("scheduler.max-threads", 3);
#endif
    paxtor::load(*this);
    if (std::getenv("REHEARSAL_HOST") != nullptr)
      add_singleton_types(*this);
    if (std::getenv("REHEARSAL_UNRELATED") != nullptr)
      add_unrelated_type(*this);
  }
};

/// Copies the node's own count of dropped and lost messages to the ledger.
[[noreturn]] void report_losses(const paxtor::cluster& cluster) {
  for (std::uint64_t reported = 0;; std::this_thread::sleep_for(std::chrono::milliseconds{200})) {
    const auto status = cluster.status();
    if (const auto losses = status.dropped_messages + status.lost_messages; losses > reported) {
      record("losses", std::to_string(losses - reported));
      reported = losses;
    }
  }
}

void serve(caf::actor_system& system, const service_config& config) {
  const auto cluster = paxtor::join(system, config);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    std::_Exit(EXIT_FAILURE);
  }
  const std::jthread reporter{report_losses, *cluster};
  const auto callers = spawn_gateway(system);
  record("joined", std::to_string(getpid()), caf_major);
  for (std::string order; std::getline(std::cin, order);)
    caf::anon_send(callers, order);
  // The driver is gone.
  std::_Exit(EXIT_FAILURE);
}

} // namespace

} // namespace rehearsal

int main(int argc, char** argv) {
  return caf::exec_main(rehearsal::serve, argc, argv);
}
