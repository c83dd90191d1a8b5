// Saved state in the registry: who may write (C1), who gets it (C2), alarms (C5), the quota (C7).

#include <map>
#include <string>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/interface_codes.hpp"
#include "test/unit/lessor_fixture.hpp"
#include "test/unit/state_world.hpp"

namespace registry_cells_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;
using namespace paxtor::registry::test::saving;

TEST_CASE("C1: only the present instance of a singleton can save") {
  state_world w{2};
  w.run("a");
  const auto version = w.answered<save_report>(w.by_host("a", "first")).version;
  CHECK(version == w.at.value);
  auto late = w.by_host("a", "late");
  SUBCASE("its host has started it again") {
    w.order(control_action::restart, "a");
    w.settle();
    late.from = w.from(late.from.session);
    CHECK(w.ask(late).code == status::not_owner);
  }
  SUBCASE("its host was frozen for longer than its lease") {
    w.expire(w.host("a"));
    CHECK(w.ask(late).code == status::no_session);
  }
  SUBCASE("another node knows the token") {
    late.from = w.from(w.caller);
    CHECK(w.ask(late).code == status::not_owner);
  }
  SUBCASE("it names another version") {
    late.if_version = version - 1;
    CHECK(w.ask(late).code == status::conflict);
  }
  SUBCASE("an operator") {
    CHECK(w.ask(w.by_operator(state_kind::singleton, "a", "late")).code == status::busy);
  }
  CHECK(w.value("a") == "first");
  CHECK(w.stored("a").version == version);
}

TEST_CASE("C1: only the holder of a lock can save its state") {
  state_world w{1};
  const auto other = w.hosts.at("h1");
  CHECK(w.ask(w.by_holder(w.from(w.caller), 1, "nobody")).code == status::not_owner);
  w.lock(w.caller, 1, {"k"});
  w.lock(other, 1, {"k"});
  CHECK(w.ask(w.by_holder(w.from(w.caller), 1, "holder")).code == status::ok);
  CHECK(w.ask(w.by_holder(w.from(w.caller), 2, "neighbour")).code == status::not_owner);
  CHECK(w.ask(w.by_holder(w.from(other), 1, "waiter")).code == status::not_owner);
  CHECK(w.ask(w.by_operator(state_kind::lock, "k", "operator")).code == status::busy);
  w.exit(w.caller, 1);
  CHECK(w.ask(w.by_holder(w.from(w.caller), 1, "ended")).code == status::not_owner);
  CHECK(w.value("k", state_kind::lock) == "holder");
  CHECK(w.stored("k", state_kind::singleton).version == 0);
  CHECK(w.ask(w.by_holder(w.from(other), 1, "next")).code == status::ok);
  w.exit(other, 1);
  CHECK(w.answered<save_report>(w.by_operator(state_kind::lock, "k", "")).version == 0);
  CHECK(w.query(query_counts{}).state_bytes == 0);
}

TEST_CASE("C1: a strict holder saves in the next session of its process") {
  state_world w{1};
  w.lock(w.hosts.at("h1"), 1, {"k"}, acquire_mode::wait, ownership::strict);
  w.expire("h1");
  w.add_host("h1", false, 2);
  CHECK(w.ask(w.by_holder(w.from(w.hosts.at("h1")), 1, "done")).code == status::ok);
}

TEST_CASE("C1: of two saves of a holder the later stays, in whatever order the log has them") {
  for (const std::string later : {"later", ""}) {
    state_world w{0};
    w.lock(w.caller, 1, {"k"});
    w.ask(w.by_holder(w.open_from(w.caller, 3), 1, later));
    w.check_image();
    CHECK(w.ask(w.by_holder(w.open_from(w.caller, 2), 1, "earlier")).code == status::ok);
    CHECK(w.value("k", state_kind::lock) == later);
  }
}

TEST_CASE("a save erases, changes and adds parts whose names have one length") {
  state_world w{1};
  w.run("a");
  auto first = w.by_host("a", "");
  first.parts = {{"once:a", blob{"1"}}, {"once:b", blob{"2"}}, {"once:c", blob{"3"}}};
  REQUIRE(w.ask(first).code == status::ok);
  auto second = w.by_host("a", "");
  second.parts = {
    {"once:a", {}}, {"once:b", blob{"4"}}, {"once:d", blob{"5"}}, {"once:e", blob{"6"}}};
  REQUIRE(w.ask(second).code == status::ok);
  CHECK(
    cell_of(w.stored("a")).parts
    == cell_parts{
      {"once:b", blob{"4"}}, {"once:c", blob{"3"}}, {"once:d", blob{"5"}}, {"once:e", blob{"6"}}});
}

TEST_CASE("R1: a repeated save changes nothing, and is told the same version") {
  state_world w{0};
  w.lock(w.caller, 1, {"k"});
  const auto first = w.by_holder(w.open_from(w.caller, 2), 1, "first");
  const auto version = w.answered<save_report>(first).version;
  w.ask(w.by_holder(w.open_from(w.caller, 3), 1, "second"));
  CHECK(w.answered<save_report>(first).version == version);
  CHECK(w.value("k", state_kind::lock) == "second");
}

TEST_CASE("C2: the next instance gets the last save, in its order and in a sync") {
  state_world w{2};
  w.run("a");
  auto first = w.by_host("a", "old");
  first.parts.emplace("once:1", blob{"answer"});
  first.parts.emplace("once:2", blob{"answer"});
  w.ask(first);
  auto second = w.by_host("a", "new", noon);
  second.parts.emplace("once:1", blob{});
  w.ask(second);
  cell expected{w.at, 1, noon, 0, value_of("new")};
  expected.parts.emplace("once:2", blob{"answer"});
  CHECK(w.stored("a").receipts == 1);
  w.die(w.host("a"), killed);
  CHECK(w.last_order("a").state == expected);
  CHECK(w.last_order("a").bytes_to_fetch == 0);
  CHECK(cell_of(w.stored("a")) == expected);
  const auto sync = w.reg.sync(session_id{w.report("a").session}, {}).value_or(effects_for{});
  CHECK(std::get<start_singleton>(sync.effects.at(0)).state == expected);
}

TEST_CASE("C2: start orders carry a bounded amount of state, and name the rest") {
  state_world w{1};
  const auto size = max_cell_in_order / 2;
  const auto count = 2 * max_cells_in_orders / size;
  for (std::size_t i = 0; i <= count; ++i) {
    const auto name = "n" + std::to_string(i);
    w.use(name);
    w.ask(w.by_host(name, std::string(i == 0 ? max_cell_in_order : size, 'x')));
  }
  w.settle();
  w.add_reader("h2", 1);
  w.apply(expire_session{w.hosts.at("h1"), w.reg.epoch()}); // The bound is for one entry.
  std::size_t carried = 0;
  const auto orders = w.told_of<start_singleton>(w.hosts.at("h2"));
  for (const auto& order : orders) {
    CHECK(order.state.version.valid());
    CHECK(order.state.parts.empty() == (order.bytes_to_fetch > size));
    carried += order.state.parts.size() * size;
  }
  CHECK(orders.front().state.parts.empty());
  CHECK(carried <= max_cells_in_orders);
  CHECK(carried > max_cells_in_orders / 2);
  CHECK(orders.back().state.parts.empty());
  w.reap_all();
  CHECK(w.told_of<start_singleton>(w.hosts.at("h2")).size() == count + 1);
}

TEST_CASE("C2: no host gets a schema that it cannot read") {
  state_world w{0};
  w.add_reader("new", 10);
  w.run("a");
  w.add_reader("old", 9);
  w.add_host("stateless");
  auto upgraded = w.by_host("a", "v");
  upgraded.schema = 10;
  SUBCASE("a fail-over") {
    w.ask(upgraded);
    CHECK(w.order(control_action::move, "a", "old").code == status::invalid);
    w.die("new", killed);
    const auto refused = w.use("a");
    CHECK(refused.code == status::no_host);
    CHECK(refused.detail.find("schema 10") != std::string::npos);
  }
  SUBCASE("the last save of a move raises the schema") {
    REQUIRE(w.order(control_action::move, "a", "old").code == status::ok);
    w.ask(upgraded);
    w.settle();
    CHECK(w.host("a") == "new");
  }
  CHECK(w.told_of<start_singleton>(w.hosts.at("old")).empty());
  CHECK(w.told_of<start_singleton>(w.hosts.at("stateless")).empty());
}

TEST_CASE("C2: reports show the keys that no host can run") {
  state_world w{1};
  w.put_to_sleep("old", 0);
  w.ask(w.by_operator(state_kind::lock, "k", "v"));
  for (const auto* name : {"a", "b", "b"}) {
    auto cmd = w.by_operator(state_kind::singleton, name, "v");
    cmd.schema = 2;
    REQUIRE(w.ask(cmd).code == status::ok);
  }
  const auto problem_of = [&](const char* name) {
    return w.query(query_why{key(name)}).saved.at(0).problem;
  };
  CHECK(problem_of("old").empty());
  CHECK(problem_of("k").empty());
  CHECK(problem_of("a") == "no host reads schema 2");
  CHECK(w.query(query_states{}).states.at(0).problem == problem_of("a"));
  CHECK(w.query(query_counts{}).unreadable_states == 2);
  CHECK(w.query(query_counts{}).unreadable_type == job().type);
  SUBCASE("a host reads them") {
    w.add_reader("h2", 3);
    CHECK(problem_of("a").empty());
  }
  SUBCASE("the service is down") {
    w.die("h1", killed);
    CHECK(problem_of("a") == "no node hosts its type");
  }
  CHECK(w.query(query_counts{}).unreadable_states == 0);
}

TEST_CASE("C2: an unfinished import is counted as such, with a host of its type or without") {
  state_world w{1};
  w.put_to_sleep("old", 0);
  auto cmd = w.by_operator(state_kind::singleton, "a", "v");
  cmd.schema = unfinished_import_schema;
  cmd.extension.emplace();
  REQUIRE(w.ask(cmd).code == status::ok);
  CHECK(w.query(query_counts{}).unfinished_imports == 1);
  CHECK(w.query(query_counts{}).unreadable_states == 0);
  w.die("h1", killed);
  CHECK(w.query(query_counts{}).unfinished_imports == 1);
}

TEST_CASE("C2: state is not handed to another type") {
  state_world w{1};
  w.put_to_sleep("a", 0);
  auto other = job();
  other.type = "task";
  CHECK(w.use("a", other).code == status::type_mismatch);
  w.order(control_action::erase, "a");
  CHECK(w.use("a", other).code == status::starting);
}

TEST_CASE("C2: an erase takes the last save of the instance with it") {
  state_world w{1};
  w.run("a");
  w.ask(w.by_host("a", "first"));
  w.order(control_action::erase, "a");
  CHECK(w.ask(w.by_host("a", "last", noon)).code == status::ok);
  SUBCASE("it ends") {
    w.settle();
  }
  SUBCASE("its host dies") {
    w.die("h1", killed);
  }
  CHECK(w.state("a") == "absent");
  CHECK(w.query(query_counts{}).states == 0);
  CHECK(w.reg.next_wake_ms() == 0);
}

TEST_CASE("R10: an erase leaves an always-on singleton on, unless it is stopped too") {
  const auto after = [](std::initializer_list<control_action> orders,
                        activation activate = activation::always, bool has_host = true) {
    state_world w{1};
    w.run("a", job(activate));
    w.ask(w.by_host("a", "v"));
    if (!has_host)
      w.die("h1", killed);
    for (const auto action : orders)
      w.order(action, "a");
    w.settle();
    w.reap_all();
    w.settle();
    CHECK(w.value("a").empty());
    return w.state("a");
  };
  using enum control_action;
  CHECK(after({erase}) == "running");
  CHECK(after({erase, erase}) == "running");
  CHECK(after({restart, erase}) == "running");
  CHECK(after({erase}, activation::always, false) == "waiting");
  CHECK(after({erase, stop}) == "absent");
  CHECK(after({stop, erase}) == "absent");
  CHECK(after({erase}, activation::usual) == "absent");
}

TEST_CASE("C5: an alarm starts a singleton that sleeps, with its spec, and not early") {
  state_world w{1};
  auto spec = job();
  spec.args = blob{"arguments"};
  w.run("a", spec);
  auto saved = w.by_host("a", "v", noon);
  saved.tidy_ms = noon + 1;
  w.ask(saved);
  CHECK(w.reg.next_wake_ms() == 0);
  w.quit("a");
  CHECK(w.reg.next_wake_ms() == noon);
  CHECK(w.query(query_counts{}).next_alarm == wall_time_of(noon));
  CHECK(w.query(query_counts{}).next_alarm_key == R"("a")");
  w.apply(reap{1, noon - 1});
  CHECK(w.state("a") == "absent");
  w.tick(noon);
  CHECK(w.last_order("a").spec == spec);
  w.settle();
  w.ask(w.by_host("a", "rung"));
  w.quit("a");
  CHECK(w.state("a") == "absent");
  CHECK(w.reg.next_wake_ms() == 0);
  CHECK(w.stored("a").spec.empty());
}

TEST_CASE("C5: a singleton that ends without moving its alarm is started again, with pauses") {
  state_world w{1};
  w.put_to_sleep("a", noon);
  for (const auto pause : {first_retry_ms, 2 * first_retry_ms}) {
    w.tick(noon);
    w.settle();
    REQUIRE(w.state("a") == "running");
    w.quit("a");
    w.pass(pause - 500);
    w.tick(noon);
    CHECK(w.state("a") == "backing_off");
    w.pass(500);
  }
  // The clock that has woken it was wrong, and the next leader's is right.
  w.tick(noon - 1);
  CHECK(w.state("a") == "absent");
  CHECK(w.reg.next_wake_ms() == noon);
}

TEST_CASE("C5: an alarm that is due waits for a host, and says so") {
  state_world w{1};
  w.put_to_sleep("a", noon);
  w.die("h1", killed);
  w.tick(noon);
  CHECK(w.state("a") == "waiting");
  CHECK(w.report("a").problem.find("no node") != std::string::npos);
  CHECK(w.reg.next_wake_ms() == 0);
  SUBCASE("a host joins") {
    w.add_reader("h2", 1);
    CHECK(w.state("a") == "starting");
  }
  SUBCASE("an operator takes the alarm away") {
    w.ask(w.by_operator(state_kind::singleton, "a", "v"));
    CHECK(w.state("a") == "absent");
  }
}

TEST_CASE("C5: an alarm gets the room that a full host makes, and callers hear that it is full") {
  state_world w{0};
  w.add_reader("h1", 1, 1);
  w.put_to_sleep("a", noon);
  w.run("b");
  w.tick(noon);
  resolve wanted{w.from(w.caller), key("c"), job()};
  CHECK(w.ask(wanted).hosts_are_full);
  CHECK(w.ask(wanted).hosts_are_full);
  wanted.from = w.from(w.caller);
  wanted.spec.type = "task";
  CHECK_FALSE(w.ask(wanted).hosts_are_full);
  w.quit("b");
  w.reap_all();
  CHECK(w.state("a") == "starting");
}

TEST_CASE("C5: the alarm of a stopped singleton waits for a message") {
  state_world w{1};
  w.put_to_sleep("a", noon);
  SUBCASE("it sleeps") {}
  SUBCASE("it runs") {
    w.run("a");
  }
  w.order(control_action::stop, "a");
  w.settle();
  CHECK(w.stored("a").stopped);
  CHECK(w.reg.next_wake_ms() == 0);
  CHECK(w.query(query_counts{}).alarms == 0);
  w.run("a");
  w.quit("a");
  CHECK(w.reg.next_wake_ms() == noon);
}

TEST_CASE("C5: an imported alarm needs the spec of its type") {
  state_world w{1};
  w.put_to_sleep("a", noon);
  auto imported = w.by_operator(state_kind::singleton, "b", "v");
  imported.alarm_ms = noon - 1;
  CHECK(w.ask(imported).code == status::invalid);
  imported.from = w.from(w.caller);
  imported.spec = blob{w.stored("a").spec};
  CHECK(w.ask(imported).code == status::ok);
  w.apply(reap{1, noon});
  CHECK(w.state("b") == "starting");
  CHECK(w.state("a") == "absent");
}

TEST_CASE("C5: a leader brings its time of day into the log only when an alarm is due") {
  paxtor::session::lessor_fixture::leading_lessor leader;
  leader.lead();
  paxtor::session::applied_note note{slot{++leader.slots}, {}};
  note.next_wake_ms = noon;
  leader.keeper.applied(leader.now, note);
  leader.keeper.tick(leader.now, noon - 1);
  CHECK(leader.keeper.take_output().proposals.empty());
  leader.keeper.tick(leader.now, noon);
  CHECK(leader.keeper.take_output().proposals.at(0).command
        == encode(command{reap{reaped_at_first, noon}}));
  leader.keeper.tick(leader.now, noon);
  CHECK(leader.keeper.take_output().proposals.empty());
}

TEST_CASE("C6: receipts expire without a start, and nothing else goes with them") {
  state_world w{1};
  const auto save_receipt = [&](const char* name, const char* value, std::uint64_t alarm_ms) {
    w.run(name);
    auto cmd = w.by_host(name, value, alarm_ms);
    cmd.parts.emplace("once:k", blob{"receipt"});
    cmd.tidy_ms = noon;
    REQUIRE(w.ask(cmd).code == status::ok);
  };
  save_receipt("a", "v", noon + 5);
  save_receipt("erased", "", 0);
  save_receipt("runs", "v", 0);
  w.quit("a");
  w.quit("erased");
  machine restored;
  REQUIRE(restored.restore(w.reg.image()));
  CHECK(restored.next_wake_ms() == noon + 5);
  CHECK(w.reg.next_receipt_expiry_ms() == noon);
  w.apply(reap{9, noon, noon - 1});
  CHECK(w.stored("a").receipts == 1);
  w.apply(reap{1, 0, noon});
  CHECK(w.stored("a").receipts == 0);
  CHECK(w.stored("erased").receipts == 1);
  w.apply(reap{9, 0, noon});
  CHECK(w.query(query_counts{}).states == 2);
  CHECK(w.state("erased") == "absent");
  CHECK(w.stored("runs").receipts == 1);
  w.tick(noon + 5);
  CHECK(w.last_order("a").state.parts == value_of("v"));
}

TEST_CASE("C8: the time of the cluster is the median of its nodes' clocks") {
  namespace fixture = paxtor::session::lessor_fixture;
  fixture::leading_lessor leader;
  for (std::uint64_t n = 1; n <= 6; ++n) {
    leader.open(session_id{n}, node_id{n});
    if (n == 3) // The others join later, and count only when they have renewed.
      leader.lead();
  }
  paxtor::session::applied_note note{slot{++leader.slots}, {}};
  note.next_receipt_expiry_ms = noon + 1;
  leader.keeper.applied(leader.now, note);
  std::vector<std::string> proposed;
  const auto after_renewal = [&](std::uint64_t n, std::uint64_t unix_ms) {
    leader.keeper.step(leader.now, node_id{n},
                       paxtor::session::renew{session_id{n}, 1, {}, unix_ms});
    const auto round = leader.keeper.take_output().confirms.at(0);
    leader.keeper.tick(leader.now, 2 * noon);
    const auto output = leader.confirm(round);
    for (const auto& proposal : output.proposals)
      proposed.push_back(proposal.command);
    return fixture::all<paxtor::session::renewed>(output).at(0).cluster_ms;
  };
  CHECK(after_renewal(1, 2 * noon) == 0);
  CHECK(after_renewal(2, noon) == noon);
  CHECK(after_renewal(3, 5) == noon);
  CHECK(after_renewal(3, 0) == noon); // It tells no time, which leaves two.
  CHECK(proposed.empty());
  CHECK(after_renewal(3, noon + 1) == noon + 1);
  CHECK(proposed == std::vector{encode(command{reap{reaped_at_first, 0, noon + 1}})});
}

TEST_CASE("C10: a caller replaces a definition that runs nowhere, and its alarm follows") {
  for (const std::string state : {"absent", "starting", "backing_off", "running"}) {
    CAPTURE(state);
    state_world w{1};
    w.put_to_sleep("a", noon);
    if (state != "absent")
      w.tick(noon);
    if (state == "backing_off")
      w.broken.insert("h1");
    if (state != "starting")
      w.settle();
    REQUIRE(w.state("a") == state);
    CHECK(w.query(query_states{}).states.at(0).problem.empty() == (state != "backing_off"));
    w.broken.clear();
    auto wanted = job();
    wanted.args = blob{"new"};
    w.use("a", wanted);
    w.settle();
    const bool replaced = state != "running";
    CHECK((w.last_order("a").spec == wanted) == (replaced || state == "absent"));
    CHECK((w.stored("a").spec == encode(wanted)) == replaced);
  }
}

TEST_CASE("C10: a definition stays for a caller that waits, only uses it, or asks the impossible") {
  state_world w{1};
  auto wanted = job(activation::always);
  wanted.args = blob{"new"};
  w.broken.insert("h1");
  w.ask(resolve{w.from(w.caller), key("a"), job(activation::always)});
  SUBCASE("the first caller waits for the start") {}
  SUBCASE("it only uses the always-on singleton") {
    w.settle();
    wanted.activate = activation::usual;
  }
  SUBCASE("no host has its label") {
    w.settle();
    wanted.labels = {{"zone", "misspelt"}};
  }
  w.broken.clear();
  w.run("a", wanted);
  CHECK(w.last_order("a").spec == job(activation::always));
}

TEST_CASE("C10: an operator starts a sleeping singleton with the definition of its program") {
  state_world w{1};
  w.put_to_sleep("a", noon);
  auto guess = job();
  guess.provisional = true;
  w.run("a", guess);
  CHECK(w.last_order("a").spec == job());
}

TEST_CASE("C7: at the quota only growth is refused, and locks go on") {
  state_world w{1};
  w.run("a");
  w.run("b");
  w.ask(w.by_host("a", "1234"));
  const auto used = w.query(query_counts{}).state_bytes;
  CHECK(used == w.stored("a").bytes);
  CHECK(w.answered<cluster_counts>(set_quota{w.from(w.caller), used + 1}).state_quota == used + 1);
  CHECK(w.ask(w.by_host("a", "12345")).code == status::ok);
  CHECK(w.ask(w.by_host("a", "123456")).code == status::full);
  CHECK(w.ask(w.by_host("b", "1")).code == status::full);
  w.check_image();
  w.ask(set_quota{w.from(w.caller), 0});
  CHECK(w.ask(w.by_host("a", "abcde")).code == status::ok);
  CHECK(w.ask(w.by_host("a", "abc")).code == status::ok);
  CHECK(w.value("a") == "abc");
  CHECK(w.lock(w.caller, 1, {"k"}).code == status::granted);
}

TEST_CASE("C7: the parts of one cell are bounded, also when they come one by one") {
  state_world w{1};
  w.run("a");
  const std::string largest(max_cell_bytes - part_size(value_part, 0), 'x');
  CHECK(w.ask(w.by_host("a", largest + "x")).code == status::invalid);
  CHECK(w.ask(w.by_host("a", largest)).code == status::ok);
  auto more = w.by_host("a", "");
  more.parts = {{"once:1", blob{"answer"}}};
  CHECK(w.ask(more).code == status::invalid);
  CHECK(w.stored("a").parts.size() == 1);
}

TEST_CASE("a registry that shares the bytes of its image has the same image") {
  state_world w{1};
  w.put_to_sleep("a", noon);
  machine sharing;
  REQUIRE(sharing.restore(w.reg.image(), true));
  CHECK(sharing.image() == w.reg.image());
}

TEST_CASE("pages of states list each key once, and are bounded in bytes") {
  state_world w{0};
  for (const char* name : {"a", "b", "c", "d", "e"})
    w.ask(w.by_operator(state_kind::lock, name, std::string(max_cell_bytes * 3 / 4, 'x')));
  CHECK(w.query(query_states{state_kind::lock}).states.size() == 5);
  CHECK(w.query(query_states{state_kind::singleton}).states.empty());
  std::string keys;
  query_states question{state_kind::lock, true};
  do {
    const auto page = w.query(question);
    CHECK(page.states.size() <= 2);
    for (const auto& state : page.states)
      keys += state.key;
    question.after = page.next;
  } while (!question.after.empty());
  CHECK(keys == R"("a""b""c""d""e")");
  CHECK(w.query(query_why{key("a")}).saved.at(0).parts.empty());
}

TEST_CASE("cells keep their values, invariants and image under random events") {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    generator random{seed};
    state_world w{3};
    w.ask(set_quota{w.from(w.caller), 2000});
    std::map<std::string, std::string> expected;
    const auto try_save = [&](const std::string& name, const save& cmd) {
      if (w.ask(cmd).code == status::ok)
        expected[name] = cmd.parts.begin()->second.view();
    };
    for (int i = 0; i < 150; ++i) {
      const auto name = "n" + std::to_string(random.below(5));
      const auto node = "h" + std::to_string(random.between(1, 4));
      const std::string value(random.below(4) * 40, static_cast<char>('a' + random.below(26)));
      const bool placed = w.find(name) && w.report(name).session != 0;
      const auto event = random.below(12);
      if (event < 2)
        w.use(name, job(static_cast<activation>(random.below(3))));
      else if (event < 5 && placed)
        try_save(name, w.by_host(name, value, random.below(3) * noon));
      else if (event < 5)
        try_save(name, w.by_operator(state_kind::singleton, name, value));
      else if (event == 5 && !w.hosts.contains(node))
        w.add_reader(node, 1);
      else if (event == 5)
        w.die(node, aborted, random.chance(70) ? culprit_hash_of(key(name).text()) : 0);
      else if (event == 6)
        w.order(static_cast<control_action>(random.below(4)), name, node);
      else if (event == 7 && placed)
        w.quit(name);
      else if (event == 8)
        w.pass(random.below(8000));
      else if (event == 9)
        w.tick(random.below(3) * noon);
      else if (event == 10 && w.broken.erase(node) == 0)
        w.broken.insert(node);
      else
        w.settle();
      w.check_image();
      CHECK(w.value(name) == expected[name]);
      CHECK(w.query(query_counts{}).state_bytes <= 2000);
    }
    // In the calm, every singleton whose alarm is due runs.
    w.broken = {};
    w.add_reader("fresh", 1);
    w.settle();
    w.pass(longest_quarantine_ms);
    w.tick(noon);
    w.settle();
    for (const auto& state : w.query(query_states{}).states)
      if (state.alarm == wall_time_of(noon) && !state.stopped)
        CHECK(w.state(state.key.substr(1, 2)) == "running");
  }
}

TEST_CASE("C7: near the quota new keys are refused first, so that work under way can finish") {
  state_world cluster{1};
  cluster.ask(set_quota{cluster.from(cluster.caller), 20'000});
  cluster.run("old");
  cluster.run("new");
  // With its key, type and part, it counts 18,597 bytes. The second one would count 404.
  REQUIRE(cluster.ask(cluster.by_host("old", std::string(18'200, 'v'))).code == status::ok);
  CHECK(cluster.ask(cluster.by_host("new", "1234567")).code == status::full);
  CHECK(cluster.ask(cluster.by_host("new", "123456")).code == status::ok);
  CHECK(cluster.ask(cluster.by_operator(state_kind::lock, "k", "v")).code == status::ok);
  CHECK(cluster.ask(cluster.by_host("old", std::string(18'800, 'v'))).code == status::ok);
  CHECK(cluster.ask(cluster.by_host("old", std::string(18'900, 'v'))).code == status::full);
}

TEST_CASE("D5: a disk that runs low refuses new keys, and then all growth") {
  state_world cluster{1};
  cluster.run("old");
  cluster.run("new");
  REQUIRE(cluster.ask(cluster.by_host("old", "12")).code == status::ok);
  const auto with = [&cluster](disk_room room, save cmd) {
    cmd.room = room;
    return cluster.ask(cmd);
  };
  const auto refused = with(disk_room::low, cluster.by_host("new", "1"));
  CHECK(refused.code == status::full);
  CHECK(refused.detail.find("disk is nearly full") != std::string::npos);
  CHECK(with(disk_room::low, cluster.by_operator(state_kind::lock, "k", "v")).code == status::full);
  CHECK(with(disk_room::low, cluster.by_host("old", "123")).code == status::ok);
  CHECK(with(disk_room::none, cluster.by_host("old", "1234")).code == status::full);
  CHECK(with(disk_room::none, cluster.by_host("new", "1")).code == status::full);
  CHECK(with(disk_room::none, cluster.by_host("old", "321")).code == status::ok);
  CHECK(with(disk_room::none, cluster.by_host("old", "")).code == status::ok);
  CHECK(cluster.query(query_counts{}).states == 0);
  CHECK(with(disk_room{3}, cluster.by_host("old", "")).code == status::invalid);
}

TEST_CASE("C20: callers wait while a key is held, and it stays always on") {
  state_world w{2};
  w.run("a", job(activation::always));
  w.order(control_action::hold, "a");
  w.check_image();
  CHECK(w.ask(w.by_host("a", "last")).code == status::ok);
  w.settle();
  CHECK(w.use("a").code == status::starting);
  w.pass(hold_ms - 1000);
  w.order(control_action::hold, "a");
  w.pass(hold_ms - 1000);
  CHECK(w.report("a").problem == held_problem);
  CHECK(w.query(query_counts{}).waiting_key == key("a").text());
  CHECK(w.ask(w.by_operator(state_kind::singleton, "a", "mended")).code == status::ok);
  const auto held_as = w.report("a").token;
  SUBCASE("until its release") {
    w.order(control_action::release, "a");
  }
  SUBCASE("until it is lifted") {
    w.order(control_action::lift_quarantine, "a");
  }
  SUBCASE("until its time is over") {
    w.pass(1000);
  }
  CHECK(w.told_of<name_gone>(w.caller).back().grant.value == held_as);
  CHECK(w.last_order("a").spec == job(activation::always));
  CHECK(w.last_order("a").state.parts == value_of("mended"));
}

TEST_CASE("C20: the alarm of a sleeper waits for the end of a hold") {
  state_world w{1};
  w.put_to_sleep("a", noon);
  w.order(control_action::hold, "a");
  w.tick(noon);
  CHECK(w.report("a").session == 0);
  w.order(control_action::restart, "a");
  CHECK(w.state("a") == "absent");
  w.tick(noon);
  CHECK(w.last_order("a").spec == job());
}

TEST_CASE("C20: a state that is imported as stopped stays so after the hold") {
  state_world w{1};
  w.put_to_sleep("a", noon);
  w.order(control_action::hold, "a");
  auto import = w.by_operator(state_kind::singleton, "a", "mended");
  import.stopped = true;
  REQUIRE(w.ask(import).code == status::ok);
  w.order(control_action::release, "a");
  CHECK(w.stored("a").stopped);
}

TEST_CASE("C20: a hold takes back no stop, and turns nothing off") {
  using enum control_action;
  const auto after = [](const std::vector<control_action>& orders) {
    state_world w{1};
    w.run("a", job(activation::always));
    for (const auto action : orders)
      w.order(action, "a");
    w.settle();
    w.reap_all();
    w.settle();
    return w.state("a");
  };
  CHECK(after({hold}) == "backing_off");
  CHECK(after({stop, hold, release}) == "absent");
  CHECK(after({hold, stop, release}) == "absent");
  CHECK(after({hold, release}) == "running");
  CHECK(after({hold, erase}) == "running");
}

TEST_CASE("C20: an erase with a version takes nothing that its operator has not read") {
  state_world w{1};
  const auto erase = [&w](std::uint64_t version) {
    return w.ask(control{w.from(w.caller), key("a"), control_action::erase, {}, version}).code;
  };
  w.run("a");
  REQUIRE(erase(0) == status::busy);
  w.ask(w.by_host("a", "an answer"));
  w.quit("a");
  CHECK(erase(0) == status::conflict);
  CHECK(erase(w.stored("a").version) == status::ok);
  CHECK(w.query(query_counts{}).states == 0);
}

TEST_CASE("C20: one order redefines a singleton that runs, and one that sleeps") {
  state_world w{1};
  auto wanted = job();
  wanted.args = blob{"new"};
  const auto redefine = [&](const char* name) { return w.redefine(name, wanted); };
  w.put_to_sleep("sleeps", noon);
  CHECK(redefine("sleeps") == status::ok);
  CHECK(w.state("sleeps") == "absent");
  w.tick(noon);
  CHECK(w.last_order("sleeps").spec == wanted);

  w.run("runs", job(activation::always));
  CHECK(redefine("runs") == status::ok);
  w.settle();
  CHECK(w.last_order("runs").spec.args == wanted.args);
  CHECK(w.last_order("runs").spec.activate == activation::always);
  CHECK(redefine("runs") == status::ok);
  wanted.labels["disk"] = "none";
  CHECK(redefine("runs") == status::no_host);
  wanted.type = "task";
  CHECK(redefine("runs") == status::type_mismatch);
  CHECK(w.state("runs") == "running");
}

TEST_CASE("C20: a caller of a held key waits for a token whose end it has not heard of") {
  state_world w{1};
  w.run("a");
  w.order(control_action::hold, "a");
  w.settle();
  const auto ended = w.told_of<name_gone>(w.caller).at(0).grant;
  CHECK(w.use("a").grant > ended);
}

TEST_CASE("C20: a hold that waits for the end of the instance survives a snapshot") {
  state_world w{1};
  w.run("a");
  w.ask(w.by_host("a", "kept"));
  w.order(control_action::hold, "a");
  REQUIRE(w.reg.restore(w.reg.image()));
  w.settle();
  CHECK(w.report("a").problem == held_problem);
  CHECK(w.value("a") == "kept");
}

TEST_CASE("C20: a hold and its release end no quarantine") {
  state_world w{3};
  w.run("a");
  w.quarantine("a");
  CHECK(w.order(control_action::hold, "a").code == status::ok);
  CHECK(w.order(control_action::release, "a").code == status::ok);
  CHECK(w.state("a") == "quarantined");
}

TEST_CASE("C20: an unknown key is held only with a type, and takes no state of another") {
  state_world w{1};
  CHECK(w.order(control_action::hold, "a").code == status::ok);
  CHECK(w.state("a") == "absent");
  w.ask(control{w.from(w.caller), key("a"), control_action::hold, {}, {}, job()});
  CHECK(w.report("a").problem == held_problem);
  auto foreign = w.by_operator(state_kind::singleton, "a", "v");
  foreign.type = "task";
  CHECK(w.ask(foreign).code == status::type_mismatch);
}

TEST_CASE("C20: a new definition keeps the interface, and turns nothing on") {
  state_world w{1};
  auto typed = job();
  typed.interface = interface_codes({"get"});
  w.run("a", typed);
  auto wanted = job(activation::always);
  wanted.args = typed.args = blob{"new"};
  SUBCASE("it runs") {
    CHECK(w.redefine("a", wanted) == status::ok);
    w.settle();
    CHECK(w.last_order("a").spec == typed);
  }
  SUBCASE("it is being stopped") {
    w.order(control_action::stop, "a");
    CHECK(w.redefine("a", wanted) == status::ok);
    w.settle();
    CHECK(w.state("a") == "absent");
  }
}

TEST_CASE("C20: a singleton that could not start tries its new definition at once") {
  state_world w{1};
  auto old = job(activation::always);
  SUBCASE("its start has failed") {
    w.broken = {"h1"};
    w.run("a", old);
    REQUIRE(w.state("a") == "backing_off");
  }
  SUBCASE("no host has its label") {
    old.labels["disk"] = "none";
    w.use("a", old);
    REQUIRE(w.state("a") == "waiting");
  }
  auto wanted = job();
  wanted.args = blob{"new"};
  CHECK(w.redefine("a", wanted) == status::ok);
  CHECK(w.state("a") == "starting");
}

TEST_CASE("C20: a new definition does not end a hold") {
  state_world w{1};
  w.run("a", job(activation::always));
  w.order(control_action::hold, "a");
  w.settle();
  auto wanted = job();
  wanted.args = blob{"new"};
  CHECK(w.redefine("a", wanted) == status::ok);
  CHECK(w.report("a").problem == held_problem);
}

TEST_CASE("at the limit in bytes, no order, caller or alarm adds to the definitions") {
  state_world w{1};
  w.put_to_sleep("sleeps", noon);
  // Without the fixture's audit after each command.
  const auto code_of = [&w](const command& what) {
    outcome out;
    w.reg.apply(w.at = w.at.next(), what, out);
    return out.answers.at(0).what.code;
  };
  constexpr std::size_t bytes_each = std::size_t{1} << 16;
  auto large = job();
  large.args = blob{std::string(bytes_each - large.type.size() - key("1000").text().size(), 'x')};
  for (std::size_t i = 0; i < max_names_bytes / bytes_each; ++i)
    REQUIRE(code_of(resolve{w.from(w.caller), key(std::to_string(1000 + i)), large})
            == status::starting);
  CHECK(w.use("more").code == status::invalid);
  CHECK(w.order(control_action::hold, "sleeps").code == status::invalid);
  large.args = blob{std::string(bytes_each, 'x')};
  CHECK(w.redefine("1000", large) == status::invalid);
  w.apply(reap{reaped_at_first, noon});
  CHECK(w.state("sleeps") == "absent");
}

TEST_CASE("C20: a restart of a held key starts it without a caller, and a release does not") {
  for (const auto action : {control_action::restart, control_action::release}) {
    state_world w{1};
    w.run("a");
    w.order(control_action::hold, "a");
    w.settle();
    w.order(action, "a");
    CHECK(w.state("a") == (action == control_action::restart ? "starting" : "absent"));
  }
}

TEST_CASE("C20: a new definition ends an instance only if the next one has room") {
  state_world w{0};
  auto on_disk = job();
  on_disk.labels["disk"] = "ssd";
  w.hosts["ssd"] =
    w.ask(open_session{node_id{1}, 1, "ssd", {}, {"job"}, on_disk.labels, 1, {}}).opened;
  w.run("a");
  w.add_reader("plain", 1);
  w.run("b");
  CHECK(w.redefine("b", on_disk) == status::no_host);
  CHECK(w.state("b") == "running");
  CHECK(w.redefine("a", on_disk) == status::ok);
}

TEST_CASE("C5: an alarm waits while its only host has too many open starts") {
  state_world w{1};
  w.put_to_sleep("a", noon);
  outcome unused;
  for (int i = 0; i < 1000; ++i)
    w.reg.apply(w.at = w.at.next(), resolve{w.from(w.caller), key(std::to_string(i)), job()},
                unused);
  w.tick(noon);
  CHECK(w.state("a") == "backing_off");
}

TEST_CASE("R5: a move that fails does not return to a host that has become full") {
  state_world w{0};
  w.add_reader("small", 1, 1);
  w.run("a");
  w.add_reader("broken", 1, 1);
  w.broken = {"broken"};
  w.order(control_action::move, "a", "broken");
  w.quit("a");
  w.use("b");
  REQUIRE(w.host("b") == "small");
  w.add_reader("free", 1);
  w.settle();
  CHECK(w.host("a") == "free");
}

} // namespace registry_cells_test
