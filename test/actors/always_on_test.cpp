// When singletons start without a message, and what reports say of those that do not run.

#include <array>
#include <chrono>
#include <map>
#include <optional>
#include <string>

#include <fcntl.h>
#include <unistd.h>

#include "net/telemetry/log.hpp"
#include "test/actors/nodes.hpp"

namespace always_on_test {

using namespace test;
using paxtor::singleton_state;

namespace {

/// As `paxtor names` shows it, which asks no host.
std::optional<paxtor::singleton_report> listed(node& on, const std::string& name) {
  const caf::scoped_actor self{*on.sys};
  const auto page = wait<paxtor::name_list>(on.api.list_names(self, {.prefix = name})).value;
  return page.names.empty() ? std::nullopt : std::optional{page.names.front()};
}

bool reaches(node& on, const std::string& name, singleton_state state,
             std::chrono::milliseconds most = 1min) {
  return eventually(most, [&] {
    const auto found = listed(on, name);
    return found && found->state == state;
  });
}

int increment(node& on, const caf::actor& counter) {
  const caf::scoped_actor self{*on.sys};
  return wait<int>(self->request(counter, patience, inc_atom::value, 1)).value;
}

caf::behavior handle_keeper(caf::event_based_actor*) {
  return {[](const caf::actor&) { return true; }};
}

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "handle-keeper", handle_keeper);
  });
  return true;
}();

/// Only nodes that were added with this label host what asks for it.
const std::map<std::string, std::string> worker{{"role", "worker"}};

node& add_worker(nodes& cluster, const std::string& name) {
  auto options = cluster.client_options(name);
  options.labels = {"role=worker"};
  return cluster.add(options);
}

} // namespace

TEST_CASE("always on: it starts without a message, and outlasts its caller and all hosts") {
  nodes cluster{1};
  auto& voter = cluster[0];
  auto& caller = cluster.add("caller", false);
  (void)caller.api.name("cron", "counter", {}, {.labels = worker, .always_on = true});
  REQUIRE(reaches(voter, "cron", singleton_state::waiting));
  caller.stop();
  for (const char* name : {"first", "second"}) {
    auto& host = add_worker(cluster, name);
    REQUIRE(reaches(voter, "cron", singleton_state::running));
    CHECK(listed(voter, "cron").value_or(paxtor::singleton_report{}).node == name);
    host.stop();
    REQUIRE(reaches(voter, "cron", singleton_state::waiting));
  }
  const caf::scoped_actor self{*voter.sys};
  CHECK(wait<paxtor::control_report>(paxtor::admin{voter.api}.stop_singleton(self, "cron")).ok());
  CHECK_FALSE(listed(voter, "cron"));
}

TEST_CASE("always on: a node that already uses the singleton can turn it on") {
  nodes cluster{1};
  auto& voter = cluster[0];
  const auto plain = voter.api.name("cron", "counter");
  REQUIRE(increment(voter, plain) == 1);
  const auto always = voter.api.name("cron", "counter", {}, {.always_on = true});
  CHECK(eventually([&] {
    const auto found = listed(voter, "cron");
    return found && found->settings && found->settings->always_on;
  }));
  CHECK(increment(voter, always) == 2);
  // A poll can miss the first back-off, which is short. Each further stop doubles it.
  REQUIRE(eventually([&] {
    caf::anon_send(plain, stop_atom::value);
    return reaches(voter, "cron", singleton_state::backing_off, 2s);
  }));
  REQUIRE(reaches(voter, "cron", singleton_state::running));
}

TEST_CASE(
  "always on: after a stop, a call of name turns it on, and a handle that arrives does not") {
  nodes cluster{1};
  auto& voter = cluster[0];
  add_worker(cluster, "worker");
  const auto name = [&] { return voter.api.name("cron", "counter", {}, {.always_on = true}); };
  const auto kept = name();
  REQUIRE(increment(voter, kept) == 1);
  const caf::scoped_actor self{*voter.sys};
  REQUIRE(wait<paxtor::control_report>(paxtor::admin{voter.api}.stop_singleton(self, "cron")).ok());
  REQUIRE(eventually([&] { return !listed(voter, "cron"); }));

  const auto keeper = voter.api.name("keeper", "handle-keeper", {}, {.labels = worker});
  REQUIRE(wait<bool>(self->request(keeper, patience, kept)).ok());
  // The worker's resolves are in order, so one for the handle would be in the log by now.
  REQUIRE(increment(cluster[1], cluster[1].api.name("later", "counter")) == 1);
  CHECK_FALSE(listed(voter, "cron"));

  (void)name();
  CHECK(reaches(voter, "cron", singleton_state::running));
}

TEST_CASE("always on: it outlasts a new definition") {
  nodes cluster{1};
  auto& voter = cluster[0];
  const auto handle = voter.api.name("cron", "counter", {}, {.always_on = true});
  REQUIRE(increment(voter, handle) == 1);
  add_worker(cluster, "worker");
  const caf::scoped_actor self{*voter.sys};
  REQUIRE(wait<paxtor::control_report>(paxtor::admin{voter.api}.redefine_singleton(
                                         self, "cron", "counter", {}, {.labels = worker}))
            .ok());
  REQUIRE(reaches(voter, "cron", singleton_state::running));
  const auto found = listed(voter, "cron").value_or(paxtor::singleton_report{});
  CHECK(found.node == "worker");
  CHECK(found.settings == paxtor::singleton_settings{.labels = worker, .always_on = true});
  CHECK(increment(voter, handle) == 1);
}

TEST_CASE("always on: invalid options are logged, because no message may hear of them") {
  nodes cluster{1};
  std::array<int, 2> ends{};
  REQUIRE(::pipe2(ends.data(), O_NONBLOCK) == 0);
  const int real_stderr = ::dup(STDERR_FILENO);
  ::dup2(ends[1], STDERR_FILENO);
  (void)cluster[0].api.name("cron", "counter", {}, {.always_on = true, .start_on_demand = true});
  paxtor::net::flush_log(patience);
  ::dup2(real_stderr, STDERR_FILENO);
  std::array<char, 4096> said{};
  CHECK(::read(ends[0], said.data(), said.size() - 1) > 0);
  CHECK(std::string{said.data()}.find("exclude each other") != std::string::npos);
  for (const int descriptor : {ends[0], ends[1], real_stderr})
    ::close(descriptor);
}

TEST_CASE("on demand: after its host has gone, a singleton starts with its next message") {
  nodes cluster{1};
  auto& voter = cluster[0];
  auto& first = add_worker(cluster, "first");
  const auto lazy =
    voter.api.name("lazy", "counter", {}, {.labels = worker, .start_on_demand = true});
  const auto eager = voter.api.name("eager", "counter", {}, {.labels = worker});
  REQUIRE(increment(voter, lazy) == 1);
  REQUIRE(increment(voter, eager) == 1);
  add_worker(cluster, "second");
  leave_abruptly(first.api);
  REQUIRE(eventually([&] {
    const auto found = listed(voter, "eager");
    return found && found->node == "second";
  }));
  CHECK_FALSE(listed(voter, "lazy"));
  CHECK(eventually([&] { return increment(voter, lazy) == 1; }));
}

TEST_CASE("a list shows that a singleton is in a long back-off, and an operator can cut it short") {
  nodes cluster{1};
  auto& voter = cluster[0];
  const auto counter = voter.api.name(
    "glass", "counter", {}, {.restart_on_failure = true, .min_backoff = 1h, .max_backoff = 1h});
  REQUIRE(increment(voter, counter) == 1);
  caf::anon_send_exit(counter, caf::exit_reason::kill);
  REQUIRE(reaches(voter, "glass", singleton_state::backing_off));
  const caf::scoped_actor self{*voter.sys};
  const paxtor::admin operate{voter.api};
  CHECK(wait<paxtor::control_report>(operate.restart_singleton(self, "glass")).ok());
  REQUIRE(reaches(voter, "glass", singleton_state::running));
  CHECK(increment(voter, counter) == 1);
}

TEST_CASE("a program's settings replace those of a tool that started the singleton") {
  nodes cluster{1};
  auto& tool = cluster.add("tool", false);
  const caf::scoped_actor self{*tool.sys};
  REQUIRE(
    wait<paxtor::whereabouts>(tool.api.whereis(self, "c", "counter", {}, {.provisional = true}))
      .ok());
  auto& voter = cluster[0];
  CHECK(increment(voter, voter.api.name("c", "counter", {}, {.restart_on_failure = true})) == 1);
  const auto settings = listed(voter, "c").value_or(paxtor::singleton_report{}).settings;
  CHECK(settings == paxtor::singleton_settings{.labels = {}, .restart_on_failure = true});
}

} // namespace always_on_test
