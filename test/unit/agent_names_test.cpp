#include <algorithm>

#include "test/unit/agent_world.hpp"

namespace paxtor::session::agent_test::agent_names_test {

namespace {

registry::singleton_spec counter() {
  registry::singleton_spec result;
  result.type = "counter";
  return result;
}

/// Hosts answer start orders: actor 500 + token.
void start_all(world& x) {
  for (std::size_t i = 0; i < x.members.size(); ++i)
    for (auto& order : x.notices<registry::start_singleton>(i))
      x.at(i).started(x.now, order.name, order.grant, local_actor_id{500 + order.grant.value});
  x.settle();
}

std::optional<std::size_t> host_of(const world& x, token grant) {
  for (std::size_t i = 0; i < x.members.size(); ++i)
    for (auto& order : x.notices<registry::start_singleton>(i))
      if (order.grant == grant)
        return i;
  return std::nullopt;
}

} // namespace

TEST_CASE("a name is resolved once, then answered without a round trip") {
  world x{2, {}, {"counter"}};
  x.join_all();
  auto first = x.at(0).resolve(x.now, key("apple"), counter());
  auto same = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  CHECK_FALSE(x.ended<located>(0, first));
  start_all(x);
  REQUIRE(x.ended<located>(0, first));
  CHECK(x.ended<located>(0, same));
  x.members[0].cut = true;
  auto again = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  CHECK(x.ended<located>(0, again)->where == x.ended<located>(0, first)->where);
  auto wrong = counter();
  wrong.type = "clock";
  auto other = x.at(0).resolve(x.now, key("apple"), wrong);
  x.settle();
  CHECK(x.ended<failed>(0, other)->code == errc::type_mismatch);
  CHECK(x.ended<failed>(0, other)->detail.find("clock") != std::string::npos);
  CHECK(x.logged<registry::resolve>() == 1);
}

TEST_CASE("a node whose settings for a singleton are ignored is told so once") {
  world x{2, {}, {"counter"}};
  x.join_all();
  (void)x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  start_all(x);
  auto other = counter();
  other.where = registry::placement::fewest;
  for (std::size_t node = 0; node < 2; ++node) {
    for (const auto& spec : {other, counter(), other}) {
      const auto id = x.at(node).resolve(x.now, key("apple"), spec);
      x.settle();
      CHECK(x.ended<located>(node, id));
    }
    REQUIRE(x.notices<settings_ignored>(node).size() == 1);
    CHECK(x.notices<settings_ignored>(node).front().which == "fewest");
  }
}

TEST_CASE("a type that no node hosts") {
  world x{1};
  x.join_all();
  auto id = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  REQUIRE(x.ended<failed>(0, id));
  CHECK(x.ended<failed>(0, id)->code == errc::no_host);
}

TEST_CASE("a start order that comes before the first lease does not wait for the usual renewal") {
  node_info info;
  info.id = node_of(0);
  agent host{info, {}, {voter_id{1}}, generator{1}, time_point{1h}};
  const auto renewals_at = [&](duration time) {
    host.tick(time_point{1h} + time);
    return std::ranges::count_if(host.take_output().send, [](const auto& sent) {
      return std::holds_alternative<renew>(sent.what);
    });
  };
  registry::answer opened;
  opened.opened = session_id{5};
  host.step(time_point{1h}, voter_id{1}, answers{{}, {opened}});
  REQUIRE(renewals_at(0ms) == 1);
  registry::effects_for early;
  early.session = opened.opened;
  early.node = node_of(0);
  host.step(time_point{1h}, voter_id{1}, early);
  host.step(time_point{1h}, voter_id{1}, renewed{opened.opened, 1, {1, voter_id{1}}});
  CHECK(renewals_at(100ms) == 1);
}

TEST_CASE("a caller waits a few seconds for a full host of a durable type") {
  world x{1};
  x.join_all();
  const auto add_host = [&](std::uint64_t number) {
    x.apply(registry::open_session{
      node_of(number), 1, "h" + std::to_string(number), {}, {"counter", "counter@1"}, {}, 1, {}});
  };
  add_host(7);
  (void)x.at(0).resolve(x.now, key("pear"), counter());
  const auto id = x.at(0).resolve(x.now, key("apple"), counter());
  x.run(3s);
  CHECK_FALSE(x.ended<failed>(0, id));
  SUBCASE("in vain") {
    x.run(2s);
    REQUIRE(x.ended<failed>(0, id));
    CHECK(x.ended<failed>(0, id)->code == errc::no_host);
    const auto next = x.at(0).resolve(x.now, key("apple"), counter());
    x.run(3s);
    CHECK_FALSE(x.ended<failed>(0, next));
  }
  SUBCASE("until there is room") {
    add_host(8);
    x.run(2s);
    CHECK(x.machine.ask(registry::query_name{key("apple")}));
  }
}

TEST_CASE("a host that cannot start it: the error reaches who asked") {
  world x{2, {}, {"counter"}};
  x.join_all();
  auto id = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  for (int attempt = 0; attempt < 2; ++attempt) { // R5: each host is tried.
    CHECK_FALSE(x.ended<failed>(0, id));
    for (std::size_t i = 0; i < 2; ++i)
      for (auto& order : x.notices<registry::start_singleton>(i))
        x.at(i).start_failed(x.now, order.name, order.grant, "no such file");
    x.settle();
  }
  REQUIRE(x.ended<failed>(0, id));
  CHECK(x.ended<failed>(0, id)->code == errc::start_failed);
  CHECK(x.ended<failed>(0, id)->detail.find("no such file") != std::string::npos);
  CHECK_FALSE(x.at(0).lease().armed);
  CHECK_FALSE(x.at(1).lease().armed);
}

TEST_CASE("an answer about a life whose end is known already is old") {
  world x{1};
  auto host = x.add("host", {"counter"});
  x.join_all();
  auto session = x.at(0).session();
  auto before = x.machine.last_effect(session);
  x.members[0].lose_answers = true;
  auto first = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  auto orders = x.notices<registry::start_singleton>(host);
  REQUIRE(orders.size() == 1);
  auto grant = orders[0].grant;
  x.at(host).start_failed(x.now, key("apple"), grant, "no luck");
  x.settle();
  x.members[0].lose_answers = false;
  // The news of its end overtakes the answer that it is starting.
  registry::effects_for news;
  news.session = session;
  news.node = node_of(0);
  news.at = x.machine.last_effect(session);
  news.previous = before;
  news.effects = {registry::name_gone{key("apple"), grant, true, "no luck"}};
  x.at(0).step(x.now, x.leader, news);
  registry::answer late;
  late.number = seq{1};
  late.code = registry::status::starting;
  late.grant = grant;
  x.at(0).step(x.now, x.leader, answers{session, {late}});
  x.settle();
  REQUIRE(x.ended<failed>(0, first));
  CHECK(x.ended<failed>(0, first)->code == errc::start_failed);
  auto second = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  CHECK(x.notices<registry::start_singleton>(host).size() == 2);
  start_all(x);
  CHECK(x.ended<located>(0, second));
}

TEST_CASE("who uses a name is told when it moves") {
  world x{3, {}, {"counter"}};
  x.join_all();
  auto id = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  start_all(x);
  auto where = x.ended<located>(0, id)->where;
  auto host = host_of(x, where.grant);
  REQUIRE(host);
  CHECK(x.at(*host).lease().armed);
  CHECK(x.at(*host).lease().guarded == 1);
  CHECK_FALSE(x.at(*host).all_ended());
  x.at(*host).singleton_exited(x.now, key("apple"), where.grant, false, "done");
  x.settle();
  auto news = x.notices<name_moved>(0);
  REQUIRE_FALSE(news.empty());
  CHECK_FALSE(news.back().where);
  CHECK_FALSE(x.at(*host).lease().armed);
  auto next = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  start_all(x);
  CHECK(x.ended<located>(0, next)->where.grant > where.grant);
}

TEST_CASE(
  "a suspected name that lives where it did is told again, the next suspicion takes longer") {
  world x{2, {}, {"counter"}};
  x.join_all();
  auto id = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  start_all(x);
  auto where = x.ended<located>(0, id)->where;
  auto told = x.notices<name_moved>(0).size();
  x.at(0).suspect(x.now, key("apple"));
  x.at(0).suspect(x.now, key("apple"));
  auto asked = x.now;
  REQUIRE(x.until([&] { return x.notices<name_moved>(0).size() == told + 1; }, 1s));
  CHECK(x.notices<name_moved>(0).back().where == where);
  auto first = x.now - asked;
  x.at(0).suspect(x.now, key("apple"));
  asked = x.now;
  REQUIRE(x.until([&] { return x.notices<name_moved>(0).size() == told + 2; }, 1s));
  CHECK(x.now - asked > first);
  // The registry tells every move, so the log is not asked, however many names are suspected.
  CHECK(x.logged<registry::resolve>() == 1);
  // Its host says that this life is over: then only other news count.
  told = x.notices<name_moved>(0).size();
  x.at(0).suspect(x.now, key("apple"), where.grant);
  x.run(4s);
  CHECK(x.notices<name_moved>(0).size() == told);
  CHECK(x.logged<registry::resolve>() == 1);
  x.at(*host_of(x, where.grant)).singleton_exited(x.now, key("apple"), where.grant, true, "oops");
  x.settle();
  REQUIRE(x.notices<name_moved>(0).size() == told + 1);
  CHECK_FALSE(x.notices<name_moved>(0).back().where);
  CHECK_FALSE(x.notices<name_moved>(0).back().failed);
}

TEST_CASE("nodes that found a singleton running do not ask the log while its host is dead") {
  constexpr std::size_t users = 4;
  world x{users};
  const auto host = x.add("host", {"counter"});
  x.join_all();
  // The first one is told by news, the others by the answer to their resolve.
  for (std::size_t i = 0; i < users; ++i) {
    const auto id = x.at(i).resolve(x.now, key("apple"), counter());
    x.settle();
    start_all(x);
    REQUIRE(x.ended<located>(i, id));
  }
  const auto heir = x.add("heir", {"counter"});
  x.join_all();
  const auto dead = x.at(host).session();
  x.members[host].cut = true;
  for (int round = 0; round < 3; ++round) {
    for (std::size_t i = 0; i < users; ++i)
      x.at(i).suspect(x.now, key("apple"));
    x.run(600ms);
  }
  x.expire(dead);
  x.settle();
  start_all(x);
  for (std::size_t i = 0; i < users; ++i)
    CHECK(x.notices<name_moved>(i).back().where.value().node == node_of(heir));
  CHECK(x.logged<registry::resolve>() == users);
}

TEST_CASE("a sync while a singleton is started does not make its users ask the log again") {
  world x{1, {}, {"counter"}};
  x.join_all();
  x.members[0].lose_effects = true;
  const auto id = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  x.members[0].lose_effects = false;
  x.run(2s);
  start_all(x);
  CHECK(x.ended<located>(0, id));
  CHECK(x.logged<registry::resolve>() == 1);
}

TEST_CASE("a start order is carried out once, however often it comes") {
  world x{1, {}, {"counter"}};
  x.join_all();
  x.members[0].lose_effects = true;
  auto id = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  CHECK(x.notices<registry::start_singleton>(0).empty());
  x.members[0].lose_effects = false;
  x.run(600ms);
  REQUIRE(x.notices<registry::start_singleton>(0).size() == 1);
  auto order = x.notices<registry::start_singleton>(0)[0];
  auto session = x.at(0).session();
  x.at(0).step(x.now, voter_id{1}, *x.machine.sync(session, index{session.value}));
  x.run(600ms);
  CHECK(x.notices<registry::start_singleton>(0).size() == 1);
  x.at(0).started(x.now, order.name, order.grant, local_actor_id{9});
  x.settle();
  CHECK(x.ended<located>(0, id)->where.actor == local_actor_id{9});
}

TEST_CASE("F1: singletons are stopped by the fence, and one that was starting as soon as it has") {
  world x{1, {}, {"counter"}};
  x.join_all();
  x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  start_all(x);
  x.at(0).resolve(x.now, key("banana"), counter());
  x.settle();
  auto orders = x.notices<registry::start_singleton>(0);
  REQUIRE(orders.size() == 2);
  auto old = x.at(0).session();
  x.members[0].cut = true;
  x.run(4s);
  REQUIRE(x.notices<fence>(0).size() == 1);
  CHECK(x.notices<fence>(0)[0].singletons
        == std::vector<local_actor_id>{local_actor_id{500 + orders[0].grant.value}});
  x.at(0).started(x.now, orders[1].name, orders[1].grant, local_actor_id{77});
  x.settle();
  REQUIRE(x.notices<fence>(0).size() == 2);
  CHECK(x.notices<fence>(0)[1].singletons == std::vector<local_actor_id>{local_actor_id{77}});
  x.members[0].cut = false;
  x.at(0).singleton_exited(x.now, orders[0].name, orders[0].grant, true, "killed");
  x.run(500ms);
  CHECK(x.machine.is_open(old)); // I21
  x.at(0).singleton_exited(x.now, orders[1].name, orders[1].grant, true, "killed");
  REQUIRE(x.until([&] { return x.at(0).session().valid(); }, 1s));
  // Its handles are told to ask anew.
  CHECK_FALSE(x.notices<name_moved>(0).back().where);
}

TEST_CASE("a name that is forgotten brings no more news") {
  world x{2, {}, {"counter"}};
  x.join_all();
  auto id = x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  start_all(x);
  auto where = x.ended<located>(0, id)->where;
  x.at(0).forget(x.now, key("apple"));
  x.run(used_names::forget_delay);
  CHECK(x.logged<registry::forget>() == 1);
  auto told = x.notices<name_moved>(0).size();
  x.at(*host_of(x, where.grant)).singleton_exited(x.now, key("apple"), where.grant, false, "done");
  x.run(1s);
  CHECK(x.notices<name_moved>(0).size() == told);
}

TEST_CASE("what concerns all names is told for a few of them an input, lest the lease waits") {
  constexpr std::size_t names = 95;
  constexpr std::size_t most = 10;
  lease_options leases;
  leases.names_at_once = most;
  world x{1, leases};
  x.add("host", {"counter"});
  x.join_all();
  for (std::size_t i = 0; i < names; ++i)
    x.at(0).resolve(x.now, key("n" + std::to_string(i)), counter());
  x.settle();
  start_all(x);
  REQUIRE(x.notices<located>(0).size() == names);

  /// What the node is told of its names by one input, at most and in all.
  std::size_t at_most = 0;
  std::size_t in_all = 0;
  const auto count = [&] {
    const auto out = x.at(0).take_output();
    const auto told = static_cast<std::size_t>(
      std::count_if(out.notices.begin(), out.notices.end(),
                    [](const notice& one) { return std::holds_alternative<name_moved>(one); }));
    at_most = std::max(at_most, told);
    in_all += told;
  };
  const auto tick_until_idle = [&] {
    for (int i = 0; i < 100 && x.at(0).next_wake() <= x.now + 1ms; ++i) {
      x.now += 1ms;
      x.at(0).tick(x.now);
      count();
    }
  };

  SUBCASE("a link that is lost, so that all are looked at again") {
    for (std::size_t i = 0; i < names; ++i)
      x.at(0).suspect(x.now, key("n" + std::to_string(i)));
    x.now += 1s;
    x.at(0).tick(x.now);
    count();
    tick_until_idle();
  }
  SUBCASE("a new session, which hears no news of what older ones resolved") {
    const auto old = x.at(0).session();
    x.members[0].heard.clear();
    x.expire(old);
    REQUIRE(x.until([&] { return x.at(0).session().valid() && x.at(0).session() != old; }));
    in_all = x.notices<name_moved>(0).size();
    CHECK(in_all <= 2 * most);
    // One that is used meanwhile is not taken for what it was.
    const auto again = x.at(0).resolve(x.now, key("n" + std::to_string(names - 1)), counter());
    count();
    CHECK_FALSE(x.ended<located>(0, again));
    tick_until_idle();
  }
  CHECK(at_most <= most);
  CHECK(in_all == names);
}

TEST_CASE("a start that fails after the loss of its session lets the next session begin") {
  world x{1, {}, {"counter"}};
  x.join_all();
  (void)x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  const auto order = x.notices<registry::start_singleton>(0).at(0);
  x.expire(x.at(0).session());
  x.run(lease_options{}.ttl);
  REQUIRE_FALSE(x.at(0).session().valid());
  x.at(0).start_failed(x.now, order.name, order.grant, "no database");
  x.settle();
  CHECK(x.at(0).session().valid());
}

TEST_CASE("R18: questions and orders wait until the log knows of a start that the node has seen") {
  world x{1, {}, {"counter"}};
  x.join_all();
  x.run(lease_options{}.ttl);
  auto& node = x.at(0);
  const auto name = key("apple");
  (void)node.resolve(x.now, name, counter());
  x.settle();
  REQUIRE(node.runs_at(x.now, x.notices<name_starts>(0).at(0).where));
  node.ask(x.now, registry::query_why{name}, {});
  node.ask(x.now, registry::query_history{name}, {});
  node.ask(x.now, registry::query_names{}, {});
  node.cancel(x.now, node.ask(x.now, registry::query_names{}, {}));
  node.submit(x.now, registry::control{{}, name, registry::control_action::move, "n0"}, {});
  node.submit(x.now, registry::control{{}, name, registry::control_action::stop, {}}, {});
  x.run(500ms);
  CHECK(x.notices<replied>(0).empty());
  SUBCASE("the host reports") {
    start_all(x);
  }
  SUBCASE("it never does") {
    x.run(lease_options{}.ttl / 2);
  }
  CHECK(x.notices<replied>(0).size() == 5);
}

TEST_CASE("the end of a singleton counts, however long its reason is") {
  world x{1, {}, {"counter"}};
  x.join_all();
  (void)x.at(0).resolve(x.now, key("apple"), counter());
  x.settle();
  const auto order = x.notices<registry::start_singleton>(0).at(0);
  const std::string reason(registry::max_text_bytes + 1, 'x');
  SUBCASE("its start fails") {
    x.at(0).start_failed(x.now, order.name, order.grant, reason);
  }
  SUBCASE("it exits") {
    start_all(x);
    x.at(0).singleton_exited(x.now, order.name, order.grant, true, reason);
  }
  x.settle();
  CHECK_FALSE(x.machine.ask(registry::query_name{order.name}));
}

} // namespace paxtor::session::agent_test::agent_names_test
