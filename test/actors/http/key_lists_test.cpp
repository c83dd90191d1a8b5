// The search over locks, singletons and saved state, the largest keys, and the view of one state.

#include "actors/http/routes/key_lists.hpp"

#include <string>
#include <vector>

#include "actors/http/routes/state_view.hpp"
#include "actors/http/server/access.hpp"
#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/durable/named_alarms.hpp"
#include "libpaxtor/session/durable/row_names.hpp"
#include "test/actors/http/web.hpp"

namespace http_key_lists_test {

using namespace test;
using nlohmann::json;
using paxtor::state_kind;
using texts = std::vector<std::string>;

paxtor::stored_state state_of_key(const std::string& key) {
  paxtor::stored_state state;
  state.key = key;
  state.bytes = key.size();
  return state;
}

paxtor::state_list page_of(const texts& keys, const std::string& next = {}) {
  paxtor::state_list page{{}, next};
  for (const auto& key : keys)
    page.states.push_back(state_of_key(key));
  return page;
}

template <class Report>
texts keys_of(const std::vector<Report>& reports) {
  texts keys;
  keys.reserve(reports.size());
  for (const auto& report : reports)
    keys.push_back(report.key);
  return keys;
}

void import_text(web_node& host, state_kind kind, const json& key, std::size_t letters = 1) {
  auto state = state_of_key(key.dump());
  state.kind = kind;
  if (kind == state_kind::singleton) {
    state.type = "bank";
    state.schema = 1;
  }
  state.parts["value"] = *paxtor::encode_cbor(std::string(letters, 'x'));
  caf::scoped_actor self{*host.sys};
  REQUIRE(wait<paxtor::save_report>(paxtor::admin{host.api}.import_state(self, state)).ok());
}

TEST_CASE("http: a merged page ends where the first of its lists ends") {
  using paxtor::http::merge_key_pages;
  const auto merged = merge_key_pages({}, {}, {page_of({"a", "e"}, "e"), page_of({"b"}, "c")}, 5);
  CHECK(keys_of(merged.locks) == texts{"a", "b"});
  CHECK(merged.next == "c");
  const auto full = merge_key_pages({}, {}, {page_of({"a", "c"}), page_of({"a", "b"})}, 2);
  CHECK(keys_of(full.locks) == texts{"a", "b"});
  CHECK(full.locks.front().saved.size() == 2);
  CHECK(full.next == "b");
  CHECK(merge_key_pages({}, {}, {page_of({"a", "b"})}, 2).next.empty());
}

TEST_CASE("http: the largest keys are kept over pages") {
  std::vector<paxtor::stored_state> largest;
  paxtor::http::keep_largest(largest, page_of({"a", "bbb", "cc"}), 3);
  paxtor::http::keep_largest(largest, page_of({"dd", "eeee", "f"}), 3);
  CHECK(keys_of(largest) == texts{"eeee", "bbb", "cc"});
}

TEST_CASE("http: one search finds locks, singletons and saved state, each key once") {
  web_node a;
  import_text(a, state_kind::singleton, "p/1");
  import_text(a, state_kind::lock, "p/2");
  import_text(a, state_kind::singleton, json::array({"p/5", 7}));
  import_text(a, state_kind::singleton, "q/1");
  owner first{a, "p/2"};
  owner second{a, "p/4"};
  REQUIRE(first.result().ok());
  REQUIRE(second.result().ok());
  caf::scoped_actor self{*a.sys};
  const auto running = a.api.name("p/3", "counter");
  REQUIRE(wait<int>(a.api.request_retrying(self, running, patience, inc_atom::value, 1)).ok());
  for (const std::string limit : {"1", "2", "100"}) {
    INFO(limit);
    std::vector<json> found;
    std::string after;
    do {
      const auto page = get(a.port, "/api/v1/search?prefix=p%2F&limit=" + limit
                                      + "&after=" + percent_encoded(after))
                          .json();
      found.insert(found.end(), page.at("keys").begin(), page.at("keys").end());
      after = page.at("next").is_string() ? page.at("next").get<std::string>() : "";
    } while (!after.empty());
    REQUIRE(found.size() == 5);
    CHECK(found[0].at("saved").at(0).at("type") == "bank");
    CHECK_FALSE(found[0].at("saved").at(0).contains("value"));
    CHECK(found[1].at("state") == "held");
    CHECK(found[1].at("saved").at(0).at("kind") == "lock");
    CHECK(found[2].at("singleton").at("node") == "a");
    CHECK(found[3].at("key") == "p/4");
    CHECK(found[4].at("key") == json::array({"p/5", 7}));
  }
  for (const std::string wrong :
       {"search?prefix=%FF", "search?limit=0", "largest?kind=entry", "states?warnings=yes"})
    CHECK(get(a.port, "/api/v1/" + wrong).status == 400);
}

TEST_CASE("http: the largest keys, and those with a warning") {
  web_node a;
  import_text(a, state_kind::singleton, "a", 10);
  import_text(a, state_kind::singleton, "b", 900'000);
  import_text(a, state_kind::singleton, "c", 1000);
  import_text(a, state_kind::lock, "d", 2000);
  const auto largest = get(a.port, "/api/v1/largest?limit=2").json();
  REQUIRE(largest.at("states").size() == 2);
  CHECK(largest.at("states").at(0).at("key") == "b");
  CHECK(largest.at("states").at(1).at("key") == "c");
  CHECK(largest.at("read") == 3);
  CHECK(largest.at("next").is_null());
  CHECK(get(a.port, "/api/v1/largest?after=%22b%22").json().at("read") == 1);
  CHECK(get(a.port, "/api/v1/largest?kind=lock").json().at("states").at(0).at("key") == "d");
  const auto warned = get(a.port, "/api/v1/states?warnings=1").json().at("states");
  REQUIRE(warned.size() == 1);
  CHECK(warned.at(0).at("key") == "b");
}

TEST_CASE("http: a saved value is served only with http_values") {
  web_node closed;
  import_text(closed, state_kind::singleton, "a");
  for (const std::string path : {"state/a", "state?key=a", "%73tate/a"})
    CHECK(get(closed.port, "/api/v1/" + path).status == 403);
  auto options = alone_with_http();
  options.http_values = true;
  web_node open{options};
  import_text(open, state_kind::singleton, "a", 3);
  CHECK(get(open.port, "/api/v1/state/a").json().at("value") == "xxx");
  CHECK(get(open.port, "/api/v1/state/a?kind=lock").status == 404);
}

TEST_CASE("http: a reader may ask what the dashboard asks, but not for a value") {
  const paxtor::http::access_rules rules{.cluster = "shop", .http_values = true};
  const texts reader{"paxtor-reader://shop/prometheus"};
  for (const std::string route : {"types", "search", "largest"})
    CHECK(rules.check({"/api/v1/" + route, {}, {}}, reader).empty());
  CHECK_FALSE(rules.check({"/api/v1/state/a", {}, {}}, reader).empty());
}

TEST_CASE("http: the view of a state has the first rows of each map, and the earliest alarms") {
  namespace session = paxtor::session;
  auto state = state_of_key("1");
  for (int i = 0; i < 25; ++i) {
    state.parts[*session::name_of_row("seats", i)] =
      paxtor::encode(session::stored_row{paxtor::blob{*paxtor::encode_cbor(2 * i)}, 1});
    state.parts[*session::name_of_alarm("expire", std::to_string(i))] = paxtor::encode(
      session::stored_row{session::content_of_alarm(static_cast<std::uint64_t>(1000 - i))});
  }
  const auto view = paxtor::http::view_of_state(state);
  CHECK(view.at("alarm_count") == 25);
  CHECK(view.at("alarms").size() == 20);
  CHECK(view.at("alarms").at(0).at("id") == "24");
  REQUIRE(view.at("maps").size() == 1);
  const auto& seats = view.at("maps").at(0);
  CHECK(seats.at("row_count") == 25);
  CHECK(seats.at("rows").size() == 20);
  CHECK(seats.at("rows").at(10) == json{{"key", 10}, {"value", 20}});
}

} // namespace http_key_lists_test
