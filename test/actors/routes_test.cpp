// R17, R19: the way of a user's message, and how long a handle keeps its actor.

#include <array>
#include <cmath>
#include <future>
#include <limits>
#include <optional>

#include <caf/io/basp_broker.hpp>
#include <openssl/err.h>
#include <sys/socket.h>

#include "net/caf/remoting/bridged_broker.hpp"
#include "net/caf/remoting/sealed_trailer.hpp"
#include "test/actors/route_world.hpp"

namespace routes_test {

using namespace route_world;
using test::eventually;
using test::patience;

std::size_t proxies_on(site& member, const caf::node_id& node) {
  return wires_of(member).proxies().count_proxies(node);
}

template <class Reply, class... Values>
test::outcome<Reply> ask(const caf::actor& receiver, const Values&... values) {
  const caf::scoped_actor self{receiver.home_system()};
  return test::wait<Reply>(self->request(receiver, patience, values...));
}

bool arrives(const caf::actor& sender, const parcel& sent, manner how = manner::request) {
  post(sender, sent, how);
  return is_answered(sent.name);
}

caf::io::basp_broker& program_broker_of(site& node) {
#if CAF_VERSION_MAJOR < 1
  constexpr auto basp = caf::atom("BASP");
#else
  constexpr auto basp = "BASP";
#endif
  const auto broker = node.system().middleman().named_broker<caf::io::basp_broker>(basp);
  return dynamic_cast<caf::io::basp_broker&>(*caf::actor_cast<caf::abstract_actor*>(broker));
}

/// Makes a proxy for an actor whose handle the client has not got.
caf::actor guess_handle(site& client, const caf::actor_addr& actor) {
  auto& proxies = program_broker_of(client).proxies();
  return caf::actor_cast<caf::actor>(proxies.get_or_put(actor.node(), actor.id()));
}

/// Returns the event that the monitor will cause.
std::string monitor_from(const caf::actor& singleton, const std::string& name) {
  std::string address;
  run_in(singleton, [&](auto* self, handle_map& handles) {
    self->monitor(handles[name]);
    address = to_string(handles[name].address());
  });
  return "back heard down of " + address;
}

/// The singleton "desk" can delegate to "back". The caller does not listen.
struct three_members {
  three_members() {
    journal::clear();
    give(desk->named("desk"), "back", desk->named("back"));
    give(actor, "desk", caller.named("desk"));
  }

  test::nodes cluster{1};
  std::optional<site> desk{std::in_place, &cluster, "desk"};
  site back{&cluster, "back"};
  site caller{&cluster, "caller", false};
  caf::actor actor = caller.spawn("actor");
};

/// A client without Paxtor, which reaches "back" through the gateway "desk".
struct with_client : three_members {
  with_client() { give(visitor, "first", client->connect_to(desk->named("back"))); }

  std::optional<site> client{std::in_place};
  caf::actor visitor = client->spawn("visitor");
};

TEST_CASE_FIXTURE(three_members,
                  "R17: a delegated reply stays on our wires after the caller has used a port") {
  give(actor, "door", caller.connect_to(back.named("desk")));
  REQUIRE(arrives(actor, {"open", {"door"}}));
  CHECK(journal::has("open was outside"));
  for (const auto how : {manner::send, manner::request}) {
    journal::clear();
    CHECK(arrives(actor, {"secret", {"desk", "back"}}, how));
    CHECK_FALSE(journal::has("secret was outside"));
  }
}

TEST_CASE_FIXTURE(three_members,
                  "R17: a named handle from a program's connection is a member's own") {
  const auto list = desk->spawn("list");
  give(list, "back", desk->named("back"));
  CHECK(ask<caf::actor>(caller.connect_to(list), caf::get_atom_v, "back").value
        == caller.named("back"));
  test::nodes other_cluster{1};
  site stranger{&other_cluster, "back"};
  const auto got = ask<caf::actor>(stranger.connect_to(list), caf::get_atom_v, "back").value;
  CHECK(got.node() == desk->system().node());
  CHECK(ask<double>(got, 1.0, 2.0).value == 0.5);
}

TEST_CASE("R17: relayed handles live on when their nodes call each other at once") {
  test::nodes cluster{1};
  site desk{&cluster, "desk"};
  for (int round = 0; round < 8; ++round) {
    journal::clear();
    const std::array names{"left" + std::to_string(round), "right" + std::to_string(round)};
    std::array sides{site{&cluster, names[0]}, site{&cluster, names[1]}};
    const std::array actors{sides[0].spawn(names[0]), sides[1].spawn(names[1])};
    std::array<caf::actor, 2> relayed;
    for (const int i : {0, 1}) {
      REQUIRE(ask<double>(sides[i].named(names[i]), 1.0, 2.0).ok());
      give(actors[i], "desk", sides[i].named("desk"));
      REQUIRE(arrives(actors[i], {.name = names[i], .path = {"desk"}, .handle_name = names[i]}));
    }
    for (const int i : {0, 1})
      relayed[i] = ask<caf::actor>(sides[i].named("desk"), caf::get_atom_v, names[1 - i]).value;
    for (const int i : {0, 1})
      caf::anon_send(sides[i].named(names[1 - i]), 1.0, 2.0);
    for (const int i : {0, 1}) {
      REQUIRE(ask<double>(sides[i].named(names[1 - i]), 1.0, 2.0).ok());
      REQUIRE(ask<double>(relayed[i], 1.0, 2.0).ok());
    }
  }
}

TEST_CASE("routes: a sealed trailer opens only with a voter's secret, and for its message") {
  namespace net = paxtor::net;
  using secrets = std::vector<std::string>;
  const secrets first{"a"};
  const secrets overlapping{std::string{"c"}, "b"};
  auto sealed = net::seal_trailer({std::string{"a"}, "b"}, {{}, {}, "prefix ", "definition"});
  CHECK(sealed.find("definition") == std::string::npos);
  CHECK(net::unseal_message(first, "", sealed) == "prefix definition");
  CHECK(net::unseal_message(overlapping, "", sealed) == "prefix definition");
  CHECK_FALSE(net::unseal_message(secrets{"c"}, "", sealed));
  CHECK_FALSE(net::unseal_message({}, "", net::seal_trailer({}, {})));
  CHECK_FALSE(net::unseal_message(first, "other", sealed));
  CHECK_FALSE(net::unseal_message(first, "", "short"));
  sealed.back() ^= 1;
  ERR_raise(ERR_LIB_EVP, ERR_R_INTERNAL_ERROR); // Not each release of OpenSSL leaves one itself.
  CHECK_FALSE(net::unseal_message(overlapping, "", sealed));
  CHECK(ERR_peek_error() == 0);
}

TEST_CASE_FIXTURE(three_members, "routes: a kept handle outlives the node that passed it on") {
  REQUIRE(arrives(actor, {"subscribe", {"desk", "back"}, "actor"}));
  const auto down = monitor_from(back.named("back"), "actor");
  REQUIRE(eventually(
    [&] { return static_cast<bool>(wires_of(back).instance.tbl().lookup_direct(actor.node())); }));
  REQUIRE(arrives(back.named("back"), {"before", {"actor"}}));
  actor = nullptr;
  desk.reset();
  CHECK(arrives(back.named("back"), {"after", {"actor"}}));
  CHECK_FALSE(journal::has(down));
}

TEST_CASE_FIXTURE(three_members,
                  "routes: messages keep their order when a direct wire replaces a relay") {
  const caf::scoped_actor reader{caller.system()};
  give(actor, "reader", caf::actor_cast<caf::actor>(reader));
  REQUIRE(arrives(actor, {"subscribe", {"desk", "back"}, "reader"}));
  const auto far = ask<caf::actor>(back.named("back"), caf::get_atom_v, "reader").value;
  constexpr int in_flight = 200;
  int sent = 0;
  for (int next = 0, after_change = 0; after_change < 3 * in_flight; ++next) {
    while (sent < next + in_flight)
      caf::anon_send(far, sent++);
    int got = -1;
    reader->receive([&](int number) { got = number; }, caf::after(patience) >> [] {});
    REQUIRE(got == next);
    REQUIRE(next < 10'000'000);
    if (wires_of(back).instance.tbl().lookup_direct(far.node()))
      ++after_change;
  }
}

TEST_CASE_FIXTURE(three_members, "routes: a message keeps its priority") {
  CHECK(arrives(actor, {"first", {"desk"}, "actor"}, manner::urgent_request));
  CHECK(arrives(desk->named("desk"), {"second", {"actor"}}, manner::urgent_request));
  CHECK(journal::has("first was urgent"));
  CHECK(journal::has("second was urgent"));
}

TEST_CASE_FIXTURE(three_members,
                  "R19: a caller ends when nobody can reach it, and a subscriber lives on") {
  auto subscriber = caller.spawn("subscriber");
  give(subscriber, "desk", caller.named("desk"));
  REQUIRE(arrives(subscriber, {"subscribe", {"desk", "back"}, "subscriber"}));
  subscriber = nullptr;
  REQUIRE(arrives(actor, {"direct", {"desk"}}));
  REQUIRE(arrives(actor, {"delegated", {"desk", "back"}}));
  actor = nullptr;
  CHECK(journal::awaits("actor ended"));
  CHECK(arrives(back.named("back"), {"news", {"subscriber"}}));
  give(back.named("back"), "subscriber", {});
  CHECK(journal::awaits("subscriber ended"));
}

TEST_CASE_FIXTURE(three_members, "R19: a named handle that has travelled is freed on both nodes") {
  give(actor, "rare", caller.named("rare"));
  REQUIRE(arrives(actor, {"pass", {"desk"}, "rare"}));
  const std::vector addresses{caller.named("rare").address(), desk->named("rare").address()};
  give(actor, "rare", {});
  give(desk->named("desk"), "rare", {});
  for (const auto& address : addresses)
    CHECK(eventually(
      [&] { return caf::actor_cast<caf::actor_control_block*>(address)->strong_refs == 0; }));
}

TEST_CASE_FIXTURE(with_client,
                  "R19: an actor stays for the program's registry, and for its peers") {
  auto registered = caller.spawn("registered");
  caller.system().registry().put(registered.id(), registered);
  auto given = caller.spawn("given");
  for (const auto& sender : {registered, given, actor}) {
    give(sender, "desk", caller.named("desk"));
    REQUIRE(arrives(sender, {to_string(sender), {"desk"}}));
  }
  give(given, "visitor", caller.connect_to(visitor));
  REQUIRE(arrives(given, {"hello", {"visitor"}, "given"}));
  actor = given = registered = nullptr;
  REQUIRE(journal::awaits("actor ended"));
  CHECK(arrives(visitor, {"later", {"given"}}));
  CHECK_FALSE(journal::has("registered ended"));
}

TEST_CASE_FIXTURE(with_client,
                  "routes: a client's reply arrives by whichever connection it takes") {
  REQUIRE(arrives(visitor, {"subscribe", {"first"}, "visitor"}));
  SUBCASE("the host's own port") {
    client->connect_to(back.named("back"));
  }
  SUBCASE("another gateway") {
    const auto second = client->connect_to(caller.named("back"));
    give(back.named("back"), "worker", back.spawn("worker"));
    CHECK(ask<double>(ask<caf::actor>(second, caf::get_atom_v, "worker").value, 1.0, 1.0).ok());
  }
  CHECK(arrives(back.named("back"), {"question", {"visitor"}}));
}

TEST_CASE_FIXTURE(three_members, "routes: a reply returns through a node that has only forwarded") {
  site front_end{&cluster, "front"};
  const auto door = front_end.spawn("door");
  give(door, "desk", front_end.connect_to(desk->named("desk")));
  site far;
  const auto server = far.spawn("server");
  give(server, "door", far.connect_to(door));
  REQUIRE(arrives(server, {"offer", {"door", "desk"}, "server"}));
  CHECK(arrives(actor, {"question", {"desk", "server"}}, manner::send));
  CHECK(arrives(actor, {"request", {"desk", "server"}}));
}

TEST_CASE_FIXTURE(with_client, "R17: a client reaches no actor whose handle it has not got") {
  const auto hidden = back.spawn("hidden");
  give(hidden, "desk", back.named("desk"));
  REQUIRE(arrives(hidden, {"known to the gateway", {"desk"}, "hidden"}));
  give(back.named("back"), "worker", back.spawn("worker"));
  const auto gateway = ask<caf::actor>(visitor, caf::get_atom_v, "first").value;
  REQUIRE(ask<caf::actor>(gateway, caf::get_atom_v, "worker").value);
  give(visitor, "hidden", guess_handle(*client, hidden.address()));
  CHECK_FALSE(arrives(visitor, {"guess", {"hidden"}}));
}

TEST_CASE_FIXTURE(with_client, "routes: a client's early frame holds up no other actor") {
  give(visitor, "port", client->connect_to(back.named("back")));
  give(back.named("back"), "desk", back.named("desk"));
  REQUIRE(arrives(back.named("back"), {"known on a wire", {"desk"}}));
  caf::actor_addr instance;
  run_in(back.named("back"), [&](auto* self, auto&) { instance = self->address(); });
  const auto bystander = client->spawn("bystander");
  give(visitor, "bystander", bystander);
  REQUIRE(arrives(visitor, {"enlist", {"port"}, "bystander"}));
  const auto down = monitor_from(back.named("back"), "bystander");
  give(visitor, "instance", guess_handle(*client, instance));
  // It stands for a handle whose notice is late. Here only the second message leads to that notice.
  post(visitor, {"early", {"instance"}});
  REQUIRE(arrives(visitor, {"subscribe", {"port"}, "visitor"}));
  caf::anon_send_exit(bystander, caf::exit_reason::kill);
  REQUIRE(journal::awaits(down));
  post(back.named("back"), {"reveal", {"visitor"}, "self"});
  CHECK(is_answered("early"));
}

TEST_CASE_FIXTURE(with_client, "routes: the end of a client's actor waits behind its early frame") {
  const auto port = client->connect_to(back.named("back"));
  give(visitor, "port", port);
  give(back.named("back"), "desk", back.named("desk"));
  REQUIRE(arrives(back.named("back"), {"known on a wire", {"desk"}}));
  REQUIRE(arrives(visitor, {"subscribe", {"port"}, "visitor"}));
  const auto down = monitor_from(back.named("back"), "visitor");
  caf::actor_addr instance;
  run_in(back.named("back"), [&](auto* self, auto&) { instance = self->address(); });
  // No notice comes, so the frame waits for all of its time. That counts from the first frame for
  // the instance, which is the monitor of the new proxy.
  const auto began = std::chrono::steady_clock::now();
  give(visitor, "instance", guess_handle(*client, instance));
  post(visitor, {"early", {"instance"}}, manner::send);
  caf::anon_send_exit(visitor, caf::exit_reason::kill);
  REQUIRE(journal::awaits(down));
  CHECK((std::chrono::steady_clock::now() - began >= paxtor::net::lent_notice_timeout));
}

TEST_CASE_FIXTURE(with_client, "routes: replies take the gateway that the client has used last") {
  REQUIRE(arrives(visitor, {"before", {"first"}, "visitor"}));
  give(visitor, "second", client->connect_to(caller.named("back")));
  std::promise<void> go_on;
  desk->system().middleman().run_later([released = go_on.get_future().share()] {
    journal::note("stalled");
    released.wait();
  });
  REQUIRE(journal::awaits("stalled"));
  CHECK(arrives(visitor, {"message", {"second"}}, manner::send));
  CHECK(arrives(visitor, {"request", {"second"}}));
  go_on.set_value();
}

TEST_CASE_FIXTURE(with_client,
                  "routes: with no way to a client, monitors fire and it is forgotten") {
  REQUIRE(arrives(visitor, {"subscribe", {"first"}, "visitor"}));
  const auto down = monitor_from(back.named("back"), "visitor");
  const auto node = std::exchange(visitor, nullptr).node();
  SUBCASE("the gateway goes") {
    desk.reset();
  }
  SUBCASE("the client goes") {
    client.reset();
    CHECK(eventually([&] { return proxies_on(*desk, node) == 0; }));
  }
  CHECK(journal::awaits(down));
  CHECK(proxies_on(back, node) == 0);
}

TEST_CASE_FIXTURE(with_client,
                  "routes: a monitor fires for a client's actor that has ended at once") {
  const auto gateway = ask<caf::actor>(visitor, caf::get_atom_v, "first").value;
  for (int i = 0; i < 20; ++i) {
    const auto name = std::to_string(i);
    client->system().spawn([=](caf::event_based_actor* self) {
      self->send(gateway, parcel{name, {}, name, caf::actor_cast<caf::actor>(self)});
    });
    REQUIRE(journal::awaits(name + " reached back"));
    REQUIRE(journal::awaits(monitor_from(back.named("back"), name)));
  }
}

TEST_CASE_FIXTURE(with_client, "routes: a program's port passes on infinities and our errors") {
  const auto for_client = client->connect_to(desk->named("back"));
  const auto for_member = caller.connect_to(desk->named("back"));
  const auto infinity = std::numeric_limits<double>::infinity();
  CHECK(ask<double>(for_client, -1e300, 1e-300).value == -infinity);
  CHECK(ask<double>(for_member, infinity, 2.0).value == infinity);
  CHECK(std::isnan(ask<double>(for_member, infinity, infinity).value));
  CHECK(ask<int>(for_member, caf::get_atom_v).code == paxtor::errc::full);
  const auto error = ask<int>(for_client, caf::get_atom_v).error;
  CHECK(to_string(error).find("no room") != std::string::npos);
  CHECK((error == caf::sec::runtime_error) == (paxtor::net::caf_version >= 10000));
}

TEST_CASE("routes: a connection works although it has the socket number of a closed one") {
  bool member_calls = false;
  SUBCASE("the member accepts both") {}
  SUBCASE("the member opens both") {
    member_calls = true;
  }
  journal::clear();
  test::nodes cluster{1};
  site member{&cluster, "member"};
  std::array<site, 2> peers;
  const auto desk = member.spawn("desk");
  const std::array actors{peers[0].spawn("former"), peers[1].spawn("next")};
  const auto port_of = [&](const caf::actor& actor) {
    return *actor.home_system().middleman().publish(actor, 0, "127.0.0.1");
  };
  const std::array ports{port_of(desk), port_of(actors[0]), port_of(actors[1])};
  auto& basp = program_broker_of(member).instance;
  const auto connect = [&](std::size_t peer) {
    auto& middleman = (member_calls ? member : peers[peer]).system().middleman();
    const auto proxy = middleman.remote_actor("127.0.0.1", ports[member_calls ? peer + 1 : 0]);
    REQUIRE(proxy);
    REQUIRE(eventually([&] { return !!basp.tbl().lookup_direct(actors[peer].node()); }));
    return *proxy;
  };
  const auto sockets_before = test::sockets();
  REQUIRE(ask<double>(connect(0), 1.0, 2.0).ok());
  give(desk, "former", guess_handle(member, actors[0].address()));
  const auto down = "desk heard down of " + to_string(actors[0].address());
  run_in(desk, [](auto* self, handle_map& handles) { self->monitor(handles["former"]); });

  // As if one of CAF's workers were still reading the last message of the former peer.
  const auto last_message = basp.queue().new_id();
  ::shutdown(static_cast<int>(basp.tbl().lookup_direct(actors[0].node())->id()), SHUT_RDWR);
  REQUIRE(eventually([&] { return test::sockets() <= sockets_before; }));
  const auto proxy = connect(1);
  CHECK_FALSE(journal::has(down));
  basp.queue().drop(nullptr, last_message);
  CHECK(journal::awaits(down));
  CHECK(ask<double>(proxy, 1.0, 2.0).value == 0.5);
}

TEST_CASE_FIXTURE(three_members,
                  "routes: a text that looks like a handle or a trailer is only text") {
  namespace net = paxtor::net;
  auto& sys = caller.system();
  const auto handle = caller.named("desk");
  net::byte_buffer bytes;
  std::string trailer;
  net::written_handles found;
  REQUIRE(!net::write_message(sys, caf::make_message(handle, -0.0), bytes, trailer, &found));
  CHECK(found.size() == 1);
  // The handle's bytes, and the end of the trailer, which has the sign with CAF 0.17.
  const auto text = std::string{net::text_view(bytes)} + trailer.substr(trailer.size() - 13);
  bytes.clear();
  REQUIRE(!net::write_message(sys, caf::make_message(0.0, text), bytes, trailer, &found));
  CHECK(found.empty());
  const auto whole = std::string{net::text_view(bytes)} + trailer;
  caf::binary_deserializer source{back.system(), whole.data(), whole.size()};
  caf::message read;
  REQUIRE(!net::read_message(source, read));
  CHECK_FALSE(std::signbit(read.get_as<double>(0)));
  CHECK(read.get_as<std::string>(1) == text);
}

} // namespace routes_test
