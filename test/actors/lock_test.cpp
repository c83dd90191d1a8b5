#include <atomic>
#include <malloc.h>
#include <memory>
#include <vector>

#include "test/actors/nodes.hpp"

namespace lock_test {

using namespace test;
using paxtor::errc;
using paxtor::grant;

TEST_CASE("one node alone: join, lock, release by the owner's end, leave") {
  nodes cluster{1};
  auto& a = cluster[0];
  CHECK(a.api.node_name() == "a");
  CHECK(a.api.port() != 0);
  std::uint64_t first = 0;
  {
    caf::scoped_actor self{*a.sys};
    const auto held = wait<grant>(a.api.lock(self, "apple"));
    REQUIRE(held.ok());
    CHECK(held.value.valid());
    CHECK(held.value.keys() == std::vector<std::string>{"\"apple\""});
    first = held.value.token();
    CHECK(first > 0);
  }
  // The end of the scoped_actor was the release.
  caf::scoped_actor self{*a.sys};
  const auto next = wait<grant>(a.api.lock(self, "apple"));
  REQUIRE(next.ok());
  CHECK(next.value.token() > first);
}

TEST_CASE("a lock keeps actors of three nodes apart") {
  nodes cluster{3};
  auto inside = std::make_shared<std::atomic<int>>(0);
  auto total = std::make_shared<std::atomic<int>>(0);
  auto clashes = std::make_shared<std::atomic<int>>(0);
  auto wrong = std::make_shared<std::atomic<int>>(0);
  auto last_token = std::make_shared<std::atomic<std::uint64_t>>(0);
  constexpr int per_node = 20;
  for (std::size_t n = 0; n < 3; ++n)
    for (int i = 0; i < per_node; ++i) {
      auto api = cluster[n].api;
      cluster[n].sys->spawn([=](caf::event_based_actor* self) {
        api.lock(self, "counter")
          .then(
            [=](const grant& held) {
              if (inside->fetch_add(1) != 0 || !held.valid())
                ++*clashes;
              if (last_token->exchange(held.token()) >= held.token())
                ++*clashes;
              std::this_thread::yield();
              inside->fetch_sub(1);
              ++*total;
            },
            [=](const caf::error& error) {
              test::note_error(error);
              ++*wrong;
            });
      });
    }
  CHECK(eventually([&] { return *total + *wrong == 3 * per_node; }));
  CHECK(*total == 3 * per_node);
  CHECK(*clashes == 0);
}

TEST_CASE("first come, first served, the end of an owner lets the next in") {
  nodes cluster{1};
  auto& a = cluster[0];
  std::vector<std::unique_ptr<owner>> line;
  for (int i = 0; i < 5; ++i) {
    line.push_back(std::make_unique<owner>(a, "apple"));
    // Each holds the key, or stands in the queue, before the next comes.
    caf::scoped_actor self{*a.sys};
    CHECK(eventually([&] {
      const auto why = wait<paxtor::lock_report>(a.api.why(self, "apple")).value;
      return why.holder && why.waiting_count == static_cast<std::uint64_t>(i);
    }));
  }
  std::uint64_t last = 0;
  for (std::size_t i = 0; i < line.size(); ++i) {
    const auto& got = line[i]->result();
    REQUIRE(got.ok());
    CHECK(got.value.token() > last);
    last = got.value.token();
    for (std::size_t j = i + 1; j < line.size(); ++j)
      CHECK(!line[j]->answered());
    // Whatever the way in which it ends.
    line[i]->end(i % 2 == 0 ? caf::exit_reason::kill : caf::exit_reason::user_shutdown);
  }
}

TEST_CASE("the same owner again, several keys at once, try and deadline") {
  nodes cluster{1};
  auto& a = cluster[0];
  owner one{a, {"x", "y"}};
  REQUIRE(one.result().ok());
  SUBCASE("reentrant") {
    const auto again = one.lock("x");
    REQUIRE(again.ok());
    CHECK(again.value.valid());
    CHECK(one.lock({"y", "x"}).ok());
  }
  SUBCASE("several keys are one lock") {
    CHECK(one.result().value.keys().size() == 2);
    caf::scoped_actor self{*a.sys};
    CHECK(wait<grant>(a.api.lock(self, {"y", "z"}, {.try_once = true})).code == errc::busy);
    // What could not be had as a whole holds nothing.
    CHECK(wait<grant>(a.api.lock(self, "z", {.try_once = true})).ok());
  }
  SUBCASE("try") {
    caf::scoped_actor self{*a.sys};
    CHECK(wait<grant>(a.api.lock(self, "x", {.try_once = true})).code == errc::busy);
    CHECK(wait<grant>(a.api.lock(self, "free", {.try_once = true})).ok());
  }
  SUBCASE("deadlines at the ends: none that has passed waits, and the last one is for ever") {
    caf::scoped_actor self{*a.sys};
    for (const auto none : {0ms, -1ms, std::chrono::milliseconds::min()}) {
      CHECK(wait<grant>(a.api.lock(self, "x", {.deadline = none})).code == errc::busy);
      CHECK(wait<grant>(a.api.lock(self, "free", {.deadline = none})).ok());
    }
    owner last{a, "x", {.deadline = std::chrono::milliseconds::max()}};
    one.end();
    CHECK(last.result().ok());
  }
  SUBCASE("deadline") {
    caf::scoped_actor self{*a.sys};
    const auto late = wait<grant>(a.api.lock(self, "x", {.deadline = 50ms}));
    CHECK(late.code == errc::timed_out);
    // It waits no more: the key is free once its owner has ended.
    one.end();
    owner next{a, "x"};
    CHECK(next.result().ok());
  }
}

TEST_CASE("a cycle is refused, with its hops in the error, and the others go on") {
  nodes cluster{1};
  auto& a = cluster[0];
  owner one{a, "left"};
  owner two{a, "right"};
  REQUIRE(one.result().ok());
  REQUIRE(two.result().ok());
  std::thread waiting{[&] {
    const auto got = one.lock("right");
    CHECK(got.ok());
  }};
  caf::scoped_actor self{*a.sys};
  CHECK(eventually(
    [&] { return wait<paxtor::lock_report>(a.api.why(self, "right")).value.waiting_count == 1; }));
  const auto refused = two.lock("left");
  CHECK(refused.code == errc::deadlock);
  const auto text = paxtor::describe(refused.error);
  CHECK(text.find("left") != std::string::npos);
  CHECK(text.find("right") != std::string::npos);
  two.end();
  waiting.join();
}

TEST_CASE("with_lock again and again: free each time, and nothing is left of it") {
  nodes cluster{1};
  auto& a = cluster[0];
  caf::scoped_actor self{*a.sys};
  const auto call = [&](int times) {
    for (int i = 0; i < times; ++i)
      REQUIRE(
        wait<int>(a.api.with_lock(self, "k", [](const grant&) { return 1; }, {.try_once = true}))
          .value
        == 1);
  };
  call(200);
  const auto before = ::mallinfo2().uordblks;
  call(3000);
  // Half a KB each is the log of the voter here. One that its caller remembers takes another KB.
  CHECK(::mallinfo2().uordblks < before + 3'000'000);
}

TEST_CASE("a grant is valid as long as its owner lives") {
  nodes cluster{1};
  owner first{cluster[0], "k"};
  const auto held = first.result().value;
  CHECK(held.valid());
  first.end();
  owner second{cluster[0], "k"};
  CHECK(second.result().value.valid());
  CHECK_FALSE(held.valid());
  CHECK(held.time_left() == 0ns);
}

TEST_CASE("an owner that awaits an answer when its node leaves ends all the same") {
  nodes cluster{1};
  auto& x = cluster.add("x");
  std::atomic<bool> asked = false;
  std::atomic<bool> ended = false;
  const auto slow = x.sys->spawn<caf::detached>(counter);
  const auto holder = x.sys->spawn([&, api = x.api](caf::event_based_actor* self) -> caf::behavior {
    api.lock(self, "k").then([&, self](const grant&) {
      self->request(slow, caf::infinite, hang_atom::value, 300).await([](int) {});
      asked = true;
    });
    return {[](inc_atom) {}};
  });
  holder->attach_functor([&] { ended = true; });
  REQUIRE(eventually([&] { return asked.load(); }));
  x.api.leave();
  // Else the watchdog ends this test when the lease does.
  CHECK(eventually([&] { return ended.load(); }));
}

TEST_CASE("with_lock: no error is no error") {
  nodes cluster{1};
  caf::scoped_actor self{*cluster[0].sys};
  const auto answer_to = [&](const caf::error& what) {
    std::string result = "done";
    cluster[0]
      .api.with_lock(self, "k", [what](const grant&) { return what; })
      .receive([] {}, [&](const caf::error& why) { result = to_string(why); });
    return result;
  };
  CHECK(answer_to({}) == "done");
  CHECK(answer_to(caf::sec::runtime_error) == to_string(caf::error{caf::sec::runtime_error}));
}

TEST_CASE("with_lock runs a function under the lock and answers what it returns") {
  nodes cluster{1};
  auto& a = cluster[0];
  caf::scoped_actor self{*a.sys};
  SUBCASE("a value") {
    const auto got = wait<int>(
      a.api.with_lock(self, "k", [](const grant& held) { return held.valid() ? 42 : 0; }));
    CHECK(got.value == 42);
  }
  SUBCASE("nothing") {
    auto ran = std::make_shared<std::atomic<bool>>(false);
    auto answered = false;
    a.api.with_lock(self, "k", [ran](const grant&) { *ran = true; })
      .receive([&] { answered = true; }, ::test::only_note_error);
    CHECK(answered);
    CHECK(*ran);
  }
  SUBCASE("an exception") {
    const auto got = wait<int>(a.api.with_lock(
      self, "k", [](const grant&) -> int { throw std::runtime_error("the roof leaks"); }));
    CHECK(got.error == was_thrown);
    CHECK(paxtor::describe(got.error).find("the roof leaks") != std::string::npos);
  }
  // In every case the lock is free afterwards.
  const auto after = wait<grant>(a.api.lock(self, "k"));
  CHECK(after.ok());
  SUBCASE("refused like any lock") {
    const auto busy =
      wait<int>(a.api.with_lock(self, "k", [](const grant&) { return 1; }, {.try_once = true}));
    CHECK(busy.code == errc::busy);
  }
}

TEST_CASE("a container of texts is several keys, and never one") {
  const std::vector<std::string> texts{"a", "b"};
  for (const auto& both : {paxtor::keys{texts}, paxtor::keys(texts), paxtor::keys{"a", "b"}})
    CHECK(both.items() == std::vector<paxtor::key>{"a", "b"});
  static_assert(!std::is_convertible_v<std::vector<std::string>, paxtor::key>);
  CHECK(paxtor::keys{nlohmann::json(texts)}.items().size() == 1);
}

TEST_CASE("bad requests are refused with what to do") {
  nodes cluster{1};
  auto& a = cluster[0];
  caf::scoped_actor self{*a.sys};
  const auto too_long = wait<grant>(a.api.lock(self, std::string(5000, 'x')));
  CHECK(too_long.code == errc::invalid);
  CHECK(paxtor::describe(too_long.error).find("4096") != std::string::npos);
  CHECK(wait<grant>(a.api.lock(self, paxtor::keys{std::vector<paxtor::key>{}})).code
        == errc::invalid);
  CHECK(wait<paxtor::lock_report>(a.api.why(self, std::string(5000, 'x'))).code == errc::invalid);
}

TEST_CASE("a value that JSON cannot hold is refused, not changed") {
  nodes cluster{1};
  caf::scoped_actor self{*cluster[0].sys};
  for (const nlohmann::json& bad :
       {nlohmann::json{1.5, std::nan("")}, nlohmann::json::binary({1, 2})})
    CHECK(wait<paxtor::document>(cluster[0].api.put(self, "b", "k", bad)).code == errc::invalid);
  const auto deep = nlohmann::json::parse(std::string(100'000, '[') + std::string(100'000, ']'));
  CHECK(wait<paxtor::document>(cluster[0].api.put(self, "b", "k", deep)).code == errc::invalid);
  const nlohmann::json good{{"x", {1.5, 2.0, -1, 1e300, "\u00e4", nullptr}}};
  CHECK(wait<paxtor::document>(cluster[0].api.put(self, "b", "k", good)).ok());
}

TEST_CASE("put, get, list, why, members, counts and whereis") {
  nodes cluster{1};
  auto& a = cluster[0];
  caf::scoped_actor self{*a.sys};
  using paxtor::document;
  CHECK(!wait<document>(a.api.get(self, "b", "k")).value.found);
  CHECK(wait<document>(a.api.put(self, "b", "k", {{"n", 1}})).value.value
        == nlohmann::json{{"n", 1}});
  // The value that was chosen first stays.
  CHECK(wait<document>(a.api.put(self, "b", "k", 2)).value.value == nlohmann::json{{"n", 1}});
  const auto got = wait<document>(a.api.get(self, "b", "k"));
  CHECK(got.value.found);
  CHECK(got.value.value == nlohmann::json{{"n", 1}});
  {
    caf::scoped_actor other{*a.sys};
    CHECK(wait<document>(a.api.put(other, "b", "mine", 3, {.owned = true})).ok());
    CHECK(wait<document>(a.api.get(self, "b", "mine")).value.found);
  }
  CHECK(eventually([&] { return !wait<document>(a.api.get(self, "b", "mine")).value.found; }));
  owner held{a, "api"};
  REQUIRE(held.result().ok());
  const auto why = wait<paxtor::lock_report>(a.api.why(self, "api"));
  REQUIRE(why.value.holder);
  CHECK(why.value.holder->node == "a");
  CHECK(why.value.holder->token == held.result().value.token());
  const auto members = wait<paxtor::member_list>(a.api.members(self)).value.members;
  REQUIRE(members.size() == 1);
  CHECK(members[0].node == "a");
  CHECK(std::count(members[0].types.begin(), members[0].types.end(), "counter") == 1);
  CHECK(members[0].locks == 1);
  const auto entries = wait<paxtor::entry_list>(a.api.list_entries(self, "b")).value.entries;
  REQUIRE(entries.size() == 1);
  CHECK(entries[0].key == "\"k\"");
  CHECK(entries[0].value == "{\"n\":1}");
  CHECK(wait<paxtor::entry_list>(a.api.list_entries(self, "b", {.after = entries[0].key}))
          .value.entries.empty());
  CHECK(wait<paxtor::cluster_counts>(a.api.counts(self)).value.locks == 1);
  const auto where = wait<paxtor::whereabouts>(a.api.whereis(self, "apple", "counter"));
  REQUIRE(where.ok());
  CHECK(where.value.node == "a");
  CHECK(where.value.type == "counter");
  CHECK(where.value.token > 0);
  const auto status = a.api.status();
  CHECK(status.lease.valid);
  CHECK(status.joined);
}

TEST_CASE("an owner's node that is killed at the end of its stay gives its locks away") {
  nodes cluster{3};
  auto& client = cluster.add("x");
  owner first{client, "apple"};
  REQUIRE(first.result().ok());
  owner second{cluster[0], "apple"};
  client.api.leave();
  // Leaving stops the owner, then frees its lock.
  CHECK(second.result().ok());
  CHECK(eventually([&] { return first.ended(); }));
  CHECK(!first.result().value.valid());
  caf::scoped_actor self{*client.sys};
  CHECK(wait<grant>(client.api.lock(self, "apple")).code == errc::not_joined);
  // So does a copy of a stay that is over, and what was no node ever.
  const auto old = client.api;
  auto again = paxtor::join(*client.sys, cluster.client_options("x"));
  REQUIRE(again);
  CHECK(wait<grant>(again->lock(self, "apple", {.try_once = true})).code == errc::busy);
  CHECK(wait<grant>(old.lock(self, "apple")).code == errc::not_joined);
  again->leave();
  CHECK(wait<grant>(old.with_lock(self, "apple", [](const grant& x) { return x; })).code
        == errc::not_joined);
  CHECK(wait<grant>(paxtor::cluster{}.lock(self, "apple")).code == errc::not_joined);
}

} // namespace lock_test
