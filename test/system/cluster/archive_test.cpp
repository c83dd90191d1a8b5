// `paxtor state archive` and the commands that read it, with real voters.

#include <csignal>
#include <cstdint>
#include <filesystem>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <doctest/doctest.h>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/text.hpp"
#include "test/system/cluster/kept_nodes.hpp"
#include "test/system/cluster/sql_reader.hpp"
#include "tools/state/archive/archive_writer.hpp"

namespace archive_test {

using namespace paxtor::test;
using nlohmann::json;

namespace {

std::string cart(const json& key, const json& value) {
  return json{
           {"kind", "singleton"}, {"key", key}, {"type", "cart"}, {"schema", 1}, {"value", value}}
           .dump()
         + '\n';
}

/// Without the first line, which has a time.
std::string states_in(const std::string& exported) {
  return exported.substr(exported.find('\n') + 1);
}

struct archived_cluster {
  [[nodiscard]] std::unique_ptr<process> start(words args) const {
    args.insert(args.begin(), "state");
    return nodes.mark.start(args, {"PAXTOR_VOTERS=" + nodes.voters});
  }

  /// Returns what `paxtor state ARGS` prints. It must succeed.
  std::string must(const words& args) const {
    const auto command = start(args);
    auto output = command->read_all(in_time);
    REQUIRE_MESSAGE(command->wait(in_time) == 0, command->read_errors(1s));
    return output;
  }

  void refuses(const words& args, int status, const std::string& text) const {
    const auto command = start(args);
    CHECK(command->wait(in_time) == status);
    const auto errors = command->read_errors(1s);
    CHECK_MESSAGE(contains(errors, text), errors);
  }

  std::string load(const std::string& lines) const {
    return must({"import", nodes.files.write("import.jsonl", lines), "--overwrite", "--restart"});
  }
  void add_moment() const { must({"archive", file, "--until-current"}); }
  [[nodiscard]] std::string export_at(const std::string& moment) const {
    return states_in(must({"export", "--from", file, "--at", moment}));
  }

  kept_nodes nodes;
  const std::string file = nodes.files.file("past");
};

} // namespace

TEST_CASE("archive: its moments are the cluster's exports, with killed leaders and archives") {
  archived_cluster cluster;
  auto& nodes = cluster.nodes;
  paxtor::generator random{1};
  // By the log position from which the cluster has it.
  std::map<std::uint64_t, std::string> exports{{0, states_in(cluster.must({"export"}))}};
  cluster.add_moment();
  auto archive = cluster.start({"archive", cluster.file});
  for (int round = 1; round <= 18; ++round) {
    const auto key = random.below(4);
    auto lines = cart(key, round);
    for (auto row = random.below(8); row > 0; --row)
      lines += json{{"kind", "row"},
                    {"key", key},
                    {"map", "m"},
                    {"row", row},
                    {"value", std::string(random.below(4000), 'x')}}
                 .dump()
               + '\n';
    cluster.load(lines);
    const auto saved = json::parse(cluster.must({"get", std::to_string(key), "--json"}));
    const auto& truth = exports[saved["version"].get<std::uint64_t>()] =
      states_in(cluster.must({"export"}));
    if (round % 6 == 0) {
      const std::string leader = nodes.run("status", {"--json"}).json().at("leader");
      nodes.running.at(leader)->kill_now();
      nodes.begin(leader);
      nodes.wait_ready(leader);
    } else if (random.chance(40)) {
      archive->kill_now();
      archive = cluster.start({"archive", cluster.file});
    }
    if (round % 2 == 0)
      REQUIRE(eventually([&] { return cluster.export_at("latest") == truth; }));
  }
  cluster.refuses({"archive", cluster.file}, 77, "another 'paxtor state archive' writes");
  archive->kill_now();
  CHECK(cluster.export_at("latest") == exports.rbegin()->second);
  const auto positions =
    paxtor::split(sql_reader{cluster.file}("SELECT log_index FROM moments"), '\n');
  CHECK(positions.size() >= 10);
  for (std::size_t i = 0; i < positions.size(); ++i)
    CHECK((cluster.export_at("moment:" + std::to_string(i + 1))
           == std::prev(exports.upper_bound(std::stoull(positions[i])))->second));
}

TEST_CASE("archive: undo brings back changed and erased keys, and erases new ones") {
  const archived_cluster cluster;
  const auto& file = cluster.file;
  const auto pair = json::array({"cart", 7});
  cluster.load(cart(pair, 1) + cart("gone", 2) + cart("same", 3));
  cluster.add_moment();
  CHECK(std::filesystem::status(file).permissions() == std::filesystem::perms{0600});
  cluster.load(cart(pair, 10) + cart("new\x1b", 4) + R"({"kind":"lock","key":"door","value":5})");
  cluster.must({"erase", "gone"});
  cluster.add_moment();

  CHECK(cluster.must({"get", "gone", "--from", file, "--at", "moment:1"}) == "2\n");
  cluster.refuses({"get", "gone", "--from", file}, 1, "--at is moment:2");
  CHECK(json::parse(cluster.must({"list", "cart", "--from", file, "--values", "--json"}))["value"]
        == 10);
  CHECK(cluster.must({"list", "--type", "other", "--from", file}).empty());
  CHECK(cluster.must({"changes", "cart", "--from", file})
        == "singleton [\"cart\",7]: changed\n  value: 1 -> 10\n");
  CHECK(cluster.must({"changes", "--type", "other", "--from", file}).empty());
  const auto keys = cluster.must({"changes", "--from", file, "--only-keys"});
  CHECK(keys == "\"gone\"\n\"new\\u001b\"\n[\"cart\",7]\n\"door\"\n");

  const auto undo =
    cluster.must({"export", "--from", file, "--at", "oldest", "--key", pair.dump(), "--key", "same",
                  "--keys", cluster.nodes.files.write("keys", keys)});
  cluster.refuses({"import", cluster.nodes.files.write("undo", undo)}, 1, "add --overwrite");
  CHECK(contains(cluster.load(undo), "1 created, 3 replaced, 1 unchanged"));
  CHECK(contains(cluster.load(undo), "0 created, 0 replaced, 5 unchanged"));
  cluster.add_moment();
  CHECK(cluster.must({"changes", "--from", file}).empty());
  const auto versions =
    paxtor::split(cluster.must({"versions", "gone", "--from", file, "--json"}), '\n');
  REQUIRE(versions.size() == 2);
  CHECK(json::parse(versions[0])["change"] == "created");
  CHECK(json::parse(versions[1])["moment"] == 2);
  cluster.refuses({"versions", "gone", "--from", file, "--limit", "1"}, 0, "--until moment:2");

  cluster.refuses({"export", "--from", file, "--key", "typo"}, 1, "at any moment");
  cluster.refuses({"changes", "--from", file, "--since", "latest", "--until", "oldest"}, 64,
                  "later");
  cluster.refuses({"archive", file, "--keep", "30"}, 64, "unit");
  cluster.refuses({"mirror", file}, 1, "is not a mirror");
  const auto wrong =
    cluster.nodes.files.write("wrong", R"({"kind":"lock","key":1,"erased":true,"value":1})");
  cluster.refuses({"import", wrong}, 64, "\"erased\"");
  cluster.refuses({"archive", wrong}, 1, "is not an archive");
  cluster.refuses({"list", "--from", wrong, "--at", "1min"}, 1, "is not an archive");
}

TEST_CASE("archive: an undo takes no lock along that has a singleton's key") {
  const archived_cluster cluster;
  const auto& file = cluster.file;
  cluster.load(cart("k", 1));
  cluster.add_moment();
  cluster.load(R"({"kind":"lock","key":"k","value":5})");
  const auto keys = cluster.nodes.files.write("keys", "k\n");
  cluster.refuses({"export", "--keys", keys}, 64, "--singleton");
  CHECK(contains(cluster.must({"export", "--key", "k"}), R"("lock")"));
  cluster.must({"erase", "k", "--singleton"});
  cluster.add_moment();
  CHECK(cluster.must({"changes", "--from", file, "--type", "cart", "--only-keys"}) == "\"k\"\n");
  cluster.refuses({"export", "--from", file, "--at", "oldest", "--keys", keys}, 64, "--singleton");
  cluster.refuses({"export", "--from", file, "--at", "oldest", "--key", "k"}, 64, "--singleton");
  cluster.load(
    cluster.must({"export", "--from", file, "--at", "oldest", "--keys", keys, "--singleton"}));
  CHECK(cluster.must({"get", "k", "--singleton"}) == "1\n");
  CHECK(cluster.must({"get", "k", "--lock"}) == "5\n");
}

TEST_CASE("archive: a full disk ends the command, and keeps the moments") {
  const archived_cluster cluster;
  cluster.load(cart("a", 1));
  cluster.add_moment();
  cluster.load(cart("a", std::string(900'000, 'x')));
  const auto full = cluster.nodes.mark.start_under(
    {"sh", "-c", R"(trap '' XFSZ; ulimit -f 400; exec "$0" "$@")"},
    {"state", "archive", cluster.file, "--voters", cluster.nodes.voters});
  CHECK(full->wait(in_time) == 69);
  CHECK(contains(full->read_errors(1s), "The disk is full"));
  CHECK(cluster.must({"get", "a", "--from", cluster.file}) == "1\n");
  cluster.add_moment();
  CHECK((cluster.export_at("latest") == states_in(cluster.must({"export"}))));
}

TEST_CASE("archive: a forgotten pager does not hold it up, and still gets all its output") {
  const archived_cluster cluster;
  cluster.add_moment();
  std::string lines;
  for (int key = 0; key < 30; ++key)
    lines += cart(key, std::string(10'000, 'x'));
  cluster.load(lines);
  cluster.add_moment();
  std::map<std::string, std::unique_ptr<process>> pagers;
  for (auto args :
       {words{"export"}, words{"changes", "--json"}, words{"list", "--values", "--json"}}) {
    args.insert(args.end(), {"--from", cluster.file});
    auto& pager = pagers[states_in(cluster.must(args))];
    pager = cluster.start(args);
    REQUIRE(pager->read_line(in_time));
  }
  cluster.load(cart(29, 0));
  cluster.add_moment();
  // Only the last connection to close can remove the log.
  CHECK_FALSE(std::filesystem::exists(cluster.file + "-wal"));
  for (const auto& [expected, pager] : pagers) {
    CHECK((pager->read_all(in_time) == expected));
    CHECK(pager->wait(in_time) == 0);
  }
}

TEST_CASE("archive: --compare heals one that has skipped a save") {
  const archived_cluster cluster;
  cluster.load(cart("a", 1));
  cluster.add_moment();
  cluster.load(cart("a", 2));
  const auto other = cluster.nodes.files.file("other");
  cluster.must({"archive", other, "--until-current"});
  {
    paxtor::tools::archive_writer skipping{cluster.file, {}, [] {}};
    skipping.apply({}, paxtor::tools::archive_writer{other, {}, [] {}}.cursor());
    skipping.commit();
  }
  cluster.add_moment();
  REQUIRE(cluster.must({"get", "a", "--from", cluster.file}) == "1\n");
  cluster.must({"archive", cluster.file, "--until-current", "--compare"});
  CHECK(cluster.must({"get", "a", "--from", cluster.file}) == "2\n");
}

TEST_CASE("archive: a kept file of format 1 reads as it did, rebuilds a cluster, and goes on") {
  const archived_cluster cluster;
  const auto& file = cluster.file;
  const std::string packed = PAXTOR_ROOT "/test/compat/data/archive-1.tar.xz";
  process unpack{{"tar", "-xJf", packed, "-C", cluster.nodes.files.file("")}};
  REQUIRE(unpack.wait(in_time) == 0);
  cluster.refuses({"moments", "--from", file, "--max-lag", "1s"}, 1, "the latest moment is");
  cluster.refuses({"archive", file}, 64, "--new-cluster");
  cluster.load(cluster.must({"export", "--from", file}));
  cluster.must({"archive", file, "--new-cluster", "--until-current"});
  CHECK(cluster.must({"get", "alice", "--from", file}) == "{\"cents\":700}\n");
  CHECK(
    json::parse(cluster.must({"moments", "--from", file, "--max-lag", "1h", "--json"}))["periods"]
      .back()["first_moment"]
    == 4);
  for (const std::string moment : {"1", "2", "3"})
    CHECK((cluster.export_at("moment:" + moment)
           == states_in(cluster.nodes.files.read(moment + ".jsonl"))));
}

} // namespace archive_test
