// Whoever is linked can send any message of CAF's to any actor that it can name: nothing changes.

#include <set>
#include <string>

#include "net/caf/runtime/passive_actor.hpp"
#include "test/actors/nodes.hpp"
#include "test/actors/rogue.hpp"

namespace strangers_test {

using namespace test;

namespace {

/// Messages that the hub dropped. Roles and agent hear no message of CAF's from other nodes, but an
/// agent whose node uses their singletons.
std::uint64_t dropped(const node& who) {
  return who.api.counters()["net"]["bad_frames"];
}

caf::behavior nobody(caf::event_based_actor*) {
  return {[](int) {}};
}

/// An actor of `sys` with this number, or a higher one.
caf::actor with_number(caf::actor_system& sys, caf::actor_id number) {
  for (;;) {
    auto made = sys.spawn(nobody);
    if (made.id() >= number)
      return made;
    caf::anon_send_exit(made, caf::exit_reason::user_shutdown);
  }
}

/// When it returns, CAF's spawn server on the peer's victim has handled all that the peer sent.
bool spawn_server_answers(rogue& peer, caf::actor_id number) {
  caf::scoped_actor self{peer.system()};
  auto answered = false;
  self->request(peer.victim(number), patience, caf::sys_atom_v, caf::get_atom_v, "info")
    .receive([&](caf::ok_atom, const std::string&, const caf::strong_actor_ptr&,
                 const std::string&) { answered = true; },
             ::test::only_note_error);
  return answered;
}

std::atomic<int> intruders = 0;

struct intruder : caf::event_based_actor {
  explicit intruder(caf::actor_config& cfg) : caf::event_based_actor(cfg) { ++intruders; }
};

const auto registered = [] {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type<intruder>(cfg, "intruder"); });
  return true;
}();

/// The number of CAF's spawn server, by which peers reach it once it has answered one of them.
caf::actor_id expose_spawn_server(node& of) {
  const auto server = of.sys->spawn_serv();
  of.sys->registry().put(server->id(), server);
  return server->id();
}

} // namespace

TEST_CASE("strangers: no message of a peer's ends an owner's lock, an actor or a node") {
  nodes cluster{1};
  auto& a = cluster[0];
  rogue peer{cluster.options(0)};
  // The owner's number is one that the peer has not used yet.
  caf::anon_send_exit(with_number(*a.sys, peer.system().spawn(nobody).id() + 100),
                      caf::exit_reason::user_shutdown);
  owner holder{a, "gold"};
  REQUIRE(holder.result().ok());
  const auto twin = with_number(peer.system(), holder.actor().id());
  REQUIRE(twin.id() == holder.actor().id());
  const auto cluster_before = a.api.status().cluster_id;
  const auto before = dropped(a);

  const auto each = peer.tell_everything(twin);

  // One of them, host_atom, it takes and refuses.
  CHECK(eventually([&] { return dropped(a) >= before + each - 1; }));
  CHECK(a.api.status().cluster_id == cluster_before);
  CHECK(!holder.ended());
  CHECK(holder.result().value.valid());
  paxtor::lock_options once;
  once.try_once = true;
  owner next{a, "gold", once};
  CHECK(next.result().code == paxtor::errc::busy);
  caf::scoped_actor self{*a.sys};
  CHECK(wait<paxtor::grant>(a.api.lock(self, "silver")).ok());
  // The agent still hears of ends that are true.
  holder.end();
  owner heir{a, "gold"};
  CHECK(heir.result().ok());
}

TEST_CASE("strangers: whatever a peer says, to whomever, nothing changes") {
  nodes cluster{1};
  auto& a = cluster[0];
  const auto users = with_number(*a.sys, 1).id();
  auto& x = cluster.add("x");
  rogue peer{cluster.options(0)};
  owner holder{a, "gold"};
  REQUIRE(holder.result().ok());
  caf::scoped_actor self{*a.sys};
  const auto count = [&](const std::string& name) {
    return wait<int>(self->request(a.api.name(name, "counter"), patience, inc_atom::value, 1));
  };
  const auto cluster_before = a.api.status().cluster_id;
  // As many seeds as there is time for.
  const auto end = std::chrono::steady_clock::now() + 4s;
  for (std::uint64_t seed = 1; seed < 4 || std::chrono::steady_clock::now() < end; ++seed) {
    CAPTURE(seed);
    peer.tell_anything(seed, 2000, users);
    // One that lives on, and one that is looked for while all that arrives.
    REQUIRE(count("old").value == static_cast<int>(seed));
    REQUIRE(count("new" + std::to_string(seed)).value == 1);
    REQUIRE(wait<paxtor::grant>(a.api.lock(self, "k" + std::to_string(seed))).ok());
    REQUIRE(!holder.ended());
    REQUIRE(holder.result().value.valid());
  }
  CHECK(dropped(a) > 0);
  CHECK(a.api.status().cluster_id == cluster_before);
  paxtor::lock_options once;
  once.try_once = true;
  caf::scoped_actor other{*x.sys};
  CHECK(wait<paxtor::grant>(x.api.lock(other, "gold", once)).code == paxtor::errc::busy);
  holder.end();
  CHECK(wait<paxtor::grant>(x.api.lock(other, "gold")).ok());
}

TEST_CASE("strangers: a peer cannot start a singleton's type through CAF's spawn server") {
  nodes cluster{1};
  const auto server = expose_spawn_server(cluster[0]);
  rogue peer{cluster.options(0)};
  caf::anon_send(peer.victim(server), caf::spawn_atom_v, "intruder", caf::make_message(),
                 std::set<std::string>{});
  REQUIRE(spawn_server_answers(peer, server));
  CHECK(intruders == 0);
}

#if CAF_VERSION_MAJOR < 1
TEST_CASE("strangers: no error goes into a stream's queue, where CAF would misread it") {
  nodes cluster{1};
  auto& sys = *cluster[0].sys;
  struct witness : paxtor::net::passive_actor {
    using passive_actor::passive_actor;
    void take(caf::mailbox_element_ptr what, paxtor::net::executor*) override {
      if (what->content().match_elements<caf::error>())
        ++(what->mid.is_stream_message() ? in_streams : others);
    }
    std::atomic<int> in_streams = 0;
    std::atomic<int> others = 0;
  };
  caf::actor_config cfg;
  const auto make_witness = [&] {
    auto made =
      caf::make_actor<witness, caf::strong_actor_ptr>(sys.next_actor_id(), sys.node(), &sys, cfg);
    sys.registry().put(made->id(), made);
    return made;
  };
  const auto sender = make_witness();
  const auto absent = make_witness();
  const auto server = expose_spawn_server(cluster[0]);
  rogue peer{cluster.options(0)};
  // Only a request to an unknown actor gets an error. CAF ends the proxies of such actors at once,
  // so this one becomes unknown after the voter has accepted its proxy.
  REQUIRE(spawn_server_answers(peer, server));
  sys.registry().erase(absent->id());
  const auto address = peer.victim(server).address();
  peer.request_as(sender->id(),
                  caf::make_message(caf::upstream_msg{{1, 1}, address, caf::upstream_msg::drop{}}));
  peer.request_as(sender->id(), caf::make_message(caf::downstream_msg{
                                  {1, 1}, address, caf::downstream_msg::close{}}));
  REQUIRE(spawn_server_answers(peer, server));
  const auto& errors = static_cast<witness&>(*sender->get());
  CHECK(errors.others >= 2);
  CHECK(errors.in_streams == 0);
  sys.registry().erase(sender->id());
}
#endif

TEST_CASE("strangers: what a peer announces to CAF costs its own connection, and no memory") {
  nodes cluster{1};
  auto& a = cluster[0];
  rogue peer{cluster.options(0)};
  SUBCASE("a handshake of a client that says nothing") {
    CHECK(peer.is_cut_by(1, 0));
  }
  SUBCASE("a message of 4 GiB") {
    CHECK(peer.is_cut_by(2, 0xffffffff));
  }
  caf::scoped_actor self{*a.sys};
  CHECK(wait<paxtor::grant>(a.api.lock(self, "k")).ok());
  CHECK(
    wait<int>(self->request(a.api.name("apple", "counter"), patience, inc_atom::value, 1)).ok());
}

} // namespace strangers_test
