// What operators see of an instance that makes no progress.

#include <algorithm>
#include <string>
#include <vector>

#include <paxtor/durable.hpp>

#include "actors/common/adoptions.hpp"
#include "actors/node/cluster_report.hpp"
#include "test/actors/nodes.hpp"
#include "test/actors/puppet.hpp"

namespace stall_test {

using namespace test;
using namespace test::puppets;

namespace {

[[maybe_unused]] const bool types_known = [] {
  more_types().push_back([](caf::actor_system_config& cfg) {
    paxtor::add_durable_type(cfg, "stalling",
                             [](paxtor::durable<int>* self) { return puppet(self); });
  });
  return true;
}();

} // namespace

// All kinds at once, because a stall takes ten seconds.
TEST_CASE_FIXTURE(stage,
                  "stall: why and status name the keys that hang, and no key that is only slow") {
  const caf::scoped_actor self{*voter.sys};
  const auto why = [&](const char* key) {
    return wait<paxtor::lock_report>(voter.api.why(self, key))
      .value.singleton.value_or(paxtor::singleton_report{})
      .problem;
  };
  const auto stalled = [&] {
    const auto report = paxtor::actors::ask_status(*voter.sys, voter.api, "", {patience, true});
    REQUIRE(report);
    std::vector<std::string> keys;
    for (const auto& line : report->warnings)
      if (line.find("is stalled") != std::string::npos)
        keys.push_back(line.substr(0, line.find(" on node host")));
    std::ranges::sort(keys);
    return keys;
  };
  // A long backlog, and each of its messages awaits a reply.
  const auto slow = voter.api.name("slow", "puppet");
  const auto helper = child_of(slow);
  const auto nap = [](self_ptr) { std::this_thread::sleep_for(200ms); };
  const auto await_nap = [&](self_ptr actor) {
    actor->request(helper, caf::infinite, caf::get_atom_v, message_for(nap)).await([](bool) {});
  };
  tell(slow, await_nap, 200);

  owner blocker{voter, "door"};
  REQUIRE(blocker.result().ok());
  const auto locked = voter.api.name("locked", "puppet");
  tell(locked,
       [&](self_ptr actor) { host.api.lock(actor, "door").await([](const paxtor::grant&) {}); });
  tell(locked, job);
  const gate busy;
  const gate child_busy;
  const auto parent = voter.api.name("parent", "puppet");
  const auto child = child_of(parent);
  child_busy.hold(child_of(child));
  const auto hung = voter.api.name("hung", "stalling");
  busy.hold(hung);
  REQUIRE(eventually([&] { return why("hung").find("does not return") != std::string::npos; }));
  tell(hung, job, 3);

  REQUIRE(eventually([&] { return stalled().size() >= 3; }));
  CHECK(stalled()
        == std::vector<std::string>{R"(singleton "hung")", R"(singleton "locked")",
                                    R"(singleton "parent")"});
  CHECK(why("parent").starts_with("a child that it has adopted has made no progress"));
  CHECK(why("hung").ends_with("messages that wait: at least 3"));
  CHECK(why("locked").ends_with(R"(it waits for the lock "door")"));
  busy.open();
  child_busy.open();
  blocker.end();
  CHECK(eventually([&] { return stalled().empty() && jobs == 4; }));
  CHECK(why("hung").empty());
  leave_abruptly(host.api); // The backlog refers to variables of this test.
}

TEST_CASE_FIXTURE(stage, "stall: the handlers that block all threads come before their victims") {
  std::vector<caf::actor> victims;
  for (int i = 0; i < 12; ++i)
    REQUIRE(ask(victims.emplace_back(voter.api.name(i, "puppet"))).ok());
  // The host has two threads. Status lists ten keys, and these two have started last.
  const auto plain = voter.api.name("plain", "puppet");
  const auto durable = voter.api.name("durable", "stalling");
  REQUIRE((ask(plain).ok() && ask(durable).ok()));
  const gate first;
  const gate second;
  first.hold(plain);
  second.hold(durable);
  for (const auto& victim : victims)
    tell(victim, job);

  std::vector<std::string> lines;
  REQUIRE(eventually([&] {
    const auto report = paxtor::actors::ask_status(*voter.sys, voter.api, "", {patience, true});
    REQUIRE(report);
    lines = report->warnings;
    std::erase_if(lines, [](const auto& line) { return !line.starts_with("singleton "); });
    return lines.size() == 10;
  }));
  for (std::size_t i = 0; i < lines.size(); ++i) {
    CHECK(lines[i].starts_with("singleton \"") == (i < 2));
    CHECK(lines[i].ends_with("in a handler: see paxtor why") == (i < 2));
  }
  const caf::scoped_actor self{*voter.sys};
  const auto why = wait<paxtor::lock_report>(voter.api.why(self, 0)).value.singleton;
  CHECK(why.value().problem.find(R"(block a thread: "plain", "durable")") != std::string::npos);
  first.open();
  second.open();
  CHECK(eventually([&] { return jobs == 12; }));
}

TEST_CASE_FIXTURE(stage, "stall: the host finds a hung child behind a whole slice of others") {
  const auto parent = voter.api.name("parent", "puppet");
  std::vector<caf::actor> idle(4200);
  REQUIRE(ask(parent, [&](self_ptr actor) {
            for (auto& child : idle) {
              child = actor->spawn(puppet);
              paxtor::adopt(actor, child);
            }
          }).ok());
  const auto page =
    paxtor::actors::children_of_instances(*host.sys, paxtor::local_actor_id{idle[0].id()}, 10);
  CHECK(page.children.size() == 10);
  CHECK(page.next.value == idle[10].id());
  const gate busy;
  busy.hold(child_of(parent));
  const caf::scoped_actor self{*voter.sys};
  CHECK(eventually([&] {
    const auto why = wait<paxtor::lock_report>(voter.api.why(self, "parent")).value.singleton;
    return why && why->problem.starts_with("a child that it has adopted");
  }));
}

} // namespace stall_test
