// L5 with real processes: lost data directories, and clusters that meet another of the same name.

#include <csignal>
#include <filesystem>
#include <map>
#include <memory>
#include <string>

#include <doctest/doctest.h>

#include "test/system/cluster/support.hpp"

namespace second_cluster_test {

using namespace paxtor::test;

namespace {

/// Nodes with a command line each. A node's id is its name with an optional prefix ("a", "old-a"),
/// and names its directory and its port.
class machines {
public:
  [[nodiscard]] std::string address(const std::string& id) { return addresses_.of(id); }

  void share_address(const std::string& id, const std::string& with) {
    addresses_.set(id, address(with));
  }

  [[nodiscard]] std::string list(const words& ids) {
    std::string result;
    for (const auto& id : ids)
      result += (result.empty() ? "" : ",") + id.substr(id.size() - 1) + "=" + address(id);
    return result;
  }

  [[nodiscard]] std::string dir(const std::string& id) const { return files_.file(id); }

  /// `first_start`: skips the wait before founding.
  void start(const std::string& id, const words& voters, const words& more = {},
             bool first_start = true) {
    words flags{"--listen", address(id)};
    flags.insert(flags.end(), more.begin(), more.end());
    nodes_[id] = mark.launch({{}, "node", id.substr(id.size() - 1), list(voters), dir(id), flags},
                             {first_start ? "PAXTOR_FIRST_START=on" : "PAXTOR_FIRST_START=off",
                              "PAXTOR_JOIN_TIMEOUT=60s", "PAXTOR_GUARDIAN=off"});
    logs_[id].clear();
  }

  void wait_ready(const std::string& id) { await_ready(node(id), id, in_time); }

  void start_cluster(const words& ids) {
    for (const auto& id : ids)
      start(id, ids);
    for (const auto& id : ids)
      wait_ready(id);
  }

  /// Voter a founds the cluster, b and c are added, and all keep the list "a".
  void grow_from_one() {
    start_cluster({"a"});
    for (const std::string id : {"b", "c"}) {
      start(id, {"a"}, {"--standby"});
      wait_ready(id);
      REQUIRE(run({"members", "add", id}, {"a"}).status == 0);
    }
    REQUIRE(run({"put", "cfg", "k", "first"}, {"a"}).status == 0);
  }

  void kill(const words& ids) {
    for (const auto& id : ids)
      node(id).kill_now();
  }

  void wipe(const std::string& id) {
    node(id).kill_now();
    std::filesystem::remove_all(dir(id));
  }

  void force_new_cluster(const std::string& id) {
    const auto store = mark.run({"store", "inspect", dir(id), "--json"}).json();
    const auto cluster = store["cluster"]["id"].get<std::string>();
    REQUIRE(mark.run({"store", "force-new-cluster", dir(id), "--yes-i-lose-data", cluster}).status
            == 0);
  }

  [[nodiscard]] outcome run(words args, const words& voters) {
    args.insert(args.end(), {"--voters", list(voters)});
    return mark.run(args);
  }

  /// Waits until the node has written `part` to stderr.
  void expect_log(const std::string& id, const std::string& part) {
    auto& log = logs_[id];
    const bool found = eventually(in_time, [&] {
      log += node(id).read_errors(20ms);
      return contains(log, part);
    });
    REQUIRE_MESSAGE(found, (id + " did not say '" + part + "': " + log));
  }

  [[nodiscard]] process& node(const std::string& id) { return *nodes_.at(id); }

  const marked mark;

private:
  const scratch files_;
  paxtor::tools::address_book addresses_;
  std::map<std::string, std::string> logs_;
  std::map<std::string, std::unique_ptr<process>> nodes_;
};

} // namespace

TEST_CASE("second cluster: a wiped first voter rejoins the cluster that grew from it") {
  machines all;
  all.grow_from_one();
  const auto before = all.run({"status", "--json"}, {"a", "b", "c"}).json();
  all.wipe("a");
  SUBCASE("both others call") {
    all.start("a", {"a"}, {}, false);
  }
  SUBCASE("only one calls at first") {
    all.kill({"c"});
    all.start("a", {"a"}, {}, false);
    all.expect_log("a", "founds no new cluster");
    all.start("c", {"a"}, {"--standby"});
  }
  all.wait_ready("a");
  const auto after = all.run({"status", "--json"}, {"a"}).json();
  CHECK(after["cluster_id"] == before["cluster_id"]);
  CHECK(after["voters"] == before["voters"]);
  CHECK(contains(all.run({"put", "cfg", "k", "second"}, {"a"}).out, "first"));
}

TEST_CASE("second cluster: the wait before founding does not count against the join timeout") {
  machines all;
  all.start("a", {"a"}, {"--join-timeout", "2s"}, false);
  all.wait_ready("a");
}

TEST_CASE("second cluster: status, members and the log warn of an outdated list") {
  machines all;
  const words abc{"a", "b", "c"};
  all.grow_from_one();
  all.expect_log("a", "list of this node is out of date: change it to " + all.list(abc));
  const auto client =
    all.mark.start({"node", "--name", "x", "--voters", all.list({"b"}), "--json"});
  REQUIRE(client->read_json(in_time));
  for (const std::string command : {"status", "members"}) {
    CAPTURE(command);
    CHECK(eventually(in_time, [&] {
      return all.run({command, "--json"}, abc).json()["outdated_voter_lists"]
             == nlohmann::json(words{"a", "b", "c", "x"});
    }));
    const auto shown = all.run({command}, {"a"});
    CHECK(shown.status == 0);
    CHECK(contains(shown.out + shown.err, "the --voters list of nodes 'a', 'b', 'c'"));
    CHECK(contains(shown.out + shown.err, "list of this process is out of date"));
  }
  client->kill_now();
  all.kill(abc);
  all.start_cluster(abc);
  CHECK(all.run({"status", "--json"}, abc).json()["warnings"] == nlohmann::json::array());
}

TEST_CASE("second cluster: a founder that meets the older cluster later stops for good") {
  machines all;
  all.grow_from_one();
  all.kill({"b", "c"});
  all.wipe("a");
  all.start_cluster({"a"});
  REQUIRE(contains(all.run({"put", "cfg", "k", "second"}, {"a"}).out, "second"));
  // One voter of three grants nothing, so the new cluster goes on.
  all.start("b", {"a"}, {"--standby"});
  all.expect_log("b", "voter 'a' now belongs to another cluster");
  all.expect_log("a", "counts this node, 'a', among its voters");
  CHECK(contains(all.run({"status"}, {"a"}).out, "node 'a' reports: another cluster"));
  all.start("c", {"a"}, {"--standby"});
  all.expect_log("a", "this voter has stopped");
  CHECK(all.node("a").wait(in_time) == 70);
  all.start("a", {"a"});
  all.expect_log("a", "voter.db: belongs to a second cluster");
  CHECK(all.node("a").wait(in_time) == 69);
  std::string kept = "first";
  SUBCASE("the operator keeps the older cluster") {
    all.wipe("a");
    all.start("a", {"a"}, {}, false);
  }
  SUBCASE("the operator keeps the new one, which the older one then cannot stop") {
    kept = "second";
    all.force_new_cluster("a");
    all.start("a", {"a"});
    all.expect_log("a", "counts this node, 'a', among its voters");
  }
  all.wait_ready("a");
  CHECK(contains(all.run({"get", "cfg", "k"}, {"a"}).out, kept));
}

TEST_CASE("second cluster: old voters that meet the recovered cluster stop for good") {
  machines all;
  const words abc{"a", "b", "c"};
  all.start_cluster(abc);
  REQUIRE(all.run({"put", "cfg", "k", "first"}, abc).status == 0);
  const auto backup = all.dir("backup");
  REQUIRE(all.run({"snapshot", "save", backup}, abc).status == 0);
  all.kill(abc);
  SUBCASE("after force-new-cluster") {
    all.force_new_cluster("a");
  }
  SUBCASE("after a restore") {
    all.wipe("a");
    REQUIRE(all.mark.run({"snapshot", "restore", backup, "--data-dir", all.dir("a")}).status == 0);
  }
  all.start_cluster({"a"});
  all.start("b", abc);
  all.start("c", abc);
  for (const std::string id : {"b", "c"}) {
    all.expect_log(id, "was replaced by force-new-cluster or a restore");
    CHECK(all.node(id).wait(in_time) > 0);
  }
  all.kill({"a"});
  all.start("b", abc);
  all.expect_log("b", "voter.db: belongs to a second cluster");
  CHECK(all.node("b").wait(in_time) == 69);
  // If the recovery was a mistake, the old data is still there.
  all.force_new_cluster("b");
  all.start_cluster({"b"});
  CHECK(contains(all.run({"get", "cfg", "k"}, {"b"}).out, "first"));
}

TEST_CASE("second cluster: after two lost disks every message leads to the recovery") {
  machines all;
  const words abc{"a", "b", "c"};
  all.start_cluster(abc);
  all.kill(abc);
  all.wipe("b");
  all.wipe("c");
  for (const auto& id : abc)
    all.start(id, abc);
  for (const auto& id : abc)
    all.expect_log(id, "only 'a' still has the log. Do not delete");
  CHECK(eventually(in_time, [&] {
    return contains(all.run({"status", "--join-timeout", "1s"}, abc).err,
                    "`paxtor store force-new-cluster DIR` on 'a'");
  }));
  all.kill(abc);
  all.force_new_cluster("a");
  all.start_cluster({"a"});
  CHECK(all.run({"status", "--json"}, {"a"}).json()["voters"][0]["address"] == all.address("a"));
  all.start("b", abc);
  all.expect_log("b", "use --voters " + all.list({"a"}) + " (a node that should become a voter");
}

TEST_CASE("second cluster: nodes that outlive their cluster say so, and clients exit") {
  machines all;
  all.start_cluster({"a"});
  all.start("s", {"a"}, {"--standby"});
  all.start("x", {"a"});
  all.wait_ready("s");
  all.wait_ready("x");
  const auto voters = all.list({"a"});
  const auto watch = all.mark.start({"watch", "--voters", voters, "--json"});
  // The watch prints the events of these commands once it runs.
  REQUIRE(eventually(in_time, [&] {
    return all.run({"status"}, {"a"}).status == 0 && watch->read_json(100ms).has_value();
  }));
  all.wipe("a");
  std::string said;
  CHECK(eventually(in_time, [&] {
    said += watch->read_errors(20ms);
    return contains(said, "lost contact with the cluster, and keeps trying: no link to a");
  }));
  all.start_cluster({"a"});
  CHECK(watch->wait(in_time) == 69);
  CHECK(contains(watch->read_errors(1s), "has been replaced"));
  all.expect_log("x", "Restart this node to join the new cluster");
  CHECK(all.node("x").wait(in_time) == 69);
  all.expect_log("s", "This node still has the old log");
  CHECK(all.node("s").running());
}

TEST_CASE("second cluster: calls from an unrelated cluster keep no voter from starting") {
  machines all;
  const words ours{"a", "b", "c"};
  const words theirs{"old-a", "old-b", "old-c"};
  all.share_address("old-c", "c");
  all.start_cluster(theirs);
  all.kill(theirs);
  all.start_cluster(ours);
  const auto cluster = all.run({"status", "--json"}, ours).json()["cluster_id"];
  all.start("old-a", theirs);
  all.start("old-b", theirs);
  all.expect_log("c", "counts this node, 'c', among its voters");
  // While its own voters stand still, c hears only the callers.
  all.kill({"c"});
  all.node("a").signal(SIGSTOP);
  all.node("b").signal(SIGSTOP);
  all.start("c", ours);
  all.expect_log("c", "counts this node, 'c', among its voters");
  all.node("a").signal(SIGCONT);
  all.node("b").signal(SIGCONT);
  all.wait_ready("c");
  // Without a store it goes by its list.
  all.wipe("c");
  all.start("c", ours);
  all.wait_ready("c");
  CHECK(all.run({"status", "--json"}, {"c"}).json()["cluster_id"] == cluster);
}

} // namespace second_cluster_test
