#include <doctest/doctest.h>

#include <set>
#include <string>
#include <variant>
#include <vector>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/session/voter/registrar.hpp"

namespace paxtor::session::registrar_test {

namespace {

constexpr node_id node{10};

struct bench {
  registrar self;
  std::uint64_t at = 0;

  paxos::decided_entry entry(paxos::entry_kind kind, std::string data) {
    ++at;
    return {index{at}, slot{at}, {kind, std::move(data)}};
  }

  paxos::decided_entry command(registry::command what) {
    return entry(paxos::entry_kind::command, encode(what));
  }

  session_id open(node_id who = node, std::string name = "n") {
    registry::open_session what;
    what.node = who;
    what.name = std::move(name);
    self.apply({command(what)});
    return session_id{at};
  }

  registry::command acquire(session_id from, std::uint64_t number, std::uint64_t actor) {
    return registry::acquire{
      {from, seq{number}, seq{1}}, local_actor_id{actor}, {term::from_canonical("1")}, {}, {}};
  }
};

template <class T>
std::vector<T> all(const registrar_output& out) {
  std::vector<T> result;
  for (auto& x : out.send)
    if (auto* y = std::get_if<T>(&x.what))
      result.push_back(*y);
  return result;
}

} // namespace

TEST_CASE("a page of large entries is as long as a link can bear, and the next goes on there") {
  bench x;
  const auto session = x.open();
  constexpr std::uint64_t count = 100;
  for (std::uint64_t i = 1; i <= count; ++i)
    x.self.apply({x.command(registry::put{{session, seq{i}, seq{1}},
                                          "b",
                                          term::from_canonical(std::to_string(i)),
                                          '"' + std::string(60'000, 'x') + '"',
                                          std::nullopt})});
  (void)x.self.take_output();
  std::set<std::string> seen;
  registry::query_entries what{"b", {}, {}, 1000};
  do {
    x.self.read({node, 7, what, slot{}, {}});
    const auto answers = all<read_answer>(x.self.take_output());
    REQUIRE(answers.size() == 1);
    CHECK(answers.front().what.size() <= (2U << 20));
    registry::report report;
    REQUIRE(registry::decode(answers.front().what, report));
    const auto& page = std::get<entry_list>(report);
    REQUIRE_FALSE(page.entries.empty());
    for (const auto& one : page.entries)
      CHECK(seen.insert(one.key).second);
    what.after = page.next;
  } while (!what.after.empty());
  CHECK(seen.size() == count);
}

TEST_CASE("R13: the leader tells an observer of one change for each query, until it forgets it") {
  bench x;
  x.self.lead(true);
  const auto session = x.open();
  const auto observe = [&](const char* key) {
    x.self.read({node, 1, registry::query_holders{term::from_canonical(key), 7}, slot{}, {}});
  };
  const auto told_after = [&](const registry::command& command) {
    x.self.apply({x.command(command)});
    return all<holders_changed>(x.self.take_output()).size();
  };
  const auto end_of = [&](std::uint64_t number, std::uint64_t actor) {
    return registry::owner_exited{
      {session, seq{number}, seq{1}}, session, local_actor_id{actor}, {}};
  };
  observe("1");
  observe("2");
  CHECK(told_after(x.acquire(session, 1, 1)) == 1);
  observe("1");
  CHECK(told_after(x.acquire(session, 2, 2)) == 0); // It only waits.
  CHECK(told_after(end_of(3, 1)) == 1);
  CHECK(told_after(end_of(4, 2)) == 0);
  observe("1");
  for (unsigned i = 0; i < 2 * observed_keys::sweep_ticks; ++i)
    x.self.tick();
  CHECK(told_after(x.acquire(session, 5, 3)) == 0);
}

TEST_CASE("D9: the leader tells a current follower of one change of its key, or of any key") {
  bench x;
  x.self.lead(true);
  const auto session = x.open();
  x.self.apply({x.command(registry::set_level{registry::feed_level, x.self.machine().epoch()})});
  const auto follow = [&](const char* key, std::uint64_t follower) {
    x.self.read({node, 1, registry::query_changes{{.key = key}, {}, follower}, slot{}, {}});
  };
  std::uint64_t number = 0;
  const auto told_after_save = [&](const char* key) {
    registry::save save{{session, seq{++number}, seq{1}},
                        state_kind::singleton,
                        term::from_canonical(key),
                        {},
                        {},
                        true};
    save.parts["value"] = blob{"v"};
    save.type = "job";
    save.schema = 1;
    x.self.apply({x.command(save)});
    std::vector<std::uint64_t> told;
    for (const auto& news : all<holders_changed>(x.self.take_output()))
      told.push_back(news.observer);
    return told;
  };
  follow("1", 7);
  follow("2", 8);
  follow("", 9);
  CHECK(told_after_save("1") == std::vector<std::uint64_t>{7, 9});
  CHECK(told_after_save("1").empty());
  CHECK(told_after_save("2") == std::vector<std::uint64_t>{8});
}

TEST_CASE("S10: a refused node hears the last renewal that the name's holder sent this leader") {
  bench x;
  x.self.lead(true);
  const auto holder_of_name = [&x] {
    (void)x.self.take_output();
    x.open(node_id{99});
    const auto sent = all<answers>(x.self.take_output());
    REQUIRE(sent.size() == 1);
    REQUIRE(sent.front().items.at(0).code == registry::status::name_taken);
    name_holder holder;
    REQUIRE(decode(sent.front().items.at(0).value, holder));
    return holder;
  };
  const auto session = x.open();
  const auto other = x.open(node_id{11}, "other");
  CHECK(holder_of_name().renewal == 0);
  x.self.sync({session, index{x.at}, 7});
  x.self.sync({other, index{x.at}, 30});
  CHECK(holder_of_name().renewal == 7);
  x.self.lead(true);
  CHECK(holder_of_name().renewal == 0);
  const auto image = x.self.machine().image();
  x.self = registrar{};
  x.self.install({slot{x.at}, index{x.at}, {}, image});
  x.self.lead(true);
  x.self.sync({session, index{x.at}, 8});
  CHECK(holder_of_name().renewal == 8);
}

TEST_CASE("answers of one turn go out together, and only from the leader") {
  bench x;
  auto session = x.open();
  auto quiet = x.self.take_output();
  CHECK(quiet.send.empty());
  REQUIRE(quiet.notes.size() == 1);
  CHECK(quiet.notes[0].upto == slot{1});
  REQUIRE(quiet.notes[0].events.size() == 1);
  x.self.lead(true);
  x.self.apply({x.command(x.acquire(session, 1, 1)), x.command(x.acquire(session, 2, 2))});
  x.self.apply({x.command(x.acquire(session, 3, 3))});
  auto out = x.self.take_output();
  auto told = all<answers>(out);
  REQUIRE(told.size() == 1);
  CHECK(told[0].items.size() == 3);
  CHECK(told[0].items[0].code == registry::status::granted);
  CHECK(told[0].items[2].code == registry::status::queued);
  CHECK(out.notes.size() == 1);
  CHECK(x.self.take_output().notes.empty());
}

TEST_CASE("entries that cannot be read are counted, and told to whoever must stop for it") {
  bench x;
  x.self.lead(true);
  x.self.apply({x.entry(paxos::entry_kind::noop, "")});
  CHECK_FALSE(x.self.unreadable());
  x.self.apply(
    {x.entry(paxos::entry_kind::command, "garbage"), x.entry(paxos::entry_kind::epoch, "?"),
     x.entry(static_cast<paxos::entry_kind>(200), "?"), x.entry(paxos::entry_kind::noop, "")});
  CHECK(x.self.dropped() == 3);
  CHECK(x.self.unreadable() == index{2});
  CHECK(x.self.take_output().notes.at(0).upto == slot{5});
}

TEST_CASE("an epoch entry is told to the lessor") {
  bench x;
  ballot at{3, voter_id{1}};
  x.self.apply({x.entry(paxos::entry_kind::epoch, encode(at))});
  auto notes = x.self.take_output().notes;
  REQUIRE(notes.size() == 1);
  REQUIRE(notes[0].events.size() == 1);
  CHECK(std::get<registry::epoch_began>(notes[0].events[0]).at == at);
}

TEST_CASE("a question is answered once its slot is applied, not before") {
  bench x;
  x.open();
  (void)x.self.take_output();
  x.self.read({node, 5, registry::query_members{}, slot{3}, {}});
  x.self.read({node, 6, registry::query_members{}, slot{1}, {}});
  auto told = all<read_answer>(x.self.take_output());
  REQUIRE(told.size() == 1);
  CHECK(told[0].id == 6);
  x.self.apply({x.entry(paxos::entry_kind::noop, "")});
  CHECK(all<read_answer>(x.self.take_output()).empty());
  x.self.apply({x.entry(paxos::entry_kind::noop, "")});
  told = all<read_answer>(x.self.take_output());
  REQUIRE(told.size() == 1);
  CHECK(told[0].id == 5);
}

TEST_CASE("R4: a sync goes out when effects were missed, and only then") {
  bench x;
  x.self.lead(true);
  auto session = x.open();
  auto other = x.open(node_id{11}, "m");
  x.self.apply({x.command(x.acquire(session, 1, 1)), x.command(x.acquire(other, 1, 1))});
  (void)x.self.take_output();
  registry::owner_exited exited{{session, seq{2}, seq{2}}, session, local_actor_id{1}, "done"};
  x.self.apply({x.command(exited)});
  auto effects = all<registry::effects_for>(x.self.take_output());
  REQUIRE(effects.size() == 1);
  CHECK(effects[0].node == node_id{11});
  x.self.sync({other, effects[0].at});
  CHECK(x.self.take_output().send.empty());
  x.self.sync({other, effects[0].previous});
  auto again = all<registry::effects_for>(x.self.take_output());
  REQUIRE(again.size() == 1);
  CHECK(again[0].complete);
  x.self.sync({session_id{99}, index{}});
  CHECK(x.self.take_output().send.empty());
  x.self.lead(false);
  x.self.sync({other, effects[0].previous});
  CHECK(x.self.take_output().send.empty());
}

TEST_CASE("R4: a node that goes on taking effects is sent no sync") {
  bench x;
  x.self.lead(true);
  const auto holder = x.open();
  const auto heir = x.open(node_id{11}, "m");
  std::vector<paxos::decided_entry> all_wait{x.command(x.acquire(holder, 1, 1))};
  for (std::uint64_t actor = 1; actor <= 3; ++actor)
    all_wait.push_back(x.command(x.acquire(heir, actor, actor)));
  x.self.apply(all_wait);
  x.self.apply({x.command(registry::close_session{holder, registry::end_reason::left, ""})});
  for (std::uint64_t actor = 1; actor <= 2; ++actor)
    x.self.apply({x.command(registry::owner_exited{
      {heir, seq{3 + actor}, seq{1}}, heir, local_actor_id{actor}, "done"})});
  const auto effects = all<registry::effects_for>(x.self.take_output());
  REQUIRE(effects.size() == 3);
  const auto synced = [&x, heir](paxtor::index watermark) {
    x.self.sync({heir, watermark});
    return !x.self.take_output().send.empty();
  };
  CHECK(synced(effects[0].previous));
  CHECK_FALSE(synced(effects[0].at));
  CHECK_FALSE(synced(effects[1].at));
  // Here it stands still: once more, but not with each of its renewals.
  CHECK(synced(effects[1].at));
  CHECK(synced(effects[1].at));
  CHECK_FALSE(synced(effects[1].at));
  CHECK_FALSE(synced(effects[2].at));
}

TEST_CASE(
  "an installed image tells the lessor which sessions came and went, and whose epoch it is") {
  bench source;
  bench target;
  ballot at{3, voter_id{1}};
  auto gone = source.open();
  CHECK(target.open() == gone);
  (void)target.self.take_output();
  source.self.apply({source.command(registry::close_session{gone, registry::end_reason::left, ""}),
                     source.entry(paxos::entry_kind::epoch, encode(at))});
  auto fresh = source.open(node_id{11}, "m");
  target.self.install({slot{50}, index{500}, {}, source.self.machine().image()});
  auto notes = target.self.take_output().notes;
  REQUIRE(notes.size() == 1);
  CHECK(notes[0].upto == slot{50});
  std::vector<session_id> opened;
  std::vector<session_id> closed;
  std::vector<ballot> epochs;
  for (auto& event : notes[0].events) {
    if (auto* x = std::get_if<registry::session_opened>(&event))
      opened.push_back(x->session);
    if (auto* y = std::get_if<registry::session_closed>(&event))
      closed.push_back(y->session);
    if (auto* z = std::get_if<registry::epoch_began>(&event))
      epochs.push_back(z->at);
  }
  CHECK(opened == std::vector<session_id>{fresh});
  CHECK(closed == std::vector<session_id>{gone});
  CHECK(epochs == std::vector<ballot>{at});
}

TEST_CASE("many answers are told in several messages of bounded size") {
  bench x;
  x.self.lead(true);
  auto session = x.open();
  (void)x.self.take_output();
  std::vector<paxos::decided_entry> entries;
  for (std::uint64_t i = 1; i <= 100; ++i) {
    registry::put what;
    what.from = {session, seq{i}, seq{1}};
    what.bucket = "b";
    what.key = term::from_canonical(std::to_string(i));
    what.value = std::string(60002, 'v');
    what.value.front() = what.value.back() = '"';
    entries.push_back(x.command(what));
  }
  x.self.apply(entries);
  auto told = all<answers>(x.self.take_output());
  CHECK(told.size() >= 6);
  std::size_t count = 0;
  for (auto& y : told) {
    CHECK(encode(y).size() < max_frame_bytes / 4);
    count += y.items.size();
  }
  CHECK(count == 100);
}

namespace {

/// One session holds many keys, another waits for all of them.
struct crowd : bench {
  static constexpr std::uint64_t keys = 100'000;

  crowd() {
    holder = open();
    heir = open(node_id{11}, "m");
    for (auto who : {holder, heir})
      for (std::uint64_t i = 1; i <= keys; ++i) {
        registry::acquire what;
        what.from = {who, seq{i}, seq{i}};
        what.actor = local_actor_id{i};
        what.keys = {term::from_canonical(std::to_string(i))};
        self.apply({command(what)});
      }
    self.lead(true);
    (void)self.take_output();
  }

  /// Which acquires the effects grant; each message a frame of its own.
  std::set<seq> granted(const registrar_output& out) {
    std::set<seq> result;
    auto told = all<registry::effects_for>(out);
    CHECK(told.size() > 1);
    for (std::size_t i = 0; i < told.size(); ++i) {
      CHECK(told[i].complete);
      CHECK(told[i].part == i);
      CHECK(told[i].parts == told.size());
      CHECK(encode(told[i]).size() <= registrar::max_effect_bytes);
      for (auto& x : told[i].effects)
        CHECK(result.insert(std::get<registry::lock_granted>(x).of).second);
    }
    return result;
  }

  session_id holder;
  session_id heir;
};

} // namespace

TEST_CASE("R4: 100,000 grants of one entry, and a sync of them, are told in frames") {
  crowd x;
  x.self.apply({x.command(registry::reap{crowd::keys})});
  auto before = x.self.machine().last_effect(x.heir);
  x.self.apply({x.command(registry::close_session{x.holder, registry::end_reason::left, ""})});
  CHECK(x.granted(x.self.take_output()).size() == crowd::keys);
  x.self.sync({x.heir, before});
  CHECK(x.granted(x.self.take_output()).size() == crowd::keys);
}

TEST_CASE("events wait for a tick, or for a question, which is about all before it") {
  bench x;
  x.self.voters_are({{{voter_id{3}, "c"}}});
  auto first = x.entry(paxos::entry_kind::epoch, encode(ballot{1, voter_id{3}}));
  first.what.unix_ms = 5000;
  x.self.apply({first});
  const auto session = x.open();
  CHECK(x.self.take_output().past.empty());
  x.self.tick();
  const auto told = x.self.take_output().past.events;
  REQUIRE(told.size() == 2);
  CHECK(told[0].what.who.node == "c");
  CHECK(told[1].previous_index == told[0].what.index);
  x.self.apply({x.command(x.acquire(session, 1, 1))});
  const registry::query_history about{term::from_canonical("1"), 0, 10};
  x.self.read({node, 5, about, slot{x.at}, {}});
  const auto out = x.self.take_output();
  CHECK(all<read_answer>(out).empty());
  CHECK(out.past.events.size() == 1);
  REQUIRE(out.past.questions.size() == 1);
  // What the registry knows: who has it now.
  const auto& known = std::get<key_history>(out.past.questions[0].known);
  REQUIRE(known.owners.size() == 1);
  CHECK(known.owners[0].actor == 1);
  CHECK_FALSE(known.owners[0].to);
}

TEST_CASE("events name a leader that joined the voters later, and many do not wait for a tick") {
  bench x;
  auto change =
    x.entry(paxos::entry_kind::configure, encode(paxos::configuration{{{voter_id{4}, "d"}}}));
  change.what.unix_ms = 5000;
  x.self.apply({change});
  for (std::uint64_t round = 1; round < registrar::many_events; ++round) {
    REQUIRE(x.self.take_output().past.empty());
    x.self.apply({x.entry(paxos::entry_kind::epoch, encode(ballot{round, voter_id{4}}))});
  }
  const auto told = x.self.take_output().past.events;
  REQUIRE(told.size() == registrar::many_events);
  CHECK(told.back().what.who.node == "d");
}

TEST_CASE("V1: a level or an image of a newer version stops the voter, and changes nothing") {
  bench x;
  const auto session = x.open();
  const auto before = x.self.machine().image();
  SUBCASE("a level") {
    x.self.apply({x.command(registry::set_level{registry::newest_level + 1, {}})});
  }
  SUBCASE("an image") {
    registry::image_writer newer;
    newer.text(registry::image_reader{before.view()}.text(100)); // the magic word
    newer.number(registry::image_version + 1);
    x.self.install({slot{2}, index{2}, {}, blob{std::move(newer).take()}});
  }
  CHECK(x.self.unreadable() == index{2});
  CHECK(x.self.machine().is_open(session));
  CHECK(x.self.machine().image() == before);
}

TEST_CASE("a bounded number of questions wait for their slot, and the others are counted") {
  bench x;
  for (std::uint64_t id = 0; id < registrar::max_reads_waiting; ++id)
    x.self.read({node, id, registry::query_counts{}, slot{1}, {}});
  CHECK(x.self.dropped() == 0);
  x.self.read({node, 0, registry::query_counts{}, slot{1}, {}});
  CHECK(x.self.dropped() == 1);
}

TEST_CASE("R4: effects too large for a message become a sync, unless their session has ended") {
  bench x{registrar{1}};
  x.self.lead(true);
  const auto holder = x.open();
  const auto heir = x.open(node_id{11}, "m");
  x.self.apply({x.command(x.acquire(holder, 1, 1)), x.command(x.acquire(heir, 1, 1))});
  (void)x.self.take_output();
  const auto close = [&x](session_id session) {
    return x.command(registry::close_session{session, registry::end_reason::left, ""});
  };
  SUBCASE("it lives") {
    x.self.apply({close(holder)});
    const auto effects = all<registry::effects_for>(x.self.take_output());
    REQUIRE(effects.size() == 1);
    CHECK(effects[0].complete);
  }
  SUBCASE("it ends in the same turn") {
    x.self.apply({close(holder), close(heir)});
    CHECK(all<registry::effects_for>(x.self.take_output()).empty());
  }
}

TEST_CASE("answers about singletons with long names are told in messages of bounded size") {
  bench x;
  x.self.lead(true);
  registry::open_session host;
  host.node = node;
  host.name = "n";
  host.endpoint = "h:1";
  host.types = {"t"};
  host.capacity = 10;
  x.self.apply({x.command(host)});
  registry::resolve resolve;
  resolve.name = term::from_canonical('"' + std::string(1000, 'x') + '"');
  resolve.spec.type = "t";
  std::vector<paxos::decided_entry> entries;
  for (std::uint64_t i = 1; i <= 1200; ++i) {
    resolve.from = {session_id{1}, seq{i}, seq{i}};
    entries.push_back(x.command(resolve));
  }
  x.self.apply(entries);
  const auto told = all<answers>(x.self.take_output());
  CHECK(told.size() > 1);
  for (const auto& message : told)
    CHECK(encode(message).size() <= registrar::max_answer_bytes);
}

TEST_CASE("R22: a voter reports an imbalance only while it leads") {
  bench x;
  x.self.lead(true);
  const auto add_host = [&](node_id who, const char* name) {
    x.self.apply({x.command(registry::open_session{who, 1, name, {}, {"t"}, {}, 0, {}})});
    return session_id{x.at};
  };
  const auto host = add_host(node, "full");
  x.self.apply({x.command(registry::set_level{registry::newest_level, x.self.machine().epoch()})});
  registry::resolve resolve;
  resolve.spec.type = "t";
  for (std::uint64_t i = 1; i < 40; i += 2) {
    resolve.from = {host, seq{i}, seq{i}};
    resolve.name = term::from_canonical(std::to_string(i));
    x.self.apply({x.command(resolve)});
    x.self.apply({x.command(registry::started{
      {host, seq{i + 1}, seq{i}}, resolve.name, token{x.at}, local_actor_id{i}})});
  }
  add_host(node_id{11}, "empty");
  x.self.balance(time_point{});
  x.self.balance(time_point{} + balancer::lasting_after);
  x.self.read({node, 1, registry::query_counts{}, slot{}, {}});
  registry::report report;
  REQUIRE(registry::decode(all<read_answer>(x.self.take_output()).at(0).what, report));
  CHECK(std::get<cluster_counts>(report).imbalance.find("node full has 20") != std::string::npos);
  x.self.lead(false);
  CHECK(x.self.imbalance().empty());
}

} // namespace paxtor::session::registrar_test
