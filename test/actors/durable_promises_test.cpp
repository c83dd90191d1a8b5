// Replies that no handler returns, late answers to an erased key, and references from `edit()`.

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "test/actors/caf_help.hpp"
#include "test/actors/nodes.hpp"

namespace durable_promises_test {

using namespace test;
using paxtor::errc;
using actor = paxtor::durable<int>*;
using script = std::function<caf::result<int>(actor)>;

const caf::delegated<int> later{};

#if CAF_VERSION_MAJOR < 1
struct unregistered {
  int value = 0;

  friend auto inspect(auto& archive, unregistered& self) { return archive(self.value); }
};
#endif

int code(errc error) {
  return -static_cast<int>(error);
}

/// The singleton "a" runs the test's code. n1 hosts it, v1 votes, and "caller" asks.
struct world {
  explicit world(std::function<void(actor)> function = [](actor) {})
      : on_start(std::move(function)),
        cluster({.voters = 1, .nodes = 1, .configure = configure(), .timeout = patience}),
        caller(cluster.add_node("caller")),
        handle(caller.cluster().name("a", "thing")) {
    REQUIRE(ask([](actor self) { return self->edit() = 100; }) == 100);
  }

  std::function<void(caf::actor_system_config&, paxtor::node_options&)> configure() {
    const auto function = [this](actor self) -> caf::behavior {
      self->on_answer(
        "job", [self](int cents) { self->edit() += cents; }, [](const caf::error&) {});
      on_start(self);
      return {[this, self](int number) {
        std::unique_lock guard{mutex};
        const auto next = scripts.at(static_cast<std::size_t>(number));
        guard.unlock();
        return next(self);
      }};
    };
    const auto job = [this](const paxtor::once&, int cents) {
      ++job_runs;
      return cents;
    };
    return [function, job](caf::actor_system_config& config, paxtor::node_options& node) {
      if (node.name == "n1")
        paxtor::add_durable_type(config, "thing", function, {.jobs = {{"job", job}}});
    };
  }

  int add(script next) {
    const std::lock_guard guard{mutex};
    scripts.push_back(std::move(next));
    return static_cast<int>(scripts.size()) - 1;
  }

  /// The reply, or the `code` of its error. An exception of the handler is `threw`.
  std::future<int> send(script next) {
    const auto reply = std::make_shared<std::promise<int>>();
    caller.spawn([reply, to = handle, number = add(std::move(next))](caf::event_based_actor* self) {
      self->request(to, patience, number)
        .then([reply](int value) { reply->set_value(value); },
              [reply](const caf::error& why) {
                reply->set_value(why == caf::sec::runtime_error ? threw
                                                                : code(paxtor::code_of(why)));
              });
    });
    return reply->get_future();
  }
  int ask(script next) { return send(std::move(next)).get(); }
  int read() {
    return ask([](actor self) { return self->state(); });
  }
  int read_after_crash() {
    cluster.node("n1").crash();
    cluster.node("n1").restart();
    int value = -1;
    cluster.wait_until("it replies", [&] { return (value = read()) >= 0; });
    return value;
  }
  bool is_stored() {
    const caf::scoped_actor self{caller.system()};
    const auto page =
      wait<paxtor::state_list>(caller.cluster().list_states(self, paxtor::state_kind::singleton));
    REQUIRE(page.ok());
    return !page.value.states.empty();
  }

  /// Answers a number with itself, and counts that.
  caf::actor echo(const char* node = "n1") {
    return cluster.node(node).spawn([this](caf::event_based_actor* self) -> caf::behavior {
      return {[this, self](int number) {
        self->make_response_promise().deliver(number);
        ++steps;
        return later;
      }};
    });
  }
  void await_steps(int count) {
    REQUIRE(eventually([&] { return steps >= count; }));
  }

  static constexpr int threw = -1000;

  std::mutex mutex;
  std::vector<script> scripts;
  std::function<void(actor)> on_start;
  std::atomic<int> steps = 0;
  std::atomic<int> job_runs = 0;
  paxtor::testing::test_cluster cluster;
  paxtor::testing::test_node& caller;
  caf::actor handle;
};

/// Only the instance uses it, and it goes with the instance.
struct kept_promise {
  void keep(actor self) {
    const auto owned = std::make_shared<caf::response_promise>(self->make_response_promise());
    self->on_alarm([owned](paxtor::wall_time) {});
    promise = owned.get();
  }
  caf::response_promise* promise = nullptr;
};

/// Each way adds 5 and tells the new state. It has sent that reply after `steps` steps.
void check_every_way(const std::function<void(world&, std::future<int>&)>& check) {
  kept_promise kept;
  world it;
  const auto echo = it.echo();
  int steps = 1;
  script way;
  const auto deliver = [&it](actor self, caf::response_promise promise) {
    return [&it, self, promise](int cents) mutable {
      promise.deliver(int{self->edit() += cents});
      ++it.steps;
    };
  };
  SUBCASE("in the same handler, before its edit") {
    way = [&](actor self) {
      self->make_response_promise().deliver(105);
      self->edit() += 5;
      return ++it.steps, later;
    };
  }
  SUBCASE("through a pointer to CAF's class") {
    way = [&](actor self) {
      caf::event_based_actor* const base = self;
      return deliver(self, base->make_response_promise())(5), later;
    };
  }
  SUBCASE("in a later handler") {
    const int flush = it.add([&](actor self) {
      kept.promise->deliver(int{self->state()});
      return ++it.steps;
    });
    way = [&kept, flush](actor self) {
      self->edit() += 5;
      kept.keep(self);
      return caf::anon_send(caf::actor{self}, flush), later;
    };
  }
  SUBCASE("in a .then") {
    steps = 2;
    way = [&](actor self) {
      self->request(echo, patience, 5).then(deliver(self, self->make_response_promise()));
      return later;
    };
  }
  SUBCASE("in an .await") {
    steps = 2;
    way = [&](actor self) {
      self->request(echo, patience, 5).await(deliver(self, self->make_response_promise()));
      return later;
    };
  }
  SUBCASE("by a delegate") {
    way = [&](actor self) { return self->delegate(echo, int{self->edit() += 5}), later; };
  }
  SUBCASE("by the delegate of a .then") {
    steps = 2;
    way = [&](actor self) {
      self->request(echo, patience, 5)
        .then([self, echo, promise = self->make_response_promise()](int cents) mutable {
          promise.delegate(echo, int{self->edit() += cents});
        });
      return later;
    };
  }
  it.cluster.node("v1").crash();
  auto reply = it.send(way);
  it.await_steps(steps);
  check(it, reply);
}

TEST_CASE("promises: a reply never leaves if its change is not saved") {
  check_every_way([](world& it, std::future<int>& reply) {
    caf::anon_send_exit(it.handle, caf::exit_reason::kill);
    CHECK(reply.get() == code(errc::outcome_unknown));
  });
}

TEST_CASE("promises: a reply leaves when its change is saved") {
  check_every_way([](world& it, std::future<int>& reply) {
    it.cluster.restart_stopped();
    CHECK(reply.get() == 105);
    CHECK(it.read_after_crash() == 105);
  });
}

TEST_CASE("promises: a handler that fails takes its replies back") {
  kept_promise kept;
  world it;
  const auto fail = [](actor self) -> caf::result<int> {
    self->edit() += 5;
    throw std::runtime_error{"as ordered"};
  };
  const auto deliver = [&kept](actor self) { return kept.promise->deliver(int{self->state()}), 0; };
  SUBCASE("its own, which it has delivered") {
    CHECK(it.ask([&](actor self) { return self->make_response_promise().deliver(105), fail(self); })
          == world::threw);
  }
  SUBCASE("its own, which it has delegated") {
    const auto echo = it.echo();
    CHECK(it.ask([&](actor self) { return self->delegate(echo, 105), fail(self); })
          == world::threw);
  }
  SUBCASE("its own, which it has kept") {
    CHECK(it.ask([&](actor self) { return kept.keep(self), fail(self); }) == world::threw);
    CHECK(it.ask(deliver) == 0);
  }
  SUBCASE("that of an earlier request") {
    auto earlier = it.send([&](actor self) { return kept.keep(self), ++it.steps, later; });
    it.await_steps(1);
    CHECK(it.ask([&](actor self) { return deliver(self), fail(self); }) == world::threw);
    CHECK(earlier.get() == code(errc::outcome_unknown));
  }
  SUBCASE("but none that it has not touched") {
    auto earlier = it.send([&](actor self) { return kept.keep(self), ++it.steps, later; });
    it.await_steps(1);
    CHECK(it.ask(fail) == world::threw);
    CHECK(it.ask(deliver) == 0);
    CHECK(earlier.get() == 100);
  }
  CHECK(it.read() == 100);
}

TEST_CASE("promises: a request that does not reach its delegate does not deny the change") {
  world it;
  const auto delegate_to = [&it](const caf::actor& worker) {
    return it.send(
      [worker](actor self) { return self->delegate(worker, int{self->edit() += 5}), later; });
  };
  const caf::scoped_actor self{it.cluster.node("n1").system()};
  std::future<int> reply;
  SUBCASE("the delegate has ended") {
    const auto worker = it.echo();
    caf::anon_send_exit(worker, caf::exit_reason::kill);
    self->wait_for(worker);
    reply = delegate_to(worker);
  }
  SUBCASE("it ends with the request in its mailbox") {
    const caf::scoped_actor worker{self->system()};
    reply = delegate_to(caf::actor{worker});
    REQUIRE(eventually([&] { return it.read() == 105; }));
  }
#if CAF_VERSION_MAJOR < 1
  SUBCASE("the message cannot be serialized") {
    // The caller is on another node.
    reply = it.send([](actor instance) {
      instance->edit() += 5;
      const auto remote = caf::actor_cast<caf::actor>(instance->current_sender());
      return instance->delegate(remote, unregistered{}), later;
    });
  }
#endif
  CHECK(reply.get() == code(errc::outcome_unknown));
  CHECK(it.read() == 105);
}

TEST_CASE("promises: a delegate answers after a good end, also from another node") {
  world it;
  const auto slow = it.cluster.node("v1").spawn([&it](caf::event_based_actor* self) {
    const auto open = std::make_shared<std::function<void()>>();
    return caf::behavior{
      [&it, self, open](int number) {
        *open = [promise = self->make_response_promise(), number]() mutable {
          promise.deliver(number);
        };
        return ++it.steps, later;
      },
      [open](inc_atom) { std::exchange(*open, nullptr)(); },
    };
  });
  const caf::scoped_actor self{it.cluster.node("v1").system()};
  std::promise<caf::actor> proxy;
  // The handle reaches the host's node as the sender of a message.
  const int learn = it.add([&proxy](actor instance) {
    proxy.set_value(caf::actor_cast<caf::actor>(instance->current_sender()));
    return later;
  });
  send_as(slow, it.cluster.node("v1").cluster().name("a", "thing"), learn);
  auto reply = it.send([remote = proxy.get_future().get()](actor instance) {
    instance->delegate(remote, int{instance->edit() += 5});
    return instance->quit(), later;
  });
  it.await_steps(1);
  it.cluster.wait_until("it has ended", [&] { return it.cluster.find_host("a") == nullptr; });
  caf::anon_send(slow, inc_atom::value);
  CHECK(reply.get() == 105);
}

TEST_CASE("promises: the reply to a one-way message waits too, and a handler sees its sender") {
  world it;
  const caf::scoped_actor self{it.cluster.node("n1").system()};
  const auto handle = it.cluster.node("n1").cluster().name("a", "thing");
  const auto promise_with = [&](bool fails) {
    return it.add([fails, sender = self->id()](actor instance) {
      const bool sees_sender = instance->current_sender()->id() == sender;
      instance->make_response_promise().deliver(sees_sender ? instance->edit() += 5 : -1);
      if (fails)
        throw std::runtime_error{"as ordered"};
      return later;
    });
  };
  for (const bool fails : {false, true, false, false})
    self->send(handle, promise_with(fails));
  std::vector<int> replies;
  while (replies.size() < 3)
    self->receive([&](int state) { replies.push_back(state); },
                  caf::after(patience) >> [&] { replies.push_back(0); });
  CHECK(replies == std::vector{105, 110, 115});
  CHECK(it.read_after_crash() == 115);
}

TEST_CASE("erase: a job from before still runs, and its answer does not bring the key back") {
  world it;
  int expected = 0;
  SUBCASE("it is from before") {
    REQUIRE(it.ask([](actor self) { return self->run_job("job", 30), self->erase(), 0; }) == 0);
    it.cluster.wait_until("nothing is left", [&] { return !it.is_stored(); });
  }
  SUBCASE("another one is from afterwards") {
    expected = 7;
    REQUIRE(it.ask([](actor self) {
      self->run_job("job", 30);
      self->erase();
      return self->run_job("job", 7), 0;
    }) == 0);
    REQUIRE(eventually([&] { return it.job_runs == 2 && it.read() != 0; }));
  }
  SUBCASE("the erase is undone") {
    expected = 130;
    const int undone = it.add([](actor self) -> caf::result<int> {
      self->erase();
      throw std::runtime_error{"as ordered"};
    });
    REQUIRE(it.ask([undone](actor self) {
      return caf::anon_send(caf::actor{self}, undone), self->run_job("job", 30), 0;
    }) == 0);
    REQUIRE(eventually([&] { return it.read() != 100; }));
  }
  CHECK(it.job_runs >= 1);
  CHECK(it.read_after_crash() == expected);
}

TEST_CASE("erase: the answers behind the one whose handler erases do not bring the key back") {
  world it{[](actor self) {
    self->on_answer(
      "told", [self](int step) { step == 1 ? self->erase() : void(self->edit() += step); },
      [](const caf::error&) {});
  }};
  const int first = it.add([&](actor) { return ++it.steps; });
  REQUIRE(it.ask([first](actor self) {
    const auto other = paxtor::cluster::of(self->system()).name("b", "thing");
    for (int count = 0; count < 3; ++count)
      self->request_durably("told", other, first);
    return 0;
  }) == 0);
  it.cluster.wait_until("nothing is left", [&] {
    it.cluster.advance_time(3s);
    return !it.is_stored();
  });
  CHECK(it.steps == 3);
}

TEST_CASE("erase: it is refused while too many requests wait for their answers") {
  world it;
  const auto request = [](actor self) {
    const auto nobody = paxtor::cluster::of(self->system()).name("b", "unhosted");
    for (int count = 0; count < 20; ++count)
      self->request_durably("job", nobody, std::string(60'000, 'x'));
    return 0;
  };
  const auto erase = [](actor self) { return self->erase(), 0; };
  REQUIRE(it.ask(request) == 0);
  SUBCASE("below the limit") {
    CHECK(it.ask(erase) == 0);
    CHECK(it.read() == 0);
  }
  SUBCASE("above it") {
    REQUIRE(it.ask(request) == 0);
    CHECK(it.ask(erase) == code(errc::invalid));
    CHECK(it.read() == 100);
  }
}

TEST_CASE("erase: a late .then may reply, but not bring the key back") {
  kept_promise kept;
  world it;
  std::function<void(actor)> then = [](actor) {};
  int expected = code(errc::outcome_unknown);
  SUBCASE("it only replies") {
    expected = 1;
  }
  SUBCASE("it edits") {
    then = [](actor self) { self->edit() += 5; };
  }
  SUBCASE("it edits through an earlier reference") {
    int* cents = nullptr;
    REQUIRE(it.ask([&cents](actor self) { return *(cents = &self->edit()); }) == 100);
    then = [cents](actor) { *cents += 5; };
  }
  SUBCASE("it puts a row") {
    then = [](actor self) { self->map<int, int>("rows").put(1, 1); };
  }
  SUBCASE("it sets the alarm") {
    then = [](actor self) { self->set_alarm(self->now() + 1h); };
  }
  const int keep = it.add([&](actor self) { return kept.keep(self), ++it.steps, later; });
  auto reply = it.send([&](actor self) {
    self->request(caf::actor{self}, patience, keep)
      .then([&then, self, promise = self->make_response_promise()](int value) mutable {
        then(self);
        promise.deliver(value);
      });
    return later;
  });
  it.await_steps(1);
  CHECK(it.ask([&](actor self) { return self->erase(), kept.promise->deliver(1), 0; }) == 0);
  CHECK(reply.get() == expected);
  CHECK_FALSE(it.is_stored());
}

TEST_CASE("edit: a change through a reference that a handler has captured is saved") {
  world it;
  const auto echo = it.echo();
  SUBCASE("in its .then") {
    CHECK(it.ask([&](actor self) {
      self->request(echo, patience, 5)
        .then([&cents = self->edit(), promise = self->make_response_promise()](int more) mutable {
          promise.deliver(int{cents += more});
        });
      return later;
    }) == 105);
  }
  SUBCASE("in its after_save") {
    CHECK(it.ask([&](actor self) {
      self->after_save([&cents = self->edit(), promise = self->make_response_promise()]() mutable {
        promise.deliver(int{cents += 5});
      });
      return later;
    }) == 105);
  }
  CHECK(it.read_after_crash() == 105);
}

TEST_CASE("edit: a change through a reference from the actor's function is saved, or undone") {
  std::atomic<int*> cents = nullptr;
  world it{[&cents](actor self) { cents = &self->edit(); }};
  const auto fail = [&cents](actor) -> caf::result<int> {
    *cents += 1000;
    throw std::runtime_error{"as ordered"};
  };
  CHECK(it.ask([&cents](actor) { return *cents += 5; }) == 105);
  CHECK(it.ask(fail) == world::threw);
  CHECK(it.read() == 105);
  CHECK(it.read_after_crash() == 105);
  // The comparison itself writes nothing.
  CHECK(it.ask([](actor self) { return self->erase(), 0; }) == 0);
  CHECK(it.read() == 0);
  CHECK_FALSE(it.is_stored());
}

} // namespace durable_promises_test
