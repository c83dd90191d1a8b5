// Every command in every odd environment: matrix.hpp says what is judged.

#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "test/system/edge/matrix.hpp"

namespace edge_test {

namespace {

bool is_free(matrix& all, const std::string& key) {
  // The end of a command's session is an entry of the log: it may be a moment later.
  return eventually(30s, [&] {
    return all.nodes().run("why", {key, "--json"}).json().value("state", "") == "free";
  });
}

} // namespace

TEST_CASE("edge: questions") {
  matrix all;
  REQUIRE(all.nodes().run("put", {"edge", "there", "7"}).status == 0);
  all.run([](int) { return work{{"get", "edge", "there"}, "7\n", {}}; });
  all.run([](int) { return work{{"status"}, "leader", {}}; });
  all.run([](int) { return work{{"why", "k"}, "free", {}}; });
  all.run([](int) { return work{{"members"}, "leader", {}}; });
  const auto host = all.nodes().start("demo-node", {"--name", "host", "--listen", "127.0.0.1:0"});
  REQUIRE(host->read_json(in_time));
  all.run([](int) { return work{{"whereis", "apple", "--type", "counter"}, "lives on", {}}; });
}

TEST_CASE("edge: what is wrong ends a command wherever its complaint goes") {
  const marked life;
  std::vector<std::unique_ptr<process>> every;
  for (const auto& where : environments)
    every.push_back(life.start_under({"sh", "-c", where.script, "sh"}, {"lock"}));
  for (const auto& one : every)
    CHECK(one->wait(in_time));
}

TEST_CASE("edge: entries are put, or it is said that they were not") {
  matrix all;
  all.run([&](int cell) {
    const auto key = "cell-" + std::to_string(cell);
    return work{{"put", "edge", key, "1"}, "1\n", [&all, key] {
                  return all.nodes().run("get", {"edge", key}).out == "1\n";
                }};
  });
}

TEST_CASE("edge: a lock is held while the command runs, and free behind it") {
  matrix all;
  words keys;
  all.run([&](int cell) {
    const auto key = "cell-" + std::to_string(cell);
    keys.push_back(key);
    const auto stamp = all.dir().file(key);
    // Whoever is the other user writes there, too.
    REQUIRE(all.dir().write(key, "") == stamp);
    REQUIRE(std::system(("chmod 777 " + all.dir().file("") + " " + stamp).c_str()) == 0);
    return work{
      {"lock", key, "--", "sh", "-c", "echo \"$PAXTOR_TOKEN\" > \"$0\"", stamp}, "", [&all, key] {
        const auto lines = all.dir().lines(key);
        return lines.size() == 1 && std::stol(lines.front()) > 0;
      }};
  });
  for (const auto& key : keys)
    CHECK_MESSAGE(is_free(all, key), key);
}

TEST_CASE("edge: a strict lock whose owner is gone is released, or it is said that it was not") {
  matrix all;
  std::vector<std::unique_ptr<process>> owners;
  const auto key = [](std::size_t number) { return "cell-" + std::to_string(number); };
  while (owners.size() < std::size(environments)) {
    owners.push_back(
      all.nodes().start("lock", {"--guardian", "off", "--strict", key(owners.size() + 1), "--",
                                 "sh", "-c", "echo held; exec sleep 1000"}));
    REQUIRE(owners.back()->read_line(in_time) == "held");
  }
  for (const auto& one : owners)
    one->kill_now();
  // Only silence shows that they are gone.
  REQUIRE(eventually(in_time, [&all] {
    const auto members = all.nodes().run("members", {"--json"}).json()["members"];
    return std::count_if(members.begin(), members.end(),
                         [](const auto& one) { return one["open"] == true; })
           == 3;
  }));
  all.run([&](int cell) {
    const auto mine = key(static_cast<std::size_t>(cell));
    return work{
      {"release", "--force", mine}, "Released all", [&all, mine] { return is_free(all, mine); }};
  });
}

TEST_CASE("edge: a lock whose command fails says so with the command's status") {
  three_nodes nodes;
  for (const auto& where : environments) {
    if (!where.must_work)
      continue;
    const std::string name = where.name;
    CAPTURE(name);
    const auto child = nodes.mark().start_under(
      {"sh", "-c", where.script, "sh"},
      {"lock", "--voters", nodes.voters(), "--ttl", nodes.ttl(), "k", "--", "sh", "-c", "exit 3"});
    child->close_stdin();
    CHECK(child->wait(60s) == 3);
  }
}

TEST_CASE("edge: a stopped voter's store is looked at, and made a cluster of its own") {
  matrix all;
  const auto store = all.dir().file("store");
  {
    const auto voters = "v=127.0.0.1:" + std::to_string(paxtor::tools::free_ports(1)[0]);
    const auto voter =
      all.nodes().mark().start({"node", "--name", "v", "--voters", voters, "--data-dir", store});
    REQUIRE(contains(voter->read_line(in_time).value_or(""), "ready"));
    voter->signal(SIGTERM);
    REQUIRE(voter->wait(in_time) == 0);
  }
  const auto cluster_of = [&all](const std::string& directory) {
    const auto told = all.nodes().mark().run({"store", "inspect", directory, "--json"}).json();
    return told["cluster"]["id"].get<std::string>();
  };
  const auto old = cluster_of(store);
  all.run([&](int) { return work{{"store", "inspect", store}, old, {}, false}; });
  all.run([&](int cell) {
    const auto mine = all.dir().file("store-" + std::to_string(cell));
    std::filesystem::copy(store, mine);
    return work{{"store", "force-new-cluster", mine, "--yes-i-lose-data", old},
                "Cluster " + old + " is now",
                [&, mine] { return cluster_of(mine) != old; },
                false};
  });
}

TEST_CASE("edge: a standby is made a voter, and a standby again") {
  matrix all;
  const auto standby = all.nodes().start(
    "node", {"--name", "d", "--standby", "--memory", "--listen", "127.0.0.1:0", "--json"});
  REQUIRE(standby->read_json(in_time));
  all.run(
    [&](int cell) {
      const bool on = cell % 2 == 1;
      return work{{"members", on ? "promote" : "remove", "d"}, "VOTER", [&all, on] {
                    const auto told = all.nodes().run("members", {"--json"}).json();
                    return on
                           == std::any_of(told["voters"].begin(), told["voters"].end(),
                                          [](const auto& one) { return one["node"] == "d"; });
                  }};
    },
    1);
}

TEST_CASE("edge: a node is drained, and takes singletons again") {
  matrix all;
  all.run(
    [&](int cell) {
      const bool on = cell % 2 == 1;
      words args{"drain", "c"};
      if (!on)
        args.emplace_back("--undo");
      return work{args, "Node c ", [&all, on] {
                    const auto told = all.nodes().run("members", {"--json"}).json();
                    for (const auto& one : told["members"])
                      if (one["node"] == "c")
                        return one["drained"] == on;
                    return false;
                  }};
    },
    1);
}

} // namespace edge_test
