// The reports that commands and routes share, and the types that they show of a node.

#include <algorithm>
#include <string>
#include <vector>

#include <paxtor/admin.hpp>
#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "actors/node/cluster_report.hpp"
#include "libpaxtor/base/cbor.hpp"
#include "test/actors/http/web.hpp"

namespace http_reports_test {

using namespace test;
using nlohmann::json;
using names = std::vector<std::string>;

namespace {

caf::behavior meter(paxtor::durable<int>* self) {
  return {[self](inc_atom) { return ++self->edit(); }};
}

void add_meter(caf::actor_system_config& config, paxtor::node_options& options) {
  if (options.name == "v1")
    options.http = "127.0.0.1:0";
  else
    paxtor::add_durable_type(config, "meter", meter,
                             {.calls = {{"add", paxtor::json_call<int(inc_atom)>}}});
}

} // namespace

TEST_CASE(
  "reports: users see only a node's actor types and schemas, and its calls are still offered") {
  paxtor::testing::test_cluster cluster{{.configure = add_meter}};
  auto& voter = cluster.node("v1");
  const auto port = http_port(voter.cluster());
  caf::scoped_actor self{voter.system()};
  const auto members = wait<paxtor::member_list>(voter.cluster().members(self)).value.members;
  const auto host = std::ranges::find(members, "n1", &paxtor::node_report::node);
  REQUIRE(host != members.end());
  CHECK(host->types == names{"meter", "meter@1"});
  const auto listed = get(port, "/api/v1/members").json().at("members");
  const auto& served = listed.at(static_cast<std::size_t>(host - members.begin()));
  CHECK(served.at("types") == names{"meter", "meter@1"});
  CHECK(get(port, "/api/v1/calls").json().at("calls").at(0).at("hosts") == names{"n1", "n2"});
}

TEST_CASE("reports: a route has the fields and warnings of its command, and counts its own node") {
  web_node a;
  paxtor::stored_state large;
  large.key = R"("large")";
  large.type = "bank";
  large.schema = 1;
  large.parts["value"] = *paxtor::encode_cbor(json(std::string(900'000, 'x')));
  caf::scoped_actor self{*a.sys};
  REQUIRE(wait<paxtor::save_report>(paxtor::admin{a.api}.import_state(self, large)).ok());
  const paxtor::actors::report_options command{.patience = 5s, .is_command = true};

  const auto status = paxtor::actors::ask_status(*a.sys, a.api, "paxtor", command);
  REQUIRE(status);
  json printed = *status;
  auto served = get(a.port, "/api/v1/cluster").json();
  CHECK(served.at("warnings")
        == names{R"(singleton "large": it has more than 80 % of its size limit)"});
  CHECK(served.at("node") == "a");
  CHECK(served.at("members") == 1);
  CHECK(served.at("versions").contains("a"));
  CHECK(printed.at("members") == 0);
  CHECK(printed.at("versions").empty());
  for (const auto* field : {"members", "versions", "counts"}) {
    CHECK(printed.erase(field) == 1);
    CHECK(served.erase(field) == 1);
  }
  CHECK(printed == served);

  const auto members = paxtor::actors::ask_members(*a.sys, a.api, command);
  REQUIRE(members);
  CHECK(members->nodes.members.empty());
  served = get(a.port, "/api/v1/members").json();
  CHECK(served.at("members").size() == 1);
  CHECK(served.at("warnings") == json::array());
  CHECK(served.at("outdated_voter_lists") == json::array());
  CHECK(served.at("needs_token_floor_above").is_null());
}

} // namespace http_reports_test
