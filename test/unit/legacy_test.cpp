// The data of the build 19d7842 (V2). test/compat opens directories that it really wrote.

#include "libpaxtor/registry/old_levels/migrated_keys.hpp"
#include "test/unit/registry_fixture.hpp"

namespace paxtor::registry::test::legacy_test {

namespace {

constexpr ballot epoch{1, voter_id{1}};

/// A registry that follows a log of 19d7842, whose keys are stored as they are written here.
struct old_world : world {
  explicit old_world(bool legacy = true) : world(0) {
    if (legacy)
      reg.expect_legacy_log();
    begin_epoch(1);
  }

  answer hold(session_id session, std::uint64_t actor, const std::string& stored,
              ownership kind = ownership::strict) {
    auto command = make_acquire(session, actor, {}, acquire_mode::wait, kind);
    command.keys = {term::from_canonical(stored)};
    return ask(command);
  }

  void store(session_id session, const std::string& stored, const std::string& value) {
    REQUIRE(ask(put{from(session), "b", term::from_canonical(stored), value, {}}).code
            == status::ok);
  }

  [[nodiscard]] std::string value_of(const std::string& typed) const {
    const auto entry = query(query_get{"b", key(typed)});
    return entry ? entry->value : "none";
  }

  /// Returns the collisions.
  std::vector<key_collision> raise(bool migrate) {
    std::vector<key_collision> result;
    for (const auto& event : apply(set_level{1, epoch, migrate}).events)
      if (const auto* collision = std::get_if<key_collision>(&event))
        result.push_back(*collision);
    at = at.next();
    outcome begun;
    reg.begin_granting(at, begun);
    REQUIRE(reg.restore(reg.image()));
    return result;
  }

  void release(session_id session, std::uint64_t node) {
    apply(certify_end{node_id{node}, session, end_reason::forced, {}, "an operator"});
  }
};

} // namespace

TEST_CASE("V2: keys get today's form, and no value is lost where two become equal") {
  old_world old;
  const auto node = old.join("n");
  old.store(node, "1", R"("integer")");
  old.store(node, "1.0", R"("float")");
  old.store(node, "100.0", "100.0");
  old.store(node, R"(["v",1.0])", R"("list")");
  old.store(node, "2.5", R"("fraction")");
  old.store(node, R"("1.0")", R"("text")");
  const auto collisions = old.raise(true);
  CHECK(old.value_of("1") == R"("integer")");
  CHECK(old.value_of("100") == "100.0");
  CHECK(old.value_of(R"(["v",1])") == R"("list")");
  CHECK(old.value_of("2.5") == R"("fraction")");
  CHECK(old.value_of(R"("1.0")") == R"("text")");
  REQUIRE(collisions.size() == 1);
  CHECK(collisions.front().old == "1.0");
  CHECK(old.value_of(collisions.front().spare.text()) == R"("float")");
  CHECK(old.query(query_counts{}).entries == 6);
}

TEST_CASE("V2: a key that two strict owners hold is free only when both have ended") {
  old_world old;
  const auto first = old.join("first");
  const auto second = old.join("second");
  const auto token = old.hold(first, 1, "3").grant;
  old.hold(second, 1, "3.0");
  old.hold(second, 1, "4.0");
  old.hold(second, 2, "5", ownership::bounded);
  CHECK(old.raise(true).size() == 1);
  CHECK(old.reg.holder_of(key("3")).value_or(machine::holder{}).grant == token);
  CHECK(old.holder("4") == owner_name(second, 1));
  CHECK(old.holder("5").empty());
  const auto next = old.join("first");
  CHECK(old.lock(next, 1, {"3"}).code == status::queued);
  SUBCASE("the owner of the key first") {
    old.release(first, 100);
    CHECK(old.holder("3") == owner_name(second, 1));
    old.release(second, 101);
  }
  SUBCASE("the owner of the spare key first") {
    old.release(second, 101);
    CHECK(old.holder("3") == owner_name(first, 1));
    old.release(first, 100);
  }
  CHECK(old.holder("3") == owner_name(next, 1));
  CHECK(old.query(query_counts{}).locks == 1);
}

TEST_CASE("V2: an old log is applied by the old rules, wherever a voter took its snapshot") {
  std::vector<blob> images;
  for (const bool with_snapshot : {false, true}) {
    old_world old;
    const auto large = old.join("large", {"counter"});
    const auto heir = old.join("heir");
    for (std::uint64_t i = 0; i <= reaped_at_first; ++i)
      old.hold(large, 1, std::to_string(i), ownership::bounded);
    if (with_snapshot) {
      // Today's rules for singletons may give a voter that replays more another state.
      old.ask(resolve{old.from(large), key("s"), {"counter", {}, {}}});
      REQUIRE(old.reg.restore(old.reg.image()));
    } else {
      old.ask(forget{old.from(large), key("s")});
    }
    // 19d7842 freed everything with one entry, so its log has no `reap`.
    old.exit(large, 1);
    CHECK(old.hold(heir, 1, "0").code == status::granted);
    old.raise(true);
    CHECK(old.holder("0") == owner_name(heir, 1));
    images.push_back(old.reg.image());
  }
  CHECK(images.front() == images.back());
}

TEST_CASE("V2: raising the level mends the keys that a24e44a took over as they were") {
  old_world old{false};
  const auto gone = old.join("gone");
  old.store(gone, "1.0", "true");
  old.hold(gone, 1, "3.0");
  old.apply(expire_session{gone, epoch});
  const auto live = old.join("live");
  CHECK(old.lock(live, 1, {"3"}).code == status::granted);
  CHECK(old.raise(false).size() == 1);
  CHECK(old.value_of("1") == "true");
  CHECK(old.holder("3") == owner_name(live, 1));
  old.exit(live, 1);
  CHECK(old.holder("3") == owner_name(gone, 1));
}

TEST_CASE("V2: a lock delay does not free a key that the owner of a spare key holds too") {
  old_world old{false};
  const auto lost = old.join("lost");
  const auto live = old.join("live");
  const auto next = old.join("next");
  old.hold(lost, 1, "3.0");
  old.hold(live, 1, "3", ownership::bounded);
  old.apply(expire_session{lost, epoch});
  REQUIRE(old.raise(false).size() == 1);
  old.apply(set_level{2, epoch});
  auto again = old.make_acquire(live, 1, {});
  again.keys = {key("3")};
  again.delay_ms = 1000;
  REQUIRE(old.ask(again).code == status::granted);
  REQUIRE(old.lock(next, 1, {"3"}).code == status::queued);
  old.apply(expire_session{live, epoch});
  CHECK(old.holder("3") == owner_name(lost, 1));
  old.release(lost, 100);
  CHECK(old.query(query_why{key("3")}).delayed_count == 1);
}

TEST_CASE("V2: a spare key fits, however long the key is") {
  const auto longest = key('"' + std::string(max_term_bytes - 2, 'x') + '"');
  CHECK(term::parse(spare_key(longest, ~std::uint64_t{0}).text()));
}

} // namespace paxtor::registry::test::legacy_test
