// Links whose certificates expire.

#include <chrono>
#include <string>

#include "test/actors/net_help.hpp"

namespace net_expiry_test {

using namespace paxtor;
using namespace paxtor::test;

namespace {

session::hello_frame certified_hello(const std::string& name) {
  auto result = hello_of(name, 1);
  result.node = net::make_node_id(name, 1);
  return result;
}

} // namespace

TEST_CASE("expiry: links end within the last tenth of their time, and never too late") {
  const std::chrono::sys_seconds now{1'000'000s};
  CHECK(net::link_end_time(now, now + 1000s, 0) == now + 1000s);
  CHECK(net::link_end_time(now, now + 1000s, 100) == now + 900s);
  CHECK(net::link_end_time(now, now + 1000s, 101) == now + 1000s);
  CHECK(net::link_end_time(now, now + 24h, 600) == now + 24h - 10min);
  CHECK(net::link_end_time(now, now + 24h, 601) == now + 24h);
  CHECK(net::link_end_time(now, now + 9s, 7) == now + 9s);
  CHECK(net::link_end_time(now, now - 100s, 7) == now - 100s);
}

TEST_CASE("expiry: a link and its wire end with the certificate, unless that was renewed") {
  const authority ca;
  ca.renew_for(12s);
  linked_node host{certified_hello("a"), {}, ca.files(), [](net::hub_options& options) {
                     options.boxes.host = options.boxes[net::mailbox::agent];
                   }};
  const auto address = at(host.listen());
  const linked_node caller{certified_hello("caller"), {{"a", address}}, ca.files()};
  const auto id = certified_hello("a").node;
  REQUIRE(eventually([&] { return caller.peers->find(id).has_value(); }));
  const auto first_link = caller.peers->all().at(0).link;
  caf::anon_send(caller.hub, net::link_to_atom::value, id.value, net::to_string(address));
  caf::strong_actor_ptr proxy;
  REQUIRE(eventually([&] { return (proxy = caller.peers->host_of(id)) != nullptr; }));
  // CAF ends the proxies of a wire that has ended.
  const auto has_wire_ended = std::make_shared<std::atomic<bool>>(false);
  proxy->get()->attach_functor([has_wire_ended] { *has_wire_ended = true; });

  SUBCASE("not renewed") {
    CHECK(eventually([&] { return caller.notes->has("no link", "has expired"); }, 60s));
    CHECK(eventually([&] { return host.peers->all().empty() && *has_wire_ended; }, 60s));
  }
  SUBCASE("renewed") {
    ca.renew(2);
    const auto has_new_link = [&] {
      const auto links = caller.peers->all();
      return !links.empty() && links.front().link != first_link;
    };
    REQUIRE(eventually(has_new_link, 60s));
    // A wire that is not kept ends within the ttl.
    CHECK_FALSE(eventually([&] { return has_wire_ended->load(); }, 5s));
    CHECK(caller.peers->host_of(id).get() == proxy.get());
  }
}

} // namespace net_expiry_test
