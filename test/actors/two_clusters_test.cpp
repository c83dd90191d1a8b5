// L5: lists of voters that mix two clusters, and voters that have all lost their stores.

#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "test/actors/nodes.hpp"

namespace two_clusters_test {

using namespace test;
using paxtor::errc;

namespace {

/// Nodes of which each has a list of its own.
class town {
public:
  explicit town(std::vector<std::string> names) : names_(std::move(names)) {
    for (auto port : free_ports(names_.size()))
      addresses_.push_back("127.0.0.1:" + std::to_string(port));
  }

  [[nodiscard]] paxtor::node_options options(const std::string& name,
                                             const std::vector<std::string>& voters) const {
    paxtor::node_options result;
    result.name = name;
    result.ttl = 3s;
    result.guardian = false;
    result.memory = true;
    result.first_start = true;
    result.log_level = std::getenv("PAXTOR_TEST_LOG") != nullptr ? "debug" : "off";
    result.listen = "127.0.0.1:0";
    for (std::size_t i = 0; i < names_.size(); ++i) {
      if (names_[i] == name)
        result.listen = addresses_[i];
      if (std::find(voters.begin(), voters.end(), names_[i]) != voters.end())
        result.voters.push_back(names_[i] + "=" + addresses_[i]);
    }
    return result;
  }

  /// These voters at once; all have to join.
  void begin(const std::vector<std::string>& names) {
    std::vector<std::thread> joining;
    std::vector<caf::error> problems(names.size());
    std::vector<node*> made;
    for (const auto& name : names) {
      running[name] = std::make_unique<node>();
      made.push_back(running[name].get());
    }
    for (std::size_t i = 0; i < names.size(); ++i)
      joining.emplace_back([&, i] {
        auto api = paxtor::join(*made[i]->sys, options(names[i], names));
        if (api)
          made[i]->api = *api;
        else
          problems[i] = api.error();
      });
    for (auto& one : joining)
      one.join();
    for (const auto& problem : problems) {
      INFO(paxtor::describe(problem));
      REQUIRE(!problem);
    }
  }

  void end(const std::vector<std::string>& names) {
    std::vector<std::thread> leaving;
    for (const auto& name : names)
      leaving.emplace_back([this, &name] { running.at(name)->api.leave(); });
    for (auto& one : leaving)
      one.join();
    for (const auto& name : names)
      running.erase(name);
  }

  std::map<std::string, std::unique_ptr<node>> running;

private:
  std::vector<std::string> names_;
  std::vector<std::string> addresses_;
};

const std::vector<std::string> abc{"a", "b", "c"};

std::uint64_t cluster_of(node& one) {
  return one.api.status().cluster_id;
}

} // namespace

TEST_CASE("a list that mixes two clusters is an error that names both") {
  town all{abc};
  all.begin({"a", "c"});
  all.begin({"b"});
  const auto x = cluster_of(*all.running["a"]);
  const auto y = cluster_of(*all.running["b"]);
  REQUIRE(x != y);
  auto met = 0;
  for (int i = 0; i < 10; ++i) {
    node stranger{false};
    auto o = all.options("n" + std::to_string(i), abc);
    auto api = paxtor::join(*stranger.sys, o);
    if (api) {
      // Both voters of one cluster were quicker than the third: then it is theirs, never b's.
      CHECK((*api).status().cluster_id == x);
      (*api).leave();
      continue;
    }
    ++met;
    CHECK(paxtor::code_of(api.error()) == errc::wrong_cluster);
    const auto why = paxtor::describe(api.error());
    INFO(why);
    CHECK(why.find(std::to_string(x)) != std::string::npos);
    CHECK(why.find(std::to_string(y)) != std::string::npos);
  }
  CHECK(met > 0);
}

TEST_CASE("one voter of three leads to no cluster, whoever asks") {
  town all{abc};
  all.begin({"b"});
  auto o = all.options("x", abc);
  std::string part = "only 'b' belongs to cluster";
  SUBCASE("a client node") {}
  SUBCASE("a standby") {
    o.standby = true;
  }
  SUBCASE("a voter with a blank store") {
    o = all.options("a", abc);
  }
  o.join_timeout = 1500ms;
  node stranger;
  const auto api = paxtor::join(*stranger.sys, o);
  REQUIRE(!api);
  const auto why = paxtor::describe(api.error());
  INFO(why);
  CHECK(why.find(part) != std::string::npos);
}

TEST_CASE(
  "voters in memory that were all started anew form a cluster, though a client knew the old") {
  town all{abc};
  all.begin(abc);
  const auto before = cluster_of(*all.running["a"]);
  node client;
  auto api = paxtor::join(*client.sys, all.options("x", abc));
  REQUIRE(api);
  client.api = *api;
  all.end(abc);
  all.begin(abc);
  const auto now = cluster_of(*all.running["a"]);
  CHECK(now != before);
  for (const auto& name : abc) {
    CHECK(cluster_of(*all.running[name]) == now);
    caf::scoped_actor self{*all.running[name]->sys};
    CHECK(wait<paxtor::grant>(all.running[name]->api.lock(self, "k-" + name)).ok());
  }
  // Who starts now finds the new one; the old client is told what to do.
  node late{false};
  auto found = paxtor::join(*late.sys, all.options("y", abc));
  REQUIRE(found);
  CHECK((*found).status().cluster_id == now);
  (*found).leave();
  CHECK(client.api.status().cluster_id == before);
  REQUIRE(eventually([&client] { return client.api.status().cluster_replaced; }));
  CHECK(client.api.status().problem.find("Restart this node") != std::string::npos);
  caf::scoped_actor self{*client.sys};
  CHECK(wait<paxtor::grant>(client.api.lock(self, "k")).code == errc::wrong_cluster);
  client.api.leave();
  auto again = paxtor::join(*client.sys, all.options("x", abc));
  REQUIRE(again);
  client.api = *again;
  CHECK(client.api.status().cluster_id == now);
}

TEST_CASE("the voter that is left of a cluster in memory says what is lost, as the others do") {
  town all{abc};
  all.begin(abc);
  all.end({"b", "c"});
  const auto& a = *all.running["a"];
  CHECK(a.api.counters()["net"]["hindered"] == "");
  std::vector<std::thread> joining;
  std::map<std::string, std::string> said;
  for (const std::string name : {"b", "c"}) {
    auto o = all.options(name, abc);
    o.join_timeout = 3s;
    joining.emplace_back([&why = said[name], o] {
      node again;
      const auto api = paxtor::join(*again.sys, o);
      why = api ? "joined" : paxtor::describe(api.error());
    });
  }
  CHECK(eventually([&a] {
    const auto why = a.api.counters()["net"]["hindered"].get<std::string>();
    return why.find("voters 'b', 'c' restarted without their data") != std::string::npos;
  }));
  for (auto& one : joining)
    one.join();
  for (const auto& [name, why] : said) {
    INFO(why);
    CHECK(why.find("force-new-cluster DIR` on 'a'") != std::string::npos);
    CHECK(why.find("--memory") != std::string::npos);
  }
}

} // namespace two_clusters_test
