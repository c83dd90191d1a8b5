// The feed of changes on a real node: cluster::follow, its route, and lists with values.

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "actors/client/call.hpp"
#include "actors/http/routes/api.hpp"
#include "actors/http/server/access.hpp"
#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/registry/cells/recent_erasures.hpp"
#include "test/actors/http/web.hpp"

namespace http_changes_test {

using namespace test;
using nlohmann::json;
using paxtor::change_list;
using paxtor::errc;

namespace {

paxtor::node_options with_values() {
  auto options = alone_with_http();
  options.http_values = true;
  return options;
}

/// No node hosts these types, so nothing that the tests do can start a singleton.
void set_state(node& on, const paxtor::key& name, const json& value,
               const std::string& type = "cart") {
  caf::scoped_actor self{*on.sys};
  const paxtor::admin admin{on.api};
  constexpr auto kind = paxtor::state_kind::singleton;
  if (value.is_null()) {
    REQUIRE(wait<paxtor::save_report>(admin.erase_state(self, kind, name)).ok());
    return;
  }
  const auto old = wait<std::optional<paxtor::stored_state>>(admin.get_state(self, kind, name));
  paxtor::stored_state state;
  state.key = name.text();
  state.type = type;
  state.schema = 1;
  state.parts["value"] = *paxtor::encode_cbor(value);
  const auto version = old.value.value_or(paxtor::stored_state{}).version;
  REQUIRE(wait<paxtor::save_report>(admin.import_state(self, state, {.if_version = version})).ok());
}

/// Gives the key one type after another. Each save counts as an erasure of the last type.
void outrun_memory_of_erasures(node& on, const paxtor::key& name) {
  namespace registry = paxtor::registry;
  caf::scoped_actor self{*on.sys};
  registry::save next;
  next.kind = paxtor::state_kind::singleton;
  next.key = paxtor::term::from_canonical(name.text());
  next.parts["value"] = paxtor::blob{*paxtor::encode_cbor(1)};
  next.schema = 1;
  next.by_operator = next.replace = true;
  const auto send = [&] {
    return paxtor::detail::call_sender::send(
      on.api, self, paxtor::detail::make_call(registry::command{next}, {}));
  };
  for (std::size_t saves = 0; saves < registry::recent_erasures::max_remembered_erasures + 2;) {
    std::vector<decltype(send())> batch;
    while (batch.size() < 256) {
      next.type = "type" + std::to_string(++saves);
      batch.push_back(send());
    }
    for (auto& request : batch)
      REQUIRE(answer_of<paxtor::save_report>(request).ok());
  }
}

/// Each change as its kind, key and value.
std::string summary_of(const json& page) {
  std::string text;
  for (const auto& change : page.at("changes"))
    text += change.at("kind").get<std::string>() + " " + change.value("key", json("")).dump() + " "
            + change.value("value", json{}).dump() + "; ";
  return text;
}

struct follower {
  follower(node& on, const paxtor::follow_options& options) : self(*on.sys) {
    on.api.follow(self, options);
  }

  /// The next list that has a change or an error.
  change_list next() {
    change_list page;
    while (page.changes.empty() && page.error == errc::none)
      self->receive([&page](const change_list& news) { page = news; },
                    caf::after(patience) >> [&page] { page.error = errc::timed_out; });
    return page;
  }

  caf::scoped_actor self;
};

/// A browser's EventSource.
struct event_source {
  event_source(std::uint16_t port, const std::string& query, const std::string& last_id = {})
      : socket(port) {
    (void)socket.say("GET /api/v1/changes" + query
                     + " HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n"
                     + (last_id.empty() ? "" : "Last-Event-ID: " + last_id + "\r\n") + "\r\n");
    head = socket.hear("\r\n\r\n");
  }

  /// The next page that has a change.
  std::string next() {
    for (;;) {
      const auto event = socket.hear("\n\n");
      REQUIRE_FALSE(event.empty());
      const auto data = event.find("\ndata: ");
      if (data == std::string::npos)
        continue;
      const auto page = json::parse(event.substr(data + 7));
      id = page.at("cursor");
      CHECK(event.starts_with("id: " + id + "\n"));
      if (!page.at("changes").empty())
        return summary_of(page);
    }
  }

  line socket;
  std::string head;
  std::string id;
};

} // namespace

TEST_CASE("follow: a reader gets a copy and then each change, and resumes on another node") {
  nodes cluster{3};
  set_state(cluster[0], "a", 1);
  set_state(cluster[0], "other", 1, "order");
  std::string cursor;
  {
    follower carts{cluster[1], {.type = "cart"}};
    const auto copy = carts.next();
    CHECK(summary_of(copy) == R"(reset "" null; singleton "a" 1; )");
    CHECK(copy.current);
    set_state(cluster[0], "other", 2, "order");
    set_state(cluster[0], "a", 2);
    const auto news = carts.next();
    CHECK(summary_of(news) == R"(singleton "a" 2; )");
    CHECK(news.index >= news.changes.at(0).version);
    cursor = news.cursor;
  }
  set_state(cluster[0], "a", nullptr);
  set_state(cluster[0], "b", 3);
  follower resumed{cluster.add("reader", false), {.type = "cart", .after = cursor}};
  CHECK(summary_of(resumed.next()) == R"(erase "a" null; singleton "b" 3; )");
  caf::scoped_actor self{*cluster[0].sys};
  CHECK(wait<paxtor::name_list>(cluster[0].api.list_names(self)).value.names.empty());
}

TEST_CASE("follow: a feed ends with an error that says why") {
  web_node a;
  const auto end_of = [&a](const paxtor::follow_options& options) {
    const auto page = follower{a, options}.next();
    CHECK(page.ended);
    CHECK(page.error == errc::invalid);
    return page.problem;
  };
  follower all{a, {}};
  const auto cursor = all.next().cursor;
  CHECK(end_of({.prefix = "a", .after = cursor}).find("another type") != std::string::npos);
  CHECK(end_of({.after = "42"}).find("cursor is damaged") != std::string::npos);
  CHECK(end_of({.prefix = "\xff"}).find("UTF-8") != std::string::npos);
  CHECK(end_of({.key = std::string(5000, 'k')}).find("4096") != std::string::npos);
  a.api.leave();
  const auto last = all.next();
  CHECK(last.ended);
  CHECK(last.error == errc::not_joined);
}

TEST_CASE("follow: each kind of change has the fields of an export, and no others") {
  const auto shown = [](paxtor::change_kind kind, const std::string& value) {
    auto line =
      json(paxtor::state_change{kind, "[1]", "cart", "open", 9, 2, "m", "7", value, true});
    for (const auto* field : {"key", "type", "tag", "version"})
      CHECK(line.erase(field) == 1);
    return line.dump();
  };
  using enum paxtor::change_kind;
  CHECK(json(paxtor::state_change{reset}).dump() == R"({"kind":"reset"})");
  CHECK(json(paxtor::state_change{erase, "[1]"}).dump() == R"({"key":[1],"kind":"erase"})");
  CHECK(shown(singleton, "1")
        == R"({"kind":"singleton","replaces_rows":true,"schema":2,"value":1})");
  CHECK(shown(row, "1") == R"({"kind":"row","map":"m","row":7,"schema":2,"value":1})");
  CHECK(shown(erase_row, "") == R"({"kind":"erase_row","map":"m","row":7})");
  CHECK(shown(clear, "") == R"({"kind":"clear","map":"m"})");
  CHECK(shown(message, "{}") == R"({"id":"7","kind":"message","value":{}})");
  CHECK(shown(erase_message, "") == R"({"id":"7","kind":"erase_message"})");
}

TEST_CASE("http: the feed comes as pages, and as a stream that resumes") {
  web_node a{with_values()};
  set_state(a, 7, "<b>\n");
  set_state(a, "7", "text");
  const auto first = get(a.port, "/api/v1/changes?key=7").json();
  CHECK(summary_of(first) == R"(reset "" null; singleton 7 "<b>\n"; )");
  CHECK(first.at("current") == true);
  const auto after = "?key=7&after=" + first.at("cursor").get<std::string>();
  CHECK(get(a.port, "/api/v1/changes" + after).json().at("changes").empty());

  event_source stream{a.port, after};
  CHECK(stream.head.find("text/event-stream") != std::string::npos);
  set_state(a, 7, 1);
  CHECK(stream.next() == "singleton 7 1; ");
  set_state(a, 7, nullptr);
  // The header is newer than the parameter, which a browser sends again.
  event_source resumed{a.port, "?key=7&after=" + first.at("cursor").get<std::string>(), stream.id};
  CHECK(resumed.next() == "erase 7 null; ");

  CHECK(get(a.port, "/api/v1/changes?type=x&after=" + stream.id).status == 400);
  CHECK(get(a.port, "/api/v1/changes?tag=x").status == 400);
  // An empty key must not mean all keys, for a proxy may allow only one.
  CHECK(get(a.port, "/api/v1/changes?key=").status == 400);
}

TEST_CASE("http: a feed of one type names no other key, however old its cursor is") {
  web_node a{with_values()};
  set_state(a, "a", 1);
  const auto old = get(a.port, "/api/v1/changes?type=cart").json().at("cursor").get<std::string>();
  outrun_memory_of_erasures(a, "secret");
  CHECK(summary_of(get(a.port, "/api/v1/changes?type=cart&after=" + old).json())
        == R"(reset "" null; singleton "a" 1; )");
  // A program may read all keys anyway, so it is spared the copy.
  follower program{a, {.type = "cart", .after = old}};
  CHECK(summary_of(program.next()) == R"(erase "secret" null; )");
}

TEST_CASE("http: a node that leaves closes its streams, and does not say that they have ended") {
  web_node a{with_values()};
  event_source stream{a.port, "?key=a"};
  REQUIRE(stream.next() == R"(reset "" null; )");
  a.api.leave();
  CHECK(stream.socket.hear().find(R"({"ended":false,)") != std::string::npos);
}

TEST_CASE("http: a feed has ended once its cluster is replaced") {
  const auto address = "127.0.0.1:" + std::to_string(free_ports(1).front());
  auto options = with_values();
  options.voters = {"a=" + address};
  options.ttl = 3s;
  auto of_voter = options;
  of_voter.listen = address;
  of_voter.first_start = true;
  std::optional<web_node> voter{of_voter};
  options.name = "client";
  web_node client{options};
  event_source stream{client.port, "?key=a"};
  REQUIRE(stream.next() == R"(reset "" null; )");
  voter.emplace(of_voter);
  REQUIRE(eventually([&] { return client.api.status().cluster_replaced; }));
  const auto last = follower{client, {}}.next();
  CHECK(last.error == errc::wrong_cluster);
  CHECK(last.ended);
  CHECK(stream.socket.hear().find(R"({"ended":true,)") != std::string::npos);
  CHECK(event_source{client.port, ""}.socket.hear().find(R"({"ended":true,)") != std::string::npos);
  CHECK(get(client.port, "/api/v1/changes").status == 503);
}

TEST_CASE("http: the feed takes back its cursors, also among the longest keys") {
  web_node a{with_values()};
  const std::string prefix(3000, 'k');
  for (const char last : {'a', 'b', 'c'})
    set_state(a, prefix + std::string(1080, last), std::string(600'000, 'v'));
  json page{{"cursor", ""}, {"current", false}};
  std::size_t changes = 0;
  while (page.at("current") == false) {
    const auto got = get(a.port, "/api/v1/changes?prefix=" + prefix
                                   + "&after=" + page.at("cursor").get<std::string>());
    REQUIRE(got.status == 200);
    page = got.json();
    changes += page.at("changes").size();
    CHECK((page.at("behind") == 0) == page.at("current").get<bool>());
  }
  CHECK(changes == 4);
}

TEST_CASE("http: streams of the feed have places of their own, which end with their clients") {
  web_node a{with_values()};
  const auto threads_before = threads();
  std::deque<event_source> streams;
  while (streams.size() < paxtor::http::max_open_feeds)
    REQUIRE(streams.emplace_back(a.port, "?key=a").next() == R"(reset "" null; )");
  CHECK(threads() < threads_before + 10);
  CHECK(get(a.port, "/api/v1/changes").status == 503);
  CHECK(event_source{a.port, ""}.socket.hear().find("event: unavailable") != std::string::npos);
  CHECK(get(a.port, "/api/v1/locks").status == 200);
  set_state(a, "a", 1);
  for (auto& stream : streams)
    CHECK(stream.next() == R"(singleton "a" 1; )");
  streams.clear();
  CHECK(eventually([&] { return get(a.port, "/api/v1/changes").status == 200; }));
}

TEST_CASE("http: the feed and lists with values need the right to read values") {
  web_node closed;
  for (const std::string route : {"changes", "changes/", "states?values=1", "states?v%61lues=%31"})
    CHECK(get(closed.port, "/api/v1/" + route).status == (route == "changes/" ? 404 : 403));
  CHECK(get(closed.port, "/api/v1/states?values=0").status == 200);
  const paxtor::http::access_rules rules{.cluster = "shop", .http_values = true};
  const std::vector<std::string> reader{"paxtor-reader://shop/prometheus"};
  CHECK(rules.check({"/api/v1/states", {}, {}}, reader).empty());
  CHECK_FALSE(rules.check({"/api/v1/states", {{"values", "1"}}, {}}, reader).empty());
  CHECK_FALSE(rules.check({"/api/v1/changes", {}, {}}, reader).empty());
}

TEST_CASE("a list has values only if it is asked to") {
  web_node a{with_values()};
  set_state(a, "a", {{"items", 3}});
  set_state(a, "b", 1, "order");
  caf::scoped_actor self{*a.sys};
  const auto list = [&](bool values) {
    const auto page = wait<paxtor::state_list>(
      a.api.list_states(self, paxtor::state_kind::singleton, {.type = "cart", .values = values}));
    REQUIRE(page.value.states.size() == 1);
    CHECK(page.value.states.front().parts.empty());
    return page.value.states.front().value;
  };
  CHECK(list(true) == R"({"items":3})");
  CHECK(list(false).empty());
  CHECK(get(a.port, "/api/v1/states?values=1").json().at("states").at(1).at("value") == 1);
  CHECK_FALSE(get(a.port, "/api/v1/states").json().at("states").at(1).contains("value"));
  // `search` has no such parameter, so it needs no rule of access.
  CHECK(get(a.port, "/api/v1/search?values=1").status == 400);
}

} // namespace http_changes_test
