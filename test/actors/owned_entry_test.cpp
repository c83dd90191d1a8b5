// F3: what the owner of an entry sees of a lost session.

#include <atomic>
#include <chrono>
#include <memory>

#include <paxtor/admin.hpp>
#include <paxtor/testing.hpp>

#include "test/actors/nodes.hpp"

namespace owned_entry_test {

using namespace test;
using paxtor::document;

TEST_CASE("after a lost session an owned entry is back, or its owner is killed") {
  paxtor::testing::test_cluster kit{
    {.configure = [](caf::actor_system_config&, paxtor::node_options& options) {
      options.ttl = std::chrono::seconds{2};
    }}};
  auto& home = kit.node("n1");
  auto& other = kit.node("n2");
  const auto spawn_worker = [&home](const char* name) {
    const auto is_killed = std::make_shared<std::atomic<bool>>(false);
    home.spawn([name, is_killed, api = home.cluster()](caf::event_based_actor* self) {
      self->attach_functor(
        [is_killed](const caf::error& reason) { *is_killed = reason == caf::exit_reason::kill; });
      api.put(self, "workers", name, 1, {.owned = true}).then([](const document&) {});
      return caf::behavior{[](int) {}};
    });
    return is_killed;
  };
  const caf::scoped_actor self{other.system()};
  const auto read = [&](const char* name) {
    return wait<document>(other.cluster().get(self, "workers", name)).value;
  };
  const auto kept_is_killed = spawn_worker("kept");
  const auto taken_is_killed = spawn_worker("taken");
  kit.wait_until("both are listed", [&] { return read("kept").found && read("taken").found; });
  const paxtor::admin admin{other.cluster()};
  const auto refusal = wait<paxtor::erase_report>(admin.erase_entry(self, "workers", "taken"));
  CHECK(refusal.code == paxtor::errc::busy);

  {
    // The node opens no new session while this lock owner lives.
    const caf::scoped_actor slow{home.system()};
    REQUIRE(wait<paxtor::grant>(home.cluster().lock(slow, "lock")).ok());
    kit.node("v1").crash();
    kit.wait_until("the session is lost", [&] { return !home.cluster().status().lease.valid; });
    kit.node("v1").restart();
    kit.wait_until("the session has expired", [&] { return !read("taken").found; });
    REQUIRE(wait<document>(other.cluster().put(self, "workers", "taken", 2)).ok());
  }
  kit.wait_until("one owner is killed", [&] { return taken_is_killed->load(); });
  kit.wait_until("the other is listed", [&] { return read("kept").found; });
  CHECK_FALSE(kept_is_killed->load());
  CHECK(read("taken").value == 2);
}

TEST_CASE("an owner that is restarted after its end gets its entry") {
  paxtor::testing::test_cluster kit;
  auto& home = kit.node("n1");
  const auto api = home.cluster();
  caf::scoped_actor supervisor{home.system()};
  const auto worker = [api](caf::event_based_actor* self) {
    return caf::behavior{[self, api](int value) {
      auto answer = self->make_response_promise<int>();
      api.put(self, "workers", "w", value, {.owned = true})
        .then([answer](const document& entry) mutable { answer.deliver(entry.value.get<int>()); },
              [answer](const caf::error& error) mutable { answer.deliver(error); });
      return answer;
    }};
  };
  for (int restart = 0; restart < 300; ++restart) {
    const int value = restart / 2;
    const auto owner = home.system().spawn(worker);
    const auto stored = wait<int>(supervisor->request(owner, patience, value));
    REQUIRE(stored.ok());
    REQUIRE(stored.value == value);
    caf::anon_send_exit(owner, caf::exit_reason::kill);
    supervisor->wait_for(owner);
  }
}

} // namespace owned_entry_test
