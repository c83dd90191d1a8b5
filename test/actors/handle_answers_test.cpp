// What callers and followers see of a singleton that answers.

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "test/actors/nodes.hpp"

namespace handle_answers_test {

using namespace test;

namespace {

std::atomic<int> refusals = 0;

caf::behavior shop(paxtor::durable<std::string>* self) {
  return {
    [self](caf::get_atom) { return static_cast<int>(self->state().size()); },
    [self](caf::put_atom) { self->edit().assign(5000, 'x'); },
    [self](caf::add_atom, int row) { self->map<int, int>("rows").put(row, row); },
    [](caf::open_atom) {
      if (refusals++ == 0)
        throw paxtor::make_app_error("closed", "try again later");
    },
    [self](caf::forward_atom) {
      const auto other = paxtor::cluster::of(self->system()).name("other", "shop");
      self->send_durably(other, caf::open_atom_v);
      self->send_durably(other, caf::put_atom_v);
    },
  };
}

/// n1 and n2 are hosts, and n3 only calls.
struct two_hosts {
  static void configure(caf::actor_system_config& config, paxtor::node_options& options) {
    if (options.name == "n3")
      return;
    paxtor::add_actor_type(config, "counter", counter);
    paxtor::add_durable_type(config, "shop", shop);
  }

  paxtor::testing::test_cluster kit{{.nodes = 3, .configure = configure}};
};

} // namespace

TEST_CASE_FIXTURE(two_hosts, "answers: a reply comes from the named handle") {
  for (const std::string name : {"n1", "n2", "n3"}) {
    const auto handle = kit.node(name).cluster().name(name, "counter");
    const caf::scoped_actor self{kit.node(name).system()};
    caf::actor sender;
    self->request(handle, patience, inc_atom::value, 1)
      .receive([&](int) { sender = caf::actor_cast<caf::actor>(self->current_sender()); },
               [](const caf::error& error) { FAIL(paxtor::describe(error)); });
    CHECK((name != "n3" || sender == handle));
  }
}

TEST_CASE_FIXTURE(two_hosts, "answers: a durable message that throws an app error has run") {
  refusals = 0;
  auto& caller = kit.node("n3");
  REQUIRE(bool{caller.request<void>(caller.cluster().name("k", "shop"), caf::forward_atom_v)});
  kit.wait_until("the message behind it has run", [&] {
    const auto size = caller.request<int>(caller.cluster().name("other", "shop"), caf::get_atom_v);
    return size && *size > 0;
  });
  CHECK(refusals == 1);
}

TEST_CASE_FIXTURE(two_hosts,
                  "answers: the feed leaves out a large value that a save has not changed") {
  auto& caller = kit.node("n3");
  const auto handle = caller.cluster().name("k", "shop");
  REQUIRE(bool{caller.request<void>(handle, caf::put_atom_v)});
  const caf::scoped_actor self{caller.system()};
  caller.cluster().follow(self);
  std::uint64_t of_value = 0;
  std::uint64_t of_row = 0;
  for (int row = 1; row <= 3; ++row) {
    REQUIRE(bool{caller.request<void>(handle, caf::add_atom_v, row)});
    for (const auto before = of_row; of_row == before;)
      self->receive([&](const paxtor::change_list& page) {
        for (const auto& change : page.changes) {
          if (change.kind == paxtor::change_kind::singleton)
            of_value = change.version;
          else if (change.row == std::to_string(row))
            of_row = change.version;
        }
      });
  }
  CHECK(of_value != of_row);
}

TEST_CASE_FIXTURE(two_hosts, "answers: a singleton that has answered runs and can be moved") {
  auto& caller = kit.node("n3");
  const caf::scoped_actor self{caller.system()};
  for (int i = 0; i < 30; ++i) {
    const auto key = "k" + std::to_string(i);
    REQUIRE(bool{caller.request<int>(caller.cluster().name(key, "counter"), inc_atom::value, 1)});
    if (i % 2 == 0)
      CHECK(wait<paxtor::lock_report>(caller.cluster().why(self, key)).value.singleton->state
            == paxtor::singleton_state::running);
    const paxtor::admin admin{caller.cluster()};
    CHECK(wait<paxtor::control_report>(admin.move_singleton(self, key, "n1")).ok());
  }
}

} // namespace handle_answers_test
