// F1: what becomes of open requests when a node stops its owners and singletons.

#include "test/unit/agent_world.hpp"

namespace paxtor::session::agent_test::fence_test {

namespace {

constexpr local_actor_id bounded_owner{1};
constexpr local_actor_id strict_owner{2};
constexpr local_actor_id singleton{3};
constexpr local_actor_id bystander{4};

/// A node with an owner of each kind and a singleton, just cut off from the cluster.
struct cut_off_node : world {
  cut_off_node() : world(1, {}, {"counter"}) {
    join_all();
    lock(0, bounded_owner.value, "bounded");
    lock(0, strict_owner.value, "strict", {{}, ownership::strict, {}});
    (void)at(0).submit(now, resolve("apple"), {});
    settle();
    const auto order = notices<registry::start_singleton>(0).at(0);
    at(0).started(now, order.name, order.grant, singleton);
    settle();
    members[0].cut = true;
  }

  static registry::resolve resolve(const std::string& name) {
    registry::resolve command{{}, key(name), {}};
    command.spec.type = "counter";
    return command;
  }

  request_id put(local_actor_id asker) {
    return at(0).submit(now, registry::put{{}, "b", key("k"), "1", {}}, {}, asker);
  }

  /// A lock, a resolve and a query.
  std::vector<request_id> ask_all(local_actor_id asker) {
    return {lock(0, asker.value, "more" + to_string(asker)),
            at(0).submit(now, resolve("pear"), {}, asker),
            at(0).ask(now, registry::query_counts{}, {}, asker)};
  }

  void run_until_fenced() {
    REQUIRE(until([this] { return !notices<fence>(0).empty(); }));
  }

  errc error_of(request_id id) const {
    const auto error = ended<failed>(0, id);
    return error ? error->code : errc::none;
  }
};

} // namespace

TEST_CASE("F1: a fence answers the open requests of the actors that it stops") {
  for (const auto stopped : {bounded_owner, singleton}) {
    cut_off_node node;
    const auto open = node.ask_all(stopped);
    const auto sent = node.put(stopped);
    node.run_until_fenced();
    for (const auto id : open)
      CHECK(node.error_of(id) == errc::ownership_lost);
    CHECK(node.error_of(sent) == errc::outcome_unknown);

    auto later = node.ask_all(stopped);
    later.push_back(node.put(stopped));
    node.settle();
    for (const auto id : later)
      CHECK(node.error_of(id) == errc::ownership_lost);
  }
}

TEST_CASE("F1: a put that was never sent is known not to have happened") {
  cut_off_node node;
  node.at(0).step(node.now, node.leader, overloaded{});
  const auto id = node.put(bounded_owner);
  node.at(0).tick(node.now += 1min);
  node.settle();
  CHECK(node.error_of(id) == errc::ownership_lost);
}

TEST_CASE("F1: the requests of actors that are not stopped go over into the next session") {
  cut_off_node node;
  auto open = node.ask_all(bystander);
  const auto query = node.at(0).ask(node.now, registry::query_counts{}, {}, strict_owner);
  const auto dropped = node.lock(0, singleton.value, "dropped");
  node.run_until_fenced();
  const auto put = node.put(bystander);
  node.exit(0, bounded_owner.value);
  node.exit(0, strict_owner.value);
  const auto order = node.notices<registry::start_singleton>(0).at(0);
  node.at(0).singleton_exited(node.now, order.name, order.grant, true, "killed");
  node.members[0].cut = false;
  REQUIRE(node.until([&] { return node.ended<replied>(0, put).has_value(); }));
  CHECK(node.ended<granted>(0, open[0]));
  CHECK(node.error_of(open[1]) == errc::none);
  CHECK(node.until([&] { return node.ended<replied>(0, open[2]).has_value(); }));
  CHECK(node.ended<replied>(0, query));
  CHECK(node.error_of(dropped) == errc::ownership_lost);
  CHECK_FALSE(node.holder("dropped"));
}

TEST_CASE("R1: a command that an earlier session has sent may have happened") {
  cut_off_node node;
  registry::save save;
  save.kind = state_kind::lock;
  save.key = key("strict");
  save.own_by(strict_owner);
  save.replace = true;
  save.parts.emplace("value", blob{"1"});
  const auto saved = node.at(0).submit(node.now, save, {}, strict_owner);
  node.run_until_fenced();
  REQUIRE(node.error_of(saved) == errc::none);
  SUBCASE("its caller gives up") {
    node.at(0).cancel(node.now, saved);
    node.settle();
  }
  SUBCASE("its node leaves") {
    node.at(0).leave(node.now);
    node.settle();
  }
  CHECK(node.error_of(saved) == errc::outcome_unknown);
}

} // namespace paxtor::session::agent_test::fence_test
