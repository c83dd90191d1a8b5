#include "libpaxtor/registry/sessions.hpp"
#include "libpaxtor/registry/singletons/names.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"
#include "test/unit/registry_fixture.hpp"

namespace registry_names_test {

using namespace paxtor;
using namespace paxtor::registry;
using paxtor::registry::test::key;
using paxtor::registry::test::world;

namespace {

singleton_spec counter(restart_policy restart = restart_policy::never) {
  singleton_spec spec;
  spec.type = "counter";
  spec.args = blob{"args"};
  spec.restart = restart;
  return spec;
}

struct names_world : world {
  answer resolve(session_id session, const std::string& name, singleton_spec spec = counter()) {
    return ask(registry::resolve{from(session), key(name), std::move(spec)});
  }

  /// The one session that was told to start something by the last command.
  std::pair<session_id, start_singleton> order() const {
    for (const auto& x : last.effects) {
      for (const auto& y : x.effects) {
        if (const auto* z = std::get_if<start_singleton>(&y))
          return {x.session, *z};
      }
    }
    FAIL("no start order");
    return {};
  }

  answer report(const std::pair<session_id, start_singleton>& to, std::uint64_t actor) {
    return ask(started{from(to.first), to.second.name, to.second.grant, local_actor_id{actor}});
  }
};

} // namespace

TEST_CASE("a singleton is placed once, started, and told to all who asked") {
  names_world w;
  auto a = w.join("a", {"counter"});
  auto b = w.join("b");
  auto c = w.join("c");
  auto reply = w.resolve(b, "apple");
  CHECK(reply.code == status::starting);
  auto order = w.order();
  CHECK(order.first == a);
  CHECK(order.second.spec == counter());
  REQUIRE(reply.where.size() == 1); // R18
  CHECK(reply.where[0].session == a);
  CHECK(reply.where[0].grant == order.second.grant);
  CHECK(w.resolve(c, "apple").code == status::starting);
  CHECK(w.last.effects.empty());
  CHECK(w.report(order, 5).code == status::ok);
  for (auto s : {b, c}) {
    auto told = w.told_of<name_located>(s);
    REQUIRE(told.size() == 1);
    CHECK(told[0].where.node_name == "a");
    CHECK(told[0].where.actor == local_actor_id{5});
    CHECK(told[0].where.grant == order.second.grant);
  }
  auto located = w.resolve(a, "apple");
  CHECK(located.code == status::located);
  REQUIRE(located.where.size() == 1);
  CHECK(located.where[0].type == "counter");
  // Said again after a sync: nothing changes. Another actor under one token: refused.
  CHECK(w.report(order, 5).code == status::ok);
  CHECK(w.report(order, 6).code == status::not_owner);
  auto other = counter();
  other.type = "printer";
  auto mismatch = w.resolve(b, "apple", other);
  CHECK(mismatch.code == status::type_mismatch);
  CHECK(mismatch.detail.find("counter") != std::string::npos);
  CHECK(mismatch.detail.find("printer") != std::string::npos);
}

TEST_CASE("who forgets a name hears no more of it, the singleton runs on") {
  names_world w;
  auto a = w.join("a", {"counter"});
  auto b = w.join("b");
  w.resolve(b, "apple");
  auto order = w.order();
  w.ask(forget{w.from(b), key("apple")});
  w.report(order, 5);
  CHECK(w.told_of<name_located>(b).empty());
  CHECK(w.query(query_name{key("apple")})->state == singleton_state::running);
  // A ghost of an old forget leaves a newer resolve alone, also behind the ghost of an older one.
  registry::resolve newer{w.open_from(b, 9), key("apple"), counter()};
  CHECK(w.ask(newer).code == status::located);
  w.ask(registry::resolve{w.open_from(b, 7), key("apple"), counter()});
  w.ask(forget{w.open_from(b, 8), key("apple")});
  // And a resolve that is decided after its forget registers nothing and places nothing.
  w.ask(forget{w.open_from(b, 12), key("pear")});
  CHECK(w.ask(registry::resolve{w.open_from(b, 11), key("pear"), counter()}).code == status::ended);
  w.ask(singleton_exited{w.from(a), key("apple"), order.second.grant, false, "done"});
  CHECK(w.told_of<name_gone>(b).size() == 1);
  CHECK(w.query(query_counts{}).names == 0);
}

TEST_CASE("a start that fails is told to all who wait, and forgotten") {
  names_world w;
  w.join("a", {"counter"});
  auto b = w.join("b");
  w.resolve(b, "apple");
  auto order = w.order();
  w.ask(start_failed{w.from(order.first), key("apple"), order.second.grant, "no memory"});
  auto gone = w.told_of<name_gone>(b);
  REQUIRE(gone.size() == 1);
  CHECK(gone[0].failed);
  CHECK(gone[0].reason == "no memory");
  // The late `started` of that run is nobody's.
  CHECK(w.report(order, 5).code == status::not_owner);
  CHECK_FALSE(w.query(query_name{key("apple")}));
}

TEST_CASE("a repeated resolve is answered from state") {
  names_world w;
  w.join("a", {"counter"});
  auto b = w.join("b");
  registry::resolve what{w.from(b), key("apple"), counter()};
  CHECK(w.ask(what).code == status::starting);
  auto order = w.order();
  w.report(order, 5);
  CHECK(w.ask(what).code == status::located);
  w.ask(singleton_exited{w.from(order.first), key("apple"), order.second.grant, false, ""});
  CHECK(w.ask(what).code == status::ended);
  CHECK(w.query(query_counts{}).names == 0);
}

TEST_CASE("R1: a repeated resolve is not answered with a later life, of which no news would come") {
  names_world w;
  auto a = w.join("a", {"counter"});
  auto b = w.join("b");
  registry::resolve what{w.from(b), key("apple"), counter()};
  CHECK(w.ask(what).code == status::starting);
  auto order = w.order();
  w.report(order, 5);
  w.ask(singleton_exited{w.from(order.first), key("apple"), order.second.grant, false, ""});
  CHECK(w.ask(registry::resolve{w.from(a), key("apple"), counter()}).code == status::starting);
  auto again = w.order();
  CHECK(w.ask(what).code == status::ended);
  w.report(again, 6);
  CHECK(w.ask(what).code == status::ended);
  CHECK(w.ask(registry::resolve{w.from(b), key("apple"), counter()}).code == status::located);
}

TEST_CASE("the end of a host places its singletons again in the same entry") {
  names_world w;
  auto a = w.join("a", {"counter"});
  auto client = w.join("client");
  w.resolve(client, "apple");
  auto order = w.order();
  w.report(order, 5);
  auto b = w.join("b", {"counter"});
  w.ask(close_session{a, end_reason::left, ""});
  auto again = w.order();
  CHECK(again.first == b);
  CHECK(again.second.grant > order.second.grant);
  CHECK(again.second.grant.value == w.at.value);
  // A sync has the order until it is carried out, and no location meanwhile.
  auto sync = w.reg.sync(b, paxtor::index{b.value});
  REQUIRE(sync);
  CHECK(std::holds_alternative<start_singleton>(sync->effects.at(0)));
  CHECK(registry::test::only_pending(*w.reg.sync(client, paxtor::index{0})) == 1);
  w.report(again, 6);
  CHECK(w.told_of<name_located>(client).size() == 2);
  CHECK(w.reg.sync(b, paxtor::index{b.value})->effects.empty());
  CHECK(w.reg.sync(client, paxtor::index{0})->effects.size() == 1);
  w.ask(close_session{b, end_reason::left, ""});
  auto gone = w.told_of<name_gone>(client);
  REQUIRE(gone.size() == 1);
  CHECK_FALSE(gone[0].failed);
  CHECK(gone[0].reason.find("no other can host it") != std::string::npos);
  auto none = w.resolve(client, "apple");
  CHECK(none.code == status::no_host);
  w.ask(close_session{client, end_reason::left, ""});
  CHECK(w.reg.nothing_left());
}

TEST_CASE("one that has ended is forgotten, whatever its policy: its host would start it again") {
  for (auto policy : {restart_policy::never, restart_policy::on_failure}) {
    names_world w;
    auto a = w.join("a", {"counter"});
    w.resolve(a, "apple", counter(policy));
    const auto order = w.order();
    w.report(order, 5);
    w.ask(singleton_exited{w.from(a), key("apple"), order.second.grant, true, "oops"});
    auto gone = w.told_of<name_gone>(a);
    REQUIRE(gone.size() == 1);
    CHECK(gone[0].reason == "oops");
    // One that has run is no failed start: whoever waits for it gets the next one.
    CHECK_FALSE(gone[0].failed);
    CHECK(w.query(query_counts{}).names == 0);
  }
}

TEST_CASE("a report counts only from the host, under its token") {
  names_world w;
  auto a = w.join("a", {"counter"});
  auto b = w.join("b");
  w.resolve(b, "apple");
  auto order = w.order();
  CHECK(w.ask(started{w.from(b), key("apple"), order.second.grant, local_actor_id{1}}).code
        == status::not_owner);
  CHECK(
    w.ask(started{w.from(a), key("apple"), token{order.second.grant.value + 1}, local_actor_id{1}})
      .code
    == status::not_owner);
  CHECK(w.ask(singleton_exited{w.from(b), key("apple"), order.second.grant, true, ""}).code
        == status::not_owner);
}

TEST_CASE("R5: placement asks for type, labels and room") {
  world w;
  open_session what;
  what.node = node_id{1};
  what.name = "ssd";
  what.types = {"counter"};
  what.labels = {{"disk", "ssd"}};
  what.capacity = 1;
  auto ssd = w.ask(what).opened;
  w.join("plain", {"counter"});
  w.join("other", {"printer"});
  auto spec = counter();
  spec.labels = {{"disk", "ssd"}};
  w.ask(registry::resolve{w.from(ssd), key("one"), spec});
  CHECK(w.query(query_name{key("one")})->node == "ssd");
  auto reply = w.ask(registry::resolve{w.from(ssd), key("two"), spec});
  CHECK(reply.code == status::no_host);
  CHECK(reply.detail.find("labels") != std::string::npos);
}

TEST_CASE("R5: who votes hosts what no other can, or what asks for its label") {
  for (const auto where : {placement::rendezvous, placement::fewest}) {
    CAPTURE(static_cast<int>(where));
    names_world w;
    const auto join = [&w](std::uint64_t id, bool votes) {
      open_session what;
      what.node = node_id{id};
      what.name = "n" + std::to_string(id);
      what.types = {"counter"};
      what.capacity = 4;
      if (votes)
        what.labels = {{votes_label, "yes"}};
      return w.ask(what).opened;
    };
    auto spec = counter();
    spec.where = where;
    auto number = 0;
    const auto home_of_next = [&](session_id asks) {
      const auto name = "s" + std::to_string(number++);
      CHECK(w.resolve(asks, name, spec).code == status::starting);
      return w.query(query_name{key(name)})->node;
    };
    const auto voter = join(1, true);
    CHECK(home_of_next(voter) == "n1");
    join(2, false);
    join(3, true);
    // It comes too late for what runs, and takes all else until it is full.
    CHECK(w.query(query_name{key("s0")})->node == "n1");
    for (int i = 0; i < 4; ++i)
      CHECK(home_of_next(voter) == "n2");
    CHECK(home_of_next(voter) != "n2");
    const auto fourth = join(4, false);
    CHECK(home_of_next(voter) == "n4");
    spec.labels = {{votes_label, "yes"}};
    CHECK(home_of_next(fourth) != "n4");
  }
}

TEST_CASE("R5: rendezvous spreads names and moves only those of the node that left") {
  world w;
  std::vector<session_id> hosts;
  for (int i = 0; i < 4; ++i)
    hosts.push_back(w.join("n" + std::to_string(i), {"counter"}));
  auto client = w.join("client");
  auto where = [&](int i) { return w.query(query_name{key("name-" + std::to_string(i))})->node; };
  std::map<std::string, int> load;
  std::vector<std::string> before;
  for (int i = 0; i < 200; ++i) {
    w.ask(registry::resolve{w.from(client), key("name-" + std::to_string(i)), counter()});
    before.push_back(where(i));
    ++load[before.back()];
  }
  CHECK(load.size() == 4);
  for (const auto& [name, count] : load)
    CHECK(count > 20);
  w.ask(close_session{hosts[2], end_reason::left, ""});
  for (int i = 0; i < 200; ++i) {
    if (before[static_cast<std::size_t>(i)] != "n2")
      CHECK(where(i) == before[static_cast<std::size_t>(i)]);
    else
      CHECK(where(i) != "n2");
  }
}

TEST_CASE("R5: fewest fills the emptiest node") {
  world w;
  for (int i = 0; i < 3; ++i)
    w.join("n" + std::to_string(i), {"counter"});
  auto client = w.join("client");
  auto spec = counter();
  spec.where = placement::fewest;
  for (int i = 0; i < 9; ++i)
    w.ask(registry::resolve{w.from(client), key("name-" + std::to_string(i)), spec});
  auto members = w.query(query_members{}).members;
  for (int i = 0; i < 3; ++i)
    CHECK(members[static_cast<std::size_t>(i)].singletons == 3);
  CHECK(hash_text("") == 0xcbf29ce484222325ULL);
  CHECK(hash_text("a") == 0xaf63dc4c8601ec8cULL);
}

TEST_CASE("R1: a repeated resolve is not answered by what others have resolved since") {
  names_world w;
  const auto user = w.join("user");
  const registry::resolve refused{w.open_from(user, 1), key("apple"), counter()};
  CHECK(w.ask(refused).code == status::no_host);
  const auto host = w.join("host", {"counter", "printer"});
  const registry::resolve accepted{w.open_from(user, 2), key("apple"), counter()};
  CHECK(w.ask(accepted).code == status::starting);
  const auto order = w.order();
  CHECK(w.ask(refused).code == status::no_host);
  w.report(order, 5);
  w.ask(singleton_exited{w.from(host), key("apple"), order.second.grant, false, "done"});
  auto printer = counter();
  printer.type = "printer";
  CHECK(w.ask(registry::resolve{w.open_from(user, 3), key("apple"), printer}).code
        == status::starting);
  CHECK(w.ask(accepted).code == status::type_mismatch);
}

TEST_CASE("a caller of the wrong type gets no news, and a host's reports must fit the state") {
  names_world w;
  const auto host = w.join("host", {"counter"});
  const auto user = w.join("user");
  w.resolve(host, "apple");
  const auto order = w.order();
  auto printer = counter();
  printer.type = "printer";
  CHECK(w.resolve(user, "apple", printer).code == status::type_mismatch);
  w.report(order, 5);
  CHECK(w.told_of<name_located>(user).empty());
  const auto grant = order.second.grant;
  CHECK(w.ask(started{w.from(host), key("pear"), grant, local_actor_id{5}}).code
        == status::not_owner);
  for (const auto* name : {"apple", "pear"})
    CHECK(w.ask(start_failed{w.from(host), key(name), grant, "late"}).code == status::not_owner);
  CHECK(w.resolve(user, "apple").code == status::located);
}

TEST_CASE("a singleton that starts during its host's drain moves as soon as it has started") {
  names_world w;
  const auto host = w.join("host", {"counter"});
  const auto user = w.join("user");
  w.resolve(user, "apple");
  const auto order = w.order();
  w.join("next", {"counter"});
  w.ask(drain{w.from(user), "host", true});
  CHECK(w.told_of<hand_over>(host).empty());
  w.report(order, 5);
  CHECK(w.told_of<hand_over>(host).size() == 1);
  CHECK(w.told_of<name_located>(user).empty());
}

TEST_CASE("a drain's report lists a bounded number of singletons, and says if there are more") {
  for (const auto count : {max_waiting_shown, max_waiting_shown + 1}) {
    names_world w;
    const auto host = w.join("host", {"counter"});
    for (std::size_t i = 0; i < count; ++i) {
      outcome ignored; // The audit of each step would be quadratic.
      w.at = w.at.next();
      w.reg.apply(w.at, registry::resolve{w.from(host), key(std::to_string(i)), counter()},
                  ignored);
    }
    report told;
    REQUIRE(registry::decode(w.ask(drain{w.from(host), "host", true}).value, told));
    CHECK(std::get<drain_report>(told).left.size() == max_waiting_shown);
    CHECK(std::get<drain_report>(told).more == (count > max_waiting_shown));
  }
}

TEST_CASE("names, types, arguments and labels count towards the limit in bytes") {
  constexpr std::size_t bytes_each = std::size_t{1} << 16;
  names_world w;
  open_session open;
  open.node = node_id{1};
  open.name = "host";
  open.types = {"counter"};
  open.labels = {{"zone", std::string(96, 'z')}};
  const auto host = w.ask(open).opened;
  auto spec = counter();
  spec.labels = open.labels;
  spec.args = blob{std::string(bytes_each - 100 - spec.type.size() - 6, 'x')};
  std::size_t accepted = 0;
  for (std::size_t i = 0; i < max_names_bytes / bytes_each + 2; ++i) {
    outcome out;
    w.at = w.at.next();
    // With its quotes, each name has 6 bytes.
    w.reg.apply(w.at, registry::resolve{w.from(host), key(std::to_string(1000 + i)), spec}, out);
    accepted += out.answers.at(0).what.code == status::starting ? 1 : 0;
  }
  CHECK(accepted == max_names_bytes / bytes_each);
  w.reg.check_all();
}

TEST_CASE("a required label must have the same value on the host") {
  names_world w;
  w.ask(open_session{node_id{1}, 1, "host", {}, {"counter"}, {{"zone", "east"}}, 0, {}});
  const auto caller = w.join("caller");
  auto spec = counter();
  spec.labels["zone"] = "west";
  CHECK(w.resolve(caller, "apple", spec).code == status::no_host);
  spec.labels["zone"] = "east";
  CHECK(w.resolve(caller, "apple", spec).code == status::starting);
}

TEST_CASE("the score of a host never changes, because voters of all releases must place alike") {
  // The first output of splitmix64 for the seed 0.
  CHECK(rendezvous_score(0, 1) == 0xe220a8397b1dcdafULL);
}

} // namespace registry_names_test
