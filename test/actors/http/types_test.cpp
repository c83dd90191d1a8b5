// What singletons do, as /metrics and /api/v1/types show it.

#include <chrono>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <paxtor/durable.hpp>

#include "actors/node/cluster_activity.hpp"
#include "test/actors/http/web.hpp"

namespace http_types_test {

using namespace test;
using nlohmann::json;

struct till {
  int cents = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(till, cents)

using ring_atom = paxtor::detail::atom<"ring">;

namespace {

caf::behavior make_till(paxtor::durable<till>* self) {
  self->on_alarm([](paxtor::wall_time) {});
  return {
    [self](inc_atom, int cents) -> caf::result<int> {
      if (cents < 0)
        return caf::make_error(caf::sec::invalid_argument);
      return self->edit().cents += cents;
    },
    [](hang_atom, int ms) {
      if (ms < 0)
        throw std::runtime_error{"as ordered"};
      std::this_thread::sleep_for(std::chrono::milliseconds{ms});
      return ms;
    },
    [self](ring_atom) { self->set_alarm(self->now() - 20s); },
    [self](ring_atom, int cents) {
      const auto bob = paxtor::cluster::of(self->system()).name("bob", "till");
      self->send_durably(bob, inc_atom::value, cents);
    },
    [self](stop_atom) { self->singleton().retire(); },
  };
}

/// While it lives, new nodes host the type "till".
struct with_tills {
  with_tills() {
    more_types().push_back([](caf::actor_system_config& cfg) {
      paxtor::add_durable_type(cfg, "till", make_till,
                               {.calls = {{"add", paxtor::json_call<int(inc_atom, int)>}}});
    });
  }
  ~with_tills() { more_types().pop_back(); }
};

/// Null if the answer has no such type.
json type_in(const json& answer, const std::string& name) {
  for (const auto& type : answer.at("types"))
    if (type.at("type") == name)
      return type;
  return {};
}

} // namespace

TEST_CASE("http, types: the metrics count requests, errors, saves, alarms and passivations") {
  const with_tills tills;
  web_node a;
  const auto metric = [&](const std::string& name, const std::string& type = "till") {
    return metric_in(get(a.port, "/metrics").body,
                     "paxtor_type_" + name + "{type=\"" + type + "\"}");
  };
  // A rate needs the 0 before the first request.
  CHECK(metric("requests_total") == 0);
  caf::scoped_actor self{*a.sys};
  const auto alice = a.api.name("alice", "till");
  const auto ask = [&](const auto&... message) {
    return wait<int>(self->request(alice, patience, message...)).ok();
  };
  CHECK(ask(inc_atom::value, 5));
  CHECK(ask(inc_atom::value, 5));
  CHECK_FALSE(ask(inc_atom::value, -1));
  CHECK(ask(hang_atom::value, 30));
  CHECK(metric("requests_total") == 4);
  CHECK(metric("errors_total") == 1);
  CHECK(metric("saves_total") == 2);
  CHECK(metric("saved_bytes_total") >= 2 * std::string{"cents"}.size());
  CHECK(metric("reply_seconds_count") == 4);
  CHECK(metric("handler_seconds_sum") >= 0.03);
  CHECK(metric("reply_seconds_sum") > metric("handler_seconds_sum"));
  CHECK(metric("running") == 1);
  CHECK(get(a.port, "/metrics").body.find("alice") == std::string::npos);

  caf::anon_send(alice, ring_atom::value);
  REQUIRE(eventually([&] { return metric("alarm_late_seconds_sum") >= 20; }));
  CHECK(metric("requests_total") == 5);
  CHECK(metric("reply_seconds_count") == 4);
  caf::anon_send(alice, stop_atom::value);
  REQUIRE(eventually([&] { return metric("running") == 0; }));
  CHECK(metric("passivations_total") == 1);

  // An exception is an error, and the instance goes on.
  CHECK_FALSE(wait<int>(self->request(a.api.name(1, "till"), patience, hang_atom::value, -1)).ok());
  CHECK(metric("errors_total") == 2);
  CHECK(eventually([&] { return metric("starts_total") == 2 && metric("running") == 1; }));
  // An instance that is killed is not passivated.
  caf::anon_send_exit(a.api.name(1, "till"), caf::exit_reason::kill);
  CHECK(eventually([&] { return metric("running") == 0; }));
  CHECK(metric("passivations_total") == 1);
  // No handler takes this one.
  CHECK_FALSE(wait<int>(self->request(a.api.name(2, "till"), patience, where_atom::value)).ok());
  CHECK(metric("errors_total") == 3);

  CHECK(metric("refused_messages_total") == 0);
  for (const int cents : {1, -1})
    caf::anon_send(alice, ring_atom::value, cents);
  CHECK(eventually([&] { return metric("refused_messages_total") != 0; }));
  CHECK(metric("refused_messages_total") == 1);

  // The requests of a plain singleton count also if it ends before its host has looked.
  const auto plain = a.api.name("n", "counter");
  CHECK(wait<int>(self->request(plain, patience, inc_atom::value, 1)).ok());
  caf::anon_send(plain, stop_atom::value);
  CHECK(eventually([&] { return metric("requests_total", "counter") == 1; }));
  CHECK(metric("errors_total", "counter") == -1);
}

TEST_CASE("http, types: calls with JSON count like other requests") {
  const with_tills tills;
  auto options = alone_with_http();
  options.http_calls = true;
  web_node a{options};
  const auto add = [&](const std::string& cents) {
    return send_raw(a.port, "POST /api/v1/call/till/alice/add HTTP/1.1\r\nHost: localhost\r\n"
                            "Connection: close\r\nContent-Type: application/json\r\n"
                            "Content-Length: "
                              + std::to_string(cents.size()) + "\r\n\r\n" + cents)
      .status;
  };
  CHECK(add("5") == 200);
  CHECK(add("-1") == 422);
  CHECK(add("[]") == 400);
  const auto metric = [&](const std::string& name) {
    return metric_in(get(a.port, "/metrics").body, "paxtor_type_" + name + "{type=\"till\"}");
  };
  CHECK(eventually([&] { return metric("requests_total") == 3; }));
  CHECK(metric("errors_total") == 2);
  CHECK(metric("reply_seconds_count") == 3);
  CHECK(metric("reply_seconds_sum") < 3 * std::chrono::duration<double>{patience}.count());
}

TEST_CASE("http, types: a node that hosts nothing adds up all hosts") {
  const with_tills tills;
  nodes all{2};
  auto options = all.client_options("viewer", false);
  options.http = "127.0.0.1:0";
  const auto port = http_port(all.add(options, false).api);
  const auto types = [&] { return get(port, "/api/v1/types").json(); };
  REQUIRE(eventually([&] { return types().at("hosts") == json::array({"a", "b"}); }));
  CHECK(types().at("types") == json::array());

  caf::scoped_actor self{*all[0].sys};
  const auto ask = [&](const paxtor::key& key, const char* type, const auto&... message) {
    REQUIRE(wait<int>(self->request(all[0].api.name(key, type), patience, message...)).ok());
  };
  for (int key = 0; key < 30; ++key)
    ask(key, "till", inc_atom::value, 1);
  json answer;
  REQUIRE(eventually([&] {
    ask("hot", "till", hang_atom::value, 30);
    ask("n", "counter", inc_atom::value, 1);
    answer = types();
    const auto busy = type_in(answer, "till");
    const auto plain = type_in(answer, "counter");
    return !busy.is_null() && busy.at("running") == 31 && !busy.at("busiest").empty()
           && busy.at("busiest").at(0).at("key") == "hot" && !plain.is_null()
           && !plain.at("busiest").empty();
  }));
  INFO(answer.dump());
  CHECK(answer.at("missing").empty());
  const auto durable = type_in(answer, "till");
  CHECK(durable.at("hosts").size() == 2);
  CHECK(durable.at("handler_ms").at("p99") >= 25);
  CHECK(durable.at("errors_per_second") == 0);
  CHECK(durable.at("requests_per_second") >= durable.at("busiest").at(0).at("requests_per_second"));
  const auto plain = type_in(answer, "counter");
  CHECK(plain.at("busiest").at(0).at("key") == "n");
  CHECK(plain.at("requests_per_second") > 0);
  CHECK(plain.at("errors_per_second").is_null());
  CHECK(plain.at("handler_ms").is_null());
}

TEST_CASE("http, types: a host that cannot be reached is missing, and the others count") {
  web_node a;
  caf::scoped_actor self{*a.sys};
  auto members = wait<paxtor::member_list>(a.api.members(self)).value;
  auto gone = members.members.at(0);
  gone.node = "gone";
  ++gone.node_id;
  gone.endpoint = "127.0.0.1:" + std::to_string(free_ports(1).at(0));
  members.members.push_back(gone);
  REQUIRE(eventually([&] {
    const auto activity = paxtor::actors::gather_activity(a.api, members);
    CHECK_FALSE(activity.missing.at("gone").empty());
    return activity.hosts == std::vector<std::string>{"a"};
  }));
}

} // namespace http_types_test
