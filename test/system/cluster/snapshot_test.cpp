// `paxtor snapshot` with real processes: the disaster drill, and an operator's likely mistakes.

#include <filesystem>
#include <map>
#include <string>

#include <doctest/doctest.h>

#include "test/support/processes/history.hpp"
#include "test/system/cluster/kept_nodes.hpp"
#include "test/system/cluster/watched_load.hpp"

namespace snapshot_test {

using namespace paxtor::test;

namespace {

namespace fs = std::filesystem;

outcome save(const kept_nodes& nodes, const std::string& file) {
  auto args = nodes.args("save", {file, "--json", "--timeout", "60s"});
  args.insert(args.begin(), "snapshot");
  return nodes.mark.run(args);
}

/// Kills a voter and deletes its data directory.
void lose(kept_nodes& nodes, const std::string& name) {
  nodes.running[name]->kill_now();
  fs::remove_all(nodes.dir(name));
}

void restore(const kept_nodes& nodes, const std::string& file, const std::string& name) {
  const auto done = nodes.mark.run({"snapshot", "restore", file, "--data-dir", nodes.dir(name)});
  REQUIRE_MESSAGE(done.status == 0, done.err);
}

void lose_all_and_restore(kept_nodes& nodes, const std::string& file) {
  for (const auto& name : nodes.names)
    lose(nodes, name);
  for (const auto& name : nodes.names) {
    restore(nodes, file, name);
    nodes.begin(name);
  }
  for (const auto& name : nodes.names)
    nodes.wait_ready(name);
}

nlohmann::json cluster_id_of(const kept_nodes& nodes) {
  const auto status = nodes.run("status", {"--json"});
  REQUIRE_MESSAGE(status.status == 0, status.err);
  return status.json()["cluster_id"];
}

std::uint64_t next_token(const kept_nodes& nodes, const std::string& key) {
  const auto locked = nodes.run("lock", {key, "--", "printenv", "PAXTOR_TOKEN"});
  REQUIRE_MESSAGE(locked.status == 0, locked.err);
  return std::stoull(locked.out);
}

/// The entries that the load has written, by key.
std::map<std::string, std::string> entries_of_load(const kept_nodes& nodes) {
  std::map<std::string, std::string> entries;
  const auto list = nodes.mark.start(nodes.args("entries", {"load", "--json"}));
  const auto next = [&list] { return list->read_json(in_time).value_or(nlohmann::json{}); };
  for (auto entry = next(); !entry.is_null(); entry = next())
    entries[entry["key"].get<std::string>()] = entry["value"].get<std::string>();
  return entries;
}

} // namespace

TEST_CASE("snapshot: all three machines are lost under load, and the backup brings them back") {
  kept_nodes nodes;
  const auto file = nodes.files.file("backup");
  const auto old_id = cluster_id_of(nodes);
  const auto strict = nodes.mark.start(nodes.args(
    "lock", {"vault", "--strict", "--guardian", "off", "--", "sh", "-c", "echo held; exec cat"}));
  REQUIRE(strict->read_line(in_time) == "held");
  const auto strict_token = nodes.why("vault")["holder"]["token"];
  watched_load load{nodes, usual_ttl};
  load.begin("worker");
  load.await_progress();

  paxtor::storm::history_reader records;
  records.read_worker("worker", nodes.files.lines("load-worker"));
  const auto before_save = records.finish().entries;
  REQUIRE_FALSE(before_save.empty());
  const auto saved = save(nodes, file);
  REQUIRE_MESSAGE(saved.status == 0, saved.err);
  CHECK(saved.json()["cluster_id"] == old_id);
  CHECK(nodes.run("status", {"--json"}).json()["counts"]["last_backup"].is_string());
  CHECK(nodes.mark.run({"snapshot", "inspect", file, "--json"}).json() == saved.json());
  load.await_progress();
  CHECK(nodes.why("worker-holds-0")["state"] == "held");
  REQUIRE(nodes.run("put", {"late", "k", "1"}).status == 0);
  const auto last_token = next_token(nodes, "fenced");
  strict->kill_now();

  // The worker keeps running, and keeps dialing the same addresses.
  lose_all_and_restore(nodes, file);
  CHECK(cluster_id_of(nodes) != old_id);
  const auto entries = entries_of_load(nodes);
  CHECK(entries.size() == saved.json()["entries"]);
  for (const auto& [key, value] : before_save)
    CHECK(entries.at(key) == value);
  CHECK(nodes.run("get", {"late", "k"}).status == 1);
  CHECK(next_token(nodes, "fenced") > last_token);

  // The worker's session is not renewed in the new cluster, so its locks become free.
  CHECK(next_token(nodes, "worker-holds-0") > last_token);
  CHECK(entries_of_load(nodes) == entries);

  // A strict lock stays held until an operator releases it.
  CHECK(nodes.why("vault")["holder"]["token"] == strict_token);
  CHECK(nodes.run("lock", {"vault", "--try", "--", "true"}).status == 77);
  CHECK(eventually(in_time, [&] {
    return nodes.run("release", {"--force", "vault"}).status == 0;
  }));
  CHECK(next_token(nodes, "vault") > last_token);

  // The restored stores are regular ones: they survive a crash, and can be backed up.
  for (const auto& name : nodes.names)
    nodes.running[name]->kill_now();
  for (const auto& name : nodes.names)
    nodes.begin(name);
  for (const auto& name : nodes.names)
    nodes.wait_ready(name);
  CHECK(save(nodes, file).json()["entries"] == entries.size());
}

TEST_CASE("snapshot: two restores of one file make two clusters, which do not mix") {
  kept_nodes nodes;
  const auto file = nodes.files.file("backup");
  REQUIRE(nodes.run("put", {"cfg", "k", "1"}).status == 0);
  REQUIRE(save(nodes, file).status == 0);
  lose_all_and_restore(nodes, file);
  const auto first_id = cluster_id_of(nodes);
  nodes.running["c"]->kill_now();
  fs::rename(nodes.dir("c"), nodes.files.file("first-c"));
  lose_all_and_restore(nodes, file);
  const auto second_id = cluster_id_of(nodes);
  CHECK(second_id != first_id);

  lose(nodes, "c");
  const auto start_c = [&](const std::string& dir) {
    return nodes.run("node", {"--name", "c", "--data-dir", dir, "--join-timeout", "3s"});
  };
  const auto old_voter = start_c(nodes.files.file("first-c"));
  CHECK(old_voter.status == 69);
  CHECK(contains(old_voter.err, second_id.get<std::string>()));
  restore(nodes, file, "c");
  const auto restored_late = start_c(nodes.dir("c"));
  CHECK(restored_late.status == 69);
  CHECK(contains(restored_late.err, "start this node with an empty data directory"));

  lose(nodes, "c");
  nodes.begin("c");
  REQUIRE(nodes.running["c"]->read_json(in_time));
  CHECK(cluster_id_of(nodes) == second_id);
  CHECK(nodes.run("get", {"cfg", "k"}).status == 0);
}

TEST_CASE("snapshot: a damaged file, a used directory and a forgotten voter lose nothing") {
  kept_nodes nodes;
  const auto file = nodes.files.file("backup");
  REQUIRE(nodes.run("put", {"cfg", "k", "1"}).status == 0);
  CHECK(save(nodes, nodes.files.file("none/backup")).status == 69);
  REQUIRE(save(nodes, file).status == 0);
  const auto whole = nodes.files.read("backup");
  const auto cut = nodes.files.write("cut", whole.substr(0, whole.size() - 1));
  const auto fresh = nodes.files.file("fresh");
  for (const auto& command : {words{"snapshot", "inspect", cut},
                              words{"snapshot", "restore", cut, "--data-dir", fresh}}) {
    const auto refused = nodes.mark.run(command);
    CHECK(refused.status == 1);
    CHECK(contains(refused.err, "is truncated"));
  }
  CHECK_FALSE(fs::exists(fresh));
  const auto used = nodes.mark.run({"snapshot", "restore", file, "--data-dir", nodes.dir("a")});
  CHECK(used.status == 69);
  CHECK(contains(used.err, "never overwrites"));

  for (const auto& name : nodes.names)
    lose(nodes, name);
  const auto no_cluster =
    nodes.mark.run({"snapshot", "save", file, "--voters", nodes.voters, "--join-timeout", "200ms"});
  CHECK(no_cluster.status == 69);
  CHECK(nodes.files.read("backup") == whole);

  for (const auto* name : {"a", "b"}) {
    restore(nodes, file, name);
    const auto store = nodes.mark.run({"store", "inspect", nodes.dir(name), "--json"});
    CHECK(store.json()["awaits_first_start"] == true);
    nodes.begin(name);
  }
  const auto forgotten =
    nodes.run("node", {"--name", "c", "--data-dir", nodes.dir("c"), "--join-timeout", "3s"});
  CHECK(forgotten.status == 69);
  CHECK(contains(forgotten.err, "was restored, but this node was not"));
  lose(nodes, "c");
  restore(nodes, file, "c");
  nodes.begin("c");
  for (const auto& name : nodes.names)
    nodes.wait_ready(name);
  CHECK(nodes.run("get", {"cfg", "k"}).status == 0);
}

} // namespace snapshot_test
