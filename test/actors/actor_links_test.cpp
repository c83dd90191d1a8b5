// `link_to` between users' actors on two nodes, which our broker carries out in CAF's place.

#include <future>

#include "test/actors/nodes.hpp"

namespace actor_links_test {

using namespace test;

namespace {

/// Gives out the plain handle of a registered actor of its node.
caf::behavior directory(caf::event_based_actor* self) {
  return {[self](caf::actor_id id) { return self->system().registry().get<caf::actor>(id); }};
}

const auto registered = [] {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type(cfg, "directory", directory); });
  return true;
}();

/// The actor `there` of node a, which node x knows as `proxy`.
struct two_nodes {
  two_nodes() {
    cluster[0].sys->registry().put(there.id(), there);
    proxy = round_trip().value;
    REQUIRE(proxy);
    // Node a now monitors `there` for the proxy, before a test attaches anything.
    REQUIRE(round_trip().ok());
  }

  ~two_nodes() { caf::anon_send_exit(there, caf::exit_reason::kill); }

  /// When it returns, a has read all that x sent before.
  outcome<caf::actor> round_trip() {
    caf::scoped_actor self{*x.sys};
    return wait<caf::actor>(self->request(name, patience, there.id()));
  }

  nodes cluster{1};
  node& x = cluster.add("x", false);
  caf::actor name = x.api.name("directory", "directory");
  caf::actor there = cluster[0].sys->spawn<caf::detached>(counter);
  caf::actor proxy;
};

bool hears_exit(caf::scoped_actor& self) {
  auto heard = false;
  self->receive([&](const caf::exit_msg&) { heard = true; }, caf::after(patience) >> [] {});
  return heard;
}

} // namespace

TEST_CASE_FIXTURE(two_nodes,
                  "actor links: a link to an actor that is ending stops no other message") {
  // It stays between its end and its removal from the registry, which was attached earlier.
  const auto ending = std::make_shared<std::promise<void>>();
  std::promise<void> go_on;
  there->attach_functor([ending, released = go_on.get_future().share()] {
    ending->set_value();
    released.wait();
  });
  caf::anon_send_exit(there, caf::exit_reason::user_shutdown);
  ending->get_future().wait();
  caf::scoped_actor self{*x.sys};
  self->link_to(proxy);
  CHECK(round_trip().value == proxy);
  go_on.set_value();
  CHECK(hears_exit(self));
}

TEST_CASE_FIXTURE(two_nodes, "actor links: a link holds both ways, until it is taken back") {
  caf::scoped_actor partner{*cluster[0].sys};
  partner->link_to(there);
  const auto here = x.sys->spawn(counter);
  auto* const inside = caf::actor_cast<caf::local_actor*>(here);
  caf::scoped_actor self{*x.sys};
  self->link_to(here);
  inside->link_to(proxy);
  REQUIRE(round_trip().ok());
  SUBCASE("the far actor ends") {
    caf::anon_send_exit(there, caf::exit_reason::user_shutdown);
    CHECK(hears_exit(self));
  }
  SUBCASE("the near actor ends") {
    caf::anon_send_exit(here, caf::exit_reason::user_shutdown);
    CHECK(hears_exit(partner));
  }
  SUBCASE("unlinked") {
    inside->unlink_from(proxy);
    caf::anon_send_exit(here, caf::exit_reason::user_shutdown);
    REQUIRE(hears_exit(self));
    REQUIRE(round_trip().ok());
    CHECK(wait<int>(self->request(proxy, patience, inc_atom::value, 1)).ok());
  }
}

} // namespace actor_links_test
