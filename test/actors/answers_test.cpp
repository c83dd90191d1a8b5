// Answers of peers, which may be anything, and how they are shown.

#include <string>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include "actors/common/answers.hpp"
#include "libpaxtor/base/json.hpp"
#include "net/caf/bytes/arguments.hpp"

namespace answers_test {

using namespace paxtor;
using namespace paxtor::actors;

namespace {

/// A user's type.
struct weight {
  int grams = 0;
};

template <class Inspector>
typename Inspector::result_type inspect(Inspector& f, weight& x) {
  return f(x.grams);
}

} // namespace

TEST_CASE("an entry's value that is no JSON is an error, whatever it is") {
  for (const char* text : {"", "nonsense", "{", "[7"}) {
    INFO(text);
    const auto got = document_for(text);
    REQUIRE_FALSE(got);
    CHECK(got.error() == errc::invalid);
  }
  CHECK(document_for("[7]")->value[0] == 7);
}

TEST_CASE("a report is JSON with all its fields, null where nothing is known") {
  lock_report why;
  why.key = "\"apple\"";
  CHECK(nlohmann::json(why) == nlohmann::json::parse(R"({"key": "apple", "state": "free",
    "holder": null, "waiting": [], "waiting_count": 0, "cycle": null, "singleton": null,
    "saved": []})"));
  why.state = lock_state::held;
  auto& holder = why.holder.emplace();
  holder.node = "a";
  holder.node_id = 12345678901234567890U;
  holder.session = 2;
  holder.actor = 3;
  holder.token = 4;
  holder.silent = std::chrono::milliseconds{5};
  holder.taken_from = node_end{"b", 6, 7, end_reason::process_died, "signal 9", 8};
  CHECK(nlohmann::json(why)["holder"] == nlohmann::json::parse(R"({"node": "a",
    "node_id": "12345678901234567890", "session": 2, "actor": 3, "token": 4,
    "note": null, "at": null, "ownership": "bounded", "session_open": true, "silent_ms": 5,
    "release_due_in_ms": null,
    "taken_from": {"node": "b", "node_id": "6", "session": 7, "reason": "process_died",
                   "detail": "signal 9", "index": 8}})"));
  auto& name = why.singleton.emplace();
  name.state = singleton_state::running;
  const auto quiet = nlohmann::json(name);
  CHECK(quiet["actor"] == nullptr);
  CHECK_FALSE(quiet.contains("failed_with"));
  CHECK_FALSE(quiet.contains("unreachable"));
  name.failures = singleton_failures{3, std::chrono::milliseconds{9}, "broken"};
  const auto told = nlohmann::json(name);
  CHECK(told["restarts"] == 3);
  CHECK(told["restart_in_ms"] == 9);
  CHECK(told["failed_with"] == "broken");
}

TEST_CASE("a report is JSON that can be printed, whatever bytes its texts hold") {
  member_list all;
  all.members.emplace_back().node = "n\xff";
  all.members.back().labels["\xff"] = "\xff";
  CHECK_NOTHROW(nlohmann::json(all).dump());
  // A name that was cut is no JSON any more; a state of a later version has no word.
  drain_report left;
  left.left.push_back({"\"long...", "t", static_cast<singleton_state>(77), "", false});
  const auto one = nlohmann::json(left)["left"][0];
  CHECK(one["name"] == "\"long...");
  CHECK(one["state"] == "unknown");
  CHECK(one["to"] == nullptr);
}

TEST_CASE("JSON becomes text whatever bytes its strings hold") {
  CHECK(json_text({{"name", "caf\xc3\xa9"}}) == "{\"name\":\"caf\xc3\xa9\"}");
  const auto text = json_text({{"name", "caf\xe9"}});
  CHECK(is_utf8(text));
  CHECK(nlohmann::json::parse(text)["name"] != "caf\xe9");
  CHECK(is_utf8("caf\xc3\xa9"));
  CHECK_FALSE(is_utf8("caf\xe9"));
  CHECK_FALSE(is_utf8("\xc3"));
}

#if CAF_VERSION_MAJOR < 1
TEST_CASE("arguments of a type that this node does not have are refused by its name") {
  caf::actor_system_config with;
  with.add_message_type<weight>("weight");
  caf::actor_system sender{with};
  blob bytes;
  REQUIRE(!net::pack_arguments(sender, caf::make_message(weight{3}), bytes));
  caf::message args;
  CHECK(!net::unpack_arguments(sender, bytes, args));
  CHECK(args.get_as<weight>(0).grams == 3);
  caf::actor_system_config without;
  caf::actor_system host{without};
  const auto why = describe(net::unpack_arguments(host, bytes, args));
  CHECK(why.find("'weight'") != std::string::npos);
  CHECK(why.find("add_message_type") != std::string::npos);
  CHECK(net::pack_arguments(host, caf::make_message(weight{3}), bytes) == errc::invalid);
}
#endif

TEST_CASE("answers: a deadlock is told as a sentence, whatever a voter says of it") {
  const auto told = [](const std::string& detail) {
    return paxtor::describe(paxtor::actors::error_for(
      {{}, paxtor::errc::deadlock, detail, paxtor::registry::decode_cycle(detail)}));
  };
  CHECK(told(R"([{"owner": "3/17", "node": "a", "waits_for": "left", "token": 5},
                 {"owner": "4/12", "node": null, "waits_for": ["r", 1], "token": null}])")
        == "deadlock: actor 17 on node a waits for \"left\", which actor 12 on a node that has "
           "ended gets first; actor 12 on a node that has ended waits for [\"r\",1], which actor "
           "17 on node a has; take locks in one order, or lock all keys in one call");
  CHECK(told(R"([{"owner": "3/17", "node": "a", "waits_for": "x", "token": 5}, {"omitted": 7},
                 {"owner": "3/9", "node": "a", "waits_for": "y", "token": 6}])")
        == "deadlock: actor 17 on node a waits for \"x\"; 7 more waits follow; actor 9 on node a "
           "waits for \"y\", which actor 17 on node a has; take locks in one order, or lock all "
           "keys in one call");
  for (const auto* odd :
       {"", "no JSON", "[1]", "[]", R"([{}])", R"([{"owner": 5, "node": 6, "token": "x"}])"})
    CHECK(told(odd).starts_with("deadlock: "));
}

} // namespace answers_test
