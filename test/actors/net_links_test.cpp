#include <algorithm>
#include <fstream>
#include <optional>
#include <string>
#include <thread>

#include <dirent.h>

#include "net/caf/runtime/version.hpp"
#include "test/actors/net_help.hpp"

namespace net_links_test {

using namespace paxtor;
using namespace paxtor::test;

namespace {

/// What only voters say.
std::string answer_to(std::uint64_t node, std::uint64_t leader) {
  return session::encode_frame(session::voter_frame{cluster_id{7}, voter_id{1}, node_id{node},
                                                    session::not_leading{voter_id{leader}, {}}});
}

/// Any frame that everybody may send.
std::string frame_to(std::uint64_t node, std::uint64_t number) {
  return session::encode_frame(
    session::refuse_frame{std::to_string(number) + " to " + std::to_string(node)});
}

/// Entries of a directory of /proc/self.
std::size_t entries(const char* path, const char* link_part = nullptr) {
  std::size_t result = 0;
  auto dir = ::opendir(path);
  REQUIRE(dir != nullptr);
  while (auto one = ::readdir(dir)) {
    if (one->d_name[0] == '.')
      continue;
    if (link_part != nullptr) {
      char target[256] = {};
      auto full = std::string{path} + "/" + one->d_name;
      if (::readlink(full.c_str(), target, sizeof(target) - 1) < 0
          || std::string{target}.find(link_part) == std::string::npos)
        continue;
    }
    ++result;
  }
  ::closedir(dir);
  return result;
}

std::size_t open_sockets() {
  return entries("/proc/self/fd", "socket:") - tools::port_reservations.size();
}

} // namespace

TEST_CASE("links: two nodes link, whoever connects, and exchange frames") {
  linked_node a{hello_of("a", 1)};
  auto port = a.listen();
  linked_node b{hello_of("b", 2), {{"a", at(port)}}};
  REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
  // A node is linked with itself, and hears of that first.
  REQUIRE(eventually([&] { return b.notes->count("up") >= 2; }));
  CHECK(b.notes->has("up", "b"));
  // To the peer's agent, both ways, in order.
  for (std::uint64_t i = 1; i <= 100; ++i) {
    REQUIRE(b.peers->to_node(node_id{1}, net::peer_table::wrap(frame_to(1, i))));
    REQUIRE(a.peers->to_node(node_id{2}, net::peer_table::wrap(frame_to(2, i))));
  }
  REQUIRE(
    eventually([&] { return a.frames->count("frame") == 100 && b.frames->count("frame") == 100; }));
  auto got = a.frames->all();
  for (std::uint64_t i = 1; i <= 100; ++i)
    CHECK(got[i - 1].text == frame_to(1, i));
  // To oneself, without a link.
  REQUIRE(a.peers->to_node(node_id{1}, net::peer_table::wrap(frame_to(1, 7))));
  REQUIRE(eventually([&] { return a.frames->count("frame") == 101; }));
  // To nobody.
  CHECK_FALSE(a.peers->to_node(node_id{99}, net::peer_table::wrap(frame_to(99, 7))));
  CHECK(a.peers->dropped() == 1);
}

TEST_CASE("links: a node speaks for itself alone, a voter passes on what others say") {
  auto self = hello_of("a", 1);
  self.voter = voter_id{1};
  linked_node a{self};
  auto other = hello_of("b", 2);
  auto taken = std::size_t{2};
  SUBCASE("a client") {}
  SUBCASE("a voter") {
    other.voter = voter_id{2};
    taken = 6;
  }
  linked_node b{other, {{"a", at(a.listen())}}};
  REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
  const cluster_id in{7};
  const std::vector<session::frame> said{
    session::node_frame{in, node_id{2}, {}, {}},
    session::node_frame{in, node_id{3}, {}, {}},
    session::node_frame{in, node_id{2}, {}, session::voter_report{voter_id{3}, "c", {}, {}, {}}},
    session::voter_frame{in, voter_id{3}, node_id{1}, session::overloaded{}},
    session::paxos_frame{in, voter_id{2}, voter_id{1}, paxos::role::acceptor, {}},
    session::paxos_frame{in, voter_id{1}, voter_id{1}, paxos::role::acceptor, {}},
    session::refuse_frame{"the last one"},
  };
  for (const auto& one : said)
    REQUIRE(b.peers->to_node(node_id{1}, net::peer_table::wrap(session::encode_frame(one))));
  REQUIRE(eventually([&] { return a.frames->has("frame", "the last one"); }));
  CHECK(a.frames->count("frame") == taken);
  CHECK(a.peers->numbers().net.forged.value() == said.size() - taken);
}

TEST_CASE("links: what a client says of a voter's store condemns nobody") {
  auto self = hello_of("a", 1);
  self.voter = voter_id{1};
  self.openings = {true, {1, {100}}, {}};
  linked_node a{self};
  auto liar = hello_of("b", 2);
  liar.openings = {true, {}, {{self.voter, {2, 666}}}};
  linked_node b{liar, {{"a", at(a.listen())}}};
  // It believes itself, and links with no such voter; that one has heard it before.
  REQUIRE(eventually([&] { return b.notes->count("refused") > 0; }));
  CHECK(a.notes->count("refused") == 0);
}

TEST_CASE("links: both connect at once, again and again: one link, both ways") {
  for (int round = 0; round < 5; ++round) {
    linked_node a{hello_of("a", 1)};
    auto port_a = a.listen();
    linked_node b{hello_of("b", 2), {{"a", at(port_a)}}};
    auto port_b = b.listen();
    caf::anon_send(a.hub, net::link_to_atom::value, std::uint64_t{2}, net::to_string(at(port_b)));
    REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
    // A frame is lost if the later connection takes the place of the first just then.
    CHECK(eventually([&] {
      (void)a.peers->to_node(node_id{2}, net::peer_table::wrap(frame_to(2, 1)));
      return b.frames->count("frame") >= 1;
    }));
    CHECK(eventually([&] { return a.peers->all().size() == 1 && b.peers->all().size() == 1; }));
  }
}

TEST_CASE("links: when a connection takes another's place, frames go by the new one") {
  auto of_b = hello_of("b", 2);
  // Alike in both, as of one node that has called and was called: nothing is news but the way.
  of_b.endpoint = "127.0.0.1:4711";
  linked_node b{of_b};
  linked_node a{
    hello_of("a", 3), {{"b", at(b.listen())}}, {}, [](net::hub_options& o) { o.ping_every = 1ms; }};
  const auto port = a.listen();
  REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(3); }));
  linked_node again{of_b, {{"a", at(port)}}};
  REQUIRE(eventually([&] { return again.linked_with(3) && !b.linked_with(3); }));
  CHECK(eventually([&] {
    (void)a.peers->to_node(node_id{2}, net::peer_table::wrap(frame_to(2, 1)));
    return again.frames->count("frame") > 0;
  }));
}

TEST_CASE("links: refused on both sides with a line that says why") {
  linked_node a{hello_of("a", 1)};
  auto port = a.listen();
  auto other = hello_of("b", 2);
  std::string part;
  SUBCASE("cluster") {
    other.cluster_name = "elsewhere";
    part = "'elsewhere'";
  }
  SUBCASE("name") {
    other.node_name = "a";
    part = "two nodes are named 'a'";
  }
  SUBCASE("release") {
    other.newest_level = 5;
    part = "runs a Paxtor older than 0.9.0";
  }
  linked_node b{other};
  // Each calls the other, judges it, and is judged: all that is one line on each side.
  caf::anon_send(a.hub, net::link_to_atom::value, std::uint64_t{2}, net::to_string(at(b.listen())));
  caf::anon_send(b.hub, net::link_to_atom::value, std::uint64_t{1}, net::to_string(at(port)));
  for (auto* one : {&a, &b}) {
    CHECK(eventually([&] {
      const auto target = status_of(*one)["targets"][0];
      return target["problem"].dump().find(part) != std::string::npos;
    }));
    CHECK(eventually([&] { return one->notes->has("refused", part); }));
    CHECK(one->notes->count("refused") == 1);
  }
  CHECK(a.peers->all().empty());
  CHECK(b.peers->all().empty());
}

TEST_CASE("links: another node than the list of voters says") {
  linked_node a{hello_of("a", 1)};
  auto port = a.listen();
  linked_node b{hello_of("b", 2), {{"c", at(port)}}};
  CHECK(eventually([&] { return b.notes->has("refused", "calls it 'c'"); }));
  CHECK_FALSE(b.linked_with(1));
}

TEST_CASE("links: a node that finds itself at an address keeps quiet about it") {
  linked_node a{hello_of("a", 1)};
  auto port = a.listen();
  caf::anon_send(a.hub, net::link_to_atom::value, std::uint64_t{2}, net::to_string(at(port)));
  linked_node b{hello_of("b", 2), {{"a", at(port)}}};
  REQUIRE(eventually([&] { return a.linked_with(2); }));
  CHECK(a.notes->count("refused") == 0);
  CHECK(a.peers->all().size() == 1);
}

TEST_CASE("links: an address in use is an error that says what to do") {
  linked_node a{hello_of("a", 1)};
  auto port = a.listen();
  linked_node b{hello_of("b", 2)};
  auto opened = net::listen(b.hub, at(port));
  REQUIRE_FALSE(opened);
  CHECK(code_of(opened.error()) == errc::cannot_open);
  CHECK(paxtor::describe(opened.error()).find("another port") != std::string::npos);
  auto elsewhere = net::listen(b.hub, {"192.0.2.1", 0});
  REQUIRE_FALSE(elsewhere);
  CHECK(paxtor::describe(elsewhere.error()).find("address of this machine") != std::string::npos);
}

TEST_CASE("links: a node that comes back at the same port is linked again") {
  auto a = std::make_unique<linked_node>(hello_of("a", 1));
  auto port = a->listen();
  linked_node b{hello_of("b", 2), {{"a", at(port)}}};
  REQUIRE(eventually([&] { return b.linked_with(1); }));
  for (std::uint64_t life = 2; life <= 4; ++life) {
    a.reset();
    REQUIRE(eventually([&] { return b.peers->all().empty(); }));
    CHECK(eventually([&] { return b.notes->count("down") >= life - 1; }));
    CHECK(b.notes->count("down") == life - 1);
    // A new incarnation under the old name.
    a = std::make_unique<linked_node>(hello_of("a", life * 10));
    a->listen(port);
    // It may wait for one long pause between two attempts.
    REQUIRE(eventually([&] { return b.linked_with(life * 10) && a->linked_with(2); }));
    REQUIRE(b.peers->to_node(node_id{life * 10}, net::peer_table::wrap(frame_to(life * 10, 1))));
    CHECK(eventually([&] { return a->frames->count("frame") >= 1; }));
  }
}

TEST_CASE("links: a hello that changes is told again") {
  const auto voter_of = [](const std::string& name, std::uint64_t cluster) {
    auto hello = hello_of(name, cluster);
    hello.voter = voter_id{cluster};
    hello.cluster = cluster_id{cluster};
    return hello;
  };
  const auto ports = tools::free_ports(2);
  linked_node a{hello_of("a", 1), {{"v", at(ports[0])}}};
  linked_node b{hello_of("b", 2), {{"w", at(ports[1])}}};
  caf::anon_send(b.hub, net::link_to_atom::value, std::uint64_t{0}, net::to_string(at(a.listen())));
  REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
  linked_node v{voter_of("v", 77)};
  v.listen(ports[0]);
  REQUIRE(eventually([&] {
    auto known = b.peers->find(node_id{1});
    return known && known->hello.cluster == cluster_id{77};
  }));
  // Then b finds that it is in another cluster: what was right before is wrong now.
  linked_node w{voter_of("w", 78)};
  w.listen(ports[1]);
  CHECK(eventually([&] { return !a.linked_with(2) && !b.linked_with(1); }));
  CHECK(eventually([&] { return a.notes->has("refused", "another cluster of the same name"); }));
}

TEST_CASE("links: a frame for a node without a link goes through the voter that relayed for it") {
  auto voter = hello_of("v", 3);
  voter.voter = voter_id{33};
  linked_node relay{voter};
  auto port = relay.listen();
  auto leads = hello_of("l", 1);
  leads.voter = voter_id{1};
  linked_node leader{leads, {{"v", at(port)}}};
  linked_node client{hello_of("c", 2), {{"v", at(port)}}};
  REQUIRE(eventually([&] {
    return leader.linked_with(3) && client.linked_with(3) && relay.linked_with(1)
           && relay.linked_with(2);
  }));
  CHECK_FALSE(leader.peers->to_node(node_id{2}, net::peer_table::wrap(answer_to(2, 5))));
  leader.peers->note_route(node_id{2}, voter_id{33});
  REQUIRE(leader.peers->to_node(node_id{2}, net::peer_table::wrap(answer_to(2, 6))));
  REQUIRE(eventually([&] { return client.frames->count("frame") == 1; }));
  CHECK(client.frames->all()[0].text == answer_to(2, 6));
  // A relay never relays to a relay: it drops what is for a node that it has no link with.
  leader.peers->note_route(node_id{9}, voter_id{33});
  CHECK(leader.peers->to_node(node_id{9}, net::peer_table::wrap(answer_to(9, 6))));
  REQUIRE(leader.peers->to_node(node_id{2}, net::peer_table::wrap(answer_to(2, 7))));
  REQUIRE(eventually([&] { return client.frames->count("frame") == 2; }));
  CHECK(relay.frames->count("frame") == 0);
}

TEST_CASE("links: garbage frames are dropped and counted") {
  linked_node a{hello_of("a", 1)};
  const auto port = a.listen();
  std::uint64_t bad = 0;
  for (const std::string garbage : {"not a frame", "", "PX\x01"}) {
    linked_node b{hello_of("b", 2 + bad), {{"a", at(port)}}};
    REQUIRE(eventually([&] { return !b.peers->all().empty(); }));
    const auto link = b.peers->all().front().link;
    // Its answer is false if the other side has cut the link by then.
    (void)link->send(net::mailbox::hub, garbage);
    CHECK(eventually([&] { return status_of(a)["bad_frames"] == bad + 1; }));
    // Whoever says that may say anything.
    CHECK(eventually([&] { return !link->ping(); }));
    ++bad;
  }
  caf::anon_send(a.hub, 42, std::string{"whatever"});
  CHECK(eventually([&] { return status_of(a)["bad_frames"] == bad + 1; }));
}

TEST_CASE("links: what is stopped leaves no thread and no socket") {
  // Whatever the first system of a process makes once is made now.
  { linked_node warm_up{hello_of("w", 9)}; }
  auto threads = entries("/proc/self/task");
  auto sockets = open_sockets();
  for (int round = 0; round < 3; ++round) {
    linked_node a{hello_of("a", 1)};
    auto port = a.listen();
    linked_node b{hello_of("b", 2), {{"a", at(port)}}};
    REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
    auto start = std::chrono::steady_clock::now();
    b.stop();
    CHECK(std::chrono::steady_clock::now() - start < 2s); // It waits for no timer.
    CHECK(eventually([&] { return a.peers->all().empty(); }));
    a.stop();
  }
  CHECK(eventually([&] { return entries("/proc/self/task") <= threads; }));
  CHECK(eventually([&] { return open_sockets() <= sockets; }));
}

TEST_CASE("links: the hub alone closes its port and links when it stops, while its system lives") {
  linked_node a{hello_of("a", 1)};
  auto port = a.listen();
  linked_node b{hello_of("b", 2), {{"a", at(port)}}};
  REQUIRE(eventually([&] { return a.linked_with(2) && b.linked_with(1); }));
  auto before = open_sockets();
  caf::anon_send(a.hub, net::stop_atom::value);
  // Its listening socket and its end of the link; then b's end.
  CHECK(eventually([&] { return open_sockets() + 3 <= before; }));
  CHECK(eventually([&] { return b.peers->all().empty(); }));
}

} // namespace net_links_test
