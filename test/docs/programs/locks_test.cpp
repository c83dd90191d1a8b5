/// \file
/// Lock owners that meet a deadlock, a crash or the end of their node. docs/guide/locks.md quotes
/// them.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <atomic>
#include <chrono>
#include <string>
#include <thread>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/testing.hpp>

namespace {

using namespace std::chrono_literals;

std::atomic<int> grants = 0;
std::atomic<int> deadlocks = 0;
std::atomic<bool> is_importing = false;

const auto on_grant = [](const paxtor::grant&) { ++grants; };
const auto on_error = [](const caf::error& error) { FAIL_CHECK(paxtor::describe(error)); };

/// Locks each key that it is sent.
caf::behavior collector(caf::event_based_actor* self) {
  self->attach_functor([](const caf::error& reason) {
    if (paxtor::code_of(reason) == paxtor::errc::deadlock)
      ++deadlocks;
  });
  return {[self](const std::string& next_key) {
    const auto cluster = paxtor::cluster::of(self->system());
    cluster.lock(self, next_key).then(on_grant, [self](const caf::error& error) {
      self->quit(error); // Frees its other keys.
    });
  }};
}

caf::behavior printer(caf::event_based_actor* self) {
  const auto cluster = paxtor::cluster::of(self->system());
  cluster.lock(self, "printer", {.lock_delay = 2s}).then(on_grant, on_error);
  return {[](caf::get_atom) {}};
}

/// Stands for an import that never ends.
bool has_rows() {
  return true;
}

void import_next_row() {
  is_importing = true;
  std::this_thread::yield();
}

void importer(caf::event_based_actor* self) {
  const auto import_rows = [](const paxtor::grant& grant) {
    while (grant.valid() && has_rows())
      import_next_row();
  };
  const auto cluster = paxtor::cluster::of(self->system());
  cluster.with_lock(self, "import", import_rows).then([] {}, [](const caf::error&) {});
}

struct owners {
  paxtor::testing::test_cluster nodes{{.nodes = 1}};
  paxtor::testing::test_node& node = nodes.node("n1");

  owners() { grants = 0; }

  void take_over(const std::string& key) const {
    auto& voter = nodes.node("v1");
    const caf::scoped_actor self{voter.system()};
    voter.cluster().lock(self, key, {.deadline = 30s}).receive(on_grant, on_error);
  }
};

} // namespace

TEST_CASE_FIXTURE(owners, "an owner that quits after a deadlock lets the other proceed") {
  const auto first = node.spawn(collector);
  const auto second = node.spawn(collector);
  caf::anon_send(first, std::string{"a"});
  caf::anon_send(second, std::string{"b"});
  nodes.wait_until("each holds a key", [] { return grants == 2; });
  caf::anon_send(first, std::string{"b"});
  caf::anon_send(second, std::string{"a"});
  nodes.wait_until("one is refused", [] { return deadlocks == 1; });
  nodes.wait_until("the other holds both keys", [] { return grants == 3; });
}

TEST_CASE_FIXTURE(owners, "the grant after a crash waits for the lock delay") {
  node.spawn(printer);
  nodes.wait_until("it holds the key", [] { return grants == 1; });
  const auto before_crash = std::chrono::steady_clock::now();
  node.crash();
  take_over("printer");
  CHECK(grants == 2);
  CHECK((std::chrono::steady_clock::now() - before_crash >= 2s)); // A stall only adds to it.
}

TEST_CASE_FIXTURE(owners, "long work returns when its node stops the owner") {
  node.spawn(importer);
  nodes.wait_until("it imports", [] { return is_importing.load(); });
  node.stop();
  CHECK_FALSE(node.watchdog_fired());
  take_over("import");
  CHECK(grants == 1);
}
