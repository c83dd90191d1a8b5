// session::durable_instance alone: the test plays the turn_runner and the registry.

#include "libpaxtor/session/durable/durable_instance.hpp"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/base/random.hpp"

namespace durable_instance_test {

using namespace paxtor;
using session::reply_id;
using replies = std::vector<reply_id>;
using key_status = session::durable_instance::key_status;

namespace {

constexpr reply_id first{1};
constexpr reply_id second{2};
constexpr reply_id third{3};
constexpr std::uint64_t hour = 3'600'000;

struct fixture {
  std::uint64_t now = 1000 * hour;
  term name = term::from_canonical("1");
  registry::cell stored;
  session::durable_instance instance = next_life();

  [[nodiscard]] session::durable_instance next_life(std::uint64_t schema = 1) const {
    return {name, token{7}, stored, {.schema = schema}};
  }

  registry::save send(const std::string& value = {}) {
    REQUIRE(instance.wants_save());
    REQUIRE_FALSE(instance.skip_save(blob{value}));
    const auto command = instance.take_save(now, blob{value});
    REQUIRE(command);
    return *command;
  }

  replies commit(const registry::save& command) {
    REQUIRE(command.if_version == stored.version.value);
    for (const auto& [part, bytes] : command.parts) {
      stored.parts.erase(part);
      if (!bytes.empty())
        stored.parts.emplace(part, bytes);
    }
    stored = {stored.version.next(), command.schema, command.alarm_ms, command.tidy_ms,
              stored.parts};
    return instance.on_saved(stored.version);
  }

  /// A request with this key edits the value, and replies "ok".
  void run(const std::string& key, std::uint64_t expires_ms = 0) {
    REQUIRE(instance.check_key(now, key) == key_status::fresh);
    instance.on_edit();
    instance.record(now, key, expires_ms, blob{"ok"});
  }
};

} // namespace

TEST_CASE_FIXTURE(fixture, "C4: a reply waits for every change that its handler could see") {
  CHECK(instance.admit(first, true));
  CHECK_FALSE(instance.wants_save());

  instance.on_edit();
  CHECK_FALSE(instance.admit(first, true));
  const auto open = send("a");
  CHECK_FALSE(instance.admit(second, true)); // It has read the unsaved value.
  instance.on_edit();
  CHECK_FALSE(instance.admit(third, true));
  CHECK(commit(open) == replies{first, second});
  CHECK(commit(send("b")) == replies{third});
  CHECK(instance.admit(first, true));
}

TEST_CASE_FIXTURE(fixture, "C4: without a lease a read waits for a save that is sent after it") {
  instance.on_edit();
  const auto open = send("a");
  CHECK_FALSE(instance.admit(first, false));
  CHECK(commit(open).empty());
  const auto proof = send();
  CHECK(proof.parts.empty());
  CHECK(commit(proof) == replies{first});
}

TEST_CASE_FIXTURE(fixture, "C3: changes during a save are merged into the next one") {
  instance.on_edit();
  const auto open = send("a");
  for (int i = 0; i < 100; ++i)
    run("k" + std::to_string(i));
  CHECK_FALSE(instance.wants_save());
  commit(open);
  const auto merged = send("b");
  CHECK(merged.parts.size() == 101);
  commit(merged);
  CHECK_FALSE(instance.wants_save());

  instance.on_edit();
  instance.rows().set_alarm(now);
  CHECK(send("b").parts.empty()); // An equal value is not sent again.
}

TEST_CASE_FIXTURE(fixture, "C3: a save that would change nothing is skipped, if there is a lease") {
  instance.on_edit();
  instance.rows().set_alarm(now);
  CHECK_FALSE(instance.admit(first, false));
  commit(send("a"));
  SUBCASE("an edit") {
    instance.on_edit();
  }
  SUBCASE("an alarm that is set back") {
    instance.rows().set_alarm(0);
    instance.rows().set_alarm(now);
  }
  SUBCASE("an edit that is undone, in a build with a later schema") {
    instance = next_life(2);
    instance.on_edit();
    instance.undo_turn();
  }
  CHECK_FALSE(instance.admit(first, true));
  CHECK(instance.skip_save(blob{"a"}) == replies{first});
  CHECK_FALSE(instance.wants_save());
  CHECK_FALSE(instance.admit(second, false));
  CHECK(commit(send("a")) == replies{second});
}

TEST_CASE_FIXTURE(fixture, "C3: a value that is too large is refused before it is sent") {
  const auto most = registry::max_cell_bytes - registry::part_size(registry::value_part, 0);
  instance.on_edit();
  commit(send(std::string(most, 'x')));
  instance.on_edit();
  CHECK_FALSE(instance.admit(first, true));
  const auto refused = instance.take_save(now, blob{std::string(most + 1, 'x')});
  CHECK(refused.why().starts_with("the state would have 1048577 bytes"));
}

TEST_CASE_FIXTURE(fixture, "C2: a value keeps its schema until it is edited") {
  instance.on_edit();
  commit(send("a"));
  instance = next_life(3);
  CHECK(instance.value().view() == "a");
  CHECK(instance.schema() == 1);
  instance.rows().set_alarm(now);
  instance.end_turn();
  commit(send());
  CHECK(stored.schema == 1);
  instance.on_edit();
  commit(send("a"));
  CHECK(stored.schema == 3);
  instance.on_edit();
  commit(send({}));
  CHECK(stored.parts.empty());
}

TEST_CASE_FIXTURE(fixture, "C6: a receipt is saved with its change") {
  run("order-17");
  commit(send("a"));
  instance = next_life();
  CHECK(instance.value().view() == "a");
  REQUIRE(instance.check_key(now, "order-17") == key_status::repeated);
  CHECK(instance.reply_of("order-17") == blob{"ok"});
  CHECK(instance.admit_repeat(first, "order-17"));
}

TEST_CASE_FIXTURE(fixture, "C6: every build can tell another request of the same form") {
  instance.record(now, "k", 0, blob{"ok"}, {1, 7, 2, 70});
  commit(send("a"));
  instance = next_life();
  CHECK(instance.check_key(now, "k", 0, {3, 8, 2, 71}) == key_status::reused);
  CHECK(instance.check_key(now, "k", 0, {3, 8, 2, 70}) == key_status::repeated);
  CHECK(instance.check_key(now, "k", 0, {3, 8, 6, 71}) == key_status::repeated);
  CHECK(instance.check_key(now, "k", 0, {1, 8, 6, 71}) == key_status::reused);
  // Two texts of one message, and one text whose defaults are drawn anew.
  CHECK(instance.check_key(now, "k", 0, {1, 7, 2, 71}) == key_status::repeated);
  CHECK(instance.check_key(now, "k", 0, {3, 7, 2, 71}) == key_status::repeated);
  CHECK(instance.check_key(now, "k", 0, {1, 8, 2, 70}) == key_status::repeated);
}

TEST_CASE_FIXTURE(fixture, "C6: only the same build can tell another request by a hash of 0.3.0") {
  instance.record(now, "k", 0, blob{"ok"}, {1, 7});
  run("without a hash");
  commit(send("a"));
  instance = next_life();
  CHECK(instance.check_key(now, "k", 0, {1, 8}) == key_status::reused);
  CHECK(instance.check_key(now, "k", 0, {1, 7}) == key_status::repeated);
  CHECK(instance.check_key(now, "k", 0, {3, 8, 2, 70}) == key_status::repeated);
  CHECK(instance.check_key(now, "k") == key_status::repeated);
  CHECK(instance.check_key(now, "without a hash", 0, {1, 8}) == key_status::repeated);
}

TEST_CASE_FIXTURE(fixture, "C6: a repeat waits for its own receipt and for nothing else") {
  run("a");
  CHECK_FALSE(instance.admit_repeat(first, "a"));
  const auto open = send("a");
  run("b");
  CHECK_FALSE(instance.admit_repeat(second, "b"));
  CHECK_FALSE(instance.admit_repeat(third, "a"));
  CHECK(commit(open) == replies{first, third});
  CHECK(instance.admit_repeat(first, "a"));
  CHECK(commit(send("b")) == replies{second});
}

TEST_CASE_FIXTURE(fixture, "C6: a receipt stays until its time is over") {
  run("short");
  run("long", now + 3 * hour);
  commit(send("a"));
  CHECK(stored.tidy_ms == now + 3 * hour);
  instance = next_life();
  now += hour - 1;
  CHECK(instance.check_key(now, "short") == key_status::repeated);
  CHECK(instance.check_key(++now, "short") == key_status::fresh);
  instance.tick(now);
  CHECK_FALSE(instance.wants_save());

  now = instance.next_wake_ms();
  instance.tick(now);
  commit(send());
  CHECK(stored.parts.size() == 1);
  CHECK(stored.tidy_ms == 0);
  CHECK(instance.next_wake_ms() == 0);
  CHECK(instance.check_key(now, "long", now) == key_status::expired);
}

TEST_CASE_FIXTURE(fixture, "C8: a receipt stays until it has expired by both clocks") {
  const auto start = now;
  const auto set_clocks = [&](std::uint64_t host_ms, std::uint64_t cluster_ms) {
    instance.on_clocks_read(now = host_ms, cluster_ms);
    instance.tick(now);
  };
  set_clocks(start - 5 * hour, start);
  run("k");
  commit(send("a"));
  CHECK(stored.tidy_ms == start + hour);

  set_clocks(start + 2 * hour, start);
  CHECK_FALSE(instance.wants_save());
  CHECK(instance.next_wake_ms() == now + hour);
  CHECK(instance.check_key(now, "new", start + 1) == key_status::fresh);
  instance.on_edit();
  commit(send("b"));
  set_clocks(start, start + 2 * hour);
  CHECK(instance.check_key(now, "k") == key_status::repeated);
  set_clocks(start + hour, 0);
  CHECK(instance.check_key(now, "k") == key_status::fresh);
}

TEST_CASE_FIXTURE(fixture, "C6: a forgotten receipt is erased by the next save or at the end") {
  run("a");
  instance.forget("a"); // It is not saved yet, so nobody can have its reply.
  commit(send("a"));
  CHECK(stored.parts.size() == 2);
  instance.forget("a");
  CHECK_FALSE(instance.wants_save());
  instance.close();
  commit(send());
  CHECK(stored.parts.size() == 1);
  CHECK(stored.tidy_ms == 0);
}

TEST_CASE(
  "C6: drawn keys count once and leave no receipts, whichever hints and instances are lost") {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    CAPTURE(seed);
    fixture world;
    generator random{seed};
    std::vector nodes{session::drawn_keys{1}, session::drawn_keys{2}};
    const auto other = term::from_canonical("2");
    std::vector<std::vector<std::string>> open(nodes.size());
    std::vector<std::string> late_copies;
    std::set<std::string> counted;
    const auto deliver = [&](const std::string& key) {
      const auto status = world.instance.check_key(world.now, key);
      if (status == key_status::fresh) {
        REQUIRE(counted.insert(key).second);
        world.run(key, world.now + 5);
        world.commit(world.send("v"));
      }
      return status;
    };
    for (int step = 0; step < 300; ++step) {
      const auto node = random.below(nodes.size());
      auto& calls = open[node];
      const auto pick = calls.empty() ? 0 : random.below(100);
      if (pick < 25) {
        (void)nodes[node].open(&other); // It stays open, and holds up nothing.
        calls.push_back(nodes[node].open(&world.name));
        continue;
      }
      const auto key = calls[random.below(calls.size())];
      if (pick < 60) {
        REQUIRE(deliver(key) != key_status::expired);
      } else if (pick < 80) {
        const bool has_copy = random.chance(50);
        const auto hint = nodes[node].close(key, has_copy);
        std::erase(calls, key);
        if (has_copy)
          late_copies.push_back(key);
        if (random.chance(50)) {
          world.instance.forget(hint);
          REQUIRE(world.instance.check_key(world.now, key) != key_status::repeated);
        }
      } else if (pick < 85) {
        for (const auto& waiting : calls)
          for (const auto& hint : nodes[node].hints_around(waiting))
            world.instance.forget(hint);
        for (const auto& ran : counted)
          if (nodes[node].number_of(ran) != 0)
            REQUIRE((world.instance.check_key(world.now, ran) == key_status::repeated)
                    == (std::ranges::count(calls, ran) == 1));
      } else if (pick < 95) {
        for (const auto& copy : late_copies)
          deliver(copy);
      } else {
        world.instance = world.next_life();
        late_copies.clear();
      }
    }
    for (std::size_t node = 0; node < nodes.size(); ++node) {
      for (const auto& key : open[node])
        (void)nodes[node].close(key, true);
      deliver(nodes[node].open(&world.name));
    }
    CHECK(world.stored.parts.size() == 1 + nodes.size());
    CHECK(world.stored.tidy_ms == world.now + 5);
  }
}

TEST_CASE_FIXTURE(fixture, "C6: a key that was not drawn for this singleton frees nothing here") {
  const auto other = term::from_canonical("2");
  session::drawn_keys node{1};
  for (const auto* target : {&other, static_cast<const term*>(nullptr)}) {
    const auto key = node.open(target);
    run(key, now + 5);
    commit(send("v"));
    instance.forget(node.close(key, true));
    run(node.open(target));
    run(node.open(&name));
    CHECK(instance.check_key(now + 5, key) == key_status::repeated);
  }
}

TEST_CASE_FIXTURE(fixture, "C6: a closed key stays in memory until it expires") {
  session::drawn_keys node{1};
  const auto key = node.open(&name);
  run(key, now + 5);
  const auto hint = node.close(key, true);
  instance.forget(hint); // Its receipt is not saved yet.
  commit(send("v"));
  instance.forget(hint);
  CHECK(instance.check_key(now + 4, key) == key_status::expired);
  CHECK(instance.check_key(now + 5, key) == key_status::fresh);
}

TEST_CASE_FIXTURE(fixture, "C6: bad keys and too many keys are refused") {
  CHECK(instance.check_key(now, "") == key_status::invalid);
  CHECK(instance.check_key(now, std::string(257, 'k')) == key_status::invalid);
  int keys = 0;
  const blob reply{std::string(session::max_kept_reply_bytes, 'x')};
  while (instance.check_key(now, std::to_string(keys)) == key_status::fresh)
    instance.record(now, std::to_string(keys++), 0, reply);
  CHECK(keys > 3000); // They take three quarters of 64 MiB.
  CHECK(keys < 3100);
  CHECK(instance.check_key(now, "new") == key_status::no_room);
  CHECK(instance.check_key(now, "0") == key_status::repeated);
  CHECK(instance.check_key(now, session::drawn_keys{1}.open(&name)) == key_status::fresh);
  instance.on_edit();
  commit(send(std::string(200'000, 'x')));
  CHECK(instance.check_key(now + hour, "new") == key_status::fresh);
}

TEST_CASE_FIXTURE(fixture, "C6: a long or damaged reply still keeps its request from running") {
  instance.record(now, "long", 0, blob{std::string(session::max_kept_reply_bytes + 1, 'x')});
  commit(send());
  stored.parts.emplace("once:damaged", blob{"\xc1"});
  instance = next_life();
  for (const auto* key : {"long", "damaged"}) {
    REQUIRE(instance.check_key(now, key) == key_status::repeated);
    CHECK_FALSE(instance.reply_of(key));
  }
}

} // namespace durable_instance_test
