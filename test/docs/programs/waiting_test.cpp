/// \file
/// A queue whose pollers wait, and a request with a trace. docs/guide/waiting.md and
/// docs/guide/traces.md quote them.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <chrono>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <string>

#include <caf/all.hpp>
#include <doctest/doctest.h>
#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

using namespace std::chrono_literals;

struct build {
  std::uint64_t id = 0;
  std::string commit;
};
PAXTOR_MESSAGE(build, id, commit)

struct builds {
  std::uint64_t last_id = 0;
  std::map<std::uint64_t, std::string> queued, taken;
};
PAXTOR_MESSAGE(builds, last_id, queued, taken)

caf::behavior build_queue(paxtor::durable<builds>* self) {
  self->on_alarm("deadline", [self](const std::string& id, paxtor::wall_time) {
    auto& all = self->edit();
    all.queued.insert(all.taken.extract(std::stoull(id)));
  });
  return {
    [self](caf::put_atom, const std::string& commit) {
      auto& all = self->edit();
      all.queued[++all.last_id] = commit;
    },
    [self](caf::get_atom) -> caf::result<build> {
      if (self->state().queued.empty())
        return self->not_yet();
      auto& all = self->edit();
      const auto [id, commit] = *all.queued.begin();
      all.taken.insert(all.queued.extract(id));
      self->set_alarm("deadline", std::to_string(id), self->now() + 10min);
      return build{id, commit};
    },
    [self](caf::ok_atom, std::uint64_t id) {
      self->cancel_alarm("deadline", std::to_string(id));
      self->edit().taken.erase(id);
      self->edit().queued.erase(id); // The acknowledgement may be late.
    },
  };
}

namespace {

caf::behavior echo_trace(paxtor::durable<>* /*self*/) {
  return {[](caf::get_atom) { return paxtor::current_trace().traceparent(); }};
}

using build_promise = std::shared_ptr<std::promise<build>>;

void poll(caf::event_based_actor* self, const caf::actor& queue, const build_promise& taken) {
  const auto cluster = paxtor::cluster::of(self->system());
  cluster.request_once(self, queue, 1s, caf::get_atom_v)
    .then([=](const build& next) { taken->set_value(next); },
          [=](const caf::error& error) {
            if (paxtor::code_of(error) == paxtor::errc::timed_out)
              poll(self, queue, taken); // The queue was empty all that time.
            else
              self->quit(error);
          });
}

void configure(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  paxtor::add_durable_type(
    config, "builds", build_queue,
    {.calls = {{"take", paxtor::json_call<build(caf::get_atom)>},
               {"ack", paxtor::json_call<void(caf::ok_atom, std::uint64_t)>}}});
  paxtor::add_durable_type(config, "echo", echo_trace);
}

} // namespace

TEST_CASE("a poller gets the next build") {
  const paxtor::testing::test_cluster cluster{{.configure = configure}};
  auto& node = cluster.node("n1");
  const auto queue = node.cluster().name("linux", "builds");
  auto taken = std::make_shared<std::promise<build>>();
  auto next = taken->get_future();
  node.spawn(poll, queue, std::move(taken));
  REQUIRE(node.request_once<void>(queue, caf::put_atom_v, std::string{"5a0aec43"}));
  CHECK(next.get().commit == "5a0aec43");
}

TEST_CASE("a build stays until a runner acknowledges it") {
  paxtor::testing::test_cluster cluster{{.configure = configure}};
  auto& node = cluster.node("n1");
  const auto queue = node.cluster().name("linux", "builds");
  // A plain request does not wait.
  const auto take = [&] { return node.request<build>(queue, caf::get_atom_v); };
  const auto is_empty = [&] { return paxtor::code_of(take().error()) == paxtor::errc::busy; };
  const auto acknowledge = [&](std::uint64_t id) {
    REQUIRE(node.request_once<void>(queue, caf::ok_atom_v, id));
  };
  for (int puts = 0; puts < 2; ++puts)
    REQUIRE(node.request_once<void>(queue, caf::put_atom_v, std::string{"5a0aec43"}));
  const auto lost = take().value().id;
  acknowledge(take().value().id);
  cluster.advance_time(9min);
  REQUIRE(is_empty());
  cluster.advance_time(1min);

  SUBCASE("the next runner gets it") {
    const auto again = take().value();
    CHECK((again.id == lost && again.commit == "5a0aec43"));
  }
  SUBCASE("its first runner was only slow") {}
  acknowledge(lost);
  CHECK(is_empty());
  cluster.advance_time(1h);
  CHECK(is_empty());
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
