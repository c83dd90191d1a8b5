// The saved state of a lock's holders, and what operators do with state and entries, from C++.

#include <atomic>
#include <optional>
#include <string>

#include <paxtor/durable.hpp>

#include "test/actors/nodes.hpp"

namespace lock_state_test {

using namespace test;
using nlohmann::json;
using paxtor::document;
using paxtor::errc;
using paxtor::save_report;
using paxtor::state_kind;

namespace {

caf::behavior tally(paxtor::durable<int>* self) {
  return {[self](const paxtor::once&, inc_atom, int amount) {
    self->set_alarm(self->now() + 24h);
    return self->edit() += amount;
  }};
}

} // namespace

TEST_CASE("lock state: only the holder saves, and the next holder gets the last save") {
  nodes cluster{1};
  auto& a = cluster[0];
  auto& b = cluster.add("b");
  caf::scoped_actor self{*b.sys};
  CHECK_FALSE(wait<document>(b.api.load(self, "job")).value.found);
  CHECK(wait<save_report>(b.api.save(self, "job", 1)).code == errc::ownership_lost);

  owner first{a, "job"};
  const auto held = first.result().value;
  caf::scoped_actor helper{*a.sys};
  CHECK(wait<save_report>(a.api.save(helper, "job", 1)).code == errc::ownership_lost);
  CHECK(wait<save_report>(a.api.save(helper, held, "other", 1)).code == errc::ownership_lost);
  CHECK(wait<save_report>(a.api.save(helper, paxtor::grant{}, "job", 1)).code
        == errc::ownership_lost);
  CHECK(wait<save_report>(b.api.save(self, held, "job", 1)).code == errc::ownership_lost);
  const auto saved = wait<save_report>(a.api.save(helper, held, "job", {{"offset", 17}}));
  CHECK(saved.value.version > held.token());
  CHECK(wait<paxtor::lock_report>(b.api.why(self, "job")).value.saved.at(0).version
        == saved.value.version);
  first.end();

  REQUIRE(wait<paxtor::grant>(b.api.lock(self, "job")).ok());
  CHECK(wait<save_report>(a.api.save(helper, held, "job", 2)).code == errc::ownership_lost);
  CHECK(wait<document>(b.api.load(self, "job")).value.value.dump() == R"({"offset":17})");

  // A refused value changes nothing.
  constexpr std::size_t longest = (std::size_t{1} << 20U) - 128 - 5 - 5;
  const auto deep = json::parse(std::string(101, '[') + std::string(101, ']'));
  CHECK(wait<save_report>(b.api.save(self, "job", deep)).code == errc::invalid);
  CHECK(wait<save_report>(b.api.save(self, "job", std::string(longest + 1, 'x'))).code
        == errc::invalid);
  CHECK(wait<document>(b.api.load(self, "job")).value.value.dump() == R"({"offset":17})");
  CHECK(wait<save_report>(b.api.save(self, "job", std::string(longest, 'x'))).ok());
  CHECK(wait<document>(b.api.load(self, "job")).value.value.get<std::string>().size() == longest);

  CHECK(wait<save_report>(b.api.save(self, "job", nullptr)).ok());
  CHECK(wait<paxtor::cluster_counts>(b.api.counts(self)).value.states == 0);
}

TEST_CASE("lock state: a with_lock function that waits for a save ends when the lease does") {
  nodes cluster{1, 3000ms};
  auto& b = cluster.add("b");
  std::atomic<bool> holds = false;
  std::atomic<bool> cut_off = false;
  caf::scoped_actor self{*b.sys};
  auto request = b.api.with_lock(self, "job", [&](const paxtor::grant& held) {
    caf::scoped_actor helper{*b.sys};
    holds = true;
    eventually([&] { return cut_off.load(); });
    return to_string(wait<save_report>(b.api.save(helper, held, "job", 1)).code);
  });
  REQUIRE(eventually([&] { return holds.load(); }));
  cluster[0].stop();
  cut_off = true;
  // Had the save kept waiting, the watchdog would have ended this process.
  const auto code = answer_of<std::string>(request).value;
  CHECK_MESSAGE((code == "outcome_unknown" || code == "ownership_lost"), code);
}

TEST_CASE("admin: state is exported, imported and erased, within the quota") {
  nodes cluster{1};
  auto& a = cluster[0];
  const paxtor::admin ops{a.api};
  caf::scoped_actor self{*a.sys};
  owner holder{a, "job"};
  const auto held = holder.result().value;
  REQUIRE(wait<save_report>(a.api.save(self, held, "job", "abc")).ok());
  CHECK(wait<save_report>(ops.erase_state(self, state_kind::lock, "job")).code == errc::busy);

  auto state =
    wait<paxtor::state_list>(ops.export_states(self, state_kind::lock)).value.states.at(0);
  CHECK(json(state).at("value") == "abc");
  auto listed =
    wait<paxtor::state_list>(a.api.list_states(self, state_kind::lock)).value.states.at(0);
  state.key = listed.key = R"("copy")";
  CHECK(wait<save_report>(ops.import_state(self, listed)).code == errc::invalid);
  const auto version = wait<save_report>(ops.import_state(self, state)).value.version;
  CHECK(wait<save_report>(ops.import_state(self, state)).code == errc::conflict);
  CHECK(wait<save_report>(ops.import_state(self, state, {.if_version = version})).ok());
  CHECK(
    wait<save_report>(ops.erase_state(self, state_kind::lock, "copy", {.if_version = version})).code
    == errc::conflict);

  CHECK(wait<paxtor::cluster_counts>(ops.set_state_quota(self, 1)).value.state_quota == 1);
  CHECK(wait<save_report>(a.api.save(self, held, "job", "abcd")).code == errc::full);
  CHECK(wait<save_report>(a.api.save(self, held, "job", "xyz")).ok());
  CHECK(wait<save_report>(ops.erase_state(self, state_kind::lock, "copy")).ok());
  const auto gone =
    wait<std::optional<paxtor::stored_state>>(ops.get_state(self, state_kind::lock, "copy"));
  CHECK(gone.ok());
  CHECK_FALSE(gone.value);
}

TEST_CASE("admin: a running singleton's state is erased, and an import brings all of it back") {
  more_types().push_back(
    [](caf::actor_system_config& cfg) { paxtor::add_durable_type(cfg, "erasable-tally", tally); });
  nodes cluster{1};
  more_types().pop_back();
  auto& a = cluster[0];
  const paxtor::admin ops{a.api};
  caf::scoped_actor self{*a.sys};
  const auto handle = a.api.name("n", "erasable-tally");
  const auto add = [&](const char* order, int amount) {
    return wait<int>(self->request(handle, patience, paxtor::once{order}, inc_atom::value, amount))
      .value;
  };
  const auto saved = [&] {
    return wait<std::optional<paxtor::stored_state>>(
             ops.get_state(self, state_kind::singleton, "n"))
      .value;
  };
  CHECK(add("first", 5) == 5);
  const auto exported = saved();
  REQUIRE(exported);
  CHECK(wait<save_report>(ops.import_state(self, *exported, {.if_version = exported->version})).code
        == errc::busy);
  REQUIRE(wait<paxtor::control_report>(ops.erase_singleton(self, "n")).ok());
  REQUIRE(eventually([&] { return !saved(); }));

  REQUIRE(wait<save_report>(ops.import_state(self, *exported)).ok());
  CHECK(saved()->alarm == exported->alarm);
  CHECK(saved()->bytes == exported->bytes);
  CHECK(add("first", 5) == 5);
  CHECK(add("second", 1) == 6);
}

} // namespace lock_state_test
