// What a voter keeps of the past, and what it says of what it has not.

#include <doctest/doctest.h>

#include <algorithm>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/storage/event_store.hpp"
#include "test/unit/store_help.hpp"

namespace event_store_test {

using namespace paxtor;
using namespace std::chrono_literals;
using paxtor::paxos::test::folder;
using registry::query_events;
using registry::query_history;
using registry::told_event;
using storage::event_store;

namespace {

constexpr voter_id self{0xfedcba9876543210};
constexpr std::uint64_t size = std::uint64_t{8} << 20;
constexpr std::uint64_t month = storage::event_tables::max_age_ms;

/// After the beginning of a month that ended an hour ago.
wall_time at(std::uint64_t ms) {
  static const auto ended =
    std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now() - 1h);
  return ended - std::chrono::milliseconds{month} + std::chrono::milliseconds{ms};
}

storage::clock_reading clocks_in(std::chrono::seconds time) {
  const storage::clock_reading now;
  return {now.wall + time, now.steady + time};
}

/// Makes events as the registry numbers them: entry i happens after i ms of that month.
class log {
public:
  told_event next(event_kind kind, const std::string& key = {}, std::uint64_t actor = 1) {
    ++number_;
    told_event result;
    result.number = number_;
    result.previous_index = last_;
    result.dropped = std::exchange(dropped_, 0);
    last_ = number_;
    auto& what = result.what;
    what.index = number_;
    what.kind = kind;
    what.at = at(number_);
    what.key = key;
    what.who = {"n", 1, 7, actor, {}};
    return result;
  }
  void drop() {
    ++number_;
    ++dropped_;
  }
  told_event grant(const std::string& key, std::uint64_t actor = 1) {
    auto result = next(event_kind::lock_granted, key, actor);
    result.what.token = number_;
    result.what.waited = 3ms;
    return result;
  }
  told_event free(const told_event& grant) {
    auto result = next(event_kind::lock_freed, grant.what.key, grant.what.who.actor);
    result.what.token = grant.what.token;
    result.what.lasted = std::chrono::milliseconds{number_ - grant.what.token};
    result.what.detail = "done";
    return result;
  }

private:
  std::uint64_t number_ = 0;
  std::uint64_t last_ = 0;
  std::uint64_t dropped_ = 0;
};

event_list ask(event_store& store, const query_events& what) {
  event_list known;
  known.next_index = what.after_index;
  known.next_part = what.after_part;
  known.next_number = what.after_number;
  return std::get<event_list>(store.answer(what, known));
}

key_history ask(event_store& store, const std::string& key, key_history known = {}) {
  return std::get<key_history>(
    store.answer(query_history{term::from_canonical(key), 0, 100}, std::move(known)));
}

std::vector<std::uint64_t> indexes(const event_list& of) {
  std::vector<std::uint64_t> result;
  for (const auto& x : of.events)
    result.push_back(x.index);
  return result;
}

} // namespace

TEST_CASE("events are told in order, page by page, and what was dropped is counted once") {
  event_store store{"", size, self};
  log all;
  std::vector<told_event> events;
  for (int i = 0; i < 10; ++i) {
    events.push_back(all.grant(i % 2 == 0 ? R"("a")" : R"(["b",1])"));
    if (i == 4)
      all.drop();
  }
  store.add(events);
  auto page = ask(store, {"", 0, 0, 3});
  CHECK(indexes(page) == std::vector<std::uint64_t>{9, 10, 11});
  CHECK(page.next_index == 11);
  page = ask(store, {"", 1, 0, 4});
  CHECK(indexes(page) == std::vector<std::uint64_t>{2, 3, 4, 5});
  CHECK(page.missed == 0);
  page = ask(store, {"", page.next_index, page.next_part, 100});
  CHECK(indexes(page) == std::vector<std::uint64_t>{7, 8, 9, 10, 11});
  CHECK(page.missed == 1);
  page = ask(store, {"", page.next_index, page.next_part, 100});
  CHECK(page.events.empty());
  CHECK(page.missed == 0);
  CHECK(page.next_index == 11);
  page = ask(store, {"b", 1, 0, 100});
  CHECK(indexes(page) == std::vector<std::uint64_t>{2, 4, 7, 9, 11});
  CHECK(store.take_problem().empty());
}

TEST_CASE("a key's history: who had it, from when to when, and who has it") {
  event_store store{"", size, self};
  log all;
  const auto first = all.grant(R"("k")", 1);
  const auto end = all.free(first);
  const auto second = all.grant(R"("k")", 2);
  store.add({first, end, second, all.grant(R"("other")")});
  key_history now;
  now.key = R"("k")";
  auto& holder = now.owners.emplace_back();
  holder.actor = 2;
  holder.session = second.what.who.session;
  holder.token = second.what.token;
  const auto told = ask(store, R"("k")", now);
  REQUIRE(told.owners.size() == 2);
  CHECK(told.owners[0].actor == 2);
  CHECK(told.owners[0].from == at(3));
  CHECK_FALSE(told.owners[0].to);
  CHECK(told.owners[1].from == at(1));
  CHECK(told.owners[1].to == at(2));
  CHECK(told.owners[1].waited == 3ms);
  CHECK(told.owners[1].detail == "done");
  CHECK(told.known_since == at(1));
  CHECK_FALSE(told.more);
}

TEST_CASE("an owner whose own end is not kept has ended with its node, or before the next one") {
  event_store store{"", size, self};
  log all;
  const auto lost = all.grant(R"("k")", 1);
  all.drop();
  const auto next = all.grant(R"("k")", 2);
  const auto end = all.free(next);
  auto with_node = all.grant(R"("m")", 3);
  with_node.what.who.session = 8;
  auto died = all.next(event_kind::node_ended);
  died.what.reason = end_reason::process_died;
  died.what.who.session = 8;
  store.add({lost, next, end, with_node, died});
  auto told = ask(store, R"("k")");
  REQUIRE(told.owners.size() == 2);
  CHECK(told.owners[1].to == told.owners[0].from);
  told = ask(store, R"("m")");
  REQUIRE(told.owners.size() == 1);
  CHECK(told.owners[0].reason == end_reason::process_died);
  CHECK(told.owners[0].to == died.what.at);
}

TEST_CASE("a voter that is started again goes on, and tells nothing twice") {
  folder f;
  log all;
  const std::vector<told_event> events{all.grant("1"), all.grant("2"), all.grant("3")};
  event_store{f.path, size, self}.add(events);
  event_store again{f.path, size, self};
  again.add({events[1], events[2], all.grant("4")});
  CHECK(indexes(ask(again, query_events{})) == std::vector<std::uint64_t>{1, 2, 3, 4});
  CHECK(ask(again, "1").known_since == at(1));
  CHECK(again.take_problem().empty());
  SUBCASE("what it has not seen it misses, and the history begins behind that") {
    const auto unseen = all.grant("5");
    again.add({all.grant("6")});
    const auto page = ask(again, {"", 4, 0, 10});
    CHECK(indexes(page) == std::vector<std::uint64_t>{6});
    CHECK(page.missed == 1);
    CHECK(ask(again, "1").known_since == at(6));
    CHECK(ask(again, {"", unseen.what.index, 0, 10}).missed == 0);
  }
}

TEST_CASE("another voter's history is none of ours") {
  folder f;
  log all;
  event_store{f.path, size, voter_id{1}}.add({all.grant("1")});
  event_store store{f.path, size, self};
  CHECK(ask(store, query_events{}).events.empty());
  CHECK_FALSE(ask(store, "1").known_since);
  SUBCASE("unless that one goes on with its log") {
    folder other;
    event_store{other.path, size, voter_id{1}}.add({all.grant("1")});
    event_store::adopt(other.path, self);
    event_store adopted{other.path, size, self};
    CHECK(ask(adopted, query_events{}).events.size() == 1);
  }
}

TEST_CASE("it stays as small as it should, and forgets the oldest") {
  folder f;
  event_store store{f.path, event_store::least_bytes, self};
  log all;
  const std::string long_text(1000, 'x');
  for (int round = 0; round < 40; ++round) {
    std::vector<told_event> events;
    for (int i = 0; i < 100; ++i) {
      events.push_back(all.grant('"' + long_text + '"'));
    }
    store.add(events);
  }
  const auto bytes = std::filesystem::file_size(f.path + "/" + event_store::file_name);
  CHECK(bytes <= 3 * event_store::least_bytes);
  const auto page = ask(store, {"", 1, 0, 10});
  CHECK(page.missed > 0);
  CHECK(page.events.front().index > 1000);
  // Who tells the number of the event that it knows hears it exactly.
  const auto exact = ask(store, {"", 1, 0, 10, 1});
  CHECK(exact.missed == exact.events.front().number - 2);
  CHECK(exact.next_number == exact.events.back().number);
  CHECK(ask(store, query_events{}).events.back().index == 4000);
  SUBCASE("and what is older than a month goes") {
    auto late = all.grant("1");
    late.what.at = at(month + 10'000);
    for (int i = 0; i < 10; ++i)
      store.add({late});
    for (const auto later : {1h, 2h}) {
      late = all.grant("1");
      late.what.at = at(month + 10'000);
      store.add({late}, clocks_in(later));
    }
    CHECK(ask(store, {"", 0, 0, 1000}).events.size() == 3);
  }
}

TEST_CASE("a leader whose clock is months ahead ends no history") {
  event_store store{{}, size, self};
  log all;
  auto later = 0h;
  for (const auto when : {month, 4 * month, 4 * month, month + 1}) {
    auto event = all.grant("1");
    event.what.at = at(when);
    store.add({event}, clocks_in(later++));
  }
  CHECK(ask(store, query_events{}).events.size() == 4);
}

TEST_CASE("clocks that are all a year ahead for a while end no history") {
  const folder f;
  std::optional<event_store> store{std::in_place, f.path, size, self};
  log all;
  const auto add = [&](std::chrono::seconds later, std::chrono::days error) {
    auto now = clocks_in(later);
    now.wall += error;
    auto event = all.grant("1");
    event.what.at = std::chrono::floor<std::chrono::milliseconds>(now.wall);
    store->add({event}, now);
  };
  const std::chrono::days right{0};
  const std::chrono::days year{365};
  add(0s, right);
  SUBCASE("while the voter runs") {}
  SUBCASE("when it starts") {
    store.emplace(f.path, size, self);
  }
  add(2h, year);
  add(2h + 50min, year);
  add(2h + 55min, right);
  add(4h, right);
  CHECK(ask(*store, query_events{}).events.size() == 5);
  // The events with the wrong time do not keep the later ones for a year.
  add(std::chrono::days{40}, right);
  add(std::chrono::days{40} + 1h, right);
  CHECK(indexes(ask(*store, query_events{})) == std::vector<std::uint64_t>{6, 7});
}

TEST_CASE("a file that is damaged, full or not to be written stops nothing") {
  folder f;
  const auto file = f.path + "/" + event_store::file_name;
  log all;
  SUBCASE("no database") {
    std::ofstream{file} << std::string(10000, 'x');
    {
      event_store store{f.path, size, self};
      store.add({all.grant("1")});
      CHECK(ask(store, query_events{}).events.size() == 1);
      CHECK(store.take_problem().find(file) != std::string::npos);
      CHECK(store.take_problem().empty());
    }
    event_store again{f.path, size, self};
    CHECK(ask(again, query_events{}).events.size() == 1);
  }
  SUBCASE("pages that were written over") {
    event_store{f.path, size, self}.add({all.grant("1"), all.grant("2")});
    {
      std::fstream meddled{file, std::ios::in | std::ios::out | std::ios::binary};
      meddled.seekp(4096);
      meddled << std::string(3 * 4096, '\7');
    }
    event_store store{f.path, size, self};
    store.add({all.grant("3")});
    CHECK(indexes(ask(store, query_events{})) == std::vector<std::uint64_t>{3});
    CHECK_FALSE(store.take_problem().empty());
  }
  SUBCASE("no directory") {
    event_store store{f.path + "/none", size, self};
    store.add({all.grant("1")});
    CHECK(ask(store, query_events{}).events.size() == 1);
    CHECK(store.take_problem().find("in memory") != std::string::npos);
  }
}

TEST_CASE("a history of another version starts anew, and a row of one is passed over") {
  using paxtor::paxos::test::meddle;
  folder f;
  const auto file = f.path + "/" + event_store::file_name;
  event_store::adopt(f.path, self);
  CHECK_FALSE(std::filesystem::exists(file));
  log all;
  event_store{f.path, size, self}.add({all.grant("1"), all.grant("2")});
  event_store{f.path, size, self}.add({all.grant("3")});
  event_store store{f.path, size, self};
  SUBCASE("a row") {
    meddle(file, "UPDATE events SET body = substr(body, 1, length(body) - 1) WHERE id = 1");
    CHECK(indexes(ask(store, query_events{})) == std::vector<std::uint64_t>{3});
    CHECK(store.take_problem().empty());
  }
  SUBCASE("the file") {
    meddle(file, "PRAGMA user_version=2");
    CHECK(ask(store, query_events{}).events.empty());
    CHECK(store.take_problem().ends_with("the history so far is lost, and a new one starts now"));
  }
}

} // namespace event_store_test
