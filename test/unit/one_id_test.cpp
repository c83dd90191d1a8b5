// R23: keys that spell one id.

#include "libpaxtor/registry/one_id.hpp"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/base/key_id.hpp"
#include "test/unit/registry_fixture.hpp"

namespace one_id_test {

using namespace paxtor;
using namespace paxtor::registry;
using paxtor::registry::test::key;
using paxtor::registry::test::owner_name;
using paxtor::registry::test::world;

namespace {

constexpr const char* text_42 = R"("42")";

term json_key(const std::string& json) {
  const auto result = term::parse(json);
  REQUIRE(result);
  return *result;
}

/// What the search looks up in a table that may have any key.
std::set<std::string> spellings(const std::string& json) {
  std::set<std::string> result;
  const auto collect = [&result](const term& other) {
    CHECK(result.insert(other.text()).second);
    return false;
  };
  CHECK_FALSE(find_other_spelling(json_key(json), collect, [](const auto&) { return true; }));
  return result;
}

/// The numbers from 0 to 39 as an array, with every `step`th in quotes.
std::string many_numbers(int step) {
  std::string result;
  for (int i = 0; i < 40; ++i) {
    const std::string quote = i % step == 0 ? "\"" : "";
    result.append(i == 0 ? "[" : ",").append(quote).append(std::to_string(i)).append(quote);
  }
  return result + "]";
}

/// Each has two spellings of one id.
std::vector<std::vector<std::string>> spelling_pairs() {
  return {
    {"42", text_42},
    {R"([1,"2"])", R"(["1",2])"},
    {R"("[\"a\",\"1\"]")", R"(["a",1])"},
    {many_numbers(2), many_numbers(3)},
    {R"("\"a\"")", R"("a")"},
    {R"("[\"order\", 7]")", R"(["order",7])"},
    {R"("{\"b\": 2, \"a\": 1}")", R"("{ \"a\":\"1\",\"b\":2}")"},
  };
}

void in_both_orders(const auto& check) {
  for (const auto& pair : spelling_pairs())
    for (const std::size_t first : {0U, 1U}) {
      CAPTURE(pair[first]);
      check(pair[first], pair[1 - first]);
    }
}

struct id_world : world {
  using world::world;

  answer share(std::uint64_t actor, std::vector<std::string> keys, std::uint32_t holders) {
    auto command = make_acquire(node, actor, std::move(keys));
    command.co_holders = holders - 1;
    return ask(command);
  }

  answer start(const std::string& name, const std::string& type = "order") {
    return ask(resolve{from(node), key(name), {type, {}, {}}});
  }

  answer import_state(const std::string& name) {
    save command{from(node), state_kind::singleton, key(name)};
    command.by_operator = true;
    command.type = "order";
    command.schema = 1;
    command.parts.emplace(value_part, blob{std::string{"1"}});
    return ask(command);
  }

  /// An empty value erases the state.
  answer save_lock_state(std::uint64_t actor, const std::string& name, std::string value = "1") {
    save command{from(node), state_kind::lock, key(name), {}, local_actor_id{actor}};
    command.replace = true;
    if (!value.empty())
      command.parts.emplace(value_part, blob{std::move(value)});
    return ask(command);
  }

  std::string lock_state_of(const std::string& name) {
    const auto state = query(query_state{state_kind::lock, key(name)});
    return state ? state->parts.at(std::string{value_part}) : "none";
  }

  /// Returns the value that the entry has afterwards.
  std::string put_entry(const std::string& bucket, const std::string& name, std::string value) {
    return ask(put{from(node), bucket, key(name), std::move(value), {}}).value;
  }

  void raise_level() { apply(set_level{one_id_level, reg.epoch(), false, registry::test::ttl_ms}); }

  session_id node = join("node", {"order", "payment", schema_tag("order", 1)});
};

} // namespace

TEST_CASE("one id: keys have one id if and only if they spell it") {
  const std::vector<std::vector<std::string>> ids{
    {"42", R"("42")", R"("\"42\"")"},
    {R"("042")"},
    {R"(" 42")"},
    {R"("42.0")"},
    {"0", R"("0")"},
    {R"("-0")"},
    {"-7", R"("-7")"},
    {"1.1", R"("1.1")"},
    {R"("1.10")"},
    {"1e-5", R"("0.00001")"},
    {"0.0887142", R"("0.0887142")"},
    {"1e20", R"("100000000000000000000")"},
    {R"("100000000000000000001")"},
    {"18446744073709551615", R"("18446744073709551615")"},
    {"true", R"("true")"},
    {"null", R"("null")"},
    {R"("a")", R"("\"a\"")"},
    {R"("")", R"("\"\"")"},
    {R"("\"a")"},
    {R"(["order",42])", R"(["order","42"])", R"("[\"order\",42]")", R"("[\"order\", 42]")"},
    {R"({"a":1,"b":2})", R"("{\"b\": 2, \"a\": 1}")"},
    {R"("[order, 42]")"},
    {R"(["1,2"])"},
    {"[1,2]", R"(["1",2])", R"([1,"2"])"},
    {R"(["[1]"])"},
    {"[[1]]"},
    {R"(["a\\",1])", R"(["a\\","1"])"},
    {R"(["a\",\"1"])"},
    {R"({"1":2})", R"({"1":"2"})"},
  };
  std::set<std::string> seen;
  for (const auto& same : ids) {
    const auto id = id_of_key(json_key(same.front()).text());
    CHECK_MESSAGE(seen.insert(id).second, id);
    for (const auto& json : same) {
      CAPTURE(json);
      CHECK(id_of_key(json_key(json).text()) == id);
      const auto stored = findable_spelling(json_key(json)).value_or(json_key(json));
      CHECK(id_of_key(stored.text()) == id);
      for (const auto& seeker : same)
        CHECK((json_key(seeker) == stored || spellings(seeker).contains(stored.text())));
      for (const auto& other : spellings(json)) {
        CHECK(json_key(other).text() == other);
        CHECK(id_of_key(other) == id);
      }
    }
  }
}

TEST_CASE("one id: a plain string costs no look-up, and a number one") {
  CHECK(spellings(R"("17/42")").empty());
  CHECK(spellings("42") == std::set<std::string>{text_42});
  CHECK(spellings("1e-5") == std::set<std::string>{R"("0.00001")"});
  CHECK(spellings("[1]") == std::set<std::string>{R"(["1"])", R"("[1]")", R"("[\"1\"]")"});
}

TEST_CASE("one id: the word of a key names that key in a shell") {
  CHECK(shell_word_of_key("42") == "42");
  CHECK(shell_word_of_key(text_42) == R"('"42"')");
  CHECK(shell_word_of_key(R"("a b.e")") == R"('"a b.e"')");
  CHECK(shell_word_of_key("1e-05") == "0.00001");
  CHECK(shell_word_of_key("-1.25e+22") == "-12500000000000000000000");
}

TEST_CASE("one id: a lock excludes its other spellings, and keeps its own") {
  const std::vector<std::vector<std::string>> pairs{
    {"42", text_42},
    {text_42, "42"},
    {R"([1,"2"])", R"(["1",2])"},
    {R"("[\"a\",1]")", R"(["a",1])"},
  };
  for (const auto& pair : pairs) {
    CAPTURE(pair[0]);
    id_world w;
    REQUIRE(w.lock(w.node, 1, {pair[0]}).code == status::granted);
    CHECK(w.lock(w.node, 1, {pair[1]}).code == status::granted);
    CHECK(w.lock(w.node, 2, {pair[1]}, acquire_mode::try_once).code == status::busy);
    CHECK(w.lock(w.node, 3, {"042"}).code == status::granted);
    REQUIRE(w.reg.restore(w.reg.image()));
    CHECK(w.lock(w.node, 2, {pair[1]}).code == status::queued);
    const auto why = w.query(query_why{key(pair[1])});
    CHECK(why.key == key(pair[1]).text());
    CHECK(why.state == lock_state::held);
    CHECK(why.waiting_count == 1);

    w.reg.track_holders(true);
    w.exit(w.node, 1);
    CHECK(w.holder(pair[1]) == owner_name(w.node, 2));
    CHECK(std::ranges::count(w.reg.take_changed_locks(), key_number(id_of_key(key(pair[1]).text())))
          > 0);
    w.exit(w.node, 2);
    CHECK(w.holder(pair[0]).empty());
    CHECK(w.lock(w.node, 4, {pair[1]}).code == status::granted);
  }
}

TEST_CASE("one id: one request may name both spellings, and a cycle through them is found") {
  id_world w;
  CHECK(w.lock(w.node, 1, {text_42, "42"}).code == status::granted);
  CHECK(w.query(query_counts{}).locks == 1);
  CHECK(w.lock(w.node, 2, {"x"}).code == status::granted);
  CHECK(w.lock(w.node, 2, {"a", "42"}).code == status::queued);
  CHECK(w.lock(w.node, 1, {"x"}).code == status::deadlock);
}

TEST_CASE("one id: the spellings of a semaphore share its slots") {
  id_world w;
  CHECK(w.share(1, {text_42}, 2).slots == std::vector<std::uint32_t>{0});
  CHECK(w.share(2, {"42"}, 2).slots == std::vector<std::uint32_t>{1});
  CHECK(w.share(3, {"42", "[]"}, 2).code == status::queued);
  w.exit(w.node, 2);
  CHECK(w.told_of<lock_granted>(w.node).at(0).slots == std::vector<std::uint32_t>{1, 0});
  // "42" sorts before "a", and 42 behind it, so this node would mix up the slots.
  const auto refused = w.share(4, {"a", "42"}, 2);
  CHECK(refused.code == status::invalid);
  CHECK(refused.detail.find("a request of its own") != std::string::npos);
  CHECK(w.share(4, {text_42, "a"}, 2).code == status::queued);
}

TEST_CASE("one id: two locks from below the level become one when one of them is free") {
  id_world w{one_id_level - 1};
  CHECK(w.lock(w.node, 1, {"42"}).code == status::granted);
  CHECK(w.lock(w.node, 2, {text_42}).code == status::granted);
  w.raise_level();
  CHECK(w.holder("42") == owner_name(w.node, 1));
  CHECK(w.holder(text_42) == owner_name(w.node, 2));
  w.exit(w.node, 1);
  CHECK(w.lock(w.node, 3, {"42"}).code == status::queued);
}

TEST_CASE("one id: a singleton does not start beside another spelling of its type") {
  id_world w;
  SUBCASE("that runs") {
    REQUIRE(w.start(text_42).code == status::starting);
  }
  SUBCASE("that has only saved state") {
    REQUIRE(w.import_state(text_42).code == status::ok);
  }
  const auto refused = w.start("42");
  CHECK(refused.code == status::type_mismatch);
  CHECK(refused.detail
        == R"(the key 42 is another spelling of "42", which names a singleton of the type order: )"
           R"(use that key (in a shell: '"42"'), or another id)");
  CHECK_FALSE(w.query(query_name{key("42")}));
  CHECK(w.start(R"("\"42\"")").code == status::type_mismatch);
  CHECK(w.start(text_42).code == status::starting);
  CHECK(w.start("042").code == status::starting);
  CHECK(w.start("42", "payment").code == status::starting);
}

TEST_CASE("one id: each singleton of a pair that exists still starts") {
  id_world w{one_id_level - 1};
  CHECK(w.start("7").code == status::starting);
  CHECK(w.start(R"("7")").code == status::starting);
  w.raise_level();
  for (const auto* name : {"42", text_42})
    CHECK(w.import_state(name).code == status::ok);
  for (const auto* name : {"7", R"("7")", "42", text_42})
    CHECK(w.start(name).code == status::starting);
}

TEST_CASE("one id: no two spellings start, whichever comes first") {
  in_both_orders([](const std::string& first, const std::string& second) {
    id_world w;
    // A caller that is refused does what the refusal says.
    const auto reach = [&w](const std::string& name) {
      const auto twin = w.query(query_name{key(name), "order"});
      CHECK(w.start(name).code == (twin ? status::type_mismatch : status::starting));
      const auto used = twin ? twin->name : key(name).text();
      CHECK(w.start(used).code == status::starting);
      return used;
    };
    const auto started = reach(first);
    CHECK(reach(second) == started);
    CHECK(w.query(query_counts{}).names == 1);
  });
}

TEST_CASE("one id: a new singleton's key may hold JSON only as a canonical array or object") {
  id_world w;
  CHECK(w.start(R"("\"a\"")").detail
        == R"(the key "\"a\"" is a string that holds the JSON of the key "a": )"
           R"(use that key (in a shell: '"a"'), or another id)");
  for (const auto* healthy : {R"("[\"a\",1]")", R"("[a, 1]")", R"("\"a")", R"("{a}")"})
    CHECK(w.start(healthy).code == status::starting);
  // One that exists goes on.
  REQUIRE(w.import_state(R"("[1, 2]")").code == status::ok);
  CHECK(w.start(R"("[1, 2]")").code == status::starting);
}

TEST_CASE("one id: the spellings of a lock have one state") {
  in_both_orders([](const std::string& first, const std::string& second) {
    id_world w;
    REQUIRE(w.lock(w.node, 1, {first}).code == status::granted);
    CHECK(w.save_lock_state(1, first, "1").code == status::ok);
    CHECK(w.lock_state_of(second) == "1");
    CHECK(w.query(query_why{key(second)}).saved.size() == 1);
    CHECK(w.save_lock_state(1, second, "2").code == status::ok);
    CHECK(w.lock_state_of(first) == "2");
    CHECK(w.save_lock_state(2, second, "3").code == status::not_owner);
    CHECK(w.query(query_counts{}).states == 1);
    CHECK(w.save_lock_state(1, second, "").code == status::ok);
    CHECK(w.lock_state_of(first) == "none");
  });
}

TEST_CASE("one id: the spellings of a key have one entry") {
  in_both_orders([](const std::string& first, const std::string& second) {
    id_world w;
    CHECK(w.put_entry("b", first, "1") == "1");
    REQUIRE(w.reg.restore(w.reg.image()));
    CHECK(w.put_entry("b", second, "2") == "1");
    CHECK(w.put_entry("other", second, "2") == "2");
    CHECK(w.query(query_get{"b", key(second)}).value_or(stored_entry{}).key == key(first).text());
    CHECK(w.ask(erase_entry{w.from(w.node), "b", key(second)}).code == status::ok);
    CHECK_FALSE(w.query(query_get{"b", key(first)}));
    CHECK(w.put_entry("b", second, "3") == "3");
  });
}

TEST_CASE("one id: each state and entry of a pair from below the level stays") {
  id_world w{one_id_level - 1};
  REQUIRE(w.lock(w.node, 1, {text_42, "42"}).code == status::granted);
  const auto write_pair = [&w](const std::string& number, const std::string& text) {
    CHECK(w.save_lock_state(1, "42", number).code == status::ok);
    CHECK(w.save_lock_state(1, text_42, text).code == status::ok);
    CHECK(w.lock_state_of("42") == number);
    CHECK(w.lock_state_of(text_42) == text);
    CHECK(w.put_entry("b", "42", number) == "1");
    CHECK(w.put_entry("b", text_42, text) == "2");
  };
  write_pair("1", "2");
  w.raise_level();
  write_pair("3", "4");
}

} // namespace one_id_test
