// The C++ API as a program for release 19d7842 used it. This file also compiles against the headers
// of that release, so never adapt it to a later API.

#include <paxtor/paxtor.hpp>
#include <paxtor/requests.hpp>

// Before any other header: these types come with <paxtor/paxtor.hpp>.
static_assert(std::is_same_v<decltype(paxtor::document{}.value), nlohmann::json>);

#include <future>
#include <sstream>

#include <doctest/doctest.h>

namespace {

using namespace std::chrono_literals;
using nlohmann::json;

/// A cluster of one voter, set up with neither a data directory nor `memory`.
struct old_program {
  struct config : caf::actor_system_config {
    config() {
      paxtor::load(*this, {.name = "a",
                           .listen = "127.0.0.1:0",
                           .voters = {"a=127.0.0.1:0"},
                           .join_timeout = 60s,
                           .guardian = false,
                           .log_level = "off"});
    }
  };

  old_program() {
    auto joined = paxtor::join(sys, cfg);
    REQUIRE_MESSAGE(bool{joined}, paxtor::describe(joined.error()));
    cluster = *joined;
  }

  /// The value of the document that answers the request, or {"error": code}.
  template <class Request>
  json answer(Request request) {
    json result;
    request.receive([&](const paxtor::document& doc) { result = doc.value; },
                    [&](const caf::error& error) {
                      result["error"] = paxtor::to_string(paxtor::code_of(error));
                    });
    return result;
  }

  config cfg;
  caf::actor_system sys{cfg};
  paxtor::cluster cluster;
  caf::scoped_actor self{sys};
};

} // namespace

TEST_CASE("19d7842: a key is made of anything that converts to JSON") {
  CHECK(paxtor::key{json{{"invoice", 7}}}.text() == R"({"invoice":7})");
  CHECK(paxtor::key{std::vector<int>{1, 2}}.text() == "[1,2]");
  CHECK(paxtor::key{std::map<std::string, int>{{"a", 1}}}.text() == R"({"a":1})");
  CHECK(paxtor::key({{"a", 1}, {"b", 2}, {"c", 3}}).text() == R"({"a":1,"b":2,"c":3})");
  CHECK(paxtor::keys{"a", "b"}.items().size() == 2);
  CHECK(paxtor::grant{7, {}, nullptr, 0, false}.token() == 7);
}

TEST_CASE_FIXTURE(old_program, "19d7842: status is JSON") {
  CHECK(cluster.status()["leader"] == "a");
  CHECK(cluster.status().value("role", "client") == "voter");
  const json converted = cluster.status();
  auto status = cluster.status();
  for (const auto* field : {"node",
                            "voter",
                            "port",
                            "guardian",
                            "joined",
                            "node_id",
                            "cluster",
                            "endpoint",
                            "leader",
                            "voters",
                            "role",
                            "session",
                            "valid",
                            "lease_left_ms",
                            "guarded",
                            "owners_watched",
                            "bad_frames",
                            "names_in_use",
                            "dropped_messages",
                            "fences",
                            "dropped_frames",
                            "requests_waiting",
                            "net",
                            "log",
                            "lease_left_least_ms"}) {
    CAPTURE(field);
    CHECK(status.contains(field));
    CHECK(converted.contains(field));
  }
  CHECK(status.at("valid") == true);
  CHECK(status["warnings"].dump().find("no data directory") != std::string::npos);
  CHECK(status["port"] == cluster.port());
  CHECK(status["guardian"]["on"] == false);
  const auto& store = status["log"]["store"];
  CHECK(store.get<std::string>().starts_with("memory"));
  CHECK((status.find("no such field") == status.end()));
  std::ostringstream printed;
  printed << status;
  CHECK(printed.str() == status.dump());
  cluster.leave();
  CHECK(cluster.status()["joined"] == false);
  CHECK(status["joined"] == true);
}

TEST_CASE_FIXTURE(old_program, "19d7842: then and await take a document") {
  std::promise<json> why;
  std::promise<json> members;
  const auto owner = sys.spawn([&](caf::event_based_actor* actor) {
    cluster.lock(actor, "apple").then([&, actor](const paxtor::grant&) {
      cluster.why(actor, "apple").then([&](const paxtor::document& doc) {
        why.set_value(doc.value);
      });
      cluster.members(actor).await([&](paxtor::document& doc) { members.set_value(doc.value); },
                                   [&](const caf::error&) { members.set_value({}); });
    });
  });
  auto report = why.get_future().get();
  CHECK(report["state"] == "held");
  CHECK(report["holder"]["node"] == "a");
  CHECK(members.get_future().get()["members"][0]["locks"] == 1);
  self->wait_for(owner);
}

TEST_CASE_FIXTURE(old_program, "19d7842: the operators' calls are on cluster") {
  CHECK(answer(cluster.drain(self, "a"))["drained"] == true);
  CHECK(answer(cluster.drain(self, "a", false, 60s))["drained"] == false);
  CHECK(answer(cluster.force_release(self, "free", "me", 60s))["error"] == "invalid");
  CHECK(answer(cluster.voters(self))["voters"][0]["node"] == "a");
  CHECK(answer(cluster.voters(self, 60s))["state"] == "done");
  CHECK(answer(cluster.voters(self, std::nullopt))["state"] == "done");
  CHECK(answer(cluster.change_voters(self, {paxtor::voter_change::look, {}, {}, {}, 60s}))["state"]
        == "done");
  CHECK(answer(cluster.remove_voter(self, "a"))["state"] == "refused");
  CHECK(answer(cluster.add_voter(self, "d", "no address"))["error"] == "invalid");
  CHECK(answer(cluster.replace_voter(self, "a", "no address", "d"))["error"] == "invalid");
  const auto names_d = [](json reply) {
    return reply["why"].get<std::string>().find("d ") != std::string::npos;
  };
  CHECK(names_d(answer(cluster.add_voter(self, "d"))));
  CHECK(names_d(answer(cluster.replace_voter(self, "a", "127.0.0.1:1", "d"))));
}

TEST_CASE_FIXTURE(old_program, "19d7842: ask takes a question by its name") {
  CHECK(answer(cluster.put(self, "b", 1, "one")) == "one");
  CHECK(answer(cluster.put(self, "b", 2, "two")) == "two");
  CHECK(answer(cluster.ask(self, {"get", "b", "1", {}, 0, {}})) == "one");
  auto page = answer(cluster.ask(self, {"list", "b", {}, {}, 1, {}}));
  CHECK(page["entries"].size() == 1);
  CHECK(page["more"] == true);
  page = answer(cluster.ask(self, {"list", "b", "1", {}, 0, {}}));
  CHECK(page["entries"][0]["value"] == "two");
  CHECK(page["more"] == false);
  CHECK(answer(cluster.ask(self, {"why", {}, "1", {}, 0, {}}))["state"] == "free");
  CHECK(answer(cluster.ask(self, {"name", {}, "1", {}, 0, {}}))
        == json{{"name", 1}, {"state", "none"}});
  CHECK(answer(cluster.ask(self, {"members", {}, {}, {}, 1, {}}))["members"].size() == 1);
  auto counts = answer(cluster.ask(self, {"counts", {}, {}, {}, 0, 60s}));
  CHECK(counts["kv"] == 2);
  CHECK(counts["reign"].is_string());
  CHECK(answer(cluster.ask(self, {"riddle", {}, {}, {}, 0, {}}))["error"] == "invalid");
  cluster.leave();
  CHECK(answer(cluster.ask(self, {"counts", {}, {}, {}, 0, {}}))["error"] == "not_joined");
}
