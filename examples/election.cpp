/// \file
/// Elects a leader that publishes its address, and follows it through a crash. The test kit runs
/// the nodes in this process.

#include <chrono>
#include <iostream>
#include <memory>
#include <string>

#include <caf/all.hpp>
#include <paxtor/testing.hpp>

namespace {

caf::behavior candidate(caf::event_based_actor* self, const std::string& address) {
  const auto lead = [address](const paxtor::grant& grant) {
    // This actor leads until it ends. Do the leader's work here, and in its handlers.
    std::cout << address << " leads with token " << grant.token() << '\n';
  };
  const auto cluster = paxtor::cluster::of(self->system());
  cluster.lock(self, "leader", {.note = address}).then(lead);
  return {[](caf::tick_atom) {}};
}

/// A node that loses the cluster kills its leader. This actor then starts a new candidate.
caf::behavior campaign(caf::event_based_actor* self, const std::string& address) {
  const auto running =
    std::make_shared<caf::actor>(self->spawn<caf::monitored>(candidate, address));
  self->set_down_handler([self](const caf::down_msg&) {
    self->delayed_send(self, std::chrono::seconds{1}, caf::tick_atom_v);
  });
  return {[=](caf::tick_atom) { *running = self->spawn<caf::monitored>(candidate, address); }};
}

caf::behavior follower(caf::event_based_actor* self) {
  paxtor::cluster::of(self->system()).observe(self, "leader");
  const auto address = std::make_shared<std::string>();
  return {
    [address](const paxtor::holder_report& report) {
      *address = report.current && !report.holders.empty() ? report.holders.front().note : "";
    },
    [address](caf::get_atom) { return *address; },
  };
}

} // namespace

int main() {
  paxtor::testing::test_cluster nodes{{.nodes = 3}};
  auto& client = nodes.node("n3");
  const auto observer = client.spawn(follower);
  const auto await_leader = [&](const std::string& address) {
    nodes.wait_until("the follower knows '" + address + "'", [&] {
      caf::scoped_actor self{client.system()};
      bool known = false;
      self->request(observer, caf::infinite, caf::get_atom_v)
        .receive([&](const std::string& leader) { known = leader == address; },
                 [](const caf::error&) {});
      return known;
    });
  };
  nodes.node("n1").spawn(campaign, std::string{"n1:8080"});
  await_leader("n1:8080");
  nodes.node("n2").spawn(campaign, std::string{"n2:8080"});
  nodes.node("n1").crash();
  await_leader("n2:8080");
  // Without the cluster, the follower knows no leader.
  paxtor::cluster::of(client.system()).leave();
  await_leader("");
}
