// The calls that release 5a0aec43 (0.5.0) added, as far as its examples do not make them.
// This file also compiles against the headers of that release, so never adapt it to a later API.

#include <doctest/doctest.h>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

namespace api_5a0aec43 {

namespace {

using namespace std::chrono_literals;
using nlohmann::json;
using paxtor::testing::test_cluster;

caf::behavior make_till(paxtor::durable<int>* self) {
  return {[self](caf::add_atom, int cents) {
    self->edit() += cents;
    if (self->state() < 0)
      throw paxtor::make_app_error("overdrawn", "take less");
    return self->state();
  }};
}

caf::behavior make_clerk(caf::event_based_actor* /*self*/, caf::actor till) {
  const auto get = [till](caf::get_atom) { return till; };
  return {get, [till = std::move(till)](caf::put_atom, const caf::actor& other) {
            return other == till;
          }};
}

/// Answers whether a clerk's reply comes from the handle that was asked.
caf::behavior make_customer(caf::event_based_actor* self) {
  return {[self](const caf::actor& clerk) {
    auto answer = self->make_response_promise<bool>();
    self->request(clerk, 60s, caf::get_atom_v)
      .then([self, clerk, answer](const caf::actor& /*till*/) mutable {
        answer.deliver(self->current_sender() == clerk);
        self->quit();
      });
    return answer;
  }};
}

void configure(caf::actor_system_config& config, paxtor::node_options& /*options*/) {
  paxtor::add_durable_type(config, "till", make_till, {.transactional = true});
  paxtor::add_actor_type(config, "clerk", make_clerk);
}

void fail_with(const caf::error& error) {
  FAIL_CHECK(paxtor::describe(error));
}

} // namespace

TEST_CASE("5a0aec43: reports and jobs keep their names and their order") {
  const paxtor::change_list page{.ended = false, .behind = 4};
  CHECK(json(page)["behind"] == 4);
  const paxtor::cluster_counts counts{.unreadable_type = "", .unfinished_imports = 2};
  CHECK(json(counts)["unfinished_imports"] == 2);
  const auto charge = [](const paxtor::once& /*key*/, int cents) { return cents; };
  const paxtor::durable_options options{.jobs = {{"slow", {charge, 2s}}, {"usual", charge}}};
  CHECK((options.jobs.at("slow").first_pause() == 2s));
  CHECK_FALSE(options.jobs.at("usual").first_pause().has_value());
}

TEST_CASE("5a0aec43: a thrown app error undoes its handler") {
  test_cluster nodes{{.voters = 1, .nodes = 0, .configure = configure}};
  const auto& caller = nodes.node("v1");
  const auto till = caller.cluster().name("till", "till");
  CHECK(caller.request<int>(till, caf::add_atom_v, 5).value() == 5);
  CHECK(paxtor::app_code_of(caller.request<int>(till, caf::add_atom_v, -9).error()) == "overdrawn");
  CHECK(caller.request<int>(till, caf::add_atom_v, 1).value() == 6);
}

TEST_CASE("5a0aec43: a named handle travels and is the sender of its replies") {
  test_cluster nodes{{.voters = 1, .nodes = 1, .configure = configure}};
  // One of the two hosts the clerk.
  for (const auto* name : {"v1", "n1"}) {
    const auto& caller = nodes.node(name);
    const auto till = caller.cluster().name("till", "till");
    const auto clerk = caller.cluster().name("clerk", "clerk", caf::make_message(till));
    CHECK(caller.request<bool>(clerk, caf::put_atom_v, till).value());
    const caf::scoped_actor self{caller.system()};
    self->request(clerk, 60s, caf::get_atom_v)
      .receive(
        [&](const caf::actor& returned) {
          CHECK((returned == till));
      // A limit of that release: with CAF 1.x, a blocking actor on the host sees the instance.
#if CAF_VERSION_MAJOR < 1
          CHECK((caf::actor_cast<caf::actor>(self->current_sender()) == clerk));
#endif
        },
        fail_with);
    CHECK(caller.request<bool>(caller.system().spawn(make_customer), clerk).value());
  }
}

} // namespace api_5a0aec43
