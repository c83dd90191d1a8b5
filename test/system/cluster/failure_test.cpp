#include <csignal>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"

namespace failure_test {

using namespace paxtor::test;

TEST_CASE("cluster: three nodes form, tell what they are, and leave") {
  three_nodes nodes;
  CHECK(nodes.ready("a")["role"] == "voter");
  CHECK(nodes.ready("b")["name"] == "b");
  CHECK(contains(nodes.voters(), "c=" + nodes.ready("c")["address"].get<std::string>()));
  const auto members = nodes.run("members", {"--json"});
  REQUIRE(members.status == 0);
  const auto listed = members.json();
  words names;
  for (const auto& member : listed["members"])
    names.push_back(member["node"]);
  std::sort(names.begin(), names.end());
  CHECK(names == words{"a", "b", "c"});
  const auto status = nodes.run("status", {"--json"});
  CHECK(status.json()["members"] == 3);
  const auto leader = status.json()["leader"].get<std::string>();
  CHECK((leader == "a" || leader == "b" || leader == "c"));
  const auto client = nodes.start("node", {"--name", "guest", "--json"});
  CHECK(client->read_json(in_time).value_or(nullptr)["role"] == "client");
  client->signal(SIGTERM);
  CHECK(client->wait(in_time) == 0);
  CHECK(nodes.run("status", {"--json"}).json()["members"] == 3);
  for (const auto* name : {"a", "b", "c"}) {
    nodes.node(name).signal(SIGTERM);
    CHECK(nodes.node(name).wait(in_time) == 0);
  }
}

TEST_CASE("cluster: the leader is killed: another grants locks soon, and nobody is fenced") {
  constexpr double ttl = 10;
  three_nodes nodes{"10s"};
  const auto client = nodes.client("client");
  client->write_json({{"op", "hold"}, {"id", 1}, {"key", "kept"}});
  const auto kept = answer(*client, 1, in_time);
  REQUIRE(kept.contains("token"));
  const auto leader = nodes.leader();
  const auto start = clock::now();
  nodes.node(leader).kill_now();
  client->write_json({{"op", "hold"}, {"id", 2}, {"key", "next"}});
  const auto next = answer(*client, 2, in_time);
  CHECK(next.contains("token"));
  // An election takes 0.4 s (bench failover measures it); a lease that must end first, 10.
  CHECK(seconds_since(start) < ttl / 2);
  // Renewed by the new leader, its lease ends later than any that the old one gave.
  int id = 3;
  CHECK(eventually(in_time, [&] {
    client->write_json({{"op", "status"}, {"id", id}});
    const auto left =
      answer(*client, id++, in_time)["status"]["lease_left_ms"].get<double>() / 1000;
    return seconds_since(start) + left > ttl + 0.5;
  }));
  CHECK(answer(*client, 1, 0ms).is_null());
  const auto why = nodes.run("why", {"kept", "--json"}).json();
  CHECK(why["holder"]["token"] == kept["token"]);
}

TEST_CASE("cluster: a minority grants nothing, and stops its owners before their lease ends") {
  three_nodes nodes{"3s"};
  const auto holder = nodes.start("lock", {"k", "--", "sh", "-c", "echo $$; exec sleep 1000"});
  const auto command = holder->read_line(in_time);
  REQUIRE(command);
  const auto waiter = nodes.start("lock", {"k", "--timeout", "5s", "--", "true"});
  REQUIRE(eventually(in_time, [&] {
    return nodes.run("why", {"k", "--json"}).json()["waiting_count"] == 1;
  }));
  const auto start = clock::now();
  nodes.node("a").signal(SIGSTOP);
  nodes.node("b").signal(SIGSTOP);
  CHECK(eventually(in_time, [&] { return !alive(std::stoi(*command)); }));
  // The ttl is 3 s, and the last renewal was answered before the cut. F1 stops them 375 ms before
  // that ends: time enough for a machine on which it takes ten times as long.
  CHECK(seconds_since(start) <= 3.0);
  CHECK(holder->wait(in_time) == 76);
  CHECK(contains(holder->read_errors(1s), "lost the lock"));
  const auto waited = waiter->wait(in_time);
  CHECK((waited == 75 || waited == 76));
  const auto join = nodes.run("lock", {"--join-timeout", "1s", "k", "--", "true"});
  CHECK(join.status == 69);
  CHECK(contains(join.err, "cannot join"));
  nodes.node("a").signal(SIGCONT);
  nodes.node("b").signal(SIGCONT);
  // Thawed nodes that hosted nothing go on.
  CHECK(eventually(in_time, [&] {
    return nodes.run("lock", {"--try", "k", "--", "true"}).status == 0;
  }));
}

TEST_CASE("cluster: the host of a singleton is killed, and it lives on elsewhere") {
  three_hosts nodes;
  const auto first = nodes.run("whereis", {"apple", "--type", "counter", "--json"}).json();
  const auto host = first["node"].get<std::string>();
  CHECK(nodes.run("whereis", {"apple", "--type", "counter", "--json"}).json() == first);
  const auto client = nodes.client("client");
  for (int i = 1; i <= 3; ++i) {
    client->write_json({{"op", "increment"}, {"id", i}, {"name", "apple"}});
    const auto counted = answer(*client, i, in_time);
    CHECK(counted["value"] == i);
    CHECK(counted["node"] == host);
  }
  nodes.node(host).kill_now();
  client->write_json({{"op", "increment"}, {"id", 4}, {"name", "apple"}});
  const auto counted = answer(*client, 4, in_time);
  REQUIRE(counted.contains("value"));
  CHECK(counted["value"] == 1);
  CHECK(counted["node"] != host);
  const auto second = nodes.run("whereis", {"apple", "--type", "counter", "--json"}).json();
  CHECK(second["node"] == counted["node"]);
  CHECK(second["token"].get<long>() > first["token"].get<long>());
}

TEST_CASE("cluster: a host that leaves gives its singletons up at once") {
  three_hosts nodes{"10s"};
  const auto host = nodes.run("whereis", {"apple", "--type", "counter", "--json"})
                      .json()["node"]
                      .get<std::string>();
  const auto client = nodes.client("client");
  nodes.node(host).signal(SIGTERM);
  CHECK(nodes.node(host).wait(in_time) == 0);
  client->write_json({{"op", "increment"}, {"id", 1}, {"name", "apple"}});
  const auto counted = answer(*client, 1, in_time);
  REQUIRE(counted.contains("value"));
  CHECK(counted["value"] == 1);
  CHECK(counted["node"] != host);
}

TEST_CASE("cluster: an entry is put once") {
  three_nodes nodes;
  CHECK(nodes.run("get", {"settings", "region"}).status == 1);
  CHECK(nodes.run("put", {"settings", "region", R"({"primary": "eu-1"})"}).out
        == "{\"primary\":\"eu-1\"}\n");
  const auto again = nodes.run("put", {"settings", "region", "us-2"});
  CHECK(again.status == 1);
  CHECK(again.out == "{\"primary\":\"eu-1\"}\n");
  CHECK(nodes.run("put", {"settings", "region", R"({"primary":"eu-1"})"}).status == 0);
  const auto got = nodes.run("get", {"settings", "region", "--json"});
  CHECK(got.status == 0);
  CHECK(got.json()["value"]["primary"] == "eu-1");
  CHECK(nodes.run("get", {"other", "region"}).status == 1);
}

TEST_CASE("cluster: why tells who holds a lock and who waits") {
  three_nodes nodes;
  CHECK(contains(nodes.run("why", {"k"}).out, "\"k\" is free."));
  const auto holder = nodes.client("holder");
  holder->write_json({{"op", "hold"}, {"id", 1}, {"key", "k"}});
  REQUIRE(answer(*holder, 1, in_time).contains("token"));
  for (int i = 2; i <= 4; ++i)
    holder->write_json({{"op", "hold"}, {"id", i}, {"key", "k"}});
  REQUIRE(eventually(in_time, [&] {
    return nodes.run("why", {"k", "--json"}).json()["waiting_count"] == 3;
  }));
  const auto text = nodes.run("why", {"k"}).out;
  CHECK(contains(text, "is held by actor"));
  CHECK(contains(text, "of node holder"));
  CHECK(contains(text, "3 waiters:"));
}

} // namespace failure_test
