/// \file
/// A queue whose pollers wait, and a request with a trace. docs/guide/waiting.md and
/// docs/guide/traces.md quote them.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <chrono>
#include <deque>
#include <future>
#include <memory>
#include <string>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

namespace {

using namespace std::chrono_literals;

using builds = std::deque<std::string>;

caf::behavior build_queue(paxtor::durable<builds>* self) {
  return {
    [self](caf::put_atom, const std::string& commit) { self->edit().push_back(commit); },
    [self](caf::get_atom) -> caf::result<std::string> {
      if (self->state().empty())
        return self->not_yet();
      std::string next = self->state().front();
      self->edit().pop_front();
      return next;
    },
  };
}

caf::behavior echo_trace(paxtor::durable<>* /*self*/) {
  return {[](caf::get_atom) { return paxtor::current_trace().traceparent(); }};
}

using result_promise = std::shared_ptr<std::promise<std::string>>;

void poll(caf::event_based_actor* self, const caf::actor& queue, const result_promise& built) {
  const auto cluster = paxtor::cluster::of(self->system());
  cluster.request_once(self, queue, 1s, caf::get_atom_v)
    .then([=](const std::string& commit) { built->set_value(commit); },
          [=](const caf::error& error) {
            if (paxtor::code_of(error) == paxtor::errc::timed_out)
              poll(self, queue, built); // The queue was empty all that time.
            else
              built->set_value(paxtor::describe(error));
          });
}

void configure(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  paxtor::add_durable_type(config, "builds", build_queue,
                           {.calls = {{"take", paxtor::json_call<std::string(caf::get_atom)>}}});
  paxtor::add_durable_type(config, "echo", echo_trace);
}

} // namespace

TEST_CASE("a poller gets the next build") {
  const paxtor::testing::test_cluster cluster{{.configure = configure}};
  auto& node = cluster.node("n1");
  const auto queue = node.cluster().name("linux", "builds");
  const auto built = std::make_shared<std::promise<std::string>>();
  node.spawn(poll, queue, built);
  REQUIRE(node.request_once<void>(queue, caf::put_atom_v, std::string{"5a0aec43"}));
  CHECK(built->get_future().get() == "5a0aec43");
}

TEST_CASE("a request takes the caller's trace along") {
  const paxtor::testing::test_cluster nodes{{.configure = configure}};
  const auto& cluster = nodes.node("n1").cluster();
  const auto order = cluster.name("echo", "echo");
  const caf::scoped_actor self{nodes.node("n1").system()};
  const std::string traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

  const paxtor::trace_scope traced{paxtor::trace_context{traceparent}};
  auto reply = cluster.request_once(self, order, 10s, caf::get_atom_v);
  std::move(reply).receive([&](const std::string& seen) { CHECK(seen == traceparent); },
                           [](const caf::error& error) { FAIL(paxtor::describe(error)); });
}
