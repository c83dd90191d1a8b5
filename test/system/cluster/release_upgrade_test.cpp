// Rolling upgrades from real releases. test/compat/upgrade.sh builds each, and runs its test.

#include <cstdlib>
#include <filesystem>
#include <sstream>

#include <doctest/doctest.h>

#include "libpaxtor/registry/level.hpp"
#include "test/system/cluster/durable_load.hpp"
#include "test/system/cluster/sql_reader.hpp"
#include "test/system/cluster/watched_load.hpp"

namespace release_upgrade_test {

using namespace paxtor::test;
using paxtor::registry::newest_level;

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

/// Saved states that nobody reads, and that are larger than a voter's cache.
class cold_states {
public:
  static constexpr auto cache = "1MiB";
  static constexpr int keys = 600;

  explicit cold_states(const kept_nodes& nodes) : nodes_(nodes) { save_every(1); }

  /// Changes a third of them, which is enough to make each voter write to its state.db.
  void change() { save_every(3); }

  /// Reads all of them from each voter.
  void check() const {
    for (const auto& name : nodes_.names) {
      CAPTURE(name);
      REQUIRE(eventually(in_time, [&] {
        return nodes_.run("members", {"move-leader", name}).status == 0;
      }));
      CHECK((values_in(run("export", {"cold/"})) == saved_));
    }
  }

  /// The two builds take turns at bringing one mirror up to date.
  void check_mirror() const {
    const auto file = nodes_.files.file("mirror.db");
    (void)run("mirror", {file, "--until-current"}, round_ % 2 == 1 ? released("paxtor") : "");
    const auto found =
      sql_reader{file}("SELECT json_group_object(key, json(coalesce(r.value, s.value))) FROM"
                       " singletons s LEFT JOIN map_rows r USING (key) WHERE type = 'cold'");
    CHECK((nlohmann::json::parse(found) == nlohmann::json(saved_)));
  }

  /// A leader before 0.7.0 adds no moment, and does no harm to the next one.
  void check_archive(bool leader_is_old) const {
    const auto file = nodes_.files.file("archive");
    const auto result =
      nodes_.mark.run({"state", "archive", file, "--until-current", "--voters", nodes_.voters});
    CHECK_MESSAGE(result.status == (leader_is_old ? 1 : 0), result.err);
    if (leader_is_old)
      CHECK(contains(result.err, "the leader is older"));
    else
      CHECK(run("get", {saved_.begin()->first, "--from", file})
            == run("get", {saved_.begin()->first}));
  }

  /// The two builds take turns at adding a moment to one archive, and each reads the other's.
  void check_shared_archive() {
    const auto file = nodes_.files.file("archive");
    std::string writer = released("paxtor");
    std::string reader = PAXTOR_PROGRAM;
    if (archive_turns_++ % 2 == 1)
      writer.swap(reader);
    (void)run("archive", {file, "--until-current"}, writer);
    CHECK((values_in(run("export", {"cold/", "--from", file}, reader)) == saved_));
  }

private:
  static std::map<std::string, std::string> values_in(const std::string& exported) {
    std::map<std::string, std::string> found;
    std::istringstream lines{exported};
    for (std::string line; std::getline(lines, line);)
      if (const auto item = nlohmann::json::parse(line); item.contains("value"))
        found[item["key"]] = item["value"];
    return found;
  }

  void save_every(int step) {
    const std::string value(2000, static_cast<char>('a' + round_));
    std::string lines;
    for (int i = round_++ % step; i < keys; i += step) {
      const auto key = "cold/" + std::to_string(i);
      saved_[key] = value;
      // One in ten has its value in a map.
      nlohmann::json state{{"kind", "singleton"}, {"key", key}, {"type", "cold"}, {"schema", 1}};
      if (i % 10 == 0) {
        lines += state.dump() + "\n";
        state = {{"kind", "row"}, {"key", key}, {"map", "rows"}, {"row", 1}};
      }
      state["value"] = value;
      lines += state.dump() + "\n";
    }
    (void)run("import", {nodes_.files.write("cold.jsonl", lines), "--overwrite"});
  }

  [[nodiscard]] std::string run(const std::string& command, const words& rest,
                                const std::string& program = {}) const {
    auto args = nodes_.args(command, rest);
    args.insert(args.begin(), "state");
    // An export does not fit into a pipe, so it is read before the wait.
    const auto child = nodes_.mark.start(args, {}, program);
    auto out = child->read_all(in_time);
    REQUIRE_MESSAGE(child->wait(in_time) == 0, child->read_errors(1s));
    return out;
  }

  const kept_nodes& nodes_;
  std::map<std::string, std::string> saved_;
  int round_ = 0;
  int archive_turns_ = 0;
};

/// How a voter ends before it starts with the other build.
enum class ending : std::uint8_t { clean, killed };

/// Three voters of the release, a host of the release, and clients of both builds.
class mixed_cluster {
public:
  /// `on_disk`: the release has a state.db, and the test saves `cold_states` before any restart.
  explicit mixed_cluster(bool on_disk = false) : on_disk_(on_disk) {
    load_.begin("old", old_);
    load_.begin("new", PAXTOR_BENCH);
    check_progress();
  }

  void upgrade(const std::string& name, ending how = ending::clean) {
    stop(name, how);
    check_directory(name, PAXTOR_PROGRAM, how);
    start(name, PAXTOR_BENCH);
  }

  void downgrade(const std::string& name, ending how = ending::clean) {
    stop(name, how);
    check_directory(name, released("paxtor"), how);
    start(name, old_);
  }

  [[nodiscard]] outcome run(const std::string& command, const words& args) const {
    return nodes_.run(command, args);
  }

  [[nodiscard]] nlohmann::json status() const { return run("status", {"--json"}).json(); }
  [[nodiscard]] const kept_nodes& nodes() const { return nodes_; }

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
  [[nodiscard]] words voter_flags() const {
    words flags{"--ttl", ttl, "--log-level", "error"};
    if (on_disk_)
      flags.insert(flags.end(), {"--state-cache", cold_states::cache});
    return flags;
  }

  void stop(const std::string& name, ending how = ending::clean) {
    auto& voter = *nodes_.running[name];
    if (how == ending::killed) {
      REQUIRE(voter.running());
      voter.kill_now();
    } else {
      voter.close_stdin();
      REQUIRE(voter.wait(in_time) == 0);
    }
    // A repair from the other voters would hide that it could not use the other build's files.
    const auto log = voter.read_errors(100ms);
    CHECK_MESSAGE(!contains(log, "saved state aside"), log);
  }

  /// The build that starts next must find the stopped voter's state on disk, and intact.
  void check_directory(const std::string& name, const std::string& program, ending how) const {
    if (!on_disk_)
      return;
    const auto inspect =
      nodes_.mark.start({"store", "inspect", nodes_.dir(name), "--json"}, {}, program);
    auto store = nlohmann::json::parse(inspect->read_all(in_time), nullptr, false);
    REQUIRE_MESSAGE(inspect->wait(in_time) == 0, inspect->read_errors(1s));
    CHECK(store["state"]["rows"] >= cold_states::keys / 2);
    if (how == ending::killed)
      CHECK(store["state"]["wal_bytes"] > 0);
  }

  void start(const std::string& name, const std::string& program) {
    nodes_.begin(name, program);
    nodes_.wait_ready(name);
    check_progress();
  }

  bool on_disk_;
  std::string old_ = released("paxtor-bench");
  kept_nodes nodes_{voter_flags(), "demo-node", {}, old_};
  std::unique_ptr<process> host_ = nodes_.client("host", {"--listen", "127.0.0.1:0"}, old_);
  counting_client old_counter_{nodes_.client("old-counter", {}, old_)};
  counting_client new_counter_{nodes_.client("new-counter")};
  int counted_ = 0;
  watched_load load_{nodes_, ttl};
};

/// Durable singletons with a host and a caller of each build.
class mixed_hosts {
public:
  explicit mixed_hosts(const kept_nodes& nodes) : nodes_(nodes) {
    for (const auto& [name, program] : programs_)
      start_host(name);
    for (const auto& [name, program] : programs_)
      load_.begin("caller-of-" + name, program);
    load_.await_progress();
  }

  /// Each host takes the state, the alarm and the idempotency keys that the other has saved.
  void check_moves() {
    check_move("old-host", "new-host");
    check_move("new-host", "old-host");
  }

  /// Kills each host while it serves the load, and starts it again.
  void check_crashes() {
    for (const auto& [name, program] : programs_) {
      move(durable_load::counter, name);
      load_.await_progress(name);
      hosts_[name]->kill_now();
      load_.await_progress();
      start_host(name);
    }
  }

  void check_load() { load_.check(); }

private:
  void start_host(const std::string& name) {
    hosts_[name] = nodes_.client(name, {"--listen", "127.0.0.1:0"}, programs_.at(name));
  }

  void move(const std::string& singleton, const std::string& host) const {
    if (nodes_.why(singleton)["singleton"]["node"] == host)
      return;
    auto args = nodes_.args("move", {singleton, host});
    args.insert(args.begin(), "singleton");
    const auto moved = nodes_.mark.run(args);
    REQUIRE_MESSAGE(moved.status == 0, moved.err);
  }

  nlohmann::json ask_bank(const std::string& caller, nlohmann::json order) {
    order.update({{"op", "bank"}, {"id", ++id_}});
    hosts_[caller]->write_json(order);
    const auto reply = answer(*hosts_[caller], id_, in_time);
    REQUIRE_MESSAGE(reply.contains("value"), reply.dump());
    return reply["value"];
  }

  void check_move(const std::string& from, const std::string& to) {
    move(durable_load::counter, to);
    load_.await_progress(to);

    // The account "awake" is never passivated. Its alarm pays bob once it has left `from`.
    REQUIRE(ask_bank(from, {{"account", "awake"}})["booked"] == transfers_);
    move("awake", from);
    const nlohmann::json transfer{{"account", "awake"},
                                  {"to", "bob"},
                                  {"cents", 1},
                                  {"key", std::to_string(++transfers_)},
                                  {"held_in", hosts_[from]->pid()}};
    CHECK(ask_bank(from, transfer) == transfers_);
    move("awake", to);
    CHECK(ask_bank(to, transfer) == transfers_);
    CHECK(eventually(in_time, [&] {
      return ask_bank(to, {{"account", "awake"}})["outbox"].empty();
    }));
    CHECK(ask_bank(to, {{"account", "bob"}})["booked"] == transfers_);
  }

  const kept_nodes& nodes_;
  std::map<std::string, std::string> programs_{{"old-host", released("paxtor-bench")},
                                               {"new-host", PAXTOR_BENCH}};
  std::map<std::string, std::unique_ptr<process>> hosts_;
  int id_ = 0;
  int transfers_ = 0;
  durable_load load_{nodes_};
};

/// Raises the level from `level`, which the release has. The release's clients go on working.
void check_raise(mixed_cluster& cluster, std::uint64_t level) {
  CHECK(cluster.status()["level"] == level);
  CHECK(cluster.run("members", {"raise-level"}).status == 0);
  CHECK(cluster.status()["level"] == newest_level);
  cluster.check_progress();
  CHECK(cluster.run_released("lock", {"by-the-release", "--", "true"}) == 0);
  CHECK(cluster.run_released("status", {}) == 0);
  if (newest_level == level)
    return;
  const auto said = cluster.try_to_go_back("c");
  // 0.1.0 cannot name the cause if a peer's snapshot is the first thing of the new level it meets.
  const bool has_met_snapshot = level == 0 && contains(said, "invariant I22: readable");
  CHECK_MESSAGE((contains(said, "version of paxtor") || has_met_snapshot), said);
  cluster.check_progress();
}

/// Returns to the release, and upgrades again.
void go_back_and_forth(
  mixed_cluster& cluster, const std::function<void()>& while_back = [] {}) {
  // Each change of the voters makes a snapshot, which the release must read as well.
  REQUIRE(cluster.run("members", {"remove", "c"}).status == 0);
  REQUIRE(cluster.run("members", {"add", "c"}).status == 0);
  for (const auto& name : cluster.nodes().names)
    cluster.downgrade(name);
  while_back();
  for (const auto& name : cluster.nodes().names)
    cluster.upgrade(name);
}

/// `level`: the newest feature level of the release. `has_archive`: it has `state archive`.
void upgrade_with_state_on_disk(const std::string& version, std::uint64_t level,
                                bool has_archive = false) {
  mixed_cluster cluster{true};
  cold_states states{cluster.nodes()};
  mixed_hosts hosts{cluster.nodes()};
  const auto& voters = cluster.nodes().names;
  // Each build reads what the other has written, and then writes for the other to read.
  const auto check_and_change = [&] {
    states.check();
    if (level >= paxtor::registry::feed_level)
      states.check_mirror();
    if (has_archive)
      states.check_shared_archive();
    states.change();
    hosts.check_moves();
  };
  check_and_change();

  cluster.upgrade("a");
  const auto versions = cluster.status()["versions"];
  CHECK(versions["a"] != version);
  const auto own_version = cluster.nodes().mark.run({"--version"}).out;
  CHECK(own_version.starts_with("paxtor " + versions["a"].get<std::string>() + " "));
  CHECK(versions["b"] == version);
  // Each build leads voters of the other.
  for (const auto* leader : {"b", "a"}) {
    REQUIRE(cluster.run("members", {"move-leader", leader}).status == 0);
    cluster.check_progress();
    if (has_archive)
      states.check_shared_archive();
    else if (level >= paxtor::registry::feed_level)
      states.check_archive(std::string_view{leader} == "b");
    states.change();
    hosts.check_moves();
  }
  for (const auto* name : {"b", "c"}) {
    cluster.upgrade(name);
    CHECK(cluster.run_released("lock", {"by-the-release", "--", "true"}) == 0);
  }
  check_and_change();
  hosts.check_crashes();
  go_back_and_forth(cluster, check_and_change);
  check_and_change();

  // Each build also takes over the write-ahead logs of the other.
  const auto fill_log_of = [&](const std::string& name) {
    // A voter keeps changes in memory until it has enough of them.
    REQUIRE(eventually(4 * in_time, [&] {
      std::error_code missing;
      const auto log = std::filesystem::path{cluster.nodes().dir(name)} / "state.db-wal";
      if (std::filesystem::file_size(log, missing) > 0 && !missing)
        return true;
      states.change();
      return false;
    }));
  };
  for (const auto& name : voters) {
    fill_log_of(name);
    cluster.downgrade(name, ending::killed);
  }
  check_and_change();
  for (const auto& name : voters) {
    fill_log_of(name);
    cluster.upgrade(name, ending::killed);
  }
  check_and_change();

  check_raise(cluster, level);
  // A clean stop shows what each voter has logged since its last start.
  for (const auto& name : voters)
    cluster.upgrade(name);
  states.check();
  hosts.check_load();
  cluster.check_load();
}

} // namespace

TEST_CASE("release upgrade: from a24e44a" * doctest::skip()) {
  mixed_cluster cluster;
  const scratch files;
  const auto saved = cluster.save_snapshot(files.file("backup"));
  CHECK(saved.status == 1);
  CHECK(contains(saved.err, "upgrade all voters"));
  for (const auto& name : cluster.nodes().names) {
    CHECK(cluster.run("members", {"raise-level"}).status == 1);
    cluster.upgrade(name);
    CHECK(cluster.run_released("lock", {"by-the-release", "--", "true"}) == 0);
    const auto versions = cluster.status()["versions"];
    CHECK(versions[name] != "0.1.0");
    CHECK(versions["host"] == "0.1.0");
  }
  go_back_and_forth(cluster);
  check_raise(cluster, 0);
  cluster.check_load();
}

TEST_CASE("release upgrade: from 020fd0a6" * doctest::skip()) {
  constexpr std::uint64_t level = 1;
  mixed_cluster cluster;
  mixed_hosts hosts{cluster.nodes()};
  hosts.check_moves();

  cluster.upgrade("a");
  const auto versions = cluster.status()["versions"];
  CHECK(versions["a"] != "0.2.0");
  CHECK(versions["b"] == "0.2.0");
  // Each build leads voters of the other.
  for (const auto* leader : {"b", "a"}) {
    REQUIRE(cluster.run("members", {"move-leader", leader}).status == 0);
    cluster.check_progress();
    hosts.check_moves();
  }
  for (const auto* name : {"b", "c"}) {
    CHECK(cluster.run("members", {"raise-level"}).status == (newest_level > level ? 1 : 0));
    cluster.upgrade(name);
    CHECK(cluster.run_released("lock", {"by-the-release", "--", "true"}) == 0);
  }
  hosts.check_crashes();
  go_back_and_forth(cluster, [&] { hosts.check_moves(); });
  check_raise(cluster, level);
  hosts.check_crashes();
  hosts.check_moves();
  hosts.check_load();
  cluster.check_load();
}

TEST_CASE("release upgrade: from 783e3e0f" * doctest::skip()) {
  upgrade_with_state_on_disk("0.3.0", 2);
}

TEST_CASE("release upgrade: from 5146cf55" * doctest::skip()) {
  upgrade_with_state_on_disk("0.4.0", 3);
}

TEST_CASE("release upgrade: from 5a0aec43" * doctest::skip()) {
  upgrade_with_state_on_disk("0.5.0", 3);
}

TEST_CASE("release upgrade: from d251aed4" * doctest::skip()) {
  upgrade_with_state_on_disk("0.6.0", 4);
}

TEST_CASE("release upgrade: from 66717acd" * doctest::skip()) {
  upgrade_with_state_on_disk("0.7.0", 4, true);
}

TEST_CASE("release upgrade: from 3f38b85a" * doctest::skip()) {
  upgrade_with_state_on_disk("0.8.0", 5, true);
}

} // namespace release_upgrade_test
