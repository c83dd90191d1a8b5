// An erase of a singleton from C++ waits for the instance, and does nothing if that does not end.

#include <atomic>
#include <chrono>
#include <string>
#include <thread>

#include <paxtor/durable.hpp>

#include "test/actors/nodes.hpp"

namespace erase_test {

using namespace test;
using paxtor::errc;

namespace {

std::atomic<bool> is_working = false;

caf::behavior worker(paxtor::durable<int>* self) {
  return {
    [self](inc_atom, int amount) { return self->edit() += amount; },
    [](hang_atom, int ms) {
      is_working = true;
      std::this_thread::sleep_for(std::chrono::milliseconds{ms});
    },
    [self](stop_atom) {
      auto reply = self->make_response_promise<std::string>();
      paxtor::admin{paxtor::cluster::of(self->system())}.erase_singleton(self, "n").then(
        [reply](const paxtor::control_report&) mutable { reply.deliver(std::string{"erased"}); },
        [reply](const caf::error& why) mutable { reply.deliver(paxtor::describe(why)); });
      return reply;
    },
  };
}

} // namespace

TEST_CASE("erase: it waits for the instance, or else leaves the state alone") {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_durable_type(cfg, "erased-worker", worker); });
  nodes cluster{1};
  more_types().pop_back();
  const paxtor::admin admin{cluster[0].api};
  caf::scoped_actor self{*cluster[0].sys};
  const auto handle = cluster[0].api.name("n", "erased-worker");
  const auto add_one = [&] {
    return wait<int>(self->request(handle, patience, inc_atom::value, 1)).value;
  };
  const auto erase_during_work = [&](const paxtor::ask_options& options) {
    is_working = false;
    caf::anon_send(handle, hang_atom::value, 4000);
    REQUIRE(eventually([] { return is_working.load(); }));
    return wait<paxtor::control_report>(admin.erase_singleton(self, "n", options)).code;
  };
  REQUIRE(add_one() == 1);
  SUBCASE("a slow instance") {
    CHECK(erase_during_work({}) == errc::none);
    CHECK(add_one() == 1);
  }
  SUBCASE("one that outlasts the deadline") {
    CHECK(erase_during_work({.deadline = 2s}) == errc::busy);
    CHECK(add_one() == 2);
  }
  SUBCASE("one that waits for its own erase") {
    const auto told = wait<std::string>(self->request(handle, patience, stop_atom::value)).value;
    CHECK_MESSAGE(told.find("self->erase()") != std::string::npos, told);
    CHECK(add_one() == 2);
  }
}

} // namespace erase_test
