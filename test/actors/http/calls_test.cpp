// Calls of durable singletons with JSON, from the bytes of a POST to the handler and back.

#include <atomic>
#include <clocale>
#include <cstdlib>
#include <future>
#include <memory>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include <paxtor/durable.hpp>
#include <paxtor/testing.hpp>

#include "actors/config/option_table.hpp"
#include "actors/durable/json_request.hpp"
#include "test/actors/http/web.hpp"
#include "test/support/scratch_folder.hpp"

namespace http_calls_test {

struct payment {
  int cents = 0;
  std::string note;
};

struct bill {
  payment tip;
  std::vector<payment> items;
  std::pair<int, int> split;
};

} // namespace http_calls_test

PAXTOR_MESSAGE(http_calls_test::payment, cents, note)
PAXTOR_MESSAGE(http_calls_test::bill, tip, items, split)

namespace http_calls_test {

using namespace test;
using nlohmann::json;
using paxtor::json_call;
using paxtor::once;

namespace {

std::atomic<int> handlers_waiting = 0;
std::atomic<bool> handlers_may_go_on = true;

caf::behavior purse(paxtor::durable<payment>* self) {
  return {
    [self](const once&, inc_atom, const payment& paid) -> caf::result<int> {
      if (self->state().cents + paid.cents < 0)
        return paxtor::make_error(paxtor::errc::busy, "the purse is empty");
      self->edit().cents += paid.cents;
      if (paid.note == "throw")
        throw std::runtime_error{"as ordered"};
      return self->state().cents;
    },
    [self](where_atom) { return self->state(); },
    [self](inc_atom, int cents, const std::string& note) {
      self->edit() = {self->state().cents + cents, note};
    },
    [self](const bill& paid) { return self->edit().cents += paid.tip.cents; },
    [self](stop_atom) { return self->make_response_promise(); },
    [self](hang_atom) {
      ++handlers_waiting;
      while (!handlers_may_go_on)
        std::this_thread::sleep_for(1ms);
      return ++self->edit().cents;
    },
  };
}

void add_purse(caf::actor_system_config& config, paxtor::node_options& options) {
  if (options.name == "v1") {
    options.http = "127.0.0.1:0";
    options.http_calls = true;
    return;
  }
  paxtor::add_actor_type(config, "counter", counter);
  paxtor::add_durable_type(config, "purse", purse,
                           {.calls = {{"pay", json_call<int(once, inc_atom, const payment&)>},
                                      {"get", json_call<payment(where_atom)>},
                                      {"add", json_call<void(inc_atom, int, std::string)>},
                                      {"settle", json_call<int(const bill&)>},
                                      {"wait", json_call<int(hang_atom)>},
                                      {"promise", json_call<int(stop_atom)>},
                                      {"wrong-reply", json_call<int(where_atom)>},
                                      {"wrong-message", json_call<int(where_atom, int)>}}});
}

/// The voter serves HTTP, and knows none of the types that its two hosts run.
struct purses {
  paxtor::testing::test_cluster cluster{{.configure = add_purse}};
  std::uint16_t port = http_port(cluster.node("v1").cluster());

  [[nodiscard]] answer post(const std::string& path, const std::string& body = {},
                            const std::string& key = {}) const {
    line client{port};
    (void)client.say(post_bytes(path, body, key.empty() ? "" : "Idempotency-Key: " + key + "\r\n"));
    return next_answer(client);
  }
  [[nodiscard]] json balance() const { return post("purse/ann/get").json()["reply"]["cents"]; }
};

void check_error(const answer& got, int status, const std::string& outcome,
                 const std::string& words) {
  INFO(got.body);
  CHECK(got.status == status);
  CHECK(got.json().value("outcome", "") == outcome);
  CHECK(got.json().value("error", "").find(words) != std::string::npos);
}

} // namespace

TEST_CASE("http calls: in a Turkish locale, variables and idempotency keys still count") {
  const paxtor::test::scratch_folder locales;
  const auto command =
    "localedef -i tr_TR -f UTF-8 '" + (locales.path / "tr_TR.UTF-8").string() + "'";
  // NOLINTNEXTLINE(bugprone-command-processor, cert-env33-c)
  if (std::system(command.c_str()) != 0) {
    MESSAGE("skipped: localedef cannot make a Turkish locale");
    return;
  }
  ::setenv("LOCPATH", locales.path.c_str(), 1);
  REQUIRE(std::setlocale(LC_ALL, "tr_TR.UTF-8") != nullptr);
  {
    const purses nodes;
    for (int attempt = 0; attempt < 3; ++attempt)
      CHECK(nodes.post("purse/ann/pay", R"({"cents":5})", "order").json()["reply"] == 5);
    CHECK(nodes.balance() == 5);
  }
  std::set<std::string> variables;
  for (const auto& option : paxtor::actors::all_options())
    variables.insert(option.variable());
  CHECK(variables.contains("PAXTOR_LISTEN"));
  CHECK(std::setlocale(LC_ALL, "C") != nullptr);
}

TEST_CASE_FIXTURE(purses, "http calls: a type with saved state but no host is unavailable") {
  REQUIRE(post("purse/ann/pay", R"({"cents":5})").status == 200);
  for (auto* node : cluster.nodes())
    if (!node->name().starts_with("v"))
      node->stop();
  cluster.node("v1").stop();
  cluster.node("v1").restart();
  port = http_port(cluster.node("v1").cluster());
  check_error(post("purse/ann/get"), 503, "not_done", "no host of the type 'purse' runs now");
  CHECK(post("purse/new/get").json()["code"] == "no_host");
  check_error(post("purses/ann/get"), 404, "not_done", "no running host offers");
  cluster.restart_stopped();
  CHECK(eventually([this] { return post("purse/ann/get").status == 200; }));
}

TEST_CASE_FIXTURE(purses, "http calls: a node without the types lists the calls, and makes them") {
  const auto calls = get(port, "/api/v1/calls").json()["calls"];
  REQUIRE(calls.size() == 8);
  CHECK(calls[0]["example"] == json::array({0, ""}));
  CHECK(calls[1]["example"].is_null());
  CHECK(calls[2] == json::parse(R"({"type": "purse", "call": "pay", "hosts": ["n1", "n2"],
                                    "example": {"cents": 0, "note": ""}})"));
  CHECK(get(port, "/api/v1/members").body.find("@paxtor") == std::string::npos);

  CHECK(post("purse/ann/pay", R"({"cents": 5})").body == "{\"outcome\":\"done\",\"reply\":5}\n");
  CHECK(post("purse/ann/add", R"([2, "\u001b"])").json()["reply"].is_null());
  CHECK(post("purse/get?key=ann", "{}").json()["reply"] == json{{"cents", 7}, {"note", "\x1b"}});
  CHECK(post("purse/a/b/pay", R"({"cents": 1})").json()["reply"] == 1);
  CHECK(cluster.find_host("a/b") != nullptr);
  check_error(post("purse/ann/pay", R"({"cents": -8})"), 422, "done", "the purse is empty");
  CHECK(post("purse/ann/pay", R"({"cents": -8})").json()["code"] == "busy");
}

TEST_CASE_FIXTURE(purses, "http calls: a key makes a call count once, also through a crash") {
  CHECK(post("purse/ann/pay", R"({"cents": 5, "note": "x"})", "first").json()["reply"] == 5);
  CHECK(post("purse/ann/add", R"([10, ""])", "no once in the handler").status == 200);
  cluster.host_of("ann").crash();
  CHECK(post("purse/ann/pay", R"({"note":"x","cents":5})", "first").json()["reply"] == 5);
  CHECK(post("purse/ann/add", R"([10, ""])", "no once in the handler").status == 200);
  check_error(post("purse/ann/pay", R"({"cents": 6})", "first"), 409, "not_done", "different");
  check_error(post("purse/ann/pay", "{}", std::string(257, 'k')), 400, "not_done", "256 bytes");
  // A program and an HTTP client share the keys.
  auto& host = cluster.host_of("ann");
  CHECK(host.request<int>(host.cluster().name("ann", "purse"), once{"first"}, inc_atom::value,
                          payment{5, "x"})
        == 5);
  CHECK(balance() == 15);
}

TEST_CASE_FIXTURE(purses, "http calls: bad input is not done, and says what is wrong") {
  const auto refused = [&](const std::string& call, const std::string& body,
                           const std::string& words) {
    check_error(post("purse/ann/" + call, body), 400, "not_done", words);
  };
  refused("pay", R"({"cents": "5"})", "field 'cents': type must be number");
  refused("pay", R"({"cents": 1.5})", "cannot hold 1.5");
  refused("pay", R"({"cents": 4294967297})", "cannot hold");
  refused("pay", R"({"cents": 19.989999999999998})", "field 'cents': its type cannot hold 19.99");
  refused("settle", R"({"split": [1, 2, 3]})", "field 'split': its type keeps only 2 of the 3");
  refused("pay", R"({"cent": 5})", "there is no field 'cent'");
  refused("pay", "", R"(no argument was given; its argument looks like {"cents":0,"note":""})");
  refused("pay", "{", "the argument");
  refused("pay", std::string(33, '[') + std::string(33, ']'), "32");
  refused("add", "[1]", "an array of 2");
  refused("get", "1", "no argument");
  refused("get?timeout=61s", "", "timeout must be");
  refused("get?key=bob", "", "write either");
  check_error(post("purse/%7B/get"), 400, "not_done", "key");
  check_error(post("purse/ann/steal"), 404, "not_done", "its calls are add, get, pay");
  // A type that has not opted in is not even started.
  check_error(post("counter/bob/pay"), 404, "not_done", "choose one of purse");
  CHECK(cluster.find_host("bob") == nullptr);
  CHECK(balance() == 0);
}

TEST_CASE_FIXTURE(purses, "http calls: a misspelt field is refused at any depth") {
  for (const auto* body : {R"({"tip": {"cent": 5}})", R"({"items": [{"cents": 1}, {"cent": 5}]})"})
    check_error(post("purse/ann/settle", body), 400, "not_done", "there is no field 'cent'");
  CHECK(post("purse/ann/settle", R"({"tip": {"cents": 5}, "items": [{}]})").json()["reply"] == 5);
}

TEST_CASE("http calls: a host whose session has ended offers none") {
  using paxtor::actors::call_tag;
  paxtor::member_list nodes;
  nodes.members.resize(2);
  nodes.members[0].node = "ended";
  nodes.members[0].open = false;
  nodes.members[0].types = {"purse", call_tag("purse", "get", ""), call_tag("purse", "pay", "")};
  nodes.members[1].node = "running";
  nodes.members[1].types = {"purse", call_tag("purse", "pay", "")};
  const auto calls = paxtor::actors::calls_offered_by(nodes);
  REQUIRE(calls.size() == 1);
  CHECK(calls[0].call == "pay");
  CHECK(calls[0].hosts == std::vector<std::string>{"running"});
}

TEST_CASE_FIXTURE(purses, "http calls: a program's mistake says whether the call was done") {
  CHECK(post("purse/ann/pay", R"({"cents": 5})").status == 200);
  check_error(post("purse/ann/pay", R"({"cents": 1, "note": "throw"})", "k"), 500, "not_done",
              "as ordered");
  CHECK(post("purse/ann/pay", R"({"cents": 1})", "k").json()["reply"] == 6);
  check_error(post("purse/ann/wrong-message", "1"), 500, "not_done", "no handler takes");
  check_error(post("purse/ann/wrong-reply"), 500, "done", "give json_call that type");
  check_error(post("purse/ann/promise"), 500, "done", "must not delegate");
  for (auto* host : {&cluster.node("n1"), &cluster.node("n2")})
    host->stop();
  check_error(post("purse/bob/get"), 503, "not_done", "no_host");
}

TEST_CASE_FIXTURE(purses, "http calls: slow calls time out as unknown, and keep nobody else out") {
  REQUIRE(balance() == 0);
  std::string key_on_other_host;
  do {
    REQUIRE(post("purse/" + (key_on_other_host += "b") + "/get").status == 200);
  } while (&cluster.host_of(key_on_other_host) == &cluster.host_of("ann"));
  handlers_waiting = 0;
  handlers_may_go_on = false;
  const std::shared_ptr<void> at_end{nullptr, [](void*) { handlers_may_go_on = true; }};
  std::vector<std::unique_ptr<line>> open;
  const auto open_call = [&](const std::string& headers) {
    open.push_back(std::make_unique<line>(port));
    REQUIRE(open.back()->say(post_bytes("purse/ann/wait?timeout=60s", "", headers)));
  };
  open_call("Idempotency-Key: k\r\n");
  REQUIRE(eventually([] { return handlers_waiting == 1; }));
  check_error(post("purse/ann/wait?timeout=50ms", "", "k"), 504, "unknown", "timed out");
  const auto threads_before = threads();
  while (open.size() < 100)
    open_call("Idempotency-Key: k\r\n");
  // A worker of the other host is free on any machine.
  CHECK(post("purse/" + key_on_other_host + "/get").status == 200);
  CHECK(threads() < threads_before + 10);
  CHECK(get(port, "/api/v1/cluster").status == 200);
  handlers_may_go_on = true;
  for (const auto& call : open)
    CHECK(next_answer(*call).body.ends_with("\"reply\":1}\n"));
  CHECK(handlers_waiting == 1);
}

TEST_CASE_FIXTURE(purses, "http calls: a node that leaves turns unready, and answers open calls") {
  handlers_waiting = 0;
  handlers_may_go_on = false;
  const std::shared_ptr<void> at_end{nullptr, [](void*) { handlers_may_go_on = true; }};
  line client{port};
  REQUIRE(client.say(post_bytes("purse/ann/wait?timeout=60s", "")));
  REQUIRE(eventually([] { return handlers_waiting == 1; }));
  const auto gateway = cluster.node("v1").cluster();
  SUBCASE("with their replies") {
    const auto left =
      std::async(std::launch::async, [&] { return gateway.drain_and_leave(patience); });
    CHECK(eventually([&] { return post("purse/ann/steal").status == 503; }));
    CHECK(get(port, "/readyz").body.find("this node stops") != std::string::npos);
    CHECK(get(port, "/livez").status == 200);
    handlers_may_go_on = true;
    const auto last = next_answer(client);
    CHECK(last.json()["reply"] == 1);
    CHECK(last.header("Connection") == "close");
    left.wait();
  }
  SUBCASE("as unknown, when its grace period is over") {
    std::ignore = gateway.drain_and_leave(50ms);
    check_error(next_answer(client), 504, "unknown", "has stopped");
  }
  CHECK(post("purse/ann/get").json()["code"] == "not_joined");
}

TEST_CASE_FIXTURE(purses, "http calls: a body may come late, in pieces, and up to the limit") {
  const auto body = R"({"cents": 3})" + std::string((256 << 10) - 12, ' ');
  const auto bytes = post_bytes("purse/ann/pay", body, "Expect: 100-continue\r\n");
  line client{port};
  REQUIRE(client.say(bytes.substr(0, bytes.size() - body.size())));
  CHECK(client.hear("\r\n\r\n") == "HTTP/1.1 100 Continue\r\n\r\n");
  REQUIRE(client.say(body));
  CHECK(next_answer(client).body.ends_with("\"reply\":3}\n"));
  check_error(post("purse/ann/pay", body + " "), 413, "not_done", "262144");
}

TEST_CASE_FIXTURE(purses, "http calls: a foreign page and a foreign host name are refused") {
  const auto body = R"({"cents": 1})";
  check_error(send_raw(port, post_bytes("purse/ann/pay", body, "Origin: http://other.example\r\n")),
              403, "not_done", "another origin");
  auto rebound = post_bytes("purse/ann/pay", body, "Origin: http://other.example\r\n");
  rebound.replace(rebound.find("localhost"), 9, "other.example");
  check_error(send_raw(port, rebound), 421, "not_done", "http-hosts");
  CHECK(get(port, "/api/v1/call/purse/ann/get").header("Allow") == "POST");
  CHECK(balance() == 0);
}

TEST_CASE("http calls: they are off until the option is set, which needs a server") {
  const web_node a;
  check_error(send_raw(a.port, post_bytes("purse/ann/get", "")), 403, "not_done", "--http-calls");
  auto options = alone_with_http();
  options.http.clear();
  options.http_calls = true;
  const node b;
  CHECK(paxtor::code_of(paxtor::join(*b.sys, options).error()) == paxtor::errc::invalid);
}

TEST_CASE("http calls: a node does not join with a call that no path could name") {
  const auto configure = [](caf::actor_system_config& config, paxtor::node_options&) {
    paxtor::add_durable_type(config, "purse", purse,
                             {.calls = {{"a/b", json_call<payment(where_atom)>}}});
  };
  const paxtor::testing::cluster_options options{.nodes = 0, .configure = configure};
  CHECK_THROWS_WITH(paxtor::testing::test_cluster{options},
                    doctest::Contains("cannot name a call"));
}

} // namespace http_calls_test
