// F9: an owner ends as a whole.

#include <stdexcept>

#include "actors/common/adoptions.hpp"
#include "test/actors/nodes.hpp"
#include "test/actors/puppet.hpp"

namespace adopt_test {

using namespace test;
using namespace test::puppets;

namespace {

void take_lock(const caf::actor& actor, const char* key, const paxtor::lock_options& options = {}) {
  tell(actor, [=](self_ptr self) {
    paxtor::cluster::of(self->system()).lock(self, key, options).await([](const paxtor::grant&) {});
  });
  REQUIRE(ask(actor).ok());
}

void quit(self_ptr self) {
  self->quit();
}

void fail(self_ptr self) {
  self->quit(caf::sec::runtime_error);
}

caf::actor linked_worker_of(const caf::actor& parent) {
  caf::actor worker;
  const auto spawn = [&](self_ptr self) {
    worker = self->spawn<caf::detached + caf::linked>(puppet);
  };
  REQUIRE(ask(parent, spawn).ok());
  return worker;
}

struct short_moves : stage {
  short_moves() : stage(1s) {}
};

/// CAF 0.17 looks for urgent messages after every three others.
constexpr int most_jobs_after_kill = 3;

} // namespace

TEST_CASE_FIXTURE(stage, "adopt: a lock is free only when the last descendant has ended") {
  for (const auto kind : {paxtor::ownership::bounded, paxtor::ownership::strict}) {
    jobs = 0;
    const auto root = host.sys->spawn(puppet);
    const auto child = child_of(root);
    take_lock(root, "k", {.kind = kind});
    const auto grandchild = child_of(child);
    const gate busy;
    busy.hold(grandchild);
    tell(grandchild, job, 100);
    owner next{voter, "k"};
    tell(root, kind == paxtor::ownership::strict ? fail : quit);
    REQUIRE(eventually([&] { return has_ended(child); }));
    let_time_pass();
    CHECK_FALSE(next.answered());
    busy.open();
    CHECK(next.result().ok());
    CHECK(has_ended(grandchild));
    CHECK(jobs <= most_jobs_after_kill);
  }
}

TEST_CASE_FIXTURE(stage, "adopt: a child that on_exit adopts holds the lock through its on_exit") {
  const gate closing;
  const auto late =
    host.sys->spawn<puppet_class, caf::detached>(message_for({}), message_for(closing.wait()));
  const auto root = host.sys->spawn<puppet_class>(
    message_for({}), message_for([&](self_ptr self) { paxtor::adopt(self, late); }));
  take_lock(root, "k");
  owner next{voter, "k"};
  tell(root, quit);
  closing.await_arrival();
  let_time_pass();
  CHECK_FALSE(next.answered());
  closing.open();
  CHECK(next.result().ok());
}

TEST_CASE_FIXTURE(stage, "adopt: an actor that joins a stopping group is killed at once") {
  const auto root = host.sys->spawn(puppet);
  const auto late = host.sys->spawn(puppet);
  const auto child = host.sys->spawn<puppet_class>(
    message_for({}), message_for([&](self_ptr self) { paxtor::adopt(self, late); }));
  tell(root, [&](self_ptr self) { paxtor::adopt(self, child), quit(self); });
  CHECK(eventually([&] { return has_ended(late); }));
}

TEST_CASE_FIXTURE(stage, "adopt: a child's end frees its own lock, and leaves its parent alone") {
  const auto root = host.sys->spawn(puppet);
  take_lock(root, "outer");
  const auto child = child_of(root);
  take_lock(child, "inner");
  tell(child, fail);
  CHECK(owner{voter, "inner"}.result().ok());
  CHECK(ask(root, [&](self_ptr self) { paxtor::adopt(self, child); }).ok());
  CHECK(owner{voter, "outer", {.try_once = true}}.result().code == paxtor::errc::busy);
  tell(root, quit);
  CHECK(owner{voter, "outer"}.result().ok());
}

TEST_CASE_FIXTURE(stage, "adopt: children are killed while their parent is busy, and are guarded") {
  caf::actor root;
  SUBCASE("of a lock") {
    take_lock(root = host.sys->spawn(puppet), "k");
  }
  SUBCASE("of a singleton") {
    root = voter.api.name("k", "puppet");
  }
  const auto child = child_of(root);
  const auto slow = child_of(root);
  const gate busy_root;
  const gate busy_child;
  busy_root.hold(root);
  busy_child.hold(slow);
  leave_abruptly(host.api);
  CHECK(eventually([&] { return has_ended(child); }));
  busy_root.open();
  auto again = cluster.client_options("host");
  again.join_timeout = 300ms;
  const auto refused = paxtor::join(*host.sys, again);
  REQUIRE(!refused);
  CHECK(paxtor::describe(refused.error()).find("are still running") != std::string::npos);
}

TEST_CASE_FIXTURE(stage, "adopt: the linked workers of a killed owner are killed, and guarded") {
  caf::actor root;
  SUBCASE("of a lock") {
    take_lock(root = host.sys->spawn(puppet), "k");
  }
  SUBCASE("of a singleton") {
    root = voter.api.name("k", "puppet");
  }
  const auto worker = linked_worker_of(root);
  const auto slow = linked_worker_of(worker);
  const gate busy;
  busy.hold(slow);
  tell(slow, job, 100);
  leave_abruptly(host.api);
  CHECK(eventually([&] { return has_ended(worker); }));
  auto again = cluster.client_options("host");
  again.join_timeout = 300ms;
  const auto refused = paxtor::join(*host.sys, again);
  REQUIRE(!refused);
  CHECK(paxtor::describe(refused.error()).find("are still running") != std::string::npos);
  busy.open();
  CHECK(eventually([&] { return has_ended(slow); }));
  CHECK(jobs <= most_jobs_after_kill);
}

TEST_CASE_FIXTURE(stage, "adopt: the next instance waits for the mailboxes of linked workers") {
  const auto handle = host.api.name("k", "puppet");
  const auto first = context_of(handle);
  const auto worker = linked_worker_of(handle);
  const auto slow = linked_worker_of(worker);
  const gate busy;
  busy.hold(slow);
  tell(slow, job, 100);
  first.retire();
  REQUIRE(eventually([&] { return has_ended(worker); }));
  std::atomic<int> jobs_at_start = -1;
  tell(handle, [&](self_ptr) { jobs_at_start = has_ended(slow) ? jobs.load() : 0; });
  let_time_pass();
  busy.open();
  REQUIRE(ask(handle).ok());
  CHECK(jobs_at_start == 100);
}

TEST_CASE_FIXTURE(stage, "adopt: a linked actor that traps exits, or is older, holds up nothing") {
  const auto older = host.sys->spawn<caf::detached>(puppet);
  const auto handle = host.api.name("k", "puppet");
  const auto first = context_of(handle);
  const auto younger = linked_worker_of(handle);
  for (const auto& actor : {older, younger})
    REQUIRE(ask(actor, [](self_ptr self) { self->set_exit_handler([](caf::exit_msg&) {}); }).ok());
  REQUIRE(ask(handle, [&](self_ptr self) { self->link_to(older); }).ok());
  const gate busy;
  busy.hold(older);
  first.retire();
  REQUIRE(eventually([&] { return !first.valid(); }));
  CHECK(context_of(handle).token() != first.token());
  busy.open();
  CHECK(ask(older).ok());
  CHECK(ask(younger).ok());
}

TEST_CASE_FIXTURE(short_moves, "adopt: a linked worker that awaits the next instance is killed") {
  const auto handle = host.api.name("k", "puppet");
  const auto first = context_of(handle);
  const auto worker = linked_worker_of(handle);
  const gate busy;
  busy.hold(worker);
  tell(worker, [&](self_ptr self) {
    self->request(handle, caf::infinite, caf::get_atom_v, message_for({})).await([](bool) {});
  });
  first.retire();
  REQUIRE(eventually([&] { return !first.valid(); }));
  busy.open();
  CHECK(context_of(handle).token() != first.token());
  CHECK(has_ended(worker));
}

TEST_CASE_FIXTURE(stage, "adopt: no instance starts beside the child of the one before") {
  for (const bool restarts : {false, true}) {
    jobs = 0;
    const auto handle =
      host.api.name(restarts ? "a" : "b", "puppet", {}, {.restart_on_failure = restarts});
    const auto first = context_of(handle);
    const auto child = child_of(handle);
    const auto grandchild = child_of(child);
    CHECK(context_of(grandchild).token() == first.token());
    const gate busy;
    busy.hold(grandchild);
    tell(handle, fail);
    REQUIRE(eventually([&] { return !first.valid(); }));
    tell(handle, job);
    let_time_pass();
    CHECK(jobs == 0);
    busy.open();
    CHECK((context_of(handle).token() == first.token()) == restarts);
    CHECK(jobs == 1);
  }
}

TEST_CASE_FIXTURE(stage, "adopt: a constructor that throws is followed only after its child") {
  const gate busy;
  const auto first = message_for([&](self_ptr self) {
    const auto child = adopt_puppet(self);
    paxtor::adopt(self, self->spawn(puppet));
    busy.hold(child);
    throw std::runtime_error{"no device"};
  });
  const auto handle = voter.api.name("k", "puppet-class", caf::make_message(first, first));
  tell(handle, job);
  busy.await_arrival();
  let_time_pass();
  CHECK(jobs == 0);
  busy.open();
  CHECK(eventually([&] { return jobs == 1; }));
}

TEST_CASE_FIXTURE(stage, "adopt: a singleton's children keep no actor system from ending") {
  const auto stay = [this](self_ptr self) {
    self->attach_functor([this, keep = caf::actor{self}] { ++jobs; });
  };
  {
    const auto child = host.sys->spawn(puppet);
    REQUIRE(ask(child, stay).ok());
    REQUIRE(ask(child_of(child), stay).ok());
    const auto adopt = [&](self_ptr self) { paxtor::adopt(self, child); };
    REQUIRE(ask(host.api.name("k", "puppet"), adopt).ok());
  }
  CHECK(eventually([&] { return host.sys->registry().running() == 0; }));
  host.stop();
  CHECK(jobs == 2);
}

TEST_CASE("adopt: it needs no cluster, and takes blocking and typed actors") {
  const node alone;
  const auto blocking =
    alone.sys->spawn([](caf::blocking_actor* self) { self->receive([](const caf::exit_msg&) {}); });
  const auto typed = alone.sys->spawn(strict_counter);
  {
    const caf::scoped_actor self{*alone.sys};
    paxtor::adopt(self, blocking);
    paxtor::adopt(self, typed);
  }
  CHECK(eventually([&] { return alone.sys->registry().running() == 0; }));
}

TEST_CASE_FIXTURE(stage, "adopt: a blocking child finishes its backlog in a move, unless killed") {
  constexpr int backlog = 100;
  const gate busy;
  const auto handle = voter.api.name("k", "puppet");
  caf::actor instance;
  caf::actor child;
  REQUIRE(ask(handle, [&](self_ptr self) {
            child = self->spawn<caf::hidden>([](caf::blocking_actor* own) {
              bool runs = true;
              own->receive_while(runs)([](int number) { run_step(nullptr, number); },
                                       [&runs](const caf::exit_msg&) { runs = false; });
            });
            paxtor::adopt(self, child);
            tell(child, busy.wait());
            instance = caf::actor{self};
          }).ok());
  busy.await_arrival();
  // Only now: with CAF 1.x, nothing overtakes the messages that a blocking actor has fetched.
  tell(std::exchange(child, {}), job, backlog);
  const auto first = context_of(handle);
  drain();
  REQUIRE(eventually([&] { return has_ended(instance); }));
  SUBCASE("the move waits") {
    busy.open();
    CHECK(context_of(handle).token() > first.token());
    CHECK(jobs == backlog);
  }
  SUBCASE("a kill still overtakes the backlog") {
    const auto blocking =
      paxtor::actors::kill_with_children(caf::actor_cast<caf::strong_actor_ptr>(instance));
    CHECK(blocking.size() == 1);
    busy.open();
    CHECK(context_of(handle).token() > first.token());
    CHECK(jobs < backlog);
  }
}

TEST_CASE_FIXTURE(stage, "adopt: it refuses an actor that it could not end with its parent") {
  const auto named = host.api.name("k", "puppet");
  caf::actor instance;
  REQUIRE(ask(named, [&](self_ptr self) { instance = caf::actor{self}; }).ok());
  const caf::scoped_actor self{*host.sys};
  for (const auto& child :
       {caf::actor{}, named, instance, caf::actor{self}, child_of(named), voter.sys->spawn(puppet)})
    CHECK_THROWS_AS(paxtor::adopt(self, child), std::invalid_argument);
}

} // namespace adopt_test
