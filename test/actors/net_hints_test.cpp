// L9 with real hubs. All voters advertise the name localhost, which is stale for one that listens
// at another loopback address.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "test/actors/authority.hpp"
#include "test/actors/net_help.hpp"

namespace net_hints_test {

using namespace paxtor;
using namespace paxtor::test;

namespace {

using node_ptr = std::unique_ptr<linked_node>;

/// The voters a, b and c, and their clients.
struct named_cluster {
  [[nodiscard]] std::uint16_t port_of(char name) const {
    return ports.at(static_cast<std::size_t>(name - 'a'));
  }

  [[nodiscard]] voter_id voter_of(char name) const {
    return voter_id{id.value * 1000 + static_cast<std::uint64_t>(name)};
  }

  /// Starts a node that calls the voters in `calls`. It is a voter if it has a voter's name.
  node_ptr start(char name, const std::string& calls) {
    auto hello = hello_of(std::string(1, name), 0);
    hello.node = net::make_node_id(hello.node_name, ++starts + id.value * 1000);
    hello.cluster = id;
    std::vector<net::hub_options::target> targets;
    for (const char voter : {'a', 'b', 'c'}) {
      const net::endpoint address{"localhost", port_of(voter)};
      hello.voters.voters.members.push_back(
        {voter_of(voter), std::string(1, voter), to_string(address)});
      if (voter == name) {
        hello.voter = voter_of(voter);
        hello.endpoint = to_string(address);
      } else if (calls.find(voter) != std::string::npos) {
        targets.push_back({std::string(1, voter), address});
      }
    }
    return std::make_unique<linked_node>(hello, targets, tls);
  }

  node_ptr start_at(const std::string& host, char name, const std::string& calls) {
    auto node = start(name, calls);
    REQUIRE(net::listen(node->hub, {host, port_of(name)}));
    return node;
  }

  cluster_id id{7};
  tls_files tls;
  std::vector<std::uint16_t> ports = tools::free_ports(3);
  std::uint64_t starts = 0;
};

bool have_a_link(const node_ptr& first, const node_ptr& second) {
  return eventually([&] {
    return first->peers->find(second->peers->self().node).has_value()
           && second->peers->find(first->peers->self().node).has_value()
           && first->peers->self().node.valid() && second->peers->self().node.valid();
  });
}

} // namespace

TEST_CASE("hints: voters and clients find voters whose names are stale") {
  const authority ca;
  named_cluster cluster;
  SUBCASE("without TLS") {}
  SUBCASE("with TLS") {
    cluster.tls = ca.files();
  }
  auto c = cluster.start_at("127.0.0.1", 'c', "ab");
  const auto client = cluster.start('x', "abc");
  REQUIRE(have_a_link(client, c));
  const auto a = cluster.start_at("127.0.0.2", 'a', "bc");
  const auto b = cluster.start_at("127.0.0.3", 'b', "ac");
  CHECK(have_a_link(a, b));
  CHECK(have_a_link(client, a));
  CHECK(have_a_link(client, b));
  CHECK(client->notes->count("refused") == 0);
  // Users' messages take the same way. The client does not listen, so nobody can call it back.
  const auto host = a->peers->self();
  const caf::scoped_actor self{client->system()};
  self->request(client->hub, 60s, net::link_to_atom::value, host.node.value, host.endpoint)
    .receive([](const std::string& problem) { CHECK_MESSAGE(problem.empty(), problem); },
             [](const caf::error& error) { FAIL_CHECK(paxtor::describe(error)); });
}

TEST_CASE("hints: a voter is found although another cluster has taken its old address") {
  named_cluster cluster;
  auto other = cluster;
  other.id = cluster_id{8};
  const auto namesake = other.start_at("127.0.0.1", 'a', "");
  const auto c = cluster.start_at("127.0.0.1", 'c', "");
  const auto a = cluster.start_at("127.0.0.2", 'a', "c");
  const auto client = cluster.start('x', "ac");
  CHECK(have_a_link(client, a));
  CHECK(namesake->peers->all().empty());
}

TEST_CASE("hints: a wrong hint disturbs nobody, and the name is still called") {
  named_cluster cluster;
  auto other = cluster;
  other.id = cluster_id{8};
  auto c = cluster.start_at("127.0.0.1", 'c', "");
  auto a = cluster.start_at("127.0.0.2", 'a', "c");
  const auto client = cluster.start('x', "ac");
  REQUIRE(have_a_link(client, a));
  a.reset();
  const auto namesake = other.start_at("127.0.0.2", 'a', "");
  const auto& frames = namesake->peers->numbers().net.received.frames;
  REQUIRE(
    eventually([&] { return frames[static_cast<std::size_t>(net::mailbox::hub)].value() > 0; }));
  // Nobody can tell where it is now.
  c.reset();
  a = cluster.start_at("127.0.0.1", 'a', "");
  CHECK(have_a_link(client, a));
  CHECK(namesake->notes->count("refused") == 0);
  CHECK(client->notes->count("refused") == 0);
}

} // namespace net_hints_test
