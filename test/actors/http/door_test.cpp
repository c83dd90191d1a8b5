// The HTTP door of a node: paths, answers, and what is turned away.

#include <string>
#include <thread>
#include <vector>

#include "test/actors/http/web.hpp"

namespace http_door_test {

using namespace test;
using nlohmann::json;

TEST_CASE("http: health, dashboard, and its security headers") {
  web_node a;
  CHECK(get(a.port, "/livez").json() == json{{"live", true}});
  const auto ready = get(a.port, "/readyz");
  CHECK(ready.status == 200);
  CHECK(ready.json().at("lease_left_ms") > 0);
  const auto page = get(a.port, "/");
  CHECK(page.status == 200);
  CHECK(page.header("Content-Type") == "text/html; charset=utf-8");
  CHECK(page.header("Content-Security-Policy").starts_with("default-src 'self'"));
  CHECK(page.header("X-Content-Type-Options") == "nosniff");
  CHECK(page.header("Access-Control-Allow-Origin").empty());
  CHECK(page.body.find("<html") != std::string::npos);
  const auto library = get(a.port, "/assets/d3.js");
  CHECK(library.body.size() > 100'000);
  CHECK(std::to_string(library.body.size()) == library.header("Content-Length"));
  const auto head = send_raw(a.port, "HEAD /assets/d3.js HTTP/1.1\r\nHost: localhost\r\n\r\n");
  CHECK(head.status == 200);
  CHECK(head.body.empty());
  CHECK(head.header("Content-Length") == library.header("Content-Length"));
}

TEST_CASE("http: the cluster, its nodes, locks, names and entries") {
  web_node a;
  owner holder{a, "stock/42"};
  REQUIRE(holder.result().ok());
  owner second{a, "stock/42"};
  REQUIRE(eventually(
    [&] { return get(a.port, "/api/v1/cluster").json().at("counts").at("waiters") == 1; }));
  const auto cluster = get(a.port, "/api/v1/cluster").json();
  CHECK(cluster.at("leader") == "a");
  CHECK(cluster.at("slow_starts").empty());
  CHECK(cluster.at("cluster") == "paxtor");
  CHECK(cluster.at("voters").at(0).at("name") == "a");
  CHECK(cluster.at("counts").at("locks") == 1);
  const auto members = get(a.port, "/api/v1/members").json();
  CHECK(members.at("members").at(0).at("node") == "a");
  CHECK(members.at("voters").at(0).at("leads") == true);
  const auto why = get(a.port, "/api/v1/why/stock%2F42").json();
  CHECK(why.at("key") == "stock/42");
  CHECK(why.at("waiting_count") == 1);
  CHECK(get(a.port, "/api/v1/why/stock/42").json().at("key") == "stock/42");
  const auto edge = get(a.port, "/api/v1/graph").json().at("edges").at(0);
  CHECK(edge.at("holder").at("actor") == why.at("holder").at("actor"));
  CHECK(edge.at("waiter").at("actor") == why.at("waiting").at(0).at("actor"));
  CHECK(edge.at("key") == "stock/42");
  CHECK(get(a.port, "/api/v1/history/stock%2F42").json().at("key") == "stock/42");
  caf::scoped_actor self{*a.sys};
  REQUIRE(wait<paxtor::document>(a.api.put(self, "colours", "sky", json("blue"))).ok());
  CHECK(get(a.port, "/api/v1/entries/colours").json().at("entries").at(0).at("value") == "blue");
  CHECK(get(a.port, "/api/v1/entries?bucket=colours").json().at("entries").size() == 1);
  CHECK(get(a.port, "/api/v1/names").json().at("names").empty());
  CHECK(get(a.port, "/api/v1/buckets").json().at("buckets").at(0).at("name") == "colours");
  REQUIRE(wait<paxtor::save_report>(a.api.save(self, holder.result().value, "stock/42", 7)).ok());
  const auto state = get(a.port, "/api/v1/states?kind=lock").json().at("states").at(0);
  CHECK(state.at("key") == "stock/42");
  CHECK_FALSE(state.contains("value"));
  CHECK(get(a.port, "/api/v1/why/stock/42").json().at("saved").at(0) == state);
  CHECK(get(a.port, "/api/v1/states").json().at("states").empty());
}

TEST_CASE("http: lists come in pages") {
  web_node a;
  std::vector<std::unique_ptr<owner>> owners;
  for (int i = 0; i < 5; ++i) {
    owners.push_back(std::make_unique<owner>(a, "p/" + std::to_string(i)));
    REQUIRE(owners.back()->result().ok());
  }
  std::vector<std::string> seen;
  std::string after;
  do {
    const auto page =
      get(a.port, "/api/v1/locks?prefix=p%2F&limit=2&after=" + percent_encoded(after)).json();
    for (const auto& one : page.at("locks"))
      seen.push_back(one.at("key"));
    after = page.at("next").is_string() ? page.at("next").get<std::string>() : "";
  } while (!after.empty());
  CHECK(seen == std::vector<std::string>{"p/0", "p/1", "p/2", "p/3", "p/4"});
  CHECK(get(a.port, "/api/v1/locks?waited=1").json().at("locks").empty());
}

TEST_CASE("http: a prefix may contain '='") {
  web_node a;
  owner wanted{a, "env=prod/db"};
  owner other{a, "prod/db"};
  REQUIRE(wanted.result().ok());
  REQUIRE(other.result().ok());
  const auto locks = get(a.port, "/api/v1/locks?prefix=env=prod").json().at("locks");
  REQUIRE(locks.size() == 1);
  CHECK(locks.at(0).at("key") == "env=prod/db");
}

TEST_CASE("http: HEAD never gets a body") {
  web_node a;
  const std::vector<std::pair<std::string, int>> requests{
    {"/api/v1/events HTTP/1.1\r\nHost: localhost", 200},
    {"/nothing HTTP/1.1\r\nHost: localhost", 404},
    {"/ HTTP/1.1\r\nHost: other.example", 421},
    {"/ HTTP/1.1", 400},
    {"/ HTTP/1.1\r\nX: " + std::string(20'000, 'x'), 431},
  };
  for (const auto& [request, status] : requests) {
    const auto told = send_raw(a.port, "HEAD " + request + "\r\n\r\n");
    CHECK(told.status == status);
    CHECK(told.body.empty());
  }
}

// The path has the key as a word of a command line, so that every key can be asked for.
TEST_CASE("http: keys of every kind") {
  web_node a;
  const std::vector<json> keys{"apple",
                               "a b?&#%",
                               "\xc3\xbc/..",
                               "42",
                               42,
                               -7,
                               1.5,
                               true,
                               nullptr,
                               json::array({"invoice", 7}),
                               json{{"a", json::array({1, nullptr})}},
                               "tab\tnewline\n"};
  for (const auto& key : keys) {
    INFO(key.dump());
    owner holder{a, paxtor::key{key}};
    REQUIRE(holder.result().ok());
    const auto found = get(a.port, "/api/v1/why/" + percent_encoded(key.dump()));
    CHECK(found.status == 200);
    CHECK(found.json().at("key") == key);
    CHECK(found.json().at("state") == "held");
    for (const std::string route : {"why", "history"})
      CHECK(get(a.port, "/api/v1/" + route + "?key=" + percent_encoded(key.dump())).json().at("key")
            == key);
  }
}

TEST_CASE("http: what is wrong gets a status, and a word on what to do") {
  web_node a;
  const std::vector<std::pair<std::string, int>> wrong{
    {"/nothing", 404},
    {"/api/v1/", 404},
    {"/api/v1/nothing", 404},
    {"/api/v1/cluster/x", 404},
    {"/api/v1/why", 400},
    {"/api/v1/why/", 400},
    {"/api/v1/why?key=", 400},
    {"/api/v1/why/a?key=b", 400},
    {"/api/v1/why/%00", 400},
    {"/api/v1/why/%FF%FE", 400},
    {"/api/v1/why/%7B%22a", 400},
    {"/api/v1/why/" + std::string(5000, 'k'), 400},
    {"/api/v1/why/" + std::string(9000, 'k'), 414},
    {"/api/v1/states?kind=entry", 400},
    {"/api/v1/entries/", 400},
    {"/api/v1/entries/%FF", 400},
    {"/api/v1/locks?limit=0", 400},
    {"/api/v1/locks?limit=1e3", 400},
    {"/api/v1/locks?limit=99999999999999999999", 400},
    {"/api/v1/locks?prefix=%FF", 400},
    {"/api/v1/locks?waited=yes", 400},
    {"/api/v1/locks?wanted=1", 400},
    {"/api/v1/locks?limit=1&limit=2", 400},
    {"/api/v1/history/a?since=yesterday", 400},
    {"/api/v1/history/a?since=2026-13-01T00:00:00Z", 400},
    {"/assets/../index.html", 404},
    {"/assets/%2e%2e/%2e%2e/etc/passwd", 404},
    {"/assets/", 404},
    {"/assets/index.html%00", 404},
    {"//etc/passwd", 404},
    {"http://localhost/nothing", 404},
  };
  for (const auto& [path, status] : wrong) {
    INFO(path.substr(0, 80));
    const auto told = get(a.port, path);
    CHECK(told.status == status);
    CHECK(told.json().at("error").get<std::string>().size() > 10);
    CHECK(told.header("Content-Security-Policy").starts_with("default-src 'self'"));
  }
  CHECK(send_raw(a.port, "POST /api/v1/locks HTTP/1.1\r\nHost: localhost\r\n\r\n").header("Allow")
        == "GET, HEAD");
  CHECK(send_raw(a.port, "GET /\r\nHost: localhost\r\n\r\n").status == 400);
}

// DNS rebinding: a page of another site, whose name leads to this machine.
TEST_CASE("http: only names of this node are answered") {
  web_node a;
  const auto asked_as = [&](const std::string& host) {
    return send_raw(a.port, "GET /livez HTTP/1.1\r\nHost: " + host + "\r\n\r\n").status;
  };
  for (const auto* host : {"localhost", "127.0.0.1:80", "[::1]:1", "x.localhost", "LOCALHOST"})
    CHECK(asked_as(host) == 200);
  for (const auto* host :
       {"evil.example", "localhost.evil.example", "10.0.0.1", "127.0.0.1.nip.io"})
    CHECK(asked_as(host) == 421);
}

TEST_CASE("http: a proxy's names can be allowed, and HTTP/1.0 needs no name") {
  auto options = alone_with_http();
  options.http_hosts = {"Paxtor.example", "2001:db8::1", "dotted.example."};
  web_node a{options};
  const auto status_with = [&](const std::string& headers) {
    return send_raw(a.port, "GET /readyz HTTP/1.0\r\n" + headers + "\r\n").status;
  };
  CHECK(status_with("Host: paxtor.EXAMPLE:443\r\n") == 200);
  for (const std::string host : {"paxtor.example.:443", "dotted.example", "dotted.example."})
    CHECK_MESSAGE(status_with("Host: " + host + "\r\n") == 200, host);
  CHECK(status_with("Host: [2001:db8::1]\r\n") == 200);
  CHECK(status_with("Host: www.paxtor.example\r\n") == 421);
  CHECK(status_with("") == 200);
  CHECK(status_with("Host: :80\r\n") == 400);
}

TEST_CASE("http: an address that is taken, or open to others, is an error at the start") {
  web_node a;
  node b;
  auto options = alone_with_http("b");
  options.http = "127.0.0.1:" + std::to_string(a.port);
  const auto taken = paxtor::join(*b.sys, options);
  REQUIRE_FALSE(taken);
  CHECK(paxtor::code_of(taken.error()) == paxtor::errc::cannot_open);
  CHECK(paxtor::describe(taken.error()).find("choose another port") != std::string::npos);
  options.http = "0.0.0.0:0";
  options.insecure = true;
  const auto open = paxtor::join(*b.sys, options);
  REQUIRE_FALSE(open);
  CHECK(paxtor::describe(open.error()).find("tls-certificate") != std::string::npos);
  // Nothing is left of them.
  options.http = "127.0.0.1:0";
  CHECK(paxtor::join(*b.sys, options));
}

// Who watches the process must not end it because it waits for others.
TEST_CASE("http: a node without a cluster lives, and is not ready") {
  const auto ports = free_ports(2);
  auto options = alone_with_http();
  options.http = "127.0.0.1:" + std::to_string(ports[1]);
  options.voters = {"a=127.0.0.1:" + std::to_string(ports[0]), "b=127.0.0.1:1"};
  options.listen = "127.0.0.1:" + std::to_string(ports[0]);
  options.join_timeout = 3s;
  node a;
  std::thread joining{[&] { CHECK_FALSE(paxtor::join(*a.sys, options)); }};
  REQUIRE(eventually([&] { return listens(ports[1]); }));
  CHECK(get(ports[1], "/livez").status == 200);
  const auto ready = get(ports[1], "/readyz");
  CHECK(ready.status == 503);
  CHECK(ready.json().at("error").get<std::string>().find("no lease") != std::string::npos);
  joining.join();
}

// Else a rolling restart would take the next voter down while this one cannot vote.
TEST_CASE("http: a voter with a new log is not ready until it has its vote back") {
  nodes cluster{3};
  cluster[2].stop();
  auto options = cluster.options(2);
  options.http = "127.0.0.1:0";
  // It has a lease at once. The leader gives it the vote when the old voter has long been silent.
  const auto& blank = cluster.add(options).api;
  const auto port = http_port(blank);
  CHECK(get(port, "/readyz?lease").status == 200);
  REQUIRE(eventually([&] { return get(port, "/readyz").status == 200; }));
  CHECK(blank.status().role == paxtor::node_role::voter);
}

TEST_CASE("http: after its node has left, the door says so") {
  web_node a;
  a.api.leave();
  CHECK(get(a.port, "/livez").status == 200);
  CHECK(get(a.port, "/readyz").status == 503);
  CHECK(get(a.port, "/api/v1/locks").status == 503);
}

} // namespace http_door_test
