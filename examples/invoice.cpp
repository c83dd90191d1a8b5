/// \file
/// Hosts the invoices of invoice.hpp and sends one bill. Its reminder follows after 5 s.
///
/// Alone, as a cluster of one: invoice --paxtor.alone --paxtor.data-dir=data

#include "invoice.hpp"

void caf_main(caf::actor_system& system, const invoice_config& config) {
  const auto report = [](const caf::error& error) { std::cerr << paxtor::describe(error) << '\n'; };
  const auto cluster = paxtor::join(system, config);
  if (!cluster)
    return report(cluster.error());
  const caf::scoped_actor self{system};
  const auto handle = cluster->name<invoice_actor>("invoice-7", "invoice");
  cluster->request_once(self, handle, 30s, bill{"ann@example.org", 5s}).receive([] {}, report);
  cluster->serve();
}

CAF_MAIN()
