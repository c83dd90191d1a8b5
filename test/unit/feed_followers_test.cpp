// D9 on the follower's node. This world's leader announces no change unless the test does.

#include "libpaxtor/registry/durable/row_page.hpp"
#include "libpaxtor/session/node/durable/feed_lag.hpp"
#include "test/unit/node_world.hpp"

namespace paxtor::session::agent_test::following {

/// Node 0 follows, and node 1 saves.
struct following_world : node_world {
  following_world() : node_world(2) { join_all(); }

  void save(const std::string& name) {
    registry::save command{{}, state_kind::singleton, key(name), {}, {}, true};
    command.parts["value"] = blob{"v"};
    command.type = "job";
    command.schema = 1;
    (void)at(1).submit(now, command, std::nullopt);
    const auto before = machine.standing().last;
    REQUIRE(until([&] { return machine.standing().last != before; }));
  }

  void ask() { members[0].core.followers().next(now, 7, request); }
  void announce() { members[0].receive(now, leader, holders_changed{7}); }

  std::optional<followed> page_within(duration time) {
    if (!until([this] { return notices<followed>(0).size() > taken; }, time))
      return std::nullopt;
    return notices<followed>(0).at(taken++);
  }

  std::optional<followed> next_within(duration time) {
    ask();
    return page_within(time);
  }

  /// The number of changes in the next page; -1 if none comes in time.
  int changes_within(duration time) {
    const auto news = page_within(time);
    return news && news->page ? static_cast<int>(news->page->changes.size()) : -1;
  }

  /// Takes the first page, and asks for the next one.
  void begin() {
    ask();
    REQUIRE(changes_within(2s) == 0);
    ask();
  }

  follow_request request;
  std::size_t taken = 0;
};

TEST_CASE("D9: a follower learns of a change that nobody announces") {
  following_world w;
  w.begin();
  w.save("a");
  CHECK(w.changes_within(500ms) == -1);
  CHECK(w.changes_within(600ms) == 1);
}

TEST_CASE("D9: a follower asks at once when it is told, and hears only of what fits its filter") {
  following_world w;
  w.request.filter.prefix = "a";
  w.begin();
  w.save("b");
  w.announce();
  CHECK(w.changes_within(100ms) == -1);
  w.save("a");
  w.announce();
  CHECK(w.changes_within(50ms) == 1);
  // An empty page still comes, so that its cursor does not grow old.
  w.ask();
  CHECK(w.changes_within(1100ms) == 0);
}

TEST_CASE("D9: news of a change counts also if it overtakes an older answer") {
  following_world w;
  w.begin();
  w.latency = 100ms;
  w.announce();
  w.run(25ms);
  w.save("a");
  w.announce();
  CHECK(w.changes_within(400ms) == 1);
}

TEST_CASE("D9: a follower asks a new leader at once") {
  following_world w;
  w.begin();
  w.save("a");
  w.new_leader(voter_id{2});
  w.members[0].receive(w.now, w.leader, renewed{w.at(0).session(), 0, w.by});
  CHECK(w.changes_within(50ms) == 1);
}

TEST_CASE("D9: a follower that is behind gets its pages without a pause, and none unasked") {
  following_world w;
  w.request.page_bytes = 1;
  for (const char* name : {"a", "b", "c"})
    w.save(name);
  w.ask();
  CHECK(w.changes_within(2s) == 1);
  w.announce();
  CHECK(w.changes_within(3s) == -1);
  CHECK_FALSE(w.members[0].core.followers().next_wake());
  w.ask();
  CHECK(w.changes_within(50ms) == 1);
}

TEST_CASE("D9: a follower with the cursor of another cluster begins again") {
  following_world w;
  w.save("a");
  const auto last = w.machine.standing().last;
  bool is_own = false;
  SUBCASE("another cluster") {}
  SUBCASE("but not with one of its own") {
    is_own = true;
  }
  w.request.after = {is_own ? world_cluster : cluster_id{5}, {last, {}, {}, {last.value + 1}}};
  const auto news = w.next_within(2s).value_or(followed{});
  REQUIRE(news.page);
  CHECK(news.page->reset == !is_own);
  CHECK(news.page->changes.size() == (is_own ? 0 : 1));
  CHECK(news.cursor.cluster == world_cluster);
}

TEST_CASE("D9: a follower hears that the cluster is silent, and loses no page that comes late") {
  following_world w;
  w.begin();
  w.save("a");
  w.leading = false;
  CHECK(w.page_within(10s).value_or(followed{}).code == errc::timed_out);
  w.leading = true;
  w.run(5s);
  w.ask();
  CHECK(w.changes_within(50ms) == 1);
}

TEST_CASE("D9: after an error, a follower hears at once that it is current again") {
  following_world w;
  w.request.filter.key = key("a").text();
  w.begin();
  w.leading = false;
  w.announce();
  w.run(50ms);
  w.at(0).cancel_all(w.now, "no reason");
  CHECK(w.page_within(50ms).value_or(followed{}).code == errc::timed_out);
  w.leading = true;
  w.ask();
  CHECK(w.changes_within(2s) == 0);
}

TEST_CASE("D9: a follower that stops leaves nothing") {
  following_world w;
  REQUIRE(w.next_within(5s));
  w.leading = false;
  CHECK_FALSE(w.next_within(1500ms));
  w.members[0].core.followers().stop(w.now, 7);
  w.leading = true;
  CHECK_FALSE(w.page_within(5s));
  CHECK_FALSE(w.members[0].core.followers().next_wake());
  CHECK(w.notices<failed>(0).empty());
}

TEST_CASE("D9: a cursor is read back only whole, and with its own filter") {
  const registry::feed_filter filter{"job", "a", ""};
  const feed_cursor cursor{cluster_id{9}, {index{4}, "\"a\"", "p", {5, "k"}, true}};
  // Readers store it, so these bytes must stay readable.
  const std::string text = "77accd4192099504a3226122a1709205a16bc3";
  CHECK(cursor_text(cursor, filter) == text);
  REQUIRE(read_cursor(text, filter));
  CHECK(*read_cursor(text, filter) == cursor);
  CHECK(*read_cursor("", filter) == feed_cursor{});
  CHECK_FALSE(read_cursor(text, {"job", "", ""}));
  for (std::size_t i = 0; i < text.size(); ++i) {
    auto typo = text;
    typo[i] = typo[i] == '0' ? '1' : '0';
    CHECK_FALSE(read_cursor(typo, filter));
    CHECK_FALSE(read_cursor(text.substr(0, i + 1 < text.size() ? i + 1 : 1), filter));
  }
}

TEST_CASE("D9: a cursor with the longest key fits into a request beside its filter") {
  for (const std::size_t length : {1100, 4093, 4094}) {
    const auto name = '"' + std::string(length, 'k') + '"';
    const registry::feed_position position{
      index{1ULL << 60U}, name, std::string(registry::max_text_bytes, '\xff'), {1ULL << 60U}};
    const feed_cursor cursor{cluster_id{~0ULL}, position};
    for (const auto& filter :
         {registry::feed_filter{}, {.prefix = std::string(length - 1, 'k')}, {.key = name}}) {
      const auto text = cursor_text(cursor, filter);
      CHECK(text.size() + filter.prefix.size() + filter.key.size() <= max_cursor_bytes);
      REQUIRE(read_cursor(text, filter));
      CHECK(*read_cursor(text, filter) == cursor);
      CHECK_FALSE(read_cursor(text, {.type = "job"}));
      for (const auto& damaged :
           {text.substr(0, text.size() - 2), text.substr(0, 3), text.substr(0, 1), text + "%"})
        CHECK_FALSE(read_cursor(damaged, filter));
    }
  }
  // Readers store this form too, and may have it from another release.
  const feed_cursor cursor{cluster_id{9}, {index{4}, '"' + std::string(2000, 'k') + '"'}};
  CHECK(cursor_text(cursor, {.prefix = std::string(2000, 'k')}) == "zC29zW5iSCZUE2gfSIqCSAKDC");
}

TEST_CASE("D9: a reader that falls behind says so, why, and when it is current again") {
  feed_lag lag;
  time_point now{};
  change_list page{
    .changes = {{.kind = change_kind::row, .key = "7", .value = std::string(5000, 'v')}}};
  // Returns what the reader says in so many seconds, with one page in each.
  const auto read = [&](int seconds, duration applying, int growth) {
    std::string said;
    for (int second = 0; second < seconds; ++second, now += 1s) {
      page.behind += growth;
      said += lag.on_page(page, now + 1s - applying, now + 1s);
    }
    return said;
  };
  CHECK(read(9, 1s, 10).empty());
  CHECK(read(1, 1s, 10)
        == "has not been current for 10 s, and falls behind: 100 log entries are left. It gets 5 "
           "kB/s of changes, mostly of the key 7. Writing them takes 100 % of the time: check its "
           "disk, your indexes and triggers, and other writers");
  const auto later = read(60, 100ms, -1);
  CHECK(later.starts_with("has not been current for 70 s, and catches up: 40 log entries"));
  CHECK(later.find("Waiting for the leader takes 90 %") != std::string::npos);
  page.current = true;
  CHECK(read(20, 1s, 0) == "is current again");
}

} // namespace paxtor::session::agent_test::following
