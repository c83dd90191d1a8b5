#include "libpaxtor/registry/kv/kv.hpp"

#include "libpaxtor/registry/replies.hpp"
#include "test/unit/registry_fixture.hpp"

namespace registry_kv_test {

using namespace paxtor;
using namespace paxtor::registry;
using paxtor::registry::test::key;
using paxtor::registry::test::world;

namespace {

struct erasing_world : world {
  bool erased(const erase_entry& cmd) {
    const auto reply = reply_of(cmd, ask(cmd));
    REQUIRE(reply);
    return std::get<erase_report>(*reply).erased;
  }

  session_id node = join("a");
};

} // namespace

TEST_CASE("put answers the value chosen first") {
  world w;
  auto a = w.join("a");
  auto first = put{w.from(a), "b", key("x"), "1", {}};
  CHECK(w.ask(first).value == "1");
  CHECK(w.ask(put{w.from(a), "b", key("x"), "2", {}}).value == "1");
  CHECK(w.ask(put{w.from(a), "c", key("x"), "2", {}}).value == "2");
  auto got = w.query(query_get{"b", key("x")});
  REQUIRE(got);
  CHECK(got->key == "\"x\"");
  CHECK(got->value == "1");
  CHECK_FALSE(got->owned_by);
  CHECK_FALSE(w.query(query_get{"b", key("y")}));
  // Entries without an owner outlive their writer.
  w.ask(close_session{a, end_reason::left, ""});
  CHECK(w.query(query_get{"b", key("x")}));
  CHECK(w.reg.nothing_left());
}

TEST_CASE("an owned entry goes with its owner, and with its session") {
  world w;
  auto a = w.join("a");
  auto mine = put{w.from(a), "b", key("x"), "1", 4};
  CHECK(w.ask(mine).value == "1");
  w.ask(put{w.from(a), "b", key("y"), "2", 5});
  CHECK(w.query(query_get{"b", key("x")})->owned_by->actor == 4);
  owner_exited end{w.from(a), a, local_actor_id{4}, ""};
  end.from.done_below = mine.from.number;
  w.ask(end);
  CHECK_FALSE(w.query(query_get{"b", key("x")}));
  CHECK(w.ask(put{w.from(a), "b", key("x"), "3", {}}).value == "3");
  w.ask(close_session{a, end_reason::left, ""});
  CHECK_FALSE(w.query(query_get{"b", key("y")}));
  CHECK(w.query(query_counts{}).entries == 1);
}

TEST_CASE("a repeated put is answered from state") {
  world w;
  auto a = w.join("a");
  auto mine = put{w.from(a), "b", key("x"), "1", 4};
  w.ask(mine);
  CHECK(w.ask(mine).value == "1");
  const put lost{w.open_from(a, 2), "b", key("x"), "2", {}};
  CHECK(w.ask(lost).value == "1");
  owner_exited end{w.from(a), a, local_actor_id{4}, ""};
  end.from.done_below = mine.from.number;
  w.ask(end);
  // R1: the window remembers the put that has won. The value that the other one got is gone.
  CHECK(w.ask(mine).value == "1");
  CHECK(w.ask(lost).code == status::not_owner);
  CHECK(w.query(query_counts{}).entries == 0);
}

TEST_CASE("list pages through a bucket in the order of its keys") {
  world w;
  auto a = w.join("a");
  for (int i = 0; i < 5; ++i)
    w.ask(put{w.from(a), "b", key("k" + std::to_string(i)), std::to_string(i), {}});
  auto page = w.query(query_entries{"b", "", "", 3});
  CHECK(page.entries.size() == 3);
  CHECK(page.next == "\"k2\"");
  CHECK(page.entries[2].key == "\"k2\"");
  auto rest = w.query(query_entries{"b", "", "\"k2\"", 3});
  CHECK(rest.entries.size() == 2);
  CHECK(rest.next.empty());
  CHECK(w.query(query_entries{"none", "", "", 3}).entries.empty());
}

TEST_CASE("an entry is erased only if it meets the conditions, and can then be put again") {
  erasing_world w;
  w.ask(put{w.from(w.node), "b", key("x"), "[1.0]", {}});
  const auto since = w.query(query_get{"b", key("x")})->since;
  CHECK(w.ask(erase_entry{w.from(w.node), "b", key("x"), "[2]"}).code == status::conflict);
  CHECK(w.ask(erase_entry{w.from(w.node), "b", key("x"), "[1]", since + 1}).code
        == status::conflict);
  CHECK(w.ask(erase_entry{w.from(w.node), "b", key("x"), "[ 1"}).code == status::invalid);
  CHECK_FALSE(w.erased({w.from(w.node), "c", key("x")}));
  CHECK(w.erased({w.from(w.node), "b", key("x"), "[1]", since}));
  CHECK_FALSE(w.erased({w.from(w.node), "b", key("x"), "[1]", since}));
  CHECK(w.query(query_buckets{}).buckets.empty());
  CHECK(w.ask(put{w.from(w.node), "b", key("x"), "2", {}}).value == "2");
}

TEST_CASE("a repeated put brings no erased entry back, and a repeated erase spares a new one") {
  erasing_world w;
  const put first{w.open_from(w.node, 1), "b", key("x"), "1", {}};
  const erase_entry erase{w.open_from(w.node, 2), "b", key("x")};
  w.ask(first);
  CHECK(w.erased(erase));
  const auto repeat = w.ask(first);
  CHECK_FALSE(must_send_again(first, repeat));
  CHECK(repeat.value == "1");
  CHECK_FALSE(w.query(query_get{"b", key("x")}));
  w.ask(put{w.open_from(w.node, 3), "b", key("x"), "2", {}});
  REQUIRE(w.reg.restore(w.reg.image()));
  CHECK(w.erased(erase));
  CHECK(w.ask(first).value == "1");
  CHECK(w.query(query_get{"b", key("x")})->value == "2");
}

TEST_CASE("an erased entry no longer belongs to its owner") {
  erasing_world w;
  w.ask(put{w.from(w.node), "b", key("x"), "1", 4});
  CHECK(w.erased({w.from(w.node), "b", key("x")}));
  w.ask(put{w.from(w.node), "b", key("x"), "2", {}});
  w.exit(w.node, 4);
  CHECK(w.query(query_get{"b", key("x")})->value == "2");
}

TEST_CASE("F3: another node cannot erase an owned entry") {
  erasing_world cluster;
  const auto other = cluster.join("b");
  cluster.ask(put{cluster.from(cluster.node), "b", key("x"), "1", 4});
  cluster.ask(put{cluster.from(cluster.node), "b", key("unowned"), "1", {}});
  const erase_entry erase{cluster.from(other), "b", key("x")};
  CHECK(cluster.ask(erase).code == status::busy);
  REQUIRE(cluster.reg.restore(cluster.reg.image()));
  CHECK(cluster.ask(erase).code == status::busy);
  CHECK(cluster.query(query_get{"b", key("x")}));
  CHECK(cluster.erased({cluster.from(other), "b", key("unowned")}));
  cluster.exit(cluster.node, 4);
  CHECK_FALSE(cluster.erased({cluster.from(other), "b", key("x")}));
}

TEST_CASE("at level 6 any node erases an owned entry") {
  world cluster{6};
  const auto home = cluster.join("a");
  const auto other = cluster.join("b");
  cluster.ask(put{cluster.from(home), "b", key("x"), "1", 4});
  CHECK(cluster.ask(erase_entry{cluster.from(other), "b", key("x")}).code == status::ok);
  CHECK_FALSE(cluster.query(query_get{"b", key("x")}));
}

TEST_CASE("buckets are listed in pages, with their sizes") {
  erasing_world w;
  for (const auto* bucket : {"a", "b", "b/1", "b/2", "c"})
    w.ask(put{w.from(w.node), bucket, key("1"), "22", {}});
  w.ask(put{w.from(w.node), "b", key("2"), "4444", {}});
  const auto first = w.query(query_buckets{"b", "", 2});
  CHECK(first == bucket_list{{{"b", 2, 8}, {"b/1", 1, 3}}, "b/1"});
  CHECK(w.query(query_buckets{"b", first.next, 2}) == bucket_list{{{"b/2", 1, 3}}, ""});
  CHECK(w.query(query_buckets{"b", "b", 1}).buckets.at(0).name == "b/1");
  CHECK(w.query(query_buckets{}).buckets.size() == 5);
}

TEST_CASE("the store keeps no empty bucket") {
  kv store;
  owner_id owner{session_id{1}, local_actor_id{2}};
  CHECK(store.put(paxtor::index{5}, "b", key("x"), "1", owner) != nullptr);
  CHECK(store.owned() == 1);
  store.end({session_id{1}, local_actor_id{3}});
  CHECK(store.get("b", key("x")) != nullptr);
  store.end({session_id{1}, {}});
  CHECK(store.get("b", key("x")) == nullptr);
  store.reap(session_id{1}, 1);
  CHECK(store.all().empty());
  CHECK(store.audit() == nullptr);
}

TEST_CASE("the store takes no more bytes than it may") {
  kv store;
  const std::string half(max_kv_bytes / 2, 'x');
  owner_id owner{session_id{1}, local_actor_id{2}};
  CHECK(store.put(paxtor::index{5}, "b", key("x"), half, owner) != nullptr);
  CHECK(store.put(paxtor::index{6}, "b", key("y"), half, owner) == nullptr);
  store.end(owner);
  store.reap(owner.session, 1);
  CHECK(store.audit() == nullptr);
  // All the room is free again, to the byte.
  const std::string rest(max_kv_bytes / 2 - 2 * key("x").text().size(), 'x');
  CHECK(store.put(paxtor::index{7}, "b", key("x"), half, owner) != nullptr);
  CHECK(store.put(paxtor::index{8}, "b", key("y"), rest + "x", owner) == nullptr);
  CHECK(store.put(paxtor::index{9}, "b", key("y"), rest, owner) != nullptr);
}

} // namespace registry_kv_test
