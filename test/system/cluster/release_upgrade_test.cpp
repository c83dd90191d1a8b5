// A rolling upgrade from the real release a24e44a. test/compat/upgrade.sh builds it, and runs this.

#include <cstdlib>

#include <doctest/doctest.h>

#include "test/system/cluster/watched_load.hpp"

namespace release_upgrade_test {

using namespace paxtor::test;

namespace {

constexpr auto ttl = "15s";

std::string released(const std::string& program) {
  const char* folder = std::getenv("PAXTOR_RELEASE_PROGRAMS"); // NOLINT(concurrency-mt-unsafe)
  REQUIRE_MESSAGE(folder != nullptr, "run test/compat/upgrade.sh");
  return folder + ("/" + program);
}

/// A client that counts with one singleton.
class counting_client {
public:
  explicit counting_client(std::unique_ptr<process> node) : node_(std::move(node)) {}

  /// Returns the count. Only a singleton that was never restarted has counted every call.
  int increment() {
    node_->write_json({{"op", "increment"}, {"id", ++id_}, {"name", "apple"}});
    return answer(*node_, id_, in_time).value("value", -1);
  }

private:
  std::unique_ptr<process> node_;
  int id_ = 0;
};

/// Three voters of the release, a host of the release, and clients of both builds.
class mixed_cluster {
public:
  mixed_cluster() {
    load_.begin("old", old_);
    load_.begin("new", PAXTOR_BENCH);
    check_progress();
  }

  void upgrade(const std::string& name) { restart(name, PAXTOR_BENCH); }
  void downgrade(const std::string& name) { restart(name, old_); }

  [[nodiscard]] outcome run(const std::string& command, const words& args) const {
    return nodes_.run(command, args);
  }

  [[nodiscard]] outcome save_snapshot(const std::string& file) const {
    return nodes_.mark.run({"snapshot", "save", file, "--voters", nodes_.voters, "--ttl", ttl});
  }

  /// Runs a command of the release.
  [[nodiscard]] int run_released(const std::string& command, const words& args) const {
    return nodes_.mark.start(nodes_.args(command, args), {}, released("paxtor"))
      ->wait(in_time)
      .value_or(-1);
  }

  void check_progress() {
    load_.await_progress();
    CHECK(old_counter_.increment() == ++counted_);
    CHECK(new_counter_.increment() == ++counted_);
  }

  /// Starts the release on the directory of a voter. Returns what it says as it ends.
  [[nodiscard]] std::string try_to_go_back(const std::string& name) {
    stop(name);
    nodes_.begin(name, old_);
    CHECK(nodes_.running[name]->wait(in_time).value_or(0) != 0);
    auto said = nodes_.running[name]->read_errors(1s) + nodes_.running[name]->read_all(1s);
    nodes_.begin(name, PAXTOR_BENCH);
    nodes_.wait_ready(name);
    return said;
  }

  void check_load() { load_.check(); }

private:
  void stop(const std::string& name) {
    nodes_.running[name]->close_stdin();
    REQUIRE(nodes_.running[name]->wait(in_time) == 0);
  }

  void restart(const std::string& name, const std::string& program) {
    stop(name);
    nodes_.begin(name, program);
    nodes_.wait_ready(name);
    check_progress();
  }

  std::string old_ = released("paxtor-bench");
  kept_nodes nodes_{{"--ttl", ttl, "--log-level", "error"}, "demo-node", {}, old_};
  std::unique_ptr<process> host_ = nodes_.client("host", {"--listen", "127.0.0.1:0"}, old_);
  counting_client old_counter_{nodes_.client("old-counter", {}, old_)};
  counting_client new_counter_{nodes_.client("new-counter")};
  int counted_ = 0;
  watched_load load_{nodes_, ttl};
};

} // namespace

TEST_CASE("release upgrade: one voter at a time, back, forth, and to the next level"
          * doctest::skip()) {
  mixed_cluster cluster;
  const words voters{"a", "b", "c"};
  const scratch files;
  const auto saved = cluster.save_snapshot(files.file("backup"));
  CHECK(saved.status == 1);
  CHECK(contains(saved.err, "upgrade all voters"));
  for (const auto& name : voters) {
    CHECK(cluster.run("members", {"raise-level"}).status == 1);
    cluster.upgrade(name);
    CHECK(cluster.run_released("lock", {"by-the-release", "--", "true"}) == 0);
    const auto versions = cluster.run("status", {"--json"}).json()["versions"];
    CHECK(versions[name] != "0.1.0");
    CHECK(versions["host"] == "0.1.0");
  }
  // Each change of the voters makes a snapshot, which the release must read as well.
  REQUIRE(cluster.run("members", {"remove", "c"}).status == 0);
  REQUIRE(cluster.run("members", {"add", "c"}).status == 0);
  for (const auto& name : voters)
    cluster.downgrade(name);
  for (const auto& name : voters)
    cluster.upgrade(name);

  CHECK(cluster.run("status", {"--json"}).json()["level"] == 0);
  CHECK(cluster.run("members", {"raise-level"}).status == 0);
  CHECK(cluster.run("status", {"--json"}).json()["level"] == 1);
  cluster.check_progress();
  CHECK(cluster.run_released("lock", {"by-the-release", "--", "true"}) == 0);
  CHECK(cluster.run_released("status", {}) == 0);
  const auto said = cluster.try_to_go_back("c");
  CHECK_MESSAGE(contains(said, "version of paxtor"), said);
  cluster.check_progress();
  cluster.check_load();
}

} // namespace release_upgrade_test
