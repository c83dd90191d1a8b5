#include <ctime>

#include <nlohmann/json.hpp>

#include "libpaxtor/registry/deadlock.hpp"
#include "libpaxtor/registry/locks/wait_graph.hpp"
#include "test/unit/registry_fixture.hpp"

namespace registry_wait_graph_test {

using namespace paxtor;
using namespace paxtor::registry;
using paxtor::registry::test::owner_name;
using paxtor::registry::test::world;

TEST_CASE("a cycle of owners whose names JSON escapes is kept for a repeat, also in an image") {
  world w;
  const auto a = w.join(std::string(max_text_bytes, '\x01'));
  constexpr std::uint64_t owners = 15;
  for (std::uint64_t i = 1; i <= owners; ++i)
    w.lock(a, i, {"k" + std::to_string(i)});
  for (std::uint64_t i = 1; i < owners; ++i)
    w.lock(a, i, {"k" + std::to_string(i + 1)});
  const auto reply = w.lock(a, owners, {"k1"});
  REQUIRE(reply.code == status::deadlock);
  CHECK(reply.detail.size() > std::size_t{64} << 10);
  machine copy;
  CHECK(copy.restore(w.reg.image()));
}

TEST_CASE("R3: the acquire that closes a cycle is refused with the cycle") {
  world w;
  auto a = w.join("a");
  auto b = w.join("b");
  auto first = w.lock(a, 1, {"x"});
  auto second = w.lock(b, 1, {"y"});
  CHECK(w.lock(a, 1, {"y"}).code == status::queued);
  auto reply = w.lock(b, 1, {"x"});
  REQUIRE(reply.code == status::deadlock);
  auto cycle = nlohmann::json::parse(reply.detail);
  REQUIRE(cycle.size() == 2);
  CHECK(cycle[0]["owner"] == owner_name(b, 1));
  CHECK(cycle[0]["node"] == "b");
  CHECK(cycle[0]["waits_for"] == "x");
  CHECK(cycle[0]["token"] == second.grant.value);
  CHECK(cycle[1]["owner"] == owner_name(a, 1));
  CHECK(cycle[1]["waits_for"] == "y");
  CHECK(cycle[1]["token"] == first.grant.value);
  // Refused means: it does not stand in the queue.
  w.exit(a, 1);
  CHECK(w.holder("x").empty());
}

TEST_CASE("R3: a cycle keeps the text that released voters write") {
  const deadlock_cycle cycle{{{{session_id{3}, local_actor_id{17}}, "a", R"(["r",1])", token{5}},
                              {{session_id{4}, local_actor_id{12}}, {}, R"("left")", {}}},
                             7};
  const std::string text = R"([{"node":"a","owner":"3/17","token":5,"waits_for":["r",1]},)"
                           R"({"omitted":7},)"
                           R"({"node":null,"owner":"4/12","token":null,"waits_for":"left"}])";
  CHECK(encode_cycle(cycle) == text);
  CHECK(decode_cycle(text) == cycle);
}

TEST_CASE("R3: a key that was cut arrives as a string") {
  const deadlock_cycle cycle{{{{session_id{1}, local_actor_id{2}}, "a", R"(["lo...)", {}}}};
  CHECK(decode_cycle(encode_cycle(cycle)).value().waits.at(0).key == R"("[\"lo...")");
}

TEST_CASE("R3: a text that is no cycle is not read as one") {
  const auto with_key = [](const std::string& key) {
    return R"([{"owner":"1/2","waits_for":)" + key + "}]";
  };
  const auto nested = [](std::size_t depth) {
    return std::string(depth, '[') + std::string(depth, ']');
  };
  CHECK(decode_cycle(with_key(nested(max_term_depth))));
  CHECK_FALSE(decode_cycle(with_key(nested(100'000))));
  for (const auto* odd : {"", "no JSON", "{}", "[]", "[1]", "[{}]", R"([{"omitted":1}])",
                          R"([{"owner":"1/2"}])", R"([{"owner":"1","waits_for":1}])",
                          R"([{"owner":"1/x","waits_for":1}])", R"([{"owner":1,"waits_for":1}])"})
    CHECK_FALSE(decode_cycle(odd));
}

TEST_CASE("R3: a cycle over places in queues and wide acquires") {
  world w;
  auto a = w.join("a");
  w.lock(a, 1, {"k"});
  w.lock(a, 2, {"m"});
  CHECK(w.lock(a, 3, {"k", "m"}).code == status::queued);
  // 2 would wait for k behind 3, which waits for m, which 2 holds.
  CHECK(w.lock(a, 2, {"k"}).code == status::deadlock);
  // For another key it may wait.
  w.lock(a, 4, {"z"});
  CHECK(w.lock(a, 2, {"z"}).code == status::queued);
}

TEST_CASE("R3: a long chain closes, and its error stays short") {
  world w;
  auto a = w.join("a");
  constexpr std::uint64_t n = 40;
  auto name = [](std::uint64_t i) { return "k" + std::to_string(i); };
  for (std::uint64_t i = 1; i <= n; ++i)
    w.lock(a, i, {name(i)});
  for (std::uint64_t i = 1; i < n; ++i)
    CHECK(w.lock(a, i, {name(i + 1)}).code == status::queued);
  auto reply = w.lock(a, n, {name(1)});
  REQUIRE(reply.code == status::deadlock);
  auto cycle = nlohmann::json::parse(reply.detail);
  CHECK(cycle.size() == 17);
  CHECK(cycle[15]["omitted"] == n - 16);
}

TEST_CASE("a queue of 10 000 costs little per acquire, also for owners that hold something") {
  world founded; // Only its start, because an audit after each command would be quadratic.
  auto& reg = founded.reg;
  auto& at = founded.at;
  outcome out;
  auto apply = [&](const command& what) {
    at = at.next();
    reg.apply(at, what, out);
  };
  open_session open;
  open.node = node_id{1};
  open.name = "a";
  apply(open);
  const session_id a{at.value};
  std::uint64_t number = 0;
  auto lock = [&](std::uint64_t actor, const std::string& name) {
    ++number;
    apply(acquire{{a, seq{number}, seq{number}},
                  local_actor_id{actor},
                  {registry::test::key(name)},
                  acquire_mode::wait,
                  ownership::bounded});
    return out.answers.back().what.code;
  };
  // Nobody can know soon whether this closes a cycle: a bound, the same on each voter, ends the
  // search.
  const std::uint64_t crowd = max_cycle_steps + 10;
  for (std::uint64_t i = 1; i <= crowd; ++i) {
    lock(30000 + i, "first");
    lock(60000 + i, "second");
  }
  CHECK(lock(30001, "second") == status::invalid);
  lock(1, "popular");
  for (std::uint64_t i = 2; i <= 10000; ++i) {
    REQUIRE(lock(i, "own-" + std::to_string(i)) == status::granted);
    REQUIRE(lock(i, "popular") == status::queued);
  }
  // The holder of the popular key waits for something else: 10 000 wait for it, it for one.
  REQUIRE(lock(20001, "rare") == status::granted);
  REQUIRE(lock(1, "rare") == status::queued);
  CHECK(lock(20001, "own-7777") == status::deadlock);
  reg.check_all();
}

TEST_CASE("an owner that waits for many keys pays no more for the next ones than a new owner") {
  world founded; // Only its start, because an audit after each command would be quadratic.
  auto& reg = founded.reg;
  auto& at = founded.at;
  outcome out;
  const auto join = [&](std::uint64_t id) {
    open_session open;
    open.node = node_id{id};
    open.name = "n" + std::to_string(id);
    at = at.next();
    reg.apply(at, open, out);
    return session_id{at.value};
  };
  const auto holder = join(1);
  std::map<session_id, std::uint64_t> numbers;
  // Asks for all keys, 32 at a time; the processor time that the registry took.
  const auto lock_all = [&](session_id from, std::uint64_t first, std::uint64_t last, bool alone) {
    std::clock_t took = 0;
    for (auto i = first; i < last; ++i) {
      const auto number = seq{++numbers[from]};
      acquire what{{from, number, number}, local_actor_id{alone ? 1 : i + 1}, {}, {}, {}};
      for (std::uint64_t k = 1000 + i * 32; k < 1000 + (i + 1) * 32; ++k)
        what.keys.push_back(term::from_canonical('"' + std::to_string(100000 + k) + '"'));
      at = at.next();
      out = {};
      const auto began = std::clock();
      reg.apply(at, what, out);
      took += std::clock() - began;
      REQUIRE(out.answers.size() == 1);
      REQUIRE(out.answers[0].what.code
              == (from == holder ? status::granted : status::queued));
    }
    return took;
  };
  const auto many = join(2);
  const auto one = join(3);
  lock_all(holder, 0, 250, false);
  const auto new_owners = lock_all(many, 0, 200, false);
  const auto same_owner = lock_all(one, 0, 200, true);
  // All that it waits for was gone through once for each key.
  CHECK(same_owner < 20 * new_owners);
  // Now somebody waits for it, so that a cycle could be closed.
  lock_all(many, 200, 201, false);
  lock_all(join(4), 0, 200, false);
  CHECK(lock_all(one, 200, 250, true) < 20 * new_owners / 4);
  reg.check_all();
}

} // namespace registry_wait_graph_test
