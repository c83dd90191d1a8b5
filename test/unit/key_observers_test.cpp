// R13 on the observer's node. This world's leader announces no change unless the test does.

#include "test/unit/node_world.hpp"

namespace paxtor::session::agent_test::observing {

/// Node 0 observes the key "k", and node 1 locks it.
struct observing_world : node_world {
  observing_world() : node_world(2) {
    join_all();
    first = next_within(1s).value();
  }

  void ask() { members[0].core.observers().next(now, 7, key("k")); }
  void announce() { members[0].receive(now, leader, holders_changed{7}); }

  std::optional<holder_report> report_within(duration time) {
    if (!until([this] { return notices<observed>(0).size() > taken; }, time))
      return std::nullopt;
    return notices<observed>(0).at(taken++).report;
  }

  std::optional<holder_report> next_within(duration time) {
    ask();
    return report_within(time);
  }

  std::size_t taken = 0;
  holder_report first;
};

TEST_CASE("R13: an observer learns of a change that nobody announces, and of nothing twice") {
  observing_world w;
  CHECK(w.first == holder_report{key("k").text(), {}, true});
  CHECK_FALSE(w.next_within(3s));
  w.lock(1, 5, "k");
  CHECK(w.report_within(1100ms).value().holders.at(0).actor == 5);
}

TEST_CASE("R13: news of a change counts also if it overtakes an older answer") {
  observing_world w;
  w.latency = 50ms;
  w.ask();
  w.announce();
  w.run(25ms);
  w.lock(1, 5, "k");
  w.settle();
  w.announce();
  CHECK(w.report_within(200ms).value().holders.size() == 1);
}

TEST_CASE("R13: an observer asks a new leader at once") {
  observing_world w;
  w.lock(1, 5, "k");
  CHECK_FALSE(w.next_within(50ms));
  w.new_leader(voter_id{2});
  w.members[0].receive(w.now, w.leader, renewed{w.at(0).session(), 0, w.by});
  CHECK(w.report_within(50ms).value().holders.size() == 1);
}

TEST_CASE("R13: an observer hears within a ttl that the cluster is lost, and when it is back") {
  observing_world w;
  w.lock(1, 5, "k");
  const auto held = w.next_within(2s).value();
  w.members[0].cut = true;
  const auto lost = w.next_within(3010ms).value();
  CHECK_FALSE(lost.current);
  CHECK(lost.holders == held.holders);
  CHECK_FALSE(w.next_within(5s));
  w.members[0].cut = false;
  CHECK(w.report_within(5s) == held);
}

TEST_CASE("R13: a slow observer gets only the latest holder, and a stopped one nothing") {
  observing_world w;
  w.lock(1, 5, "k");
  w.lock(1, 6, "k");
  CHECK_FALSE(w.report_within(2s));
  w.exit(1, 5);
  CHECK(w.next_within(50ms).value().holders.at(0).actor == 6);
  w.ask();
  w.members[0].core.observers().stop(7);
  w.exit(1, 6);
  CHECK_FALSE(w.report_within(2s));
}

TEST_CASE("R13: an observer of a busy key reads it less often if it has many holders") {
  for (const std::uint64_t holders : {1U, 400U}) {
    observing_world w;
    for (std::uint64_t actor = 1; actor <= holders; ++actor) {
      registry::acquire reader{{}, local_actor_id{actor}, {key("k")}};
      reader.co_holders = registry::max_holders - 1;
      w.at(1).submit(w.now, reader, {});
    }
    REQUIRE(w.until([&] { return w.notices<granted>(1).size() == holders; }));
    REQUIRE(w.next_within(2s).value().holders.size() == holders);
    w.members[0].sent.clear();
    w.ask();
    for (int step = 0; step < 200; ++step) {
      w.announce();
      w.run(5ms);
    }
    const auto reads = std::ranges::count_if(w.members[0].sent, [](const auto& message) {
      return std::holds_alternative<read>(message.second);
    });
    CHECK(reads == (holders == 1 ? 100 : 10));
  }
}

} // namespace paxtor::session::agent_test::observing
