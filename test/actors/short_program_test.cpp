// A short program: it runs alone, starts a task, or sends a message and ends.

#include <atomic>
#include <string>
#include <thread>

#include <paxtor/durable.hpp>

#include "actors/config/plan.hpp"
#include "net/caf/remoting/modules.hpp"
#include "test/actors/folder.hpp"
#include "test/actors/nodes.hpp"

namespace short_program_test {

using namespace test;
using paxtor::errc;

namespace {

std::atomic<int> notes{0};
std::atomic<int> runs{0};

caf::behavior slow_notebook() {
  return {[](inc_atom) {
    std::this_thread::sleep_for(5ms);
    ++notes;
  }};
}

caf::behavior awaiting_notebook(caf::event_based_actor* self) {
  return {[self](inc_atom) {
    self->request(self->spawn<caf::hidden>(counter), caf::infinite, hang_atom::value, 5)
      .await([](int) { ++notes; });
  }};
}

void chore(caf::event_based_actor* /*self*/) {
  ++runs;
}

caf::behavior ends_at_first_start(paxtor::durable<int>* self) {
  if (++runs == 1)
    self->quit();
  return {[](inc_atom) { return runs.load(); }};
}

const auto added = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_actor_type(cfg, "slow-notebook", slow_notebook);
    paxtor::add_actor_type(cfg, "awaiting-notebook", awaiting_notebook);
    paxtor::add_actor_type(cfg, "chore", chore);
    paxtor::add_durable_type(cfg, "ends-at-first-start", ends_at_first_start);
  });
  return true;
}();

constexpr int notes_per_sender = 10;

void send_and_end(node& sender, const char* type = "slow-notebook") {
  for (int i = 0; i < notes_per_sender; ++i)
    caf::anon_send(sender.api.name("notes", type), inc_atom::value);
  sender.stop();
}

void join_alone(node& single, const std::string& data_dir = {}) {
  const auto joined = paxtor::join(
    *single.sys,
    {.data_dir = data_dir, .memory = data_dir.empty(), .guardian = false, .alone = true});
  INFO((joined ? std::string{} : paxtor::describe(joined.error())));
  REQUIRE(joined);
  single.api = *joined;
}

void check_refused(caf::actor_system& sys, const paxtor::node_options& options,
                   const std::string& advice) {
  const auto joined = paxtor::join(sys, options);
  REQUIRE_FALSE(joined);
  const auto text = paxtor::describe(joined.error());
  CAPTURE(text);
  CHECK(joined.error() == errc::invalid);
  CHECK(text.find(advice) != std::string::npos);
}

} // namespace

TEST_CASE("a program that sends and ends loses no message") {
  REQUIRE(added);
  notes = 0;
  SUBCASE("to another node") {
    nodes cluster{1};
    send_and_end(cluster.add("starts-it", false, false));
    send_and_end(cluster.add("finds-it-running", false, false));
    CHECK(eventually([] { return notes == 2 * notes_per_sender; }));
  }
  SUBCASE("to a singleton of its own node that awaits answers") {
    node single;
    join_alone(single);
    send_and_end(single, "awaiting-notebook");
    CHECK(notes == notes_per_sender);
  }
  SUBCASE("to its own node") {
    node single;
    join_alone(single);
    send_and_end(single);
    CHECK(notes == notes_per_sender);
  }
}

TEST_CASE("a singleton that only does its work runs once for each message") {
  nodes cluster{1};
  for (const auto* caller : {&cluster[0], &cluster.add("caller", false, false)}) {
    const caf::scoped_actor self{*caller->sys};
    const auto task = caller->api.name("task", "chore");
    for (int plain_messages = 0; plain_messages < 6; ++plain_messages) {
      runs = 0;
      for (int i = 0; i < plain_messages; ++i)
        caf::anon_send(task, inc_atom::value);
      CHECK(wait<int>(caller->api.request_retrying(self, task, patience, inc_atom::value)).code
            == errc::start_failed);
      CHECK(runs.load() == plain_messages + 1);
    }
    CHECK(caller->api.status().dropped_messages == 0);
  }
}

TEST_CASE("a durable instance that ends at its start uses up no message") {
  nodes cluster{1};
  runs = 0;
  const auto& api = cluster[0].api;
  const caf::scoped_actor self{*cluster[0].sys};
  const auto handle = api.name("it", "ends-at-first-start");
  CHECK(wait<int>(api.request_retrying(self, handle, patience, inc_atom::value)).value == 2);
}

TEST_CASE("alone: a cluster of one keeps its data in a data directory") {
  const folder data;
  for (const int value : {1, 2}) {
    node single;
    join_alone(single, data.path);
    const caf::scoped_actor self{*single.sys};
    CHECK(wait<paxtor::document>(single.api.put(self, "b", "first", value)).value.value == 1);
  }
}

TEST_CASE("alone: only a durable type needs a data directory or memory") {
  const paxtor::node_options options{.guardian = false, .log_level = "error", .alone = true};
  config cfg{false};
  SUBCASE("a plain type") {
    paxtor::add_actor_type(cfg, "plain", [](caf::event_based_actor*) { return caf::behavior{}; });
    caf::actor_system sys{cfg};
    CHECK(paxtor::join(sys, options));
  }
  SUBCASE("a durable type") {
    paxtor::add_durable_type(cfg, "bell", [](paxtor::durable<>*) { return caf::behavior{}; });
    caf::actor_system sys{cfg};
    check_refused(sys, options,
                  "data-dir is missing: this cluster of one has the durable type 'bell'");
    auto in_memory = options;
    in_memory.memory = true;
    CHECK(paxtor::join(sys, in_memory));
  }
}

TEST_CASE("alone: a durable host joins it only if it has a data directory or memory") {
  bool memory = false;
  bool is_durable = true;
  SUBCASE("neither") {}
  SUBCASE("memory") {
    memory = true;
  }
  SUBCASE("neither, and a plain host") {
    is_durable = false;
  }
  config voter_config{false};
  caf::actor_system voter{voter_config};
  const auto single = paxtor::join(
    voter, {.name = "a", .memory = memory, .guardian = false, .log_level = "off", .alone = true});
  REQUIRE(single);
  config host_config{false};
  if (is_durable)
    paxtor::add_durable_type(host_config, "bell",
                             [](paxtor::durable<>*) { return caf::behavior{}; });
  else
    paxtor::add_actor_type(host_config, "chore", chore);
  caf::actor_system host{host_config};
  const auto joined = paxtor::join(host, {.listen = "127.0.0.1:0",
                                          .voters = {"a=" + single->status().endpoint},
                                          .guardian = false,
                                          .log_level = "off"});
  if (memory || !is_durable) {
    CHECK(joined);
    return;
  }
  REQUIRE_FALSE(joined);
  CHECK(paxtor::describe(joined.error()).find("start that voter with paxtor.data-dir")
        != std::string::npos);
}

TEST_CASE("alone: its voter has the address that it advertises") {
  const auto made = paxtor::actors::make_plan(
    {.name = "a", .listen = "127.0.0.1:4800", .advertise = "127.0.0.2:4801", .alone = true});
  REQUIRE(made);
  CHECK(made->options.voters == std::vector<std::string>{"a=127.0.0.2:4801"});
}

TEST_CASE("alone: it must be asked for, and excludes voters") {
  const node single;
  auto& sys = *single.sys;
  check_refused(sys, {}, "set paxtor.alone");
  check_refused(sys, {.voters = {"a=127.0.0.1:0"}, .alone = true}, "are both set");
  check_refused(sys, {.listen = "0.0.0.0:0", .alone = true}, "set paxtor.advertise");
  check_refused(sys, {.listen = "here", .alone = true}, "paxtor.listen");
}

// CAF 1.x has its test scheduler in a library of its own.
#if CAF_VERSION_MAJOR < 1
TEST_CASE("join refuses CAF's test scheduler") {
  config cfg;
  paxtor::net::set_scheduler(cfg, "testing");
  caf::actor_system sys{cfg};
  check_refused(sys, {.alone = true}, "<paxtor/testing.hpp>");
}
#endif

} // namespace short_program_test
