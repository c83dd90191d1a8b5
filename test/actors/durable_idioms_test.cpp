// A durable singleton's fallback, and the callbacks of CAF 1.x in it.

#include <stdexcept>
#include <string>

#include <paxtor/durable.hpp>

#include "actors/durable/json_messages.hpp"
#include "test/actors/nodes.hpp"
#include "test/actors/puppet.hpp"

#if CAF_VERSION_MAJOR >= 1
#include <caf/scheduled_actor/flow.hpp>
#endif

namespace durable_idioms_test {

using namespace test;
using namespace test::puppets;

namespace {

using sum_ptr = paxtor::durable<int>*;

caf::behavior sum(sum_ptr self) {
  const caf::message_handler handlers{
    [self](int number) { run_step(self, number); },
    [self](caf::get_atom, int number) { return run_step(self, number), true; },
    [self](caf::add_atom) { self->edit() += 1; },
    [self](const paxtor::once&, caf::put_atom) { self->edit() += 10; },
    [](const paxtor::once&, caf::ok_atom) {},
  };
#if CAF_VERSION_MAJOR >= 1
  self->set_fallback([self](const caf::message& unknown) {
    self->edit() += 100 * static_cast<int>(unknown.size());
  });
#else
  self->set_fallback({[self](caf::sub_atom) { self->edit() += 100; }, [](caf::put_atom) {}});
#endif
  return handlers;
}

#if CAF_VERSION_MAJOR >= 1
using any_message = caf::message;
#else
// CAF 0.17 has no catch-all, but the host takes a handler of its probe for one.
using any_message = paxtor::detail::atom<"pxCatchAll">;
#endif

/// The key says what its catch-all does beside a change.
caf::behavior sum_with_catch_all(sum_ptr self) {
  return caf::message_handler{sum(self).as_behavior_impl()}.or_else(
    [self, habit = self->key().as<std::string>()](const any_message&) {
      self->edit() += 1000;
      if (habit == "promises")
        self->make_response_promise().deliver(true);
      if (habit == "quits")
        self->quit();
      if (habit == "throws")
        throw std::runtime_error{"on purpose"};
      return true;
    });
}

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_durable_type(
      cfg, "idiom-sum", sum,
      {.calls = {{"sub", paxtor::json_call<void(paxtor::once, caf::sub_atom)>}}});
    paxtor::add_durable_type(cfg, "catch-all", sum_with_catch_all);
  });
  return true;
}();

struct sum_stage : stage {
  caf::actor target = voter.api.name("sum", "idiom-sum");
  caf::scoped_actor caller{*voter.sys};

  bool run(const std::function<void(sum_ptr)>& code) const {
    return ask(target, [&](self_ptr self) { code(dynamic_cast<sum_ptr>(self)); }).ok();
  }
  [[nodiscard]] int value() const {
    int seen = 0;
    REQUIRE(run([&](sum_ptr self) { seen = self->state(); }));
    return seen;
  }
  void ask_once(auto verb) {
    voter.api.request_once(caller, target, patience, verb)
      .receive([] {}, [](const caf::error& error) { FAIL(paxtor::describe(error)); });
  }
  paxtor::handler_failures failures_of(const char* key) {
    const auto why = wait<paxtor::lock_report>(voter.api.why(caller, key)).value;
    return why.singleton.value_or(paxtor::singleton_report{})
      .failures.value_or(paxtor::singleton_failures{})
      .handlers.value_or(paxtor::handler_failures{});
  }
};

} // namespace

TEST_CASE_FIXTURE(sum_stage, "durable idioms: the fallback gets only what no handler takes") {
  ask_once(caf::ok_atom_v);
  ask_once(caf::add_atom_v);
  ask_once(caf::put_atom_v);
  ask_once(caf::sub_atom_v);
  caf::anon_send(target, caf::sub_atom_v);
  CHECK(eventually([&] { return value() == 211; }));
  tell(voter.api.name("sender", "idiom-sum"), [&](self_ptr self) {
    auto& sender = dynamic_cast<paxtor::durable<int>&>(*self);
    const auto receiver = host.api.name("sum", "idiom-sum");
    sender.send_durably(receiver, caf::add_atom_v);
    sender.send_durably(receiver, caf::put_atom_v);
    sender.send_durably(receiver, caf::sub_atom_v);
  });
  CHECK(eventually([&] { return value() == 322; }));
  CHECK(failures_of("sum").count == 0);
}

TEST_CASE_FIXTURE(sum_stage, "durable idioms: a fallback does not get the key that a call names") {
  using paxtor::actors::json_call_atom;
  caller->request(target, patience, json_call_atom::value, "sub", "", "key")
    .receive([](json_call_atom, std::uint32_t, std::uint32_t, const std::string&) {},
             [](const caf::error& error) { FAIL(paxtor::describe(error)); });
  CHECK(value() == 100);
}

TEST_CASE_FIXTURE(sum_stage, "durable idioms: no message succeeds in a catch-all") {
  for (const auto* habit : {"returns", "returns", "promises", "quits", "throws"}) {
    CAPTURE(habit);
    target = voter.api.name(habit, "catch-all");
    const auto refused =
      wait<bool>(voter.api.request_once(caller, target, patience, caf::add_atom_v));
    CHECK(refused.code == paxtor::errc::invalid);
    CHECK(paxtor::describe(refused.error).find("set_fallback") != std::string::npos);
    CHECK(value() == 0);
  }
  target = voter.api.name("sum", "idiom-sum");
  ask_once(caf::add_atom_v);
  CHECK(value() == 1);
  REQUIRE(run([&](sum_ptr self) {
    self->send_durably(host.api.name("receiver", "catch-all"), caf::put_atom_v);
  }));
  target = voter.api.name("receiver", "catch-all");
  CHECK(eventually([&] { return failures_of("receiver").count >= 2; })); // Its sender keeps it.
  CHECK(value() == 0);
}

#if CAF_VERSION_MAJOR >= 1

TEST_CASE_FIXTURE(sum_stage, "durable idioms: the changes of CAF's callbacks are saved") {
  REQUIRE(run([](sum_ptr self) {
    self->make_observable().iota(1).take(3).for_each([self](int) { ++self->edit(); });
    self->run_delayed(1ms, [self] { self->edit() += 10; });
    self->monitor(self->spawn([] {}), [self](const caf::error&) { self->edit() += 100; });
    self->set_idle_handler(1ms, caf::weak_ref, caf::once, [self] { self->edit() += 1000; });
  }));
  // From the voters, so that no message causes the save.
  CHECK(eventually([&] {
    const auto saved = wait<paxtor::state_list>(
      voter.api.list_states(caller, paxtor::state_kind::singleton, {.values = true}));
    return !saved.value.states.empty() && nlohmann::json(saved.value.states[0])["value"] == 1113;
  }));
}

TEST_CASE_FIXTURE(sum_stage, "durable idioms: after_save ties a flow or a callback to a handler") {
  const auto start_flow = [](sum_ptr self) {
    self->after_save([self] { // The flow does not start if this handler is undone.
      self->make_observable().iota(1).take(3).for_each([self](int) { ++self->edit(); });
    });
  };
  CHECK_FALSE(run([&](sum_ptr self) {
    start_flow(self);
    throw std::runtime_error{"on purpose"};
  }));
  CHECK(value() == 0);
  REQUIRE(run(start_flow));
  CHECK(eventually([&] { return value() == 3; }));

  REQUIRE(run([](sum_ptr self) {
    const auto may_throw = [self] {
      self->edit() += 10;
      throw std::runtime_error{"on purpose"};
    };
    self->run_delayed(10ms, [=] { self->after_save(may_throw); });
  }));
  CHECK(eventually([&] { return failures_of("sum").count == 2; }));
  CHECK(value() == 3);
}

#endif

} // namespace durable_idioms_test
