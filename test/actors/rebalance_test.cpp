// The option rebalance_after on real nodes. test/unit/balance_test.cpp has its rules.

#include <algorithm>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include <paxtor/admin.hpp>
#include <paxtor/durable.hpp>

#include "libpaxtor/registry/commands.hpp"
#include "test/actors/nodes.hpp"
#include "test/actors/puppet.hpp"

namespace rebalance_test {

using namespace test;
using namespace test::puppets;

namespace {

caf::expected<int> run_job(const paxtor::once&, int number) {
  std::unique_lock guard{steps_mutex};
  const auto run = steps.at(static_cast<std::size_t>(number)); // It stays for a second run.
  guard.unlock();
  run(nullptr);
  return number;
}

caf::behavior with_jobs(paxtor::durable<int>* self) {
  if (paxtor::cluster::of(self->system()).node_name() == "broken")
    throw std::runtime_error{"no password"};
  self->on_answer(
    "step", [](int) {}, [](const caf::error&) {});
  return puppet(self);
}

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "cache", counter, {.rebalance = true});
    paxtor::add_durable_type(cfg, "with-jobs", with_jobs,
                             {.jobs = {{"step", run_job}}, .transactional = true});
  });
  return true;
}();

/// The voter "a" hosts one singleton. It must move as soon as a host joins that does not vote.
struct scale_out {
  const std::string address = "127.0.0.1:" + std::to_string(free_ports(1).front());
  paxtor::node_options options{.name = "a", .listen = address, .voters = {"a=" + address}};
  nodes cluster{0};
  node& voter = [this]() -> node& {
    options.ttl = 20s;
    options.memory = options.first_start = true;
    options.guardian = false;
    options.rebalance_after = 50ms;
    options.move_timeout = 30s;
    return cluster.add(options);
  }();
  caf::actor handle = voter.api.name("k", "with-jobs");
  paxtor::singleton_context first = stage::context_of(handle);

  ~scale_out() { handle = nullptr; }

  void add_host(const std::string& name = "host", const std::string& advertise = {}) {
    options.name = name;
    options.listen = "127.0.0.1:0";
    options.advertise = advertise;
    cluster.add(options);
  }

  [[nodiscard]] bool comes_to_say(const std::string& text) const {
    const caf::scoped_actor self{*voter.sys};
    return eventually([&] {
      const auto counts = wait<paxtor::cluster_counts>(voter.api.counts(self)).value;
      return nlohmann::json(counts).dump().find(text) != std::string::npos;
    });
  }

  [[nodiscard]] bool comes_to_move() const {
    return eventually([&] { return stage::context_of(handle).token() > first.token(); });
  }
};

} // namespace

TEST_CASE("R22: the leader moves a plain singleton only if its type allows that") {
  const auto address = "127.0.0.1:" + std::to_string(free_ports(1).front());
  paxtor::node_options options{.name = "a", .listen = address, .voters = {"a=" + address}};
  options.ttl = 20s;
  options.memory = options.first_start = true;
  options.guardian = false;
  options.rebalance_after = 100ms;
  nodes cluster{0};
  const auto& voter = cluster.add(options);
  const caf::scoped_actor self{*voter.sys};
  for (const char* type : {"cache", "counter"})
    REQUIRE(
      wait<int>(self->request(voter.api.name(type, type), patience, inc_atom::value, 1)).ok());

  options.name = "host";
  options.listen = "127.0.0.1:0";
  cluster.add(options);
  const auto owners = [&](const char* key) {
    return wait<paxtor::key_history>(voter.api.history(self, key)).value.owners;
  };
  REQUIRE(eventually([&] { return owners("cache").size() == 2; }));
  CHECK(owners("cache").at(0).node == "host");
  CHECK(owners("cache").at(1).detail == "asked to end: move (automatic rebalance)");
  CHECK(owners("counter").at(0).node == "a");
  const auto list = wait<paxtor::member_list>(voter.api.members(self));
  CHECK(std::ranges::none_of(list.value.members.at(0).types, paxtor::registry::is_rebalance_tag));
}

TEST_CASE_FIXTURE(scale_out, "R22: an instance stays while a move would cost it something") {
  const gate slow;
  const auto runs = std::make_shared<std::atomic<int>>();
  const step work = [runs, held = slow.wait()](self_ptr self) { ++*runs, held(self); };
  caf::actor child;
  std::string cost;
  SUBCASE("a job") {
    cost = "a job of it runs";
    tell(handle, [&](self_ptr self) {
      dynamic_cast<paxtor::durable<int>&>(*self).run_job("step", message_for(work));
    });
  }
  SUBCASE("the lock of a child") {
    cost = "one of its children holds a lock";
    child = child_of(handle);
    tell(child, [&](self_ptr self) {
      voter.api.lock(self, "door", {.kind = paxtor::ownership::strict})
        .then([=](const paxtor::grant&) {
          work(self);
          self->quit();
        });
    });
  }
  SUBCASE("a reply that it waits for") {
    cost = "it waits for a reply";
    tell(handle, [&](self_ptr self) {
      self
        ->request(self->spawn<caf::detached + caf::hidden>(puppet), caf::infinite, caf::get_atom_v,
                  message_for(work))
        .then([](bool) {});
    });
  }
  slow.await_arrival();
  add_host();
  REQUIRE(comes_to_say(cost));
  CHECK(stage::context_of(handle).token() == first.token());
  CHECK(first.reason() == paxtor::stop_reason::none);
  slow.open();
  CHECK(comes_to_move());
  CHECK(*runs == 1);
}

TEST_CASE("R22: an operator's rebalance leaves a lock holder where it is") {
  const auto address = "127.0.0.1:" + std::to_string(free_ports(1).front());
  paxtor::node_options options{.name = "a", .listen = address, .voters = {"a=" + address}};
  options.ttl = 20s;
  options.memory = options.first_start = true;
  options.guardian = false;
  nodes cluster{0};
  const auto& voter = cluster.add(options);
  const auto holder = voter.api.name("holder", "with-jobs");
  const auto other = voter.api.name("other", "with-jobs");
  const auto holder_token = stage::context_of(holder).token();
  const auto other_token = stage::context_of(other).token();
  const auto is_held = std::make_shared<std::atomic<bool>>();
  tell(holder, [&](self_ptr self) {
    voter.api.lock(self, "door").then([is_held](const paxtor::grant&) { *is_held = true; });
  });
  REQUIRE(eventually([&] { return is_held->load(); }));

  options.name = "host";
  options.listen = "127.0.0.1:0";
  cluster.add(options);
  const caf::scoped_actor self{*voter.sys};
  paxtor::rebalance_report last;
  REQUIRE(eventually([&] {
    last = wait<paxtor::rebalance_report>(paxtor::admin{voter.api}.rebalance(self)).value;
    return last.pass_complete && last.moving == 0;
  }));
  CHECK(last.declined == 1);
  CHECK(stage::context_of(holder).token() == holder_token);
  CHECK(stage::context_of(other).token() > other_token);
}

TEST_CASE_FIXTURE(scale_out, "R22: a host gets no moves if its address does not lead to it") {
  std::string wrong = address;
  std::string problem = "another node answers there";
  SUBCASE("another node listens there") {}
  SUBCASE("nobody does") {
    wrong = "127.0.0.1:" + std::to_string(free_ports(1).front());
    problem = "cannot reach it at " + wrong;
  }
  add_host("lost", wrong);
  REQUIRE(comes_to_say(problem));
  CHECK(stage::context_of(handle).token() == first.token());
  add_host();
  CHECK(comes_to_move());
}

TEST_CASE_FIXTURE(scale_out, "R22: a singleton returns if its function throws on the new host") {
  add_host("broken");
  REQUIRE(comes_to_say("node broken gets no moves for a while"));
  REQUIRE(comes_to_say("no password"));
  std::string node;
  REQUIRE(ask(handle, [&](self_ptr self) {
            node = paxtor::cluster::of(self->system()).node_name();
          }).ok());
  CHECK(node == "a");
}

} // namespace rebalance_test
