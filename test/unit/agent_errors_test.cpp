// R11: what a caller hears of a command that the log may have carried out, and what it reads then.

#include "test/unit/agent_world.hpp"

namespace paxtor::session::agent_test::agent_errors_test {

namespace {

/// One node that has sent a put, which the log has not seen yet.
struct sent_put {
  explicit sent_put(std::optional<duration> patience = {},
                    std::optional<std::uint64_t> owner = {}) {
    cluster.join_all();
    cluster.members[0].cut = true;
    const auto deadline = patience ? std::optional{cluster.now + *patience} : std::nullopt;
    id = node().submit(cluster.now, registry::put{{}, "b", key("k"), "1", owner}, deadline);
    cluster.settle();
  }

  agent& node() { return cluster.at(0); }

  errc error() {
    cluster.settle();
    return cluster.ended<failed>(0, id).value_or(failed{id, errc::none, {}}).code;
  }

  request_id get() { return node().ask(cluster.now, registry::query_get{"b", key("k")}, {}); }

  bool was_sent(request_id question) const {
    for (const auto& [voter, message] : cluster.members[0].sent)
      if (const auto* asked = std::get_if<read>(&message); asked && asked->id == question.value)
        return true;
    return false;
  }

  /// Mends the link, and returns whether the read finds the entry.
  bool finds_entry(request_id question) {
    cluster.members[0].cut = false;
    REQUIRE(cluster.until([&] { return cluster.ended<replied>(0, question).has_value(); }));
    return std::get<registry::query_get::reply>(*cluster.ended<replied>(0, question)->what)
      .has_value();
  }

  world cluster{1};
  request_id id;
};

} // namespace

TEST_CASE("R11: a command that was sent fails only with an unknown outcome") {
  sent_put put{{}, 6};
  auto& cluster = put.cluster;
  SUBCASE("the node leaves") {
    put.node().leave(cluster.now);
  }
  SUBCASE("its owner ends") {
    cluster.exit(0, 6);
  }
  SUBCASE("a copy finds the session ended") {
    registry::answer refusal;
    refusal.number = seq{1};
    refusal.code = registry::status::no_session;
    put.node().step(cluster.now, cluster.leader, answers{put.node().session(), {refusal}});
  }
  CHECK(put.error() == errc::outcome_unknown);
}

TEST_CASE("R11: a read waits for the answer to a command whose deadline has passed") {
  sent_put put{10ms};
  put.cluster.run(20ms);
  REQUIRE(put.error() == errc::outcome_unknown);
  const auto entry = put.get();
  const auto counts = put.node().ask(put.cluster.now, registry::query_counts{}, {});
  put.cluster.settle();
  CHECK_FALSE(put.was_sent(entry));
  CHECK(put.was_sent(counts));
  CHECK(put.finds_entry(entry));
}

TEST_CASE("R11: a read waits for the end of the lost session that has sent a command") {
  std::optional<duration> patience;
  std::optional<std::uint64_t> owner;
  SUBCASE("it fails with the session") {
    owner = 6;
  }
  SUBCASE("it would be sent again, but its deadline passes") {
    patience = 4s;
  }
  sent_put put{patience, owner};
  const auto lost = put.node().session();
  put.cluster.run(5s);
  REQUIRE(put.error() == errc::outcome_unknown);
  const auto entry = put.get();
  put.cluster.run(2s);
  CHECK_FALSE(put.was_sent(entry));
  CHECK_FALSE(put.finds_entry(entry));
  CHECK_FALSE(put.cluster.machine.is_open(lost));
}

TEST_CASE("R11: a refusal in a later session does not say that the first try has failed") {
  sent_put put;
  auto& cluster = put.cluster;
  const auto lost = put.node().session();
  cluster.expire(lost);
  cluster.members[0].cut = false;
  put.node().step(cluster.now, cluster.leader, session_over{lost});
  cluster.latency = 20ms;
  cluster.join_all();
  registry::answer refusal;
  refusal.number = seq{1};
  refusal.code = registry::status::invalid;
  put.node().step(cluster.now, cluster.leader, answers{put.node().session(), {refusal}});
  CHECK(put.error() == errc::outcome_unknown);
}

TEST_CASE("R11: lists and the feed also wait for a command whose outcome is unknown") {
  sent_put put{10ms};
  put.cluster.run(20ms);
  for (const auto& list :
       std::vector<registry::query>{registry::query_entries{}, registry::query_buckets{},
                                    registry::query_states{}, registry::query_changes{}}) {
    const auto id = put.node().ask(put.cluster.now, list, {});
    put.cluster.settle();
    CHECK_FALSE(put.was_sent(id));
  }
}

} // namespace paxtor::session::agent_test::agent_errors_test
