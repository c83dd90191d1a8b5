// Disks that fail, fill up, are damaged or copied: the voter stops and says why, the others go on.

#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>

#include <doctest/doctest.h>
#include <sqlite3.h>
#include <sys/mount.h>

#include "test/system/cluster/kept_nodes.hpp"

namespace disk_test {

using namespace paxtor::test;

namespace {

namespace fs = std::filesystem;

/// The others decide, and grant locks.
void check_others(const kept_nodes& nodes, const std::string& key) {
  CHECK(nodes.run("put", {"cfg", key, "1"}).status == 0);
  CHECK(nodes.run("lock", {key, "--", "true"}).status == 0);
}

/// Writes go on until this node has ended. Large ones: its log has a few MB to fill that were
/// reserved when it was made.
void keep_writing(kept_nodes& nodes, const std::string& until_gone) {
  const auto large = "\"" + std::string(60'000, 'v') + "\"";
  int n = 0;
  CHECK(eventually(in_time, [&] {
    (void)nodes.run("put", {"cfg", "w" + std::to_string(++n), large});
    return !nodes.running[until_gone]->running();
  }));
}

void damage_a_slot(const std::string& file) {
  sqlite3* db = nullptr;
  REQUIRE(sqlite3_open(file.c_str(), &db) == SQLITE_OK);
  CHECK(
    sqlite3_exec(db, "UPDATE accepted SET value = x'00' WHERE slot = 2", nullptr, nullptr, nullptr)
    == SQLITE_OK);
  sqlite3_close(db);
}

/// A small disk on a directory, unmounted at the end.
struct small_disk {
  small_disk(std::string where, const std::string& size) : path(std::move(where)) {
    fs::create_directories(path);
    mounted = mount("tmpfs", path.c_str(), "tmpfs", 0, ("size=" + size).c_str()) == 0;
    why = mounted ? "" : std::strerror(errno);
  }
  ~small_disk() {
    if (mounted)
      umount2(path.c_str(), MNT_DETACH);
  }
  small_disk(const small_disk&) = delete;
  small_disk& operator=(const small_disk&) = delete;

  std::string path;
  bool mounted = false;
  std::string why;
};

} // namespace

TEST_CASE("disk: it fills up, its voter stops with the file and the cause, the others go on") {
  const scratch place;
  const small_disk disk{place.file("small"), "8m"};
  if (!disk.mounted) {
    // Not silently: it is listed as a warning, and by its message.
    WARN_MESSAGE(disk.mounted, ("skipped: a tmpfs cannot be mounted: " + disk.why));
    return;
  }
  kept_nodes nodes{{}, "node", {{"a", disk.path + "/a"}}};
  REQUIRE(nodes.run("put", {"cfg", "k", "1"}).status == 0);
  {
    std::ofstream filler{disk.path + "/filler", std::ios::binary};
    const std::string page(4096, 'x');
    while (filler.write(page.data(), static_cast<long>(page.size())).flush()) {
    }
  }
  keep_writing(nodes, "a");
  const auto said = nodes.running["a"]->read_errors(5s);
  CHECK(contains(said, disk.path + "/a/voter.db"));
  CHECK(contains(said, "free space on that disk"));
  CHECK(contains(said, "stopping this process"));
  check_others(nodes, "others");
  // Full as it is it does not start either; with space it is the voter that it was.
  nodes.begin("a");
  CHECK(nodes.running["a"]->wait(in_time).value_or(0) != 0);
  fs::remove(disk.path + "/filler");
  nodes.begin("a");
  nodes.wait_ready("a");
  nodes.running["b"]->kill_now();
  check_others(nodes, "again");
}

TEST_CASE("disk: it hangs, its voter says so and is not ready, the others go on") {
  const scratch place;
  kept_nodes nodes;
  nodes.running["a"]->signal(SIGTERM);
  REQUIRE(nodes.running["a"]->wait(in_time) == 0);
  const auto port = std::to_string(paxtor::tools::free_ports(1).front());
  nodes.begin("a", {},
              {"LD_PRELOAD=" PAXTOR_FAILING_DISK, "PAXTOR_TEST_HUNG_DISK=" + place.file("hung"),
               "PAXTOR_HTTP=127.0.0.1:" + port});
  nodes.wait_ready("a");
  const auto readyz_says = [&](const std::string& text) {
    const auto* const get = R"(exec 3<>/dev/tcp/127.0.0.1/$0; sleep 0.1
      printf 'GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n' >&3; cat <&3)";
    return eventually(in_time, [&] {
      return contains(process{{"bash", "-c", get, port}}.read_all(in_time), text);
    });
  };
  CHECK(readyz_says("\"ready\":true"));
  const auto hung = place.write("hung", "");
  check_others(nodes, "others");
  CHECK(readyz_says("disk is not responding"));
  fs::remove(hung);
  CHECK(readyz_says("\"ready\":true"));
  nodes.running["b"]->kill_now();
  check_others(nodes, "again");
  nodes.running["a"]->signal(SIGTERM);
  const auto said = nodes.running["a"]->read_errors(in_time);
  CHECK(contains(said, "the disk is not responding"));
  CHECK(contains(said, nodes.dir("a") + "/voter.db"));
  CHECK(contains(said, "the disk is responding again"));
}

TEST_CASE("disk: a sync fails, its voter stops with the file and the cause, the others go on") {
  const scratch place;
  kept_nodes nodes;
  nodes.running["a"]->signal(SIGTERM);
  REQUIRE(nodes.running["a"]->wait(in_time) == 0);
  const auto bad = place.file("bad");
  nodes.begin("a", {}, {"LD_PRELOAD=" PAXTOR_FAILING_DISK, "PAXTOR_TEST_BAD_DISK=" + bad});
  nodes.wait_ready("a");
  (void)place.write("bad", "");
  keep_writing(nodes, "a");
  const auto said = nodes.running["a"]->read_errors(5s);
  CHECK(contains(said, nodes.dir("a") + "/voter.db"));
  CHECK(contains(said, "the disk refused"));
  CHECK(contains(said, "stopping this process"));
  check_others(nodes, "others");
  // The disk is well again: what it had said to be durable is there, and it votes.
  nodes.begin("a");
  nodes.wait_ready("a");
  nodes.running["b"]->kill_now();
  check_others(nodes, "again");
}

TEST_CASE("disk: a damaged row, a torn file: the node comes back as a new voter") {
  kept_nodes nodes;
  REQUIRE(nodes.run("put", {"cfg", "k", "1"}).status == 0);
  const auto file = nodes.dir("a") + "/voter.db";
  for (const bool torn : {false, true}) {
    nodes.running["a"]->signal(SIGTERM);
    REQUIRE(nodes.running["a"]->wait(in_time) == 0);
    const auto before = nodes.mark.run({"store", "inspect", nodes.dir("a"), "--json"}).json();
    if (torn)
      fs::resize_file(file, fs::file_size(file) / 2);
    else
      damage_a_slot(file);
    nodes.begin("a");
    nodes.wait_ready("a");
    const auto said = nodes.running["a"]->read_errors(100ms);
    CHECK(contains(said, "has set its damaged store aside"));
    CHECK(contains(said, torn ? file : file + ": slot 2 does not match its checksum"));
    // The torn file does not tell its cluster any more.
    CHECK(fs::exists(nodes.dir("a") + "/damaged-voter") == torn);
    CHECK(contains(said, "keeps the files of a damaged voter") == torn);
    CHECK_FALSE(contains(nodes.run("members", {"--json"}).json().at("voters").dump(),
                         before.at("voter").dump()));
  }
  nodes.running["b"]->kill_now();
  check_others(nodes, "others");
}

TEST_CASE("disk: voters that are all damaged found no cluster, and keep their files") {
  kept_nodes nodes;
  REQUIRE(nodes.run("put", {"cfg", "k", "1"}).status == 0);
  const auto backup = nodes.files.file("backup");
  REQUIRE(nodes.mark.run({"snapshot", "save", backup, "--voters", nodes.voters}).status == 0);
  for (const auto& name : nodes.names)
    nodes.running[name]->signal(SIGTERM);
  for (const auto& name : nodes.names) {
    REQUIRE(nodes.running[name]->wait(in_time));
    damage_a_slot(nodes.dir(name) + "/voter.db");
  }
  // Nobody could replace a voter whose list has no majority without it.
  const auto alone = nodes.mark.run({"node", "--name", "a", "--data-dir", nodes.dir("a"),
                                     "--voters", nodes.voters.substr(0, nodes.voters.rfind(','))});
  CHECK(alone.status == 69);
  CHECK(contains(alone.err, "move the directory away"));
  CHECK_FALSE(fs::exists(nodes.dir("a") + "/damaged-voter"));

  nodes.flags.insert(nodes.flags.end(), {"--first-start", "--join-timeout", "4s"});
  for (const auto& name : nodes.names)
    nodes.begin(name);
  for (const auto& name : nodes.names) {
    CHECK(nodes.running[name]->wait(in_time).value_or(0) != 0);
    CHECK(contains(nodes.running[name]->read_errors(1s), "founds no new cluster"));
    const auto kept = nodes.mark.run({"store", "inspect", nodes.dir(name) + "/damaged-voter/1"});
    CHECK(contains(kept.err, "slot 2 does not match"));
  }

  // A restored store founds a cluster. That is another one, so the damaged files stay.
  nodes.flags.clear();
  for (const auto& name : nodes.names) {
    const auto restored = nodes.files.file("restored");
    REQUIRE(nodes.mark.run({"snapshot", "restore", backup, "--data-dir", restored}).status == 0);
    fs::rename(nodes.dir(name) + "/damaged-voter", restored + "/damaged-voter");
    fs::remove_all(nodes.dir(name));
    fs::rename(restored, nodes.dir(name));
    nodes.begin(name);
  }
  for (const auto& name : nodes.names) {
    nodes.wait_ready(name);
    CHECK(fs::exists(nodes.dir(name) + "/damaged-voter/1/voter.db"));
  }
  CHECK(nodes.run("get", {"cfg", "k"}).out == "1\n");
}

TEST_CASE("disk: a copy of a data directory is refused, whether the original runs or not") {
  kept_nodes nodes;
  REQUIRE(nodes.run("put", {"cfg", "k", "1"}).status == 0);
  nodes.running["a"]->kill_now();
  const auto copy = nodes.files.file("copy");
  fs::copy(nodes.dir("a"), copy);
  const auto start_copy = [&](const std::string& name) {
    return nodes.mark.run(
      nodes.args("node", {"--name", name, "--data-dir", copy, "--join-timeout", "5s"}));
  };
  auto second = start_copy("a");
  CHECK(second.status == 69);
  CHECK(contains(second.err, copy + "/voter.db: is a copy"));
  nodes.begin("a");
  nodes.wait_ready("a");
  second = start_copy("a");
  CHECK(second.status == 69);
  CHECK(contains(second.err, "is a copy"));
  // The original votes as before.
  nodes.running["b"]->kill_now();
  check_others(nodes, "others");
}

} // namespace disk_test
