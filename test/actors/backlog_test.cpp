// F1: a kill overtakes all that waits in the mailbox of a lock owner or a singleton.

#include <atomic>
#include <thread>

#include "test/actors/nodes.hpp"

namespace backlog_test {

using namespace test;

namespace {

/// Both actors together have work for 200 s.
constexpr int backlog = 10'000;
std::atomic<int> handled = 0;
std::atomic<int> busy_actors = 0;

/// One handler makes the whole backlog, so the actor takes it as one batch.
caf::behavior slow_worker(caf::event_based_actor* self) {
  return {
    [self](hang_atom) {
      for (int i = 0; i < backlog; ++i)
        self->send(self, inc_atom::value, i);
    },
    [self](inc_atom, int number) {
      if (number == 0) {
        self->attach_functor([] { --busy_actors; });
        ++busy_actors;
      }
      ++handled;
      std::this_thread::sleep_for(10ms);
    },
  };
}

caf::behavior slow_owner(caf::event_based_actor* self) {
  paxtor::cluster::of(self->system()).lock(self, "apple").then([self](const paxtor::grant&) {
    self->send(self, hang_atom::value);
  });
  return slow_worker(self);
}

const auto added = [] {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_actor_type(cfg, "slow-worker", slow_worker); });
  return true;
}();

} // namespace

TEST_CASE("a kill overtakes the long mailbox of a lock owner and of a singleton") {
  REQUIRE(added);
  nodes cluster{1};
  auto& host = cluster.add("host");
  const auto lock_owner = host.sys->spawn(slow_owner);
  const auto singleton = host.api.name("worker", "slow-worker");
  caf::anon_send(singleton, hang_atom::value);
  REQUIRE(eventually([] { return busy_actors == 2; }));
  // It kills them as the loss of the lease does.
  leave_abruptly(host.api);
  CHECK(eventually([] { return busy_actors == 0; }));
  CHECK(handled < backlog);
}

} // namespace backlog_test
