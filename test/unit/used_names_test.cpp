// used_names alone. Answers, news and syncs reach a node on different ways, so the test delivers
// them in each order in which one can overtake another.

#include "libpaxtor/session/client/used_names.hpp"

#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <variant>
#include <vector>

namespace paxtor::session::used_names_test {

using namespace std::chrono_literals;
using registry::status;
using lines = std::vector<std::string>;

namespace {

constexpr duration quick = 75ms;

/// A node with a session that uses one name. Instance n of that singleton has the token n,
/// and runs in session n.
struct node {
  const term name = term::from_canonical("1");
  const lease_options options;
  agent_io io{time_point{1h}, leader_finder{{}, quick, 1s, generator{1}, time_point{1h}}};
  session_state session{session_lease{options}};
  request_table requests{io};
  used_names names{io, session, requests, options, {}};
  registry::singleton_spec spec;

  node() {
    spec.type = "counter";
    session.at = session_phase::open;
    session.id = session_id{1};
    pass({});
  }

  void pass(duration time) {
    io.now += time;
    (void)session.lease.answered(io.now, session.lease.renew(io.now));
    names.tick();
  }

  [[nodiscard]] registry::location instance(std::uint64_t grant) const {
    return {name, token{grant}, session_id{grant}, {}, {}, {}, {}, spec.type};
  }

  void request() {
    const resolve_request wanted{name, spec};
    const auto id = requests.next_id();
    requests.add(id, wanted, {});
    requests.await_name(id, name);
    names.resolve(wanted);
  }

  void answer(status code, std::uint64_t grant = 0) {
    registry::answer reply;
    reply.code = code;
    reply.grant = token{grant};
    if (code == status::located)
      reply.where = {instance(grant)};
    names.answered({{}, name, spec}, reply);
  }

  void ends(std::uint64_t grant) { names.gone({name, token{grant}, false, "done"}); }

  /// Resolves the name to instance 5.
  void follow() {
    request();
    answer(status::located, 5);
    REQUIRE(said() == lines{"resolve", "located 5", "moved to 5"});
  }

  /// What it has sent to the log and told its actors since the last call.
  lines said() {
    const auto commands = io.commands.take(io.now, session.id, [](const auto&) { return false; });
    lines result;
    for (const auto& sent : commands) {
      registry::command command;
      REQUIRE(decode(sent.bytes, command));
      result.emplace_back(std::holds_alternative<registry::resolve>(command) ? "resolve"
                                                                             : "forget");
    }
    for (const auto& told : std::exchange(io.out.notices, {})) {
      if (const auto* moved = std::get_if<name_moved>(&told))
        result.push_back(moved->where ? "moved to " + to_string(moved->where->grant)
                                      : std::string{moved->failed ? "cannot run" : "gone"});
      else if (const auto* found = std::get_if<located>(std::get_if<completion>(&told)))
        result.push_back("located " + to_string(found->where.grant));
      else
        result.emplace_back("failed");
    }
    return result;
  }
};

} // namespace

TEST_CASE("used names: late news of an earlier instance changes nothing") {
  node x;
  x.follow();
  x.names.located(x.instance(4));
  x.ends(4);
  x.request();
  CHECK(x.said() == lines{"located 5"});
}

TEST_CASE("used names: an answer that the instance's end has overtaken is asked for again") {
  for (const auto code : {status::located, status::starting, status::ended}) {
    CAPTURE(static_cast<int>(code));
    node x;
    x.request();
    CHECK(x.said() == lines{"resolve"});
    x.ends(5);
    CHECK(x.said() == lines{"resolve"});
    x.answer(code, 5);
    CHECK(x.said() == lines{"resolve"});
    x.answer(status::located, 6);
    CHECK(x.said() == lines{"located 6", "moved to 6"});
    // Without a caller nothing is started again.
    x.ends(6);
    x.answer(code, 6);
    CHECK(x.said() == lines{"gone"});
  }
}

TEST_CASE("used names: answers that nobody waits for, or that lack the place, are ignored") {
  node x;
  CHECK(x.names.forget(x.name));
  x.answer(status::located, 5);
  CHECK(x.said().empty());
  x.request();
  registry::answer without_place;
  without_place.code = status::located;
  x.names.answered({{}, x.name, x.spec}, without_place);
  CHECK(x.said() == lines{"resolve"});
}

TEST_CASE("used names: a sync ends only the instances that began before it") {
  node x;
  x.follow();
  x.names.synced({}, index{4});
  x.names.synced({x.name}, index{5});
  CHECK(x.said().empty());
  x.names.synced({}, index{5});
  CHECK(x.said() == lines{"gone"});
}

TEST_CASE("used names: a start whose news a sync may have covered is asked for again") {
  for (const std::uint64_t grant : {5U, 6U}) {
    node x;
    x.request();
    x.session.seen.begin(session_id{5});
    x.names.synced({}, index{5});
    x.answer(status::starting, grant);
    CHECK(x.said() == lines{"resolve"});
    x.pass(quick);
    CHECK(x.said() == (grant == 5 ? lines{"resolve"} : lines{}));
  }
}

TEST_CASE("used names: each suspicion is answered later than the one before, until a calm") {
  node x;
  x.follow();
  const auto answered_after = [&x](duration pause) {
    x.names.suspect(x.name, {});
    x.pass(pause - 1us);
    x.names.suspect(x.name, {}); // A second one delays nothing.
    CHECK(x.said().empty());
    x.pass(1us);
    CHECK(x.said() == lines{"moved to 5"});
  };
  answered_after(quick);
  answered_after(2 * quick);
  x.pass(2 * x.options.ttl - 2 * quick);
  answered_after(4 * quick);
  x.pass(2 * x.options.ttl);
  answered_after(quick);
}

TEST_CASE("used names: every suspicion ends with news") {
  node x;
  x.follow();
  x.names.suspect(x.name, {});
  SUBCASE("of the same place") {
    x.names.located(x.instance(5));
    CHECK(x.said() == lines{"moved to 5"});
  }
  SUBCASE("of the next instance, if the host says that this one is over") {
    x.names.suspect(x.name, token{5});
    x.pass(1s);
    CHECK(x.said().empty());
    x.names.located(x.instance(6));
    CHECK(x.said() == lines{"moved to 6"});
  }
  SUBCASE("that it cannot run") {
    x.answer(status::no_host);
    CHECK(x.said() == lines{"cannot run"});
  }
  SUBCASE("of the next session") {
    x.session.at = session_phase::fenced;
    x.names.session_lost();
    CHECK_FALSE(x.names.next_look());
    x.pass(1s);
    CHECK(x.said().empty());
    x.session.at = session_phase::open;
    x.names.session_up();
    CHECK(x.said() == lines{"gone"});
  }
  CHECK_FALSE(x.names.next_look());
}

TEST_CASE("S5: a node resolves a name again when messages wait for it and its host has ended") {
  node n;
  n.follow();
  SUBCASE("the messages come first") {
    n.names.set_messages_wait(n.name, true);
    n.names.on_host_ended(session_id{4});
    n.pass({});
    CHECK(n.said().empty());
    n.names.on_host_ended(session_id{5});
    CHECK(n.names.next_look() == n.io.now);
    n.pass({});
  }
  SUBCASE("the end comes first") {
    n.names.on_host_ended(session_id{5});
    n.pass({});
    CHECK(n.said().empty());
    n.names.set_messages_wait(n.name, true);
  }
  CHECK(n.said() == lines{"resolve"});
  n.answer(status::starting, 6);
  n.names.on_host_ended(session_id{5}); // A sync repeats it.
  n.pass(1s);
  n.names.located(n.instance(6));
  CHECK(n.said() == lines{"moved to 6"});
}

TEST_CASE("S5: a node resolves again what was starting, or located, when a host ended") {
  node n;
  n.request();
  n.names.set_messages_wait(n.name, true);
  n.answer(status::starting, 5);
  REQUIRE(n.said() == lines{"resolve"});
  SUBCASE("starting") {
    n.names.on_host_ended(session_id{5});
  }
  SUBCASE("the end has overtaken the place") {
    n.names.set_messages_wait(n.name, false);
    n.names.on_host_ended(session_id{5});
    n.names.set_messages_wait(n.name, true);
    n.answer(status::located, 5);
    REQUIRE(n.said() == lines{"located 5", "moved to 5"});
  }
  n.pass({});
  CHECK(n.said() == lines{"resolve"});
}

TEST_CASE("S5: a node has few repeated resolves open, and skips names that have moved") {
  node n;
  std::vector<registry::location> places;
  for (std::size_t i = 0; i < used_names::max_open_reminders + 2; ++i) {
    auto& where = places.emplace_back(n.instance(5));
    where.name = term::from_canonical(std::to_string(1000 + i));
    n.names.resolve({where.name, n.spec});
    n.names.located(where);
    n.names.set_messages_wait(where.name, true);
  }
  (void)n.said();
  n.names.on_host_ended(session_id{5});
  n.pass({});
  CHECK(n.said().size() == used_names::max_open_reminders);
  CHECK_FALSE(n.names.next_look());
  auto moved = n.instance(6);
  moved.name = places.back().name;
  n.names.located(moved);
  registry::answer starting;
  starting.code = status::starting;
  starting.grant = token{7};
  for (const auto& where : {places[0], places[1]})
    n.names.answered({{}, where.name, n.spec}, starting);
  n.pass({});
  CHECK(n.said() == lines{"resolve", "moved to 6"});
}

TEST_CASE("R18: a host's word counts only while the session waits for that very start") {
  node n;
  n.request();
  n.names.answered({{}, n.name, n.spec}, {.number = {},
                                          .code = status::starting,
                                          .grant = token{5},
                                          .opened = {},
                                          .value = {},
                                          .detail = {},
                                          .where = {n.instance(5)}});
  bool counts = false;
  SUBCASE("nothing else has happened") {
    CHECK_FALSE(n.names.runs_at(n.instance(6)));
    counts = true;
  }
  SUBCASE("the lease is over") {
    n.io.now += n.options.ttl;
  }
  SUBCASE("the node has a new session") {
    n.names.session_lost();
  }
  SUBCASE("the log has told its end") {
    n.ends(5);
  }
  SUBCASE("a sync lacks it") {
    n.names.synced({}, index{9});
  }
  CHECK(n.names.runs_at(n.instance(5)) == counts);
  CHECK(n.requests.is_awaited(n.name) == !counts);
  CHECK(n.names.is_ahead_of_log(&n.name, n.io.now) == counts);
  CHECK(n.names.is_ahead_of_log(nullptr, n.io.now) == counts);
  CHECK_FALSE(n.names.is_ahead_of_log(nullptr, n.io.now - duration{1}));
  n.io.now += n.options.ttl / 2;
  CHECK_FALSE(n.names.is_ahead_of_log(&n.name, n.io.now));
  n.io.now -= n.options.ttl / 2;
  n.names.located(n.instance(5));
  CHECK_FALSE(n.names.is_ahead_of_log(&n.name, n.io.now));
}

} // namespace paxtor::session::used_names_test
