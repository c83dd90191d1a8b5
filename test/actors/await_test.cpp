// F1: an owner or singleton that waits for an answer can be stopped. If one could not, the watchdog
// would end this program.

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "test/actors/nodes.hpp"

namespace await_test {

using namespace test;
using paxtor::errc;

namespace {

using go_atom = paxtor::detail::atom<"go">;

/// The margin, an eighth of it, must suffice on a busy machine.
#ifdef __SANITIZE_THREAD__
// A worker stands still while ThreadSanitizer matches its first suppressions.
constexpr auto ttl = 30s;
#else
constexpr auto ttl = 6000ms;
#endif

std::atomic<int> requests_kept{0};
std::atomic<int> singletons_ended{0};

/// Never answers.
caf::behavior keeper(caf::event_based_actor* self) {
  auto kept = std::make_shared<std::vector<caf::response_promise>>();
  return {[self, kept](go_atom) {
    kept->push_back(self->make_response_promise());
    ++requests_kept;
    return caf::delegated<int>{};
  }};
}

/// Where the singleton `passes_on` sends its requests. It outlives that singleton.
caf::actor remote_keeper;

caf::behavior passes_on(caf::event_based_actor* self) {
  return {[self](go_atom) { return self->delegate(remote_keeper, go_atom::value); }};
}

caf::behavior awaits_lock(caf::event_based_actor* self) {
  self->attach_functor([] { ++singletons_ended; });
  return {
    [](inc_atom) { return 0; },
    [self](go_atom) {
      paxtor::cluster::of(self->system())
        .lock(self, "wanted")
        .await([](const paxtor::grant&) {}, [](const caf::error&) {});
    },
  };
}

const auto added = (more_types().push_back([](caf::actor_system_config& cfg) {
  paxtor::add_actor_type(cfg, "passes-on", passes_on);
  paxtor::add_actor_type(cfg, "awaits-lock", awaits_lock);
}),
                    true);

/// Goes from one `.await` straight to the next.
void get_for_ever(caf::event_based_actor* self, const paxtor::cluster& api) {
  api.get(self, "b", "k")
    .await([self, api](const paxtor::document&) { get_for_ever(self, api); },
           [self, api](const caf::error&) { get_for_ever(self, api); });
}

/// An event-based lock owner that calls `on_go` when it gets a go_atom.
class awaiting_owner {
public:
  using action = std::function<void(caf::event_based_actor*)>;

  awaiting_owner(node& home, const std::string& key, const action& on_go) {
    actor_ = home.sys->spawn([api = home.api, key, on_go](caf::event_based_actor* self) {
      api.lock(self, key).await([](const paxtor::grant&) {});
      return caf::behavior{[](inc_atom) { return 0; }, [self, on_go](go_atom) { on_go(self); }};
    });
    actor_->attach_functor(
      [ended = ended_](const caf::error& reason) { *ended = reason == caf::exit_reason::kill; });
    const caf::scoped_actor self{*home.sys};
    REQUIRE(wait<int>(self->request(actor_, patience, inc_atom::value)).ok());
  }

  void go() const { caf::anon_send(actor_, go_atom::value); }
  [[nodiscard]] bool killed() const { return *ended_; }
  [[nodiscard]] const caf::actor& actor() const { return actor_; }

private:
  caf::actor actor_;
  std::shared_ptr<std::atomic<bool>> ended_ = std::make_shared<std::atomic<bool>>(false);
};

awaiting_owner::action await_answer_of(const caf::actor& other) {
  return [other](caf::event_based_actor* self) {
    self->request(other, caf::infinite, go_atom::value).await([](int) {}, [](const caf::error&) {});
  };
}

/// Locks `key` from a scoped_actor. When `go` is ready it calls `ask`, and ends with its error.
std::future<errc> blocking_owner(node& home, const std::string& key,
                                 const std::shared_future<void>& go,
                                 const std::function<errc(caf::scoped_actor&)>& ask) {
  auto locked = std::make_shared<std::promise<bool>>();
  auto result = std::async(std::launch::async, [&home, key, go, ask, locked] {
    caf::scoped_actor self{*home.sys};
    locked->set_value(wait<paxtor::grant>(home.api.lock(self, key)).ok());
    go.wait();
    return ask(self);
  });
  CHECK(locked->get_future().get());
  return result;
}

errc ask_handle(caf::scoped_actor& self, const caf::actor& handle) {
  return wait<int>(self->request(handle, patience, go_atom::value)).code;
}

node& add_labelled(nodes& cluster, const std::string& name) {
  auto options = cluster.client_options(name);
  options.labels = {"at=" + name};
  return cluster.add(options);
}

} // namespace

TEST_CASE("owners and singletons that wait for an answer end with the lease") {
  nodes cluster{1, ttl};
  auto& x = add_labelled(cluster, "x");
  auto& y = add_labelled(cluster, "y");
  requests_kept = singletons_ended = 0;
  remote_keeper = y.sys->spawn(keeper);
  const auto local_keeper = x.sys->spawn(keeper);
  const auto remote = x.api.name("remote", "passes-on", {}, {.labels = {{"at", "y"}}});
  const auto local = x.api.name("local", "awaits-lock", {}, {.labels = {{"at", "x"}}});
  const auto unplaced = x.api.name("unplaced", "passes-on");
  caf::scoped_actor self{*x.sys};
  REQUIRE(wait<int>(self->request(local, patience, inc_atom::value)).ok());

  const std::vector<awaiting_owner> owners{
    {x, "query", [&x](auto* owner) { get_for_ever(owner, x.api); }},
    {x, "plain actor", await_answer_of(local_keeper)},
    {x, "unplaced singleton", await_answer_of(unplaced)},
    {x, "local singleton", await_answer_of(local)},
  };
  const awaiting_owner asks_remote{x, "remote singleton", await_answer_of(remote)};
  asks_remote.go();
  std::promise<void> now;
  now.set_value();
  auto open = blocking_owner(x, "open", now.get_future(),
                             [&](auto& owner) { return ask_handle(owner, remote); });
  std::promise<void> cut_off;
  const auto go = cut_off.get_future().share();
  auto waiting =
    blocking_owner(x, "waiting", go, [&](auto& owner) { return ask_handle(owner, unplaced); });
  auto query = blocking_owner(x, "get", go, [&](auto& owner) {
    return wait<paxtor::document>(x.api.get(owner, "b", "k")).code;
  });
  CHECK(eventually([] { return requests_kept == 2; }));

  cluster[0].stop();
  cut_off.set_value();
  caf::anon_send(local, go_atom::value);
  for (const auto& owner : owners)
    owner.go();
  auto by_bystander = self->request(unplaced, patience, go_atom::value);
  auto query_by_bystander = x.api.get(self, "b", "k");

  CHECK(query.get() == errc::ownership_lost);
  CHECK(waiting.get() == errc::ownership_lost);
  CHECK(open.get() == errc::outcome_unknown);
  CHECK(eventually([&] { return x.api.counters()["agent"]["guarded"] == false; }));
  for (const auto& owner : owners)
    CHECK(eventually([&] { return owner.killed(); }));
  CHECK(eventually([&] { return asks_remote.killed() && singletons_ended == 1; }));
  // The others have waited on.
  x.api.leave();
  // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x cannot copy the handle
  CHECK(wait<paxtor::document>(std::move(query_by_bystander)).code == errc::not_joined);
  // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x cannot copy the handle
  CHECK(wait<int>(std::move(by_bystander)).code == errc::not_joined);
  caf::anon_send_exit(local_keeper, caf::exit_reason::kill);
  caf::anon_send_exit(std::exchange(remote_keeper, nullptr), caf::exit_reason::kill);
}

TEST_CASE("a node leaves in good order while an owner awaits an answer that never comes") {
  nodes cluster{1};
  auto& x = cluster.add("x");
  requests_kept = 0;
  const auto silent = x.sys->spawn(keeper);
  const awaiting_owner stuck{x, "apple", await_answer_of(silent)};
  stuck.go();
  REQUIRE(eventually([] { return requests_kept == 1; }));
  const caf::scoped_actor self{*x.sys};
  auto skipped = self->request(stuck.actor(), patience, inc_atom::value);
  x.api.leave();
  CHECK(eventually([&] { return stuck.killed(); }));
  // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x cannot copy the handle
  CHECK(wait<int>(std::move(skipped)).code == errc::not_delivered);
  owner next{cluster[0], "apple"};
  CHECK(next.result().ok());
  caf::anon_send_exit(silent, caf::exit_reason::kill);
}

TEST_CASE("an actor that is killed while it awaits a lock never runs its critical section") {
  std::atomic<bool> has_entered = false;
  std::atomic<bool> was_killed = false;
  nodes cluster{1};
  const auto& api = cluster[0].api;
  const caf::scoped_actor self{*cluster[0].sys};
  owner holder{cluster[0], "door"};
  REQUIRE(holder.result().ok());
  const auto has_waiters = [&] {
    return !wait<paxtor::lock_report>(api.why(self, "door")).value.waiting.empty();
  };
  const auto kill_waiter = [&](const awaiting_owner::action& ask) {
    const auto waiter = self->spawn([ask](caf::event_based_actor* actor) { ask(actor); });
    waiter->attach_functor(
      [&](const caf::error& reason) { was_killed = reason == caf::exit_reason::kill; });
    REQUIRE(eventually(has_waiters));
    caf::anon_send_exit(waiter, caf::exit_reason::kill);
  };
  const auto enter = [&](const paxtor::grant&) { has_entered = true; };
  const auto await_lock = [api, enter](caf::event_based_actor* actor) {
    api.lock(actor, "door").await(enter);
  };
  SUBCASE("the lock stays held") {
    kill_waiter(await_lock);
  }
  SUBCASE("the lock is granted right after the kill") {
    kill_waiter(await_lock);
    holder.end();
  }
  SUBCASE("with_lock") {
    kill_waiter([api, enter](caf::event_based_actor* actor) {
      api.with_lock(actor, "door", enter).await([] {});
    });
  }
  CHECK(eventually([&] { return was_killed && !has_waiters(); }));
  holder.end();
  owner next{cluster[0], "door"};
  CHECK(next.result().ok());
  CHECK_FALSE(has_entered);
}

TEST_CASE("a waiter that is killed after a long wait leaves the queue") {
  nodes cluster{1};
  const auto& api = cluster[0].api;
  const caf::scoped_actor self{*cluster[0].sys};
  owner holder{cluster[0], "door"};
  REQUIRE(holder.result().ok());
  const auto waiter = self->spawn([api](caf::event_based_actor* actor) {
    api.lock(actor, "door").await([](const paxtor::grant&) {});
  });
  const auto waiters = [&] {
    return wait<paxtor::lock_report>(api.why(self, "door")).value.waiting.size();
  };
  REQUIRE(eventually([&] { return waiters() == 1; }));
  std::this_thread::sleep_for(1s); // The node looks for kills several times meanwhile.
  caf::anon_send_exit(waiter, caf::exit_reason::kill);
  CHECK(eventually([&] { return waiters() == 0; }));
}

} // namespace await_test
