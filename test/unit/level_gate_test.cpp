// V1: a command above the cluster's feature level is neither sent, nor proposed, nor applied.

#include "test/unit/agent_world.hpp"
#include "test/unit/lessor_fixture.hpp"

namespace paxtor::session::agent_test::level_gate_test {

namespace {

registry::singleton_spec spec_of_level(std::uint64_t level) {
  registry::singleton_spec spec;
  spec.type = "counter";
  if (level > 0)
    spec.restart = registry::reserved_restart_policy;
  return spec;
}

/// One node that hosts the type "counter", in a cluster at level 0. No command needs more than
/// the oldest served level yet, so levels 0 and 1 stand for that and the next one.
struct gate_world : world {
  gate_world() : world(1, {}, {"counter"}, 0) {}

  request_id resolve(std::uint64_t level, const std::string& name = "apple") {
    return at(0).resolve(now, key(name), spec_of_level(level));
  }

  void raise_level() { apply(registry::set_level{1, machine.epoch()}); }

  /// The error of a request, once it has one.
  failed refusal(request_id id) {
    REQUIRE(until([&] { return ended<failed>(0, id).has_value(); }));
    return ended<failed>(0, id).value_or(failed{});
  }

  bool starts_soon() {
    return until([this] { return !notices<registry::start_singleton>(0).empty(); }, 200ms);
  }
};

} // namespace

TEST_CASE("V1: the level that a command needs may depend on its fields") {
  CHECK(registry::level_needed(registry::resolve{{}, key("k"), spec_of_level(0)}) == 0);
  CHECK(registry::level_needed(registry::resolve{{}, key("k"), spec_of_level(1)}) == 1);
  CHECK(registry::level_needed(registry::drain{{}, "n", true}) == 0);
  CHECK(registry::level_needed(registry::set_level{1, {}}) == 0);
}

TEST_CASE("V1: an agent refuses a command above the level, and says what to do") {
  gate_world cluster;
  SUBCASE("before it has a session") {}
  SUBCASE("in a session") {
    cluster.join_all();
  }
  const auto error = cluster.refusal(cluster.resolve(1));
  CHECK(error.code == errc::invalid);
  CHECK(error.detail
        == "this request needs feature level 1, but the cluster is at level 0: upgrade all voters, "
           "then run 'paxtor members raise-level'");
  CHECK(cluster.logged<registry::resolve>() == 0);
}

TEST_CASE("V1: a request waits until its agent has heard the level") {
  gate_world cluster;
  cluster.join_all();
  cluster.members[0].cut = true;
  const auto id = cluster.resolve(1);
  const auto impatient =
    cluster.at(0).resolve(cluster.now, key("pear"), spec_of_level(1), cluster.now + 1s);
  cluster.run(30s); // It loses its session meanwhile.
  CHECK_FALSE(cluster.ended<failed>(0, id));
  CHECK(cluster.refusal(impatient).code == errc::timed_out);
  cluster.raise_level();
  cluster.members[0].cut = false;
  CHECK(cluster.until([&] { return !cluster.notices<registry::start_singleton>(0).empty(); }));
  CHECK(cluster.logged<registry::resolve>() == 1);
}

TEST_CASE("V1: a request right after the level was raised succeeds") {
  gate_world cluster;
  cluster.join_all();
  SUBCASE("with no renewal on its way") {}
  SUBCASE("while an answer with the old level is on its way") {
    cluster.latency = 20ms;
    const auto sent = cluster.members[0].sent.size();
    REQUIRE(cluster.until([&] { return cluster.members[0].sent.size() > sent; }));
  }
  cluster.raise_level();
  const auto id = cluster.resolve(1);
  CHECK(cluster.starts_soon());
  CHECK_FALSE(cluster.ended<failed>(0, id));
}

TEST_CASE("V1: a resolve that is held back does not travel with another one of its name") {
  gate_world cluster;
  cluster.join_all();
  auto unhosted = spec_of_level(0);
  unhosted.type = "unknown";
  const auto first = cluster.at(0).resolve(cluster.now, key("apple"), unhosted);
  const auto second = cluster.resolve(1);
  CHECK(cluster.refusal(first).code == errc::no_host);
  CHECK(cluster.refusal(second).code == errc::invalid);
  CHECK(cluster.logged<registry::resolve>() == 1);
}

TEST_CASE("V1: an agent asks no question above the level") {
  gate_world cluster;
  cluster.join_all();
  const auto ask = [&] {
    return cluster.at(0).ask(cluster.now, registry::query_state{state_kind::lock, key("k")}, {});
  };
  CHECK(cluster.refusal(ask()).code == errc::invalid);
  for (const auto& [voter, message] : cluster.members[0].sent)
    CHECK_FALSE(std::holds_alternative<read>(message));
}

TEST_CASE("V1: a refusal does not wait for the next regular renewal") {
  gate_world cluster;
  cluster.join_all();
  const auto& sent = cluster.members[0].sent;
  const auto before = sent.size();
  REQUIRE(cluster.until([&] { return sent.size() > before; }));
  request_id id;
  SUBCASE("of a command") {
    id = cluster.resolve(1);
  }
  SUBCASE("of a question") {
    id = cluster.at(0).ask(cluster.now, registry::query_state{state_kind::lock, key("k")}, {});
  }
  CHECK(cluster.until([&] { return cluster.ended<failed>(0, id).has_value(); },
                      lease_options{}.renew_every() / 2));
}

TEST_CASE("V1: the machine applies no command above the level") {
  gate_world cluster;
  cluster.join_all();
  const registry::resolve command{
    {cluster.at(0).session(), seq{1}, seq{1}}, key("apple"), spec_of_level(1)};
  const auto runs = [&] { return cluster.machine.ask(registry::query_name{key("apple")}); };
  cluster.apply(command);
  CHECK_FALSE(runs());
  cluster.raise_level();
  cluster.apply(command);
  CHECK(runs());
}

TEST_CASE("V1: a leader proposes no command above the level, and tells the level") {
  namespace fixture = lessor_fixture;
  fixture::leading_lessor leader;
  leader.lead();
  leader.open();
  const auto bytes = encode(registry::command{
    registry::resolve{{fixture::session, seq{1}, seq{1}}, key("apple"), spec_of_level(1)}});
  for (const std::uint64_t level : {0U, 1U}) {
    applied_note note{slot{++leader.slots}, {}};
    note.standing.level = level;
    leader.keeper.applied(leader.now, note);
    leader.keeper.step(leader.now, fixture::node, submit{{bytes}});
    CHECK(leader.keeper.take_output().proposals.size() == level);
    const auto round = leader.renew_once(level + 1).confirms.at(0);
    CHECK(fixture::all<renewed>(leader.confirm(round)).at(0).level == level);
  }
}

TEST_CASE("V3: an agent asks for no session until its cluster has reached level 6") {
  world cluster{1};
  cluster.at(0).level_is(cluster.now, 0);
  cluster.run(5s);
  cluster.at(0).level_is(cluster.now, registry::oldest_served_level - 1);
  cluster.run(5s);
  CHECK(cluster.members[0].sent.empty());
  cluster.at(0).level_is(cluster.now, registry::oldest_served_level);
  cluster.settle();
  CHECK_FALSE(cluster.members[0].sent.empty());
  CHECK(cluster.until([&] { return cluster.at(0).valid(cluster.now); }, 500ms));
}

} // namespace paxtor::session::agent_test::level_gate_test
