// Data directories that were put back from a backup, swapped, or given a strange name.

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>

#include <doctest/doctest.h>
#include <sys/stat.h>

#include "test/support/processes/loop_disk.hpp"
#include "test/system/cluster/kept_nodes.hpp"

namespace restore_test {

using namespace paxtor::test;

namespace {

namespace fs = std::filesystem;

bool shell(const std::string& command) {
  return std::system(("{ " + command + "\n} >/dev/null 2>&1").c_str()) == 0;
}

void stop(process& node) {
  node.signal(SIGTERM);
  const int status = node.wait(in_time).value_or(-1);
  REQUIRE_MESSAGE(status == 0, node.read_errors(1s));
}

} // namespace

TEST_CASE("restore: a directory that was put back from a copy is refused, in whatever way") {
  for (const std::string way :
       {"cp -a $KEEP/. $DATA/", "cat $KEEP/voter.db > $DATA/voter.db",
        "tar c -C $KEEP . | tar x -C $DATA", "rm -rf $DATA && cp -a $KEEP $DATA"}) {
    CAPTURE(way);
    const marked mark;
    const scratch files;
    const auto data = files.file("a");
    const auto voters = "a=127.0.0.1:" + std::to_string(paxtor::tools::free_ports(1)[0]);
    const words args{"node", "--name", "a", "--voters", voters, "--data-dir", data, "--json"};
    const auto live = [&] {
      auto node = mark.start(args);
      REQUIRE(node->read_json(in_time));
      CHECK(mark.run({"put", "--voters", voters, "t", "k", "1"}).status == 0);
      stop(*node);
    };
    live();
    REQUIRE(shell("cp -a " + data + " " + files.file("keep")));
    live();
    REQUIRE(shell("KEEP=" + files.file("keep") + "; DATA=" + data + "; " + way));
    const auto again = mark.run(args);
    CHECK(again.status == 69);
    CHECK(contains(again.err, data + "/voter.db: is a copy, or was restored from one"));
    const auto look = mark.run({"store", "inspect", data, "--json"}).json();
    CHECK(look["copied"] == true);
  }
}

TEST_CASE("restore: a disk that was rolled back whole is found out by a voter that remembers") {
  const scratch place;
  paxtor::tools::loop_disk disk{place.file("image"), place.file("disk")};
  if (!disk.why().empty()) {
    // Not silently: it is listed as a warning, and by its message.
    WARN_MESSAGE(disk.why().empty(), ("skipped: " + disk.why()));
    return;
  }
  const auto dir = disk.path() + "/a";
  kept_nodes nodes{{}, "node", {{"a", dir}}};
  stop(*nodes.running["a"]);
  disk.keep();
  nodes.begin("a");
  nodes.wait_ready("a");
  // Now a votes with c: it could not before c remembered this opening.
  stop(*nodes.running["b"]);
  REQUIRE(nodes.run("put", {"t", "x", "1"}).status == 0);
  nodes.begin("b");
  nodes.wait_ready("b");
  stop(*nodes.running["c"]);
  REQUIRE(nodes.run("put", {"t", "k", "1"}).status == 0);
  stop(*nodes.running["a"]);
  stop(*nodes.running["b"]);
  disk.roll_back();
  // Nothing in the directory shows it.
  const auto before = nodes.mark.run({"store", "inspect", dir, "--json"}).json();
  CHECK(before["copied"] == false);
  CHECK(before["openings"] == 1);
  nodes.begin("c");
  nodes.begin("a");
  CHECK(nodes.running["a"]->wait(in_time) == 69);
  const auto said = nodes.running["a"]->read_errors(5s);
  CHECK(contains(said, "restored or rolled back"));
  CHECK(contains(said, "node 'c'"));
  // It never voted: c leads nothing, and nothing was decided without k.
  const auto lost = nodes.run("get", {"t", "k", "--join-timeout", "1s"});
  CHECK(lost.status != 0);
  // Alone it is refused as well from now on. c never joined, so the signal ends it.
  nodes.running["c"]->signal(SIGTERM);
  CHECK(nodes.running["c"]->wait(in_time) == 128 + SIGTERM);
  const auto alone =
    nodes.mark.run(nodes.args("node", {"--name", "a", "--data-dir", dir, "--join-timeout", "5s"}));
  CHECK(alone.status == 69);
  CHECK(contains(alone.err, "was restored or rolled back (the store of voter 'a'"));
  const auto after = nodes.mark.run({"store", "inspect", dir, "--json"}).json();
  CHECK(after["condemned"] == true);
  // The right way back: without its directory it is a new voter.
  fs::remove_all(dir);
  for (const auto& name : nodes.names)
    nodes.begin(name);
  for (const auto& name : {"b", "c"})
    nodes.wait_ready(name);
  CHECK(contains(nodes.run("get", {"t", "k", "--json"}).out, "1"));
  CHECK(nodes.running["a"]->read_json(in_time));
}

TEST_CASE("restore: directories that were swapped between nodes are refused with both names") {
  kept_nodes nodes;
  for (const auto& name : nodes.names)
    stop(*nodes.running[name]);
  for (const auto& [name, other] : {std::pair{"a", "b"}, {"d", "a"}}) {
    const auto wrong =
      nodes.mark.run(nodes.args("node", {"--name", name, "--data-dir", nodes.dir(other),
                                         "--join-timeout", "5s", "--listen", "127.0.0.1:0"}));
    CHECK(wrong.status == 69);
    CHECK(contains(wrong.err, nodes.dir(other)));
    CHECK(contains(wrong.err, "belongs to node '" + std::string{other} + "'"));
    CHECK(contains(wrong.err, "this node is named '" + std::string{name} + "'"));
  }
  // That was no life of theirs.
  for (const auto& name : nodes.names)
    nodes.begin(name);
  for (const auto& name : nodes.names)
    nodes.wait_ready(name);
  CHECK(nodes.run("put", {"t", "k", "1"}).status == 0);
}

TEST_CASE("restore: a client node's directory is bound to its name as well") {
  const three_nodes nodes;
  const scratch files;
  const auto start = [&](words more) {
    more.insert(more.end(), {"--data-dir", files.file("x"), "--json", "--join-timeout", "5s"});
    return nodes.start("node", more);
  };
  // Also after it has left in good order, and nothing is left to be proved.
  auto node = start({"--name", "x"});
  REQUIRE(node->read_json(20s));
  stop(*node);
  node = start({"--name", "y"});
  CHECK(node->wait(20s) == 69);
  CHECK(contains(node->read_errors(5s),
                 files.file("x") + " belongs to node 'x', and this node is named 'y'"));
  // Without a name it is that node.
  node = start({});
  const auto ready = node->read_json(20s);
  REQUIRE(ready);
  CHECK((*ready)["name"] == "x");
  stop(*node);
}

TEST_CASE("restore: a data directory is nobody else's, and its name is no URI") {
  const marked mark;
  const scratch files;
  const auto voters = "a=127.0.0.1:" + std::to_string(paxtor::tools::free_ports(1)[0]);
  const auto here = fs::current_path();
  fs::current_path(files.file("."));
  const auto node = mark.start(
    {"node", "--name", "a", "--voters", voters, "--data-dir", "file:x?mode=memory", "--json"});
  REQUIRE(node->read_json(in_time));
  fs::current_path(here);
  const auto data = files.file("file:x?mode=memory");
  const auto mode = [](const std::string& file) {
    struct stat about {};
    return ::stat(file.c_str(), &about) == 0 ? about.st_mode & 07777 : 0U;
  };
  CHECK(mode(data) == 0700);
  for (const auto* file : {"/voter.db", "/voter.db-wal", "/lives.json", "/lock"})
    CHECK(mode(data + file) == 0600);
  stop(*node);
  CHECK(fs::exists(data + "/voter.db"));
}

TEST_CASE("config: a pipe is read to its end, an endless or silent one is refused in time") {
  const marked mark;
  const scratch files;
  const auto fifo = files.file("fifo");
  REQUIRE(::mkfifo(fifo.c_str(), 0600) == 0);
  const auto run = [&](const std::string& config) {
    return mark.run({"status", "--config", config, "--join-timeout", "1s"});
  };
  const auto endless = run("/dev/zero");
  CHECK(endless.status == 64);
  CHECK(contains(endless.err, "/dev/zero: it is larger than 1048576 bytes"));
  const auto silent = run(fifo);
  CHECK(silent.status == 64);
  CHECK(contains(silent.err, fifo + ": no data arrived for 5 s"));
  // In pieces.
  REQUIRE(shell("(printf '{\"nosuch'; sleep 0.2; printf 'key\": 1}') > " + fifo + " &"));
  const auto piped = run(fifo);
  CHECK(piped.status == 64);
  CHECK(contains(piped.err, "nosuchkey"));
}

TEST_CASE("config: a pipe can be read once, and `status` names the cluster that stands there") {
  const three_nodes nodes{"1s", {"--cluster", "shop"}};
  const scratch files;
  const auto fifo = files.file("fifo");
  REQUIRE(::mkfifo(fifo.c_str(), 0600) == 0);
  REQUIRE(shell(R"(printf '{"cluster": "shop"}' > )" + fifo + " &"));
  const auto status = nodes.mark().run(
    {"status", "--voters", nodes.voters(), "--ttl", "1s", "--config", fifo, "--json"});
  CHECK(status.status == 0);
  CHECK(status.err.empty());
  CHECK(status.json()["cluster"] == "shop");
}

} // namespace restore_test
