// The C++ API as a program for release a24e44a used it, where it overlaps with the deprecated API.
// This file also compiles against the headers of that release, so never adapt it to a later API.

#define PAXTOR_NO_JSON_INCLUDE

#include <paxtor/admin.hpp>
#include <paxtor/paxtor.hpp>

#ifdef INCLUDE_NLOHMANN_JSON_HPP_
#error "PAXTOR_NO_JSON_INCLUDE must keep the JSON library out"
#endif

#include <doctest/doctest.h>

namespace {

using namespace std::chrono_literals;

template <class Report, class Request>
Report report_of(Request request) {
  Report result;
  request.receive([&](const Report& report) { result = report; },
                  [](const caf::error& error) { FAIL_CHECK(paxtor::describe(error)); });
  return result;
}

} // namespace

TEST_CASE("a24e44a: a container of texts is several keys") {
  const std::vector<std::string> texts{"a", "b"};
  CHECK(paxtor::keys(texts).items().size() == 2);
  CHECK(paxtor::keys{texts}.items().size() == 2);
  CHECK(paxtor::key{1.0}.text() == "1");
}

TEST_CASE("a24e44a: answers are structs") {
  caf::actor_system_config cfg;
  paxtor::load(cfg);
  caf::actor_system sys{cfg};
  const auto cluster = paxtor::join(sys, paxtor::node_options{.name = "a",
                                                              .listen = "127.0.0.1:0",
                                                              .voters = {"a=127.0.0.1:0"},
                                                              .join_timeout = 60s,
                                                              .memory = true,
                                                              .guardian = false});
  REQUIRE(bool{cluster});
  const caf::scoped_actor self{sys};

  static_assert(std::is_same_v<decltype(cluster->status()), paxtor::node_status>);
  static_assert(std::is_aggregate_v<paxtor::node_status>);
  const auto status = cluster->status();
  CHECK(status.leader == "a");
  auto changed = status;
  CHECK((changed == status));
  changed.leader = "b";
  CHECK((changed != status));

  CHECK(report_of<paxtor::lock_report>(cluster->why(self, "apple")).key == R"("apple")");
  CHECK(report_of<paxtor::member_list>(cluster->members(self, {})).members.size() == 1);
  CHECK(report_of<paxtor::voter_set>(cluster->voters(self, {})).voters.size() == 1);
  CHECK(report_of<paxtor::voter_set>(cluster->voters(self, {.deadline = 60s})).voters.size() == 1);
  CHECK(report_of<paxtor::cluster_counts>(cluster->counts(self)).sessions == 1);
  CHECK(report_of<paxtor::drain_report>(paxtor::admin{*cluster}.drain(self, "a")).drained);
}
