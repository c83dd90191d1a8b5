// When an instance may end, what ends with it, and who learns of that.

#include <stdexcept>

#include <paxtor/durable.hpp>

#include "net/caf/remoting/broker.hpp"
#include "net/caf/runtime/version.hpp"
#include "test/actors/nodes.hpp"
#include "test/actors/puppet.hpp"

#if CAF_VERSION_MAJOR >= 1
#include <caf/scheduled_actor/flow.hpp>
#endif

namespace instance_end_test {

using namespace test;
using namespace test::puppets;
using paxtor::errc;

namespace {

/// Skips all messages until a tick.
void stash(self_ptr self) {
  self->set_default_handler(caf::skip);
  self->become(caf::keep_behavior, caf::behavior{[self](caf::tick_atom) { self->unbecome(); }});
}

caf::actor instance_behind(const caf::actor& handle) {
  caf::actor instance;
  REQUIRE(ask(handle, [&](self_ptr self) { instance = caf::actor{self}; }).ok());
  return instance;
}

enum class stream_state { unopened, open, complete, failed };

/// Opens a stream that has one item, and never ends.
void open_stream(const caf::actor& source, const caf::actor& sink,
                 std::atomic<stream_state>& state) {
#if CAF_VERSION_MAJOR < 1
  REQUIRE(ask(sink, [&](self_ptr self) {
            self->become([self, &state](caf::stream<int> in) {
              self->become(puppet(self));
              return self->make_sink(
                in, [](caf::unit_t&) {}, [&](caf::unit_t&, int) { state = stream_state::open; },
                [&](caf::unit_t&, const caf::error& error) {
                  state = error ? stream_state::failed : stream_state::complete;
                });
            });
          }).ok());
  tell(source, [sink](self_ptr self) {
    self->set_error_handler([](caf::error&) {});
    self->make_source(
      sink, [](bool& sent) { sent = false; },
      [](bool& sent, caf::downstream<int>& out, std::size_t) {
        if (!std::exchange(sent, true))
          out.push(1);
      },
      [](const bool&) { return false; });
  });
#else
  tell(source, [sink, &state](self_ptr writer) {
    const auto in = writer->make_observable()
                      .just(1)
                      .concat(writer->make_observable().never<int>())
                      .to_stream("numbers", 1h, 1);
    tell(sink, [in, &state](self_ptr self) {
      self->observe_as<int>(in, 10, 1)
        .do_on_complete([&] { state = stream_state::complete; })
        .do_on_error([&](const caf::error&) { state = stream_state::failed; })
        .for_each([&](int) { state = stream_state::open; });
    });
  });
#endif
  REQUIRE(eventually([&] { return state == stream_state::open; }));
}

struct tracked {
  int value = 0;
  std::shared_ptr<int> tracker;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(tracked, value)

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_durable_type(cfg, "durable-puppet",
                             [](paxtor::durable<tracked>* self) { return puppet(self); });
    paxtor::add_actor_type(cfg, "patient-puppet", puppet, {.quits_when_ready = true});
  });
  return true;
}();

} // namespace

TEST_CASE_FIXTURE(stage, "instance end: work that is left holds up a passivation and a move") {
  for (const bool in_child : {false, true}) {
    for (const std::string work : {"skipped", "request", "lock", "backlog"}) {
      CAPTURE(in_child);
      CAPTURE(work);
      jobs = 0;
      const auto handle = voter.api.name("k", "puppet", {}, {.idle_timeout = 50ms});
      const gate busy;
      owner blocker{voter, "lock"};
      REQUIRE(blocker.result().ok());
      const auto helper = host.sys->spawn<caf::detached>(puppet);
      const auto begin = [&](self_ptr self) {
        if (work == "skipped")
          stash(self);
        else if (work == "request")
          self->request(helper, patience, caf::get_atom_v, message_for(busy.wait()))
            .then([this](bool) { ++jobs; });
        else if (work == "lock")
          host.api.lock(self, "lock").await([this](const paxtor::grant&) { ++jobs; });
        else
          tell(caf::actor{self}, busy.wait());
        if (work == "skipped" || work == "backlog")
          tell(caf::actor{self}, job);
      };
      caf::actor worker;
      paxtor::singleton_context context;
      // On a busy machine, an instance may be passivated before its first message arrives.
      while (!worker)
        REQUIRE(ask(handle, [&](self_ptr self) {
                  context = paxtor::singleton_context::of(self);
                  if (context.reason() == paxtor::stop_reason::none)
                    tell(worker = in_child ? adopt_puppet(self) : caf::actor{self}, begin);
                }).ok());
      let_time_pass();
      CHECK(context.reason() == paxtor::stop_reason::none);
      context.retire();
      let_time_pass();
      CHECK(context.valid());
      busy.open();
      blocker.end();
      if (work == "skipped")
        caf::anon_send(worker, caf::tick_atom_v);
      REQUIRE(eventually([&] { return !context.valid(); }));
      CHECK(jobs == 1);
    }
  }
  CHECK(host.api.status().dropped_messages == 0);
}

TEST_CASE(
  "instance end: a move waits for steps that the instance sends itself, but not for a timer") {
  stage s{1h};
  const auto handle = s.voter.api.name("k", "puppet");
  const auto context = stage::context_of(handle);
  const auto go_on = [&s](const auto& again, self_ptr self) -> void {
    std::this_thread::sleep_for(2ms);
    const auto next = message_for([again](self_ptr same) { again(again, same); });
    if (++s.jobs < 100)
      self->send(self, next);
    else
      self->delayed_send(self, 5ms, next);
  };
  tell(handle, [&](self_ptr self) { context.retire(), go_on(go_on, self); });
  REQUIRE(eventually([&] { return !context.valid(); }));
  CHECK(s.jobs >= 100);
}

TEST_CASE_FIXTURE(stage, "instance end: the host's checks restart no timeout of the actor") {
  const auto handle = voter.api.name("k", "puppet", {}, {.idle_timeout = 20ms});
  tell(handle, [](self_ptr self) {
    self->set_default_handler(caf::skip);
    self->become(
      caf::keep_behavior, caf::after(500ms) >> [self] { self->unbecome(); });
  });
  tell(handle, job, 20);
  CHECK(eventually([&] { return jobs == 20; }));
}

TEST_CASE_FIXTURE(stage, "instance end: the host counts the one-way messages of a failed one") {
  std::uint64_t lost = 0;
  for (auto* caller : {&host, &voter}) {
    const auto handle = caller->api.name(caller->api.node_name(), "puppet");
    const gate busy;
    busy.hold(handle);
    tell(handle, [](self_ptr self) { self->quit(caf::sec::runtime_error); });
    tell(handle, job, 5);
    const caf::scoped_actor self{*caller->sys};
    auto request = self->request(handle, patience, caf::get_atom_v, message_for(job));
    // It takes the same connection, so the others have arrived by then.
    REQUIRE(ask(caller->api.name("other", "puppet")).ok());
    busy.open();
    CHECK_FALSE(answer_of<bool>(request).ok());
    REQUIRE(eventually([&] { return ask(handle).ok(); }));
    CHECK(host.api.status().dropped_messages == (lost += 5));
  }
}

struct hasty_stage : stage {
  hasty_stage() : stage(1s) {}
};

TEST_CASE_FIXTURE(hasty_stage,
                  "instance end: the host counts what the children of a failed one lose") {
  const auto handle = voter.api.name("k", "puppet");
  const auto child = child_of(handle);
  const auto sibling = child_of(handle);
  const gate busy;
  busy.hold(child);
  tell(child, job, 100);
  SUBCASE("it fails by itself") {
    tell(handle, [&](self_ptr self) { self->link_to(child), self->quit(caf::sec::runtime_error); });
  }
  SUBCASE("its host kills it") {
    REQUIRE(ask(handle, [](self_ptr self) { self->set_exit_handler([](caf::exit_msg&) {}); }).ok());
    drain();
  }
  REQUIRE(eventually([&] { return has_ended(sibling); }));
  let_time_pass();
  busy.open();
  REQUIRE(eventually([&] { return ask(handle).ok(); }));
  CHECK(jobs < 100);
  // CAF 0.17 may let the child handle a few more between the count and the kill.
  const auto dropped = static_cast<int>(host.api.status().dropped_messages);
  CHECK(dropped >= 100 - jobs);
  CHECK(dropped <= 100);
}

TEST_CASE_FIXTURE(stage, "instance end: the host counts a message that was still on the wire") {
  namespace net = paxtor::net;
  const auto handle = voter.api.name("k", "puppet");
  const caf::scoped_actor self{*voter.sys};
  const auto at = wait<paxtor::instance_whereabouts>(voter.api.whereis(self, handle, patience));
  REQUIRE(at.ok());
  tell(handle, [](self_ptr puppet) { puppet->quit(); });
  self->wait_for(at.value.instance);
  REQUIRE(eventually([&] { return ask(handle).ok(); }));
  // Past the proxy, which knows of the end by now.
  for (const auto& late : {caf::make_message(caf::exit_msg{}), caf::make_message(7)})
    net::send_request(net::broker_of(*voter.sys),
                      caf::actor_cast<caf::strong_actor_ptr>(at.value.instance),
                      net::make_element(nullptr, caf::make_message_id(), late), nullptr);
  REQUIRE(ask(handle).ok());
  CHECK(host.api.status().dropped_messages == 1);
}

TEST_CASE("instance end: a drain that loses work says so") {
  stage s{400ms};
  const auto handle = s.voter.api.name("k", "puppet");
  caf::actor worker;
  std::string expected;
  SUBCASE("of the instance") {
    worker = handle;
    expected = "3 messages were lost";
  }
  SUBCASE("of its child") {
    worker = child_of(handle);
    expected = "cut short";
  }
  REQUIRE(ask(worker, stash).ok());
  tell(worker, s.job, 3);
  CHECK(paxtor::code_of(s.host.api.drain_and_leave(patience)) == errc::timed_out);
  caf::scoped_actor self{*s.voter.sys};
  CHECK(eventually([&] {
    const auto history = wait<paxtor::key_history>(s.voter.api.history(self, "k")).value;
    return nlohmann::json(history).dump().find(expected) != std::string::npos;
  }));
}

TEST_CASE("instance end: a drain tells of an awaited lock, but not of an earlier loss") {
  stage s{2s};
  owner blocker{s.voter, "lock"};
  REQUIRE(blocker.result().ok());
  const auto handle = s.voter.api.name("k", "puppet");
  tell(handle, [&](self_ptr self) { s.host.api.lock(self, "lock").then([](paxtor::grant&) {}); });
  const auto first = stage::context_of(handle);
  auto expected = errc::timed_out;
  SUBCASE("it waits during the drain") {}
  SUBCASE("it has ended before") {
    first.retire();
    REQUIRE(eventually([&] { return !first.valid(); }));
    REQUIRE(ask(handle).ok());
    expected = errc::none;
  }
  CHECK(paxtor::code_of(s.host.api.drain_and_leave(patience)) == expected);
}

TEST_CASE_FIXTURE(stage, "instance end: a move waits for a job that goes from child to child") {
  const auto handle = voter.api.name("k", "puppet");
  const auto context = context_of(handle);
  const auto first = child_of(handle);
  const auto second = child_of(handle);
  // It is always the last to say that it has nothing to do.
  const auto slow = child_of(handle);
  const auto poll = [](const auto& again, self_ptr self) -> void {
    std::this_thread::sleep_for(5ms);
    self->send(self, message_for([again](self_ptr next) { again(again, next); }));
  };
  tell(slow, [poll](self_ptr self) { poll(poll, self); });
  const gate busy;
  busy.hold(first);
  tell(first, [&](self_ptr) { tell(second, stash), tell(second, job); });
  context.retire();
  let_time_pass();
  busy.open();
  let_time_pass();
  CHECK(context.valid());
  caf::anon_send(second, caf::tick_atom_v);
  CHECK(eventually([&] { return !context.valid(); }));
  CHECK(jobs == 1);
}

TEST_CASE_FIXTURE(stage, "instance end: a durable one that quits counts what others have sent") {
  const auto handle = host.api.name("k", "durable-puppet");
  const gate busy;
  tell(handle, [&](self_ptr self) {
    busy.wait()(self);
    self->send(self, message_for(job));
    static_cast<paxtor::durable<tracked>*>(self)->quit();
  });
  busy.await_arrival();
  const caf::scoped_actor self{*host.sys};
  const auto at = wait<paxtor::instance_whereabouts>(host.api.whereis(self, handle, patience));
  tell(handle, job, 2);
  busy.open();
  REQUIRE(eventually([&] { return ask(handle).ok(); }));
  CHECK(host.api.status().dropped_messages == 2);
  tell(at.value.instance, job);
  CHECK(host.api.status().dropped_messages == 3);
  CHECK(jobs == 0);
}

TEST_CASE_FIXTURE(stage, "instance end: the stream of a linked child fails, behind any backlog") {
  std::atomic state = stream_state::unopened;
  const auto handle = host.api.name("k", "puppet");
  const auto child = child_of(handle);
  REQUIRE(ask(handle, [&](self_ptr self) { self->link_to(child); }).ok());
  const auto reader = host.sys->spawn(puppet);
  open_stream(child, reader, state);
  const gate busy;
  busy.hold(child);
  tell(child, job, 20);
  leave_abruptly(host.api);
  busy.open();
  CHECK(eventually([&] { return state != stream_state::open; }));
  CHECK(state.load() == stream_state::failed);
  caf::anon_send_exit(reader, caf::exit_reason::kill);
}

TEST_CASE("instance end: an open stream is work, and fails if the instance must end") {
  for (const bool reads : {true, false}) {
    for (const bool is_killed : {false, true}) {
      CAPTURE(reads);
      CAPTURE(is_killed);
      std::atomic state = stream_state::unopened;
      stage s{1s};
      const auto handle = s.host.api.name("k", "puppet", {}, {.idle_timeout = 50ms});
      // Its open request keeps it from being idle before the stream is open.
      const gate opening;
      REQUIRE(ask(handle, [&](self_ptr self) {
                self
                  ->request(self->spawn<caf::detached>(puppet), patience, caf::get_atom_v,
                            message_for(opening.wait()))
                  .then([](bool) {});
              }).ok());
      const auto context = stage::context_of(handle);
      const auto instance = instance_behind(handle);
      const auto peer = s.host.sys->spawn(puppet);
      open_stream(reads ? peer : instance, reads ? instance : peer, state);
      opening.open();
      s.let_time_pass();
      CHECK(context.reason() == paxtor::stop_reason::none);
      is_killed ? leave_abruptly(s.host.api) : s.drain();
      CHECK(eventually([&] { return state != stream_state::open && has_ended(instance); }));
      CHECK(state.load() == stream_state::failed);
      caf::anon_send_exit(peer, caf::exit_reason::kill);
    }
  }
}

TEST_CASE_FIXTURE(stage,
                  "instance end: with quits_when_ready, a stream outlasts the exit message") {
  std::atomic state = stream_state::unopened;
  const auto instance = instance_behind(host.api.name("k", "patient-puppet"));
  const auto source = host.sys->spawn(puppet);
  open_stream(source, instance, state);
  REQUIRE(ask(instance, [this](self_ptr self) {
            self->set_exit_handler([this](caf::exit_msg&) { ++jobs; });
          }).ok());
  drain();
  REQUIRE(eventually([this] { return jobs == 1; }));
  REQUIRE(ask(instance).ok());
  CHECK(state.load() == stream_state::open);
  leave_abruptly(host.api);
  CHECK(eventually([&] { return has_ended(instance); }));
  caf::anon_send_exit(source, caf::exit_reason::kill);
}

TEST_CASE_FIXTURE(stage, "instance end: a durable one frees its state while a timer is pending") {
  std::weak_ptr<int> tracker;
  REQUIRE(ask(voter.api.name("k", "durable-puppet"), [&](self_ptr actor) {
            auto* self = static_cast<paxtor::durable<tracked>*>(actor);
            self->edit() = {7, std::make_shared<int>()};
            tracker = self->state().tracker;
            self->attach_functor([this, self] { jobs = self->state().value; });
            self->delayed_send(self, 1h, 0);
            self->singleton().retire();
          }).ok());
  CHECK(eventually([&] { return tracker.expired(); }));
  CHECK(jobs == 7);
}

TEST_CASE_FIXTURE(stage, "instance end: whereis gives a handle whose monitor fires") {
  auto* caller = &voter;
  SUBCASE("on another node") {}
  SUBCASE("on the host") {
    caller = &host;
  }
  const auto handle = caller->api.name("k", "puppet", {}, {.restart_on_failure = true});
  const caf::scoped_actor self{*caller->sys};
  const auto watch = [&](const std::string& node, const std::function<void()>& end) {
    const auto at = wait<paxtor::instance_whereabouts>(caller->api.whereis(self, handle, patience));
    REQUIRE(at.ok());
    CHECK(at.value.node == node);
    self->monitor(at.value.instance);
    CHECK(context_of(at.value.instance).token() == at.value.token);
    end();
    caf::down_msg down;
    self->receive([&](const caf::down_msg& got) { down = got; }, caf::after(patience) >> [] {});
    CHECK((down.source == at.value.instance.address()));
    return down.reason;
  };
  const auto fail = [](self_ptr instance) { instance->quit(caf::sec::bad_function_call); };
  CHECK((watch("host", [&] { tell(handle, fail); }) == caf::sec::bad_function_call));
  CHECK((watch("host", [&] { drain(); }) == caf::exit_reason::user_shutdown));
  (void)watch("a", [&] { tell(handle, fail); });
}

TEST_CASE_FIXTURE(stage, "instance end: whereis takes typed handles, and tells why it has none") {
  const caf::scoped_actor self{*voter.sys};
  const auto code_for = [&](const auto& handle) {
    return wait<paxtor::instance_whereabouts>(voter.api.whereis(self, handle, patience)).code;
  };
  CHECK(code_for(voter.api.name<typed_counter>("typed", "strict-counter")) == errc::none);
  CHECK(code_for(voter.api.name("k", "unknown")) == errc::no_host);
  CHECK(code_for(caf::actor{self}) == errc::invalid);
  CHECK(code_for(caf::actor{}) == errc::invalid);
  const auto [node, id, endpoint, type, token] =
    wait<paxtor::whereabouts>(voter.api.whereis(self, "typed", "strict-counter")).value;
  const bool is_on_host = node == "host";
  CHECK(is_on_host);
}

} // namespace instance_end_test
