#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/window.hpp"
#include "test/unit/cluster_world.hpp"
#include "test/unit/registry_fixture.hpp"

namespace registry_drain_test {

using namespace paxtor;
using namespace paxtor::registry;
using paxtor::registry::test::key;
using paxtor::registry::test::world;

namespace {

singleton_spec counter(restart_policy restart = restart_policy::never) {
  singleton_spec spec;
  spec.type = "counter";
  spec.restart = restart;
  return spec;
}

drain_report left_of(const answer& reply) {
  report left;
  REQUIRE(decode(reply.value, left));
  return std::get<drain_report>(left);
}

struct drain_world : world {
  answer resolve(session_id session, const std::string& name, singleton_spec spec = counter()) {
    return ask(registry::resolve{from(session), key(name), std::move(spec)});
  }

  drain_report drain(session_id by, const std::string& node, bool on = true) {
    auto reply = ask(registry::drain{from(by), node, on});
    REQUIRE(reply.code == status::ok);
    return left_of(reply);
  }

  /// Those told by the last command to do this, in the order of their sessions.
  template <class Effect>
  std::vector<std::pair<session_id, Effect>> orders() const {
    std::vector<std::pair<session_id, Effect>> result;
    for (const auto& x : last.effects)
      for (const auto& y : x.effects)
        if (const auto* z = std::get_if<Effect>(&y))
          result.emplace_back(x.session, *z);
    return result;
  }

  /// The start order of the last command.
  std::pair<session_id, start_singleton> start() const {
    auto all = orders<start_singleton>();
    REQUIRE(all.size() == 1);
    return all.front();
  }

  /// Starts it, and says where it runs.
  std::pair<session_id, start_singleton> run(session_id by, const std::string& name,
                                             singleton_spec spec = counter()) {
    REQUIRE(resolve(by, name, std::move(spec)).code == status::starting);
    auto order = start();
    started_there(order);
    return order;
  }

  void started_there(const std::pair<session_id, start_singleton>& order) {
    REQUIRE(ask(started{from(order.first), order.second.name, order.second.grant,
                        local_actor_id{order.second.grant.value}})
              .code
            == status::ok);
  }

  status end(const std::pair<session_id, start_singleton>& order, bool failed = false) {
    return ask(singleton_exited{from(order.first), order.second.name, order.second.grant, failed,
                                "asked to"})
      .code;
  }

  singleton_state state(const std::string& name) { return query(query_name{key(name)})->state; }

  std::optional<node_report> member(const std::string& node) {
    for (auto& x : query(query_members{}).members)
      if (x.node == node)
        return x;
    return std::nullopt;
  }
};

} // namespace

TEST_CASE("a drained node's singleton ends there before it is started elsewhere") {
  drain_world w;
  auto a = w.join("a", {"counter"});
  auto client = w.join("client");
  auto old = w.run(client, "apple");
  auto b = w.join("b", {"counter"});
  CHECK(w.orders<hand_over>().empty());
  auto left = w.drain(client, "a");
  // Its node is told to hand it over; nobody is told to start it.
  auto orders = w.orders<hand_over>();
  REQUIRE(orders.size() == 1);
  CHECK(orders[0].first == a);
  CHECK(orders[0].second.name == key("apple"));
  CHECK(orders[0].second.grant == old.second.grant);
  CHECK(w.orders<start_singleton>().empty());
  CHECK(left.singletons == 1);
  CHECK(left.moving == 1);
  CHECK(left.staying == 0);
  CHECK(left.left[0].name == "\"apple\"");
  CHECK(left.left[0].to == "b");
  CHECK(left.left[0].state == singleton_state::moving);
  CHECK(w.state("apple") == singleton_state::moving);
  CHECK(w.member("a")->drained == true);
  CHECK(w.member("b")->drained == false);
  // Whoever asks meanwhile waits for its new place.
  CHECK(w.resolve(b, "apple").code == status::starting);
  CHECK(w.orders<start_singleton>().empty());
  CHECK(w.end(old) == status::ok);
  auto fresh = w.start();
  CHECK(fresh.first == b);
  CHECK(fresh.second.grant > old.second.grant);
  w.started_there(fresh);
  for (auto s : {b, client}) {
    auto told = w.told_of<name_located>(s);
    REQUIRE_FALSE(told.empty());
    CHECK(told.back().where.node_name == "b");
  }
  CHECK(w.told_of<name_gone>(client).empty());
  CHECK(w.drain(client, "a").singletons == 0);
  CHECK(w.end(old) == status::not_owner);
}

TEST_CASE("R5: a drain counts the hand-overs that lose work, until it is undone") {
  std::uint64_t level = newest_level;
  SUBCASE("at the newest level") {}
  SUBCASE("not while a voter may be of 0.9.0") {
    level = 6;
  }
  registry::test::cluster_world w{1, false, level};
  const auto lose = [&](const std::string& name) {
    w.ask(singleton_exited{w.from(w.hosts.at("h1")), key(name),
                           token{w.query(query_name{key(name)})->token}, false,
                           std::string{singleton_exited::loss_prefix} + "work left"});
    w.check_image();
  };
  for (int i = 0; i < 30; ++i)
    w.ask(resolve{w.from(w.caller), key(std::to_string(i)), registry::test::job()});
  w.settle();
  w.add_host("h2");
  lose("0"); // It is not drained yet.
  CHECK(w.drain("h1").lost == 0);
  for (int i = 1; i <= 25; ++i)
    lose(std::to_string(i));
  w.settle();
  const auto report = w.drain("h1", true);
  CHECK(report.singletons == 0);
  CHECK(report.lost == (level == 6 ? 0 : 25));
  REQUIRE(report.losses.size() == (level == 6 ? 0 : 20));
  CHECK((level == 6 || report.losses.front() == failed_move{"1", "h1", "work left"}));
  w.ask(drain{w.from(w.caller), "h1", false});
  CHECK(w.drain("h1").lost == 0);
}

TEST_CASE("R5: a drain counts the singletons that its node has lost with its lease") {
  std::uint64_t level = newest_level;
  SUBCASE("at the newest level") {}
  SUBCASE("not while a voter may be of 0.9.0") {
    level = 6;
  }
  registry::test::cluster_world w{1, false, level};
  w.run("a");
  w.run("b");
  w.drain("h1");
  for (const std::uint64_t nth : {2, 3}) {
    w.expire("h1");
    w.add_host("h1", false, nth);
    CHECK(w.drain("h1").lost == (level == 6 ? 0 : 2));
  }
  w.ask(drain{w.from(w.caller), "h1", false});
  w.settle();
  w.add_host("h2");
  w.drain("h1");
  w.settle();
  w.expire("h1"); // It is empty by now.
  w.add_host("h1", false, 4);
  CHECK(w.drain("h1").lost == 0);
}

TEST_CASE("R5: the losses of a drain outlast the strict owners of the expired session") {
  registry::test::cluster_world w{1};
  const auto expired = w.hosts.at("h1");
  w.run("a");
  w.lock(expired, 1, {"x"}, acquire_mode::wait, ownership::strict);
  w.drain("h1");
  w.expire("h1");
  REQUIRE_FALSE(w.holder("x").empty());
  w.apply(close_session{expired, end_reason::left, ""});
  REQUIRE(w.holder("x").empty());
  w.add_host("h1", false, 2);
  CHECK(w.drain("h1").lost == 1);
}

TEST_CASE("R5: a move of a rebalance fails if it loses work") {
  registry::test::cluster_world w{1};
  w.run("a");
  w.run("b");
  w.add_host("h2");
  const auto step = [&] {
    report found;
    REQUIRE(decode(w.ask(rebalance{w.from(w.caller), 10, {}, false}).value, found));
    return std::get<rebalance_report>(found);
  };
  REQUIRE(step().begun == 1);
  const std::string name = w.state("a") == "moving" ? "a" : "b";
  std::string reason = "handed over";
  SUBCASE("without a loss") {}
  SUBCASE("with a loss") {
    reason = std::string{singleton_exited::loss_prefix} + "work left";
  }
  w.ask(singleton_exited{w.from(w.hosts.at("h1")), key(name), token{w.report(name).token}, false,
                         reason});
  w.check_image();
  CHECK(step().failed == (reason == "handed over" ? 0 : 1));
}

TEST_CASE("R5: a node that drains itself starts what no other can host, until it gives that up") {
  std::uint64_t level = newest_level;
  SUBCASE("at the newest level") {}
  SUBCASE("not while a voter may be of 0.9.0") {
    level = 6;
  }
  registry::test::cluster_world w{1, false, level};
  const auto drain_itself = [&](bool is_last_resort) {
    w.ask(drain{w.from(w.hosts.at("h1")), "h1", true, false, is_last_resort});
    w.check_image();
  };
  const auto starts = [&](const std::string& name) {
    return w.ask(resolve{w.from(w.caller), key(name), registry::test::job()}).code
           == status::starting;
  };
  drain_itself(true);
  CHECK(starts("late") == (level != 6));
  w.settle();
  drain_itself(false);
  CHECK_FALSE(starts("too late"));
  drain_itself(true); // It does not take back the drain of an operator either.
  CHECK_FALSE(starts("too late"));
}

TEST_CASE("a large drain goes in slices, and says that something stays only when it has seen all") {
  drain_world w;
  w.apply(reap{2});
  const auto a = w.join("a", {"counter"});
  const auto client = w.join("client");
  for (int i = 0; i < 7; ++i)
    w.run(client, "n" + std::to_string(i));
  const auto go_on = [&](int most_entries = 4) {
    for (int entries = 0; w.reg.has_to_reap(); ++entries) {
      REQUIRE(entries < most_entries);
      REQUIRE(w.reg.restore(w.reg.image()));
      w.apply(reap{2});
      CHECK(w.orders<hand_over>().size() <= 2);
    }
  };
  CHECK(w.drain(client, "a").staying == 0);
  go_on();
  // This begins another sweep: b joins in the middle of it.
  CHECK(w.drain(client, "a").staying == 7);
  w.join("b", {"counter"});
  CHECK(w.orders<hand_over>().size() == 2);
  SUBCASE("all move, also those that the sweep had passed") {
    CHECK(w.drain(client, "a").staying == 0);
    go_on();
    CHECK(w.told_of<hand_over>(a).size() == 7);
  }
  SUBCASE("taken back, it moves no more") {
    CHECK(w.drain(client, "a", false).moving == 2);
    CHECK_FALSE(w.reg.has_to_reap());
  }
  SUBCASE("its node ends") {
    w.apply(close_session{a, end_reason::left, {}});
    go_on(6); // S5: with so small a bound, each entry gives one start order.
    CHECK(w.member("b")->singletons == 7);
  }
}

TEST_CASE("drained nodes share a slice, and a node that is drained no more is offered to them") {
  drain_world w;
  const auto a = w.join("a", {"counter"}, 5);
  const auto b = w.join("b", {"counter"}, 5);
  const auto c = w.join("c", {"counter"});
  w.drain(c, "c");
  for (int i = 0; i < 10; ++i)
    w.run(c, "n" + std::to_string(i));
  CHECK(w.drain(c, "a").staying == 5);
  CHECK(w.drain(c, "b").staying == 5);
  w.apply(reap{2});
  w.drain(c, "c", false);
  CHECK(w.told_of<hand_over>(a).size() == 1);
  CHECK(w.told_of<hand_over>(b).size() == 1);
  CHECK(w.drain(c, "a").staying == 0);
}

TEST_CASE("a drained node gets no new singletons, until that is taken back") {
  drain_world w;
  w.join("a", {"counter"});
  auto client = w.join("client");
  CHECK(w.drain(client, "a").drained == true);
  auto refused = w.resolve(client, "apple");
  CHECK(refused.code == status::no_host);
  CHECK(refused.detail.find("a, which is drained") != std::string::npos);
  CHECK(refused.detail.find("--undo") != std::string::npos);
  auto b = w.join("b", {"counter"});
  for (int i = 0; i < 20; ++i)
    CHECK(w.run(client, "n" + std::to_string(i)).first == b);
  CHECK(w.drain(client, "a", false).drained == false);
  std::set<session_id> homes;
  for (int i = 20; i < 60; ++i)
    homes.insert(w.run(client, "n" + std::to_string(i)).first);
  CHECK(homes.size() == 2);
}

TEST_CASE("what no other node can host stays, and is told: a node that comes takes it") {
  drain_world w;
  auto a = w.join("a", {"counter", "printer"});
  auto b = w.join("b", {"counter"});
  auto client = w.join("client");
  auto printer = counter();
  printer.type = "printer";
  auto old = w.run(client, "laser", printer);
  CHECK(old.first == a);
  auto left = w.drain(client, "a");
  CHECK(w.last.effects.empty());
  CHECK(left.staying == 1);
  CHECK(left.left[0].stays == true);
  CHECK(left.left[0].type == "printer");
  CHECK(left.left[0].to.empty());
  CHECK(w.state("laser") == singleton_state::running);
  // Said again, nothing changes.
  CHECK(w.drain(client, "a") == left);
  // A node that can host it comes.
  auto c = w.join("c", {"printer"});
  auto orders = w.orders<hand_over>();
  REQUIRE(orders.size() == 1);
  CHECK(orders[0].second.name == key("laser"));
  w.end(old);
  CHECK(w.start().first == c);
  (void)b;
}

TEST_CASE("room is kept for what moves") {
  drain_world w;
  w.join("a", {"counter"});
  auto client = w.join("client");
  auto one = w.run(client, "one");
  auto two = w.run(client, "two");
  auto b = w.join("b", {"counter"}, 1);
  auto left = w.drain(client, "a");
  CHECK(left.moving == 1);
  CHECK(left.staying == 1);
  // b is full, though it hosts nothing yet: a new name finds no room.
  CHECK(w.resolve(client, "three").code == status::no_host);
  auto moved = w.orders<hand_over>();
  w.drain(client, "a");
  auto first = w.state("one") == singleton_state::moving ? one : two;
  auto second = w.state("one") == singleton_state::moving ? two : one;
  CHECK(w.end(first) == status::ok);
  CHECK(w.start().first == b);
  // Its own end while it stays is as ever: forgotten, and the next message finds a host or none.
  CHECK(w.end(second) == status::ok);
  CHECK(w.orders<start_singleton>().empty());
}

TEST_CASE("a move goes on when its next host ends or is drained itself") {
  drain_world w;
  auto a = w.join("a", {"counter"});
  auto client = w.join("client");
  auto old = w.run(client, "apple");
  auto b = w.join("b", {"counter"});
  w.drain(client, "a");
  SUBCASE("another can take it") {
    auto c = w.join("c", {"counter"});
    SUBCASE("it ends") {
      w.apply(close_session{b, end_reason::left, ""});
    }
    SUBCASE("it is drained") {
      w.drain(client, "b");
    }
    CHECK(w.orders<start_singleton>().empty());
    CHECK(w.state("apple") == singleton_state::moving);
    w.end(old);
    CHECK(w.start().first == c);
  }
  SUBCASE("none can: it is started where it was, rather than nowhere") {
    w.apply(close_session{b, end_reason::left, ""});
    w.end(old, true);
    auto again = w.start();
    CHECK(again.first == a);
    w.started_there(again);
    CHECK(w.orders<hand_over>().empty());
    CHECK(w.drain(client, "a").staying == 1);
  }
  SUBCASE("none can, and the drain was taken back meanwhile") {
    w.drain(client, "a", false);
    CHECK(w.state("apple") == singleton_state::moving);
    w.apply(close_session{b, end_reason::left, ""});
    w.end(old);
    CHECK(w.start().first == a);
  }
}

TEST_CASE("a drained node that ends gives up what moves, and what stays, as any other") {
  drain_world w;
  auto a = w.join("a", {"counter", "printer"});
  auto client = w.join("client");
  auto old = w.run(client, "apple");
  auto printer = counter();
  printer.type = "printer";
  w.run(client, "laser", printer);
  auto b = w.join("b", {"counter"});
  w.drain(client, "a");
  w.apply(close_session{a, end_reason::left, ""});
  auto fresh = w.start();
  CHECK(fresh.first == b);
  CHECK(fresh.second.name == key("apple"));
  CHECK(w.told_of<name_gone>(client).back().name == key("laser"));
  CHECK(w.ask(registry::drain{w.from(client), "a", true}).code == status::no_node);
  CHECK(w.query(query_counts{}).names == 1);
  (void)old;
}

TEST_CASE("draining is for as long as a process lives, whatever becomes of its session") {
  drain_world w;
  open_session what{node_id{7}, 1, "a", "", {"counter"}, {}, 0, {}};
  auto first = w.ask(what).opened;
  auto client = w.join("client");
  w.drain(client, "a");
  w.lock(first, 1, {"x"}, acquire_mode::wait, ownership::strict);
  SUBCASE("closed") {
    w.apply(close_session{first, end_reason::left, ""});
  }
  SUBCASE("expired, with a strict owner that ends later") {
    w.begin_epoch(1);
    w.apply(expire_session{first, ballot{1, voter_id{1}}});
    CHECK(w.reg.is_open(first) == false);
  }
  what.nth = 2;
  REQUIRE(w.ask(what).code == status::ok);
  CHECK(w.member("a"));
  CHECK(w.resolve(client, "apple").code == status::no_host);
  // Another process under the same name is not drained.
  auto second = w.last.answers;
  for (const auto& x : w.reg.open_sessions())
    if (x.node == node_id{7})
      w.apply(close_session{x.session, end_reason::left, ""});
  what.node = node_id{8};
  what.nth = 1;
  REQUIRE(w.ask(what).code == status::ok);
  CHECK(w.resolve(client, "apple").code == status::starting);
}

TEST_CASE("R1: thousands of drained nodes that ended do not make room for ghosts") {
  drain_world w;
  const auto client = w.join("client");
  const auto run = [&](std::uint64_t node, bool drained) {
    const auto made = w.ask(open_session{node_id{node}, 1, "a", "", {}, {}, 0, {}});
    REQUIRE(made.code == status::ok);
    if (drained)
      w.drain(client, "a");
    w.apply(close_session{made.opened, end_reason::left, ""});
  };
  for (std::uint64_t i = 0; i < 1100; ++i)
    run(1000 + i, true);
  run(7, false);
  run(8, false);
  CHECK(w.ask(open_session{node_id{7}, 1, "b", "", {}, {}, 0, {}}).code == status::no_session);
}

TEST_CASE("R1: a repeated drain, and one that comes late") {
  drain_world w;
  w.join("a", {"counter"});
  auto client = w.join("client");
  w.run(client, "apple");
  w.join("b", {"counter"});
  registry::drain on{w.open_from(client, 10), "a", true};
  registry::drain off{w.open_from(client, 11), "a", false};
  w.ask(on);
  CHECK(w.orders<hand_over>().size() == 1);
  w.ask(off);
  // The ghost of the first changes nothing, and is told what is true now.
  auto again = w.ask(on);
  CHECK(w.last.effects.empty());
  CHECK(left_of(again).drained == false);
  CHECK(left_of(again).moving == 1);
  // Of a session that has ended: nothing.
  w.apply(close_session{client, end_reason::left, ""});
  CHECK(w.ask(registry::drain{{client, seq{12}, seq{12}}, "a", true}).code == status::no_session);
  CHECK(w.member("a")->drained == false);
}

TEST_CASE("what is no drain is refused") {
  drain_world w;
  auto client = w.join("client");
  auto unknown = w.ask(registry::drain{w.from(client), "nobody", true});
  CHECK(unknown.code == status::no_node);
  CHECK(unknown.detail.find("nobody") != std::string::npos);
  CHECK(unknown.detail.find("paxtor members") != std::string::npos);
  CHECK(w.ask(registry::drain{w.from(client), "", true}).code == status::invalid);
  CHECK(w.ask(registry::drain{w.from(client), std::string(1025, 'x'), true}).code
        == status::invalid);
}

TEST_CASE("R4: a sync has the orders to hand over, and names no place that is being left") {
  drain_world w;
  auto a = w.join("a", {"counter"});
  auto client = w.join("client");
  auto old = w.run(client, "apple");
  w.join("b", {"counter"});
  w.drain(client, "a");
  auto before = w.at.value - 1;
  auto sync = w.reg.sync(a, paxtor::index{before});
  REQUIRE(sync);
  REQUIRE(sync->effects.size() == 1);
  CHECK(std::get<hand_over>(sync->effects[0]).grant == old.second.grant);
  CHECK(w.reg.sync(a, w.at)->effects.empty());
  CHECK(registry::test::only_pending(*w.reg.sync(client, paxtor::index{1})) == 1);
}

TEST_CASE("an image keeps drains and moves") {
  drain_world w;
  w.join("a", {"counter"});
  auto client = w.join("client");
  auto old = w.run(client, "apple");
  auto b = w.join("b", {"counter"});
  open_session gone{node_id{7}, 1, "x", "", {"counter"}, {}, 0, {}};
  auto x = w.ask(gone).opened;
  w.drain(client, "x");
  w.apply(close_session{x, end_reason::left, ""});
  w.drain(client, "a");
  // The session's window keeps how each command ended.
  CHECK(w.ask(registry::drain{w.open_from(client, 90), "nobody", true}).code == status::no_node);
  machine copy;
  auto image = w.reg.image();
  REQUIRE(copy.restore(image));
  copy.check_all();
  CHECK(copy.image() == image);
  CHECK(copy.ask(query_members{}) == w.reg.ask(query_members{}));
  CHECK(copy.ask(query_name{key("apple")}) == w.reg.ask(query_name{key("apple")}));
  // Both go on alike.
  gone.nth = 2;
  for (command what : std::vector<command>{
         gone, registry::drain{w.from(client), "x", false},
         singleton_exited{w.from(old.first), key("apple"), old.second.grant, false, ""}}) {
    outcome other;
    copy.apply(w.at.next(), what, other);
    w.apply(what);
    CHECK(copy.image() == w.reg.image());
    CHECK(other.effects.size() == w.last.effects.size());
  }
  CHECK(w.start().first == b);
}

} // namespace registry_drain_test
