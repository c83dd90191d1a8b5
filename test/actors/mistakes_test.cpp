// An exception or an unexpected message names its singleton.

#include <atomic>
#include <stdexcept>
#include <string>

#include <paxtor/durable.hpp>

#include "test/actors/nodes.hpp"

namespace mistakes_test {

using namespace test;

namespace {

caf::behavior careless() {
  return {[](inc_atom, int) -> int { throw std::runtime_error{"no such row"}; }};
}

void set_own_handlers(caf::scheduled_actor* self) {
  self->set_exception_handler([](caf::scheduled_actor*, std::exception_ptr&) {
    return caf::make_error(caf::sec::invalid_argument);
  });
  self->set_default_handler([](caf::scheduled_actor*, auto&) -> paxtor::net::default_answer {
    return caf::make_message(7);
  });
}

caf::behavior careful_function(caf::event_based_actor* self) {
  set_own_handlers(self);
  return careless();
}

class careful_class : public caf::event_based_actor {
public:
  explicit careful_class(caf::actor_config& cfg) : caf::event_based_actor(cfg) {
    set_own_handlers(this);
  }
  caf::behavior make_behavior() override { return careless(); }
};

std::atomic<bool> may_throw{false};

template <class Self>
caf::behavior unconfigured(Self* /*self*/) {
  may_throw.wait(false);
  throw std::runtime_error{"no config file"};
}

const auto types_added = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "careless", careless);
    paxtor::add_actor_type(cfg, "careful-function", careful_function);
    paxtor::add_actor_type<careful_class>(cfg, "careful-class");
    paxtor::add_actor_type(cfg, "unconfigured", &unconfigured<caf::event_based_actor>);
    paxtor::add_durable_type(cfg, "unconfigured-durable", &unconfigured<paxtor::durable<int>>);
  });
  return true;
}();

void check_says(const caf::error& error, const std::string& type, const std::string& mistake) {
  const auto text = paxtor::describe(error);
  CAPTURE(text);
  CHECK(text.find("the singleton 42 of type " + type + " " + mistake) != std::string::npos);
}

} // namespace

TEST_CASE("a plain singleton names its mistakes, unless it has handlers of its own") {
  REQUIRE(types_added);
  nodes cluster{1};
  auto& caller = cluster.add("caller", false);
  const caf::scoped_actor self{*caller.sys};
  const auto plain = caller.api.name(42, "careless");
  const auto unexpected = wait<int>(self->request(plain, patience, 1.5)).error;
  CHECK(unexpected == caf::sec::unexpected_message);
  check_says(unexpected, "careless", "has no handler for (double)");
  const auto keyed = wait<int>(caller.api.request_once(self, plain, patience, inc_atom::value, 1));
  CHECK(keyed.error == caf::sec::unexpected_message);
  CHECK(paxtor::describe(keyed.error).find("it is not durable") != std::string::npos);
  const auto thrown = wait<int>(self->request(plain, patience, inc_atom::value, 1)).error;
  CHECK(thrown == caf::sec::runtime_error);
  check_says(thrown, "careless", "threw an exception: no such row");
  for (const std::string type : {"careful-function", "careful-class"}) {
    const auto careful = caller.api.name(type, type);
    CHECK(wait<int>(self->request(careful, patience, 1.5)).value == 7);
    CHECK(wait<int>(self->request(careful, patience, inc_atom::value, 1)).error
          == caf::sec::invalid_argument);
  }
}

TEST_CASE("the caller gets the text of an actor function that throws") {
  nodes cluster{1};
  const auto& api = cluster[0].api;
  const caf::scoped_actor self{*cluster[0].sys};
  for (const std::string type : {"unconfigured", "unconfigured-durable"}) {
    may_throw = false;
    auto request = self->request(api.name(42, type), patience, inc_atom::value, 1);
    CHECK(eventually([&] {
      const auto found = wait<paxtor::lock_report>(api.why(self, 42)).value.singleton;
      return found && found->state == paxtor::singleton_state::running;
    }));
    // The host answers in order, so by now it has seen the request for the first handle.
    CHECK(wait<int>(self->request(api.name(type, "counter"), patience, inc_atom::value, 1)).ok());
    may_throw = true;
    may_throw.notify_all();
    const auto answer = answer_of<int>(request);
    CHECK(answer.code == paxtor::errc::start_failed);
    check_says(answer.error, type, "threw an exception: no config file");
  }
}

} // namespace mistakes_test
