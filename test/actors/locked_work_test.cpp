// What an orderly stop does with the calls of with_lock.

#include "actors/node/locked_work.hpp"

#include <atomic>
#include <future>
#include <string>
#include <thread>

#include "actors/client/call.hpp"
#include "actors/common/locked_calls.hpp"
#include "test/actors/logged_by.hpp"
#include "test/actors/nodes.hpp"

namespace locked_work_test {

using namespace test;
using paxtor::errc;
using paxtor::grant;

namespace {

/// Longer than `patience`, so a stop that waits for its end fails the test.
constexpr auto ample_grace = 4 * patience;

bool await_flag(const std::atomic<bool>& flag) {
  return eventually([&] { return flag.load(); });
}

bool await_stop(const grant& held) {
  return eventually([&] { return held.stopping(); });
}

bool saves_under(node& holder, const grant& held, int value) {
  const caf::scoped_actor helper{*holder.sys};
  return wait<paxtor::save_report>(holder.api.save(helper, held, "job", value)).ok();
}

paxtor::lock_report report_of_job(node& asker) {
  const caf::scoped_actor self{*asker.sys};
  return wait<paxtor::lock_report>(asker.api.why(self, "job")).value;
}

std::string saved_for_job(node& asker) {
  const caf::scoped_actor self{*asker.sys};
  return wait<paxtor::document>(asker.api.load(self, "job")).value.value.dump();
}

std::future<caf::error> start_drain(node& leaver, std::chrono::milliseconds grace = ample_grace) {
  return std::async(std::launch::async,
                    [api = leaver.api, grace] { return api.drain_and_leave(grace); });
}

bool ends_well(std::future<caf::error>& drain) {
  return drain.wait_for(patience) == std::future_status::ready && !drain.get();
}

/// Takes the lock "job" for each request, and answers with the request's number.
caf::behavior locking_clerk(caf::event_based_actor* self) {
  return {[self](inc_atom, int number) {
    auto promise = self->make_response_promise();
    paxtor::cluster::of(self->system())
      .with_lock(self, "job", [number](const grant& held) { return held.valid() ? number : -1; })
      .await([promise](int result) mutable { promise.deliver(result); },
             [promise](const caf::error& error) mutable { promise.deliver(error); });
    return promise;
  }};
}

const auto clerk_added = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "locking-clerk", locking_clerk);
  });
  return true;
}();

} // namespace

TEST_CASE("locked work: a function finishes and saves in a stop, and waiting calls are withdrawn") {
  nodes cluster{1, 30s};
  auto& worker = cluster.add("worker", false);
  paxtor::lock_options options;
  bool is_drained = false;
  SUBCASE("leave") {}
  SUBCASE("drain_and_leave") {
    is_drained = true;
  }
  SUBCASE("a strict lock") {
    options.kind = paxtor::ownership::strict;
  }
  const caf::scoped_actor self{*worker.sys};
  std::atomic<bool> runs = false;
  std::atomic<bool> may_finish = false;
  const auto work = [&](const grant& held) {
    runs = true;
    return await_flag(may_finish) && held.stopping() && saves_under(worker, held, 7);
  };
  auto running = worker.api.with_lock(self, "job", work, options);
  REQUIRE(await_flag(runs));
  const auto never = [](const grant&) { return 0; };
  auto waiting = worker.api.with_lock(self, "job", never);
  REQUIRE(eventually([&] { return report_of_job(cluster[0]).waiting.size() == 1; }));
  auto stop = std::async(std::launch::async, [&] {
    return is_drained ? worker.api.drain_and_leave(ample_grace)
                      : (worker.api.leave(), caf::error{});
  });
  const auto withdrawn = answer_of<int>(waiting);
  CHECK(withdrawn.code == errc::not_joined);
  CHECK(paxtor::describe(withdrawn.error).find("has not run") != std::string::npos);
  CHECK(wait<int>(worker.api.with_lock(self, "free", never)).code == errc::not_joined);
  CHECK(eventually([&] { return report_of_job(cluster[0]).waiting.empty(); }));
  may_finish = true;
  CHECK(answer_of<bool>(running).value);
  CHECK(ends_well(stop));
  CHECK(saved_for_job(cluster[0]) == "7");
  CHECK(owner{cluster[0], "job", {.try_once = true}}.result().ok());
}

TEST_CASE("locked work: a loop on valid() ends early, with time and lock for its save") {
  nodes cluster{1, 30s};
  auto& worker = cluster.add("worker", false);
  const caf::scoped_actor self{*worker.sys};
  std::atomic<bool> runs = false;
  auto call = worker.api.with_lock(self, "job", [&](const grant& held) {
    for (runs = true; held.valid();)
      std::this_thread::sleep_for(1ms);
    return held.time_left() == 0ns && saves_under(worker, held, 8);
  });
  REQUIRE(await_flag(runs));
  const auto log = logged_by([&] { CHECK_FALSE(worker.api.drain_and_leave(6s)); });
  INFO(log);
  CHECK(log.find("ended a with_lock function early") != std::string::npos);
  CHECK(log.find("cut short") == std::string::npos);
  CHECK(answer_of<bool>(call).value);
  CHECK(saved_for_job(cluster[0]) == "8");
}

TEST_CASE("locked work: a function that begins in a stop is valid for half of the time left") {
  nodes cluster{1, 30s};
  const caf::scoped_actor worker{*cluster[0].sys};
  const paxtor::time_point began{1h};
  paxtor::actors::locked_calls calls;
  calls.begin_stop(began, began + 10s);
  REQUIRE(calls.on_call(worker->address(), {.is_in_actor = true}));
  REQUIRE(calls.on_granted(began + 2s, worker->id(), "job"));
  CHECK((calls.valid_for(began + 2s, worker->id()) == 4s));
}

TEST_CASE("locked work: neither a loop on stopping() nor a leader delays a stop") {
  nodes cluster{1, 30s};
  auto& worker = cluster.add("worker", false);
  owner leader{worker, "leader"};
  REQUIRE(leader.result().ok());
  const caf::scoped_actor self{*worker.sys};
  std::atomic<bool> runs = false;
  auto call = worker.api.with_lock(self, "job", [&](const grant& held) {
    runs = true;
    // The leader keeps its lock while the function finishes.
    return await_stop(held) && held.valid() && leader.result().value.valid();
  });
  REQUIRE(await_flag(runs));
  const auto log = logged_by([&] {
    auto drain = start_drain(worker);
    CHECK(ends_well(drain));
  });
  CHECK_MESSAGE(log.find("with_lock") == std::string::npos, log);
  CHECK(answer_of<bool>(call).value);
  CHECK(eventually([&] { return leader.ended(); }));
}

TEST_CASE("locked work: a function that outlasts the grace period is named") {
  nodes cluster{1, 30s};
  auto& worker = cluster.add("worker", false);
  const caf::scoped_actor self{*worker.sys};
  std::atomic<bool> runs = false;
  std::atomic<bool> may_finish = false;
  auto call = worker.api.with_lock(self, "the-job", [&](const grant&) {
    runs = true;
    return await_flag(may_finish);
  });
  REQUIRE(await_flag(runs));
  caf::error problem;
  const auto log = logged_by([&] {
    problem = worker.api.drain_and_leave(100ms);
    may_finish = true;
    CHECK(answer_of<bool>(call).value);
  });
  CHECK(paxtor::code_of(problem) == errc::timed_out);
  CHECK(paxtor::describe(problem).find("the-job") != std::string::npos);
  CHECK_MESSAGE(log.find(R"(is cut short node=worker keys="\"the-job)") != std::string::npos, log);
}

TEST_CASE("locked work: a lost lease stops a function at once, also in a stop") {
  nodes cluster{1, 4s};
  auto& worker = cluster.add("worker", false);
  const caf::scoped_actor self{*worker.sys};
  std::atomic<bool> runs = false;
  std::atomic<bool> is_stopping = false;
  auto call = worker.api.with_lock(self, "job", [&](const grant& held) {
    for (runs = true; held.valid(); is_stopping = held.stopping())
      std::this_thread::sleep_for(1ms);
    return saves_under(worker, held, 1);
  });
  REQUIRE(await_flag(runs));
  auto drain = start_drain(worker);
  REQUIRE(await_flag(is_stopping));
  cluster[0].stop();
  REQUIRE(drain.wait_for(patience) == std::future_status::ready);
  CHECK(paxtor::code_of(drain.get()) == errc::ownership_lost);
  CHECK_FALSE(answer_of<bool>(call).value);
}

TEST_CASE("locked work: a running function may take another lock in a stop") {
  nodes cluster{1, 30s};
  auto& worker = cluster.add("worker", false);
  owner rival{cluster[0], "job"};
  REQUIRE(rival.result().ok());
  const caf::scoped_actor self{*worker.sys};
  std::atomic<bool> runs = false;
  const auto inner = [&](const grant& held) { return saves_under(worker, held, 9); };
  auto call = worker.api.with_lock(self, "outer", [&](const grant& held) {
    runs = true;
    const caf::scoped_actor helper{*worker.sys};
    return await_stop(held) && wait<bool>(worker.api.with_lock(helper, "job", inner)).value;
  });
  REQUIRE(await_flag(runs));
  auto drain = start_drain(worker);
  CHECK(eventually([&] { return report_of_job(cluster[0]).waiting.size() == 1; }));
  rival.end();
  CHECK(answer_of<bool>(call).value);
  CHECK(ends_well(drain));
  CHECK(saved_for_job(cluster[0]) == "9");
}

TEST_CASE("locked work: an actor's waiting call is withdrawn too") {
  nodes cluster{1, 30s};
  auto& worker = cluster.add("worker", false);
  owner rival{cluster[0], "job"};
  REQUIRE(rival.result().ok());
  const caf::scoped_actor self{*worker.sys};
  auto call = self->request(worker.sys->spawn(locking_clerk), patience, inc_atom::value, 1);
  REQUIRE(eventually([&] { return report_of_job(cluster[0]).waiting.size() == 1; }));
  auto drain = start_drain(worker);
  CHECK(ends_well(drain));
  CHECK(paxtor::describe(answer_of<int>(call).error).find("withdrawn") != std::string::npos);
}

TEST_CASE("locked work: a stop from inside a function waits for no function that encloses it") {
  nodes cluster{1, 30s};
  auto& worker = cluster.add("worker", false);
  const caf::scoped_actor self{*worker.sys};
  const auto inner = [&](const grant& held) {
    return !worker.api.drain_and_leave(ample_grace) && !held.valid();
  };
  auto call = std::async(std::launch::async, [&] {
    return wait<bool>(worker.api.with_lock(self, "outer", [&](const grant&) {
      const caf::scoped_actor helper{*worker.sys};
      return wait<bool>(worker.api.with_lock(helper, "job", inner)).value;
    }));
  });
  REQUIRE(call.wait_for(patience) == std::future_status::ready);
  CHECK(call.get().value);
}

TEST_CASE("locked work: a singleton takes locks for its mailbox during its hand-over") {
  nodes cluster{1, 30s};
  const auto add_host = [&](const std::string& name) -> node& {
    auto options = cluster.client_options(name);
    options.labels = {"pool=yes"};
    return cluster.add(options);
  };
  auto& host = add_host("x");
  owner rival{cluster[0], "job"};
  owner witness{host, "witness"};
  REQUIRE((rival.result().ok() && witness.result().ok()));
  const auto clerk = cluster[0].api.name("it", "locking-clerk", {}, {.labels = {{"pool", "yes"}}});
  const caf::scoped_actor self{*cluster[0].sys};
  auto first = self->request(clerk, patience, inc_atom::value, 1);
  auto second = self->request(clerk, patience, inc_atom::value, 2);
  REQUIRE(eventually([&] { return report_of_job(cluster[0]).waiting.size() == 1; }));
  add_host("y");
  auto drain = start_drain(host);
  REQUIRE(await_stop(witness.result().value));
  rival.end();
  CHECK(answer_of<int>(first).value == 1);
  CHECK(answer_of<int>(second).value == 2);
  CHECK(ends_well(drain));
}

TEST_CASE("locked work: a function may still call a singleton of the last host") {
  nodes cluster{1, 30s};
  auto& host = cluster[0];
  const auto apple = host.api.name("apple", "counter");
  const caf::scoped_actor self{*host.sys};
  REQUIRE(wait<int>(self->request(apple, patience, inc_atom::value, 0)).ok());
  std::atomic<bool> runs = false;
  auto call = host.api.with_lock(self, "job", [&](const grant& held) {
    runs = true;
    const caf::scoped_actor helper{*host.sys};
    int sum = 0;
    // Each save takes a round through the log, as each step of a drain does.
    for (int i = 0; i < 20 && await_stop(held) && saves_under(host, held, i); ++i)
      sum = wait<int>(helper->request(apple, patience, inc_atom::value, 1)).value;
    return sum;
  });
  REQUIRE(await_flag(runs));
  host.api.leave();
  CHECK(answer_of<int>(call).value == 20);
}

TEST_CASE("locked work: a process that exits waits until the caller has handled its result") {
  nodes cluster{1, 30s};
  auto& worker = cluster.add("worker", false);
  auto& leaver = *paxtor::detail::call_sender::node_of(worker.api);
  const caf::scoped_actor self{*worker.sys};
  std::atomic<bool> runs = false;
  auto call = worker.api.with_lock(self, "job", [&](const grant& held) {
    runs = true;
    return await_stop(held);
  });
  REQUIRE(await_flag(runs));
  const auto end = std::chrono::steady_clock::now() + ample_grace;
  paxtor::actors::begin_locked_stop(leaver, end);
  auto stop = std::async(std::launch::async,
                         [&] { return paxtor::actors::finish_locked_work(leaver, end, true); });
  call.receive(
    [&](bool has_seen_stop) {
      CHECK(has_seen_stop);
      CHECK(stop.wait_for(200ms) == std::future_status::timeout);
    },
    [](const caf::error& error) { FAIL_CHECK(paxtor::describe(error)); });
  CHECK(ends_well(stop));
}

} // namespace locked_work_test
