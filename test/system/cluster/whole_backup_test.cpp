// Backups and exports are whole or fail, end under writes, and leave no copy of the state behind.

#include <csignal>
#include <filesystem>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include <doctest/doctest.h>
#include <sys/stat.h>

#include "libpaxtor/base/random.hpp"
#include "libpaxtor/registry/cells/map_cell_store.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/storage/durable/cell_tables.hpp"
#include "libpaxtor/storage/snapshot_file.hpp"
#include "test/system/cluster/support.hpp"
#include "tools/state/backup/stamp_store.hpp"

namespace whole_backup_test {

using namespace paxtor::test;
namespace fs = std::filesystem;
namespace registry = paxtor::registry;
namespace storage = paxtor::storage;

namespace {

/// One voter with 3 MB of state in its state.db, and a backup of it. A sole voter does not scrub.
struct saved_voter {
  saved_voter() {
    fs::create_directory(temporary);
    begin();
    std::string map = R"({"kind":"singleton","key":"map","type":"t","schema":1,"value":1})";
    for (int row = 0; row < 20; ++row)
      map += R"({"kind":"row","key":"map","map":"m","row":)" + std::to_string(row) + R"(,"value":")"
             + std::string(2000, 'r') + "\"}\n";
    must({"state", "import", files.write("map.jsonl", map)});
    must({"state", "import", states_file('a')});
    // Each backup makes the voter store a snapshot. The second one has no copy of these rows.
    must({"snapshot", "save", backup});
    must({"state", "import", files.write("last.jsonl", R"({"kind":"lock","key":"z","value":1})")});
    must({"snapshot", "save", backup});
  }

  void begin(words flags = {}) {
    flags.insert(flags.end(), {"--first-start", "--state-cache", "1MiB"});
    voter = mark.launch({PAXTOR_PROGRAM, "node", "a", voters, directory, flags});
    std::ignore = await_ready(*voter, "a", in_time);
  }

  /// Stops the voter, and deletes one row of its state.db, and gives the pages right checksums.
  void lose_row(const std::string& condition) const {
    voter->signal(SIGTERM);
    REQUIRE(voter->wait(in_time));
    const auto sums = std::make_shared<storage::page_sums>();
    storage::cell_tables tables{directory + "/state.db", true, 0, sums};
    const auto link = tables.summary().link;
    REQUIRE(sums->load(directory + "/state.sums", link));
    sums->keep_in(directory + "/state.sums", link);
    auto& db = tables.db();
    db.execute("DELETE FROM cells WHERE key = (SELECT min(key) FROM cells WHERE " + condition
               + ")");
    auto deleted = db.use("SELECT changes()");
    REQUIRE(deleted.step());
    REQUIRE(deleted.number(0) == 1);
  }

  [[nodiscard]] std::string states_file(char letter) const {
    std::string lines;
    for (int key = 0; key < 300; ++key)
      lines += R"({"kind":"lock","key":"k)" + std::to_string(key) + R"(","value":")"
               + std::string(10'000, letter) + "\"}\n";
    return files.write(letter + std::string{".jsonl"}, lines);
  }

  [[nodiscard]] words variables() const {
    return {"PAXTOR_VOTERS=" + voters, "TMPDIR=" + temporary};
  }
  [[nodiscard]] outcome run(const words& args) const { return mark.run(args, variables()); }

  void must(const words& args) const {
    const auto result = run(args);
    REQUIRE_MESSAGE(result.status == 0, result.err);
  }

  /// Runs a script in the test's directory, in which `paxtor` is the program.
  [[nodiscard]] outcome shell(const std::string& script) const {
    const auto child = mark.start_under(
      {"/bin/bash", "-c",
       R"(paxtor() { "$0" "$@"; }; export PAXTOR_VOTERS=$1 TMPDIR=$2; cd "$3"; )" + script},
      {voters, temporary, files.file("")});
    outcome result;
    result.status = child->wait(5 * in_time).value_or(-1);
    result.err = child->read_errors(100ms);
    return result;
  }

  /// Checks that the export fails, and that an import would refuse what it has written.
  void check_export_fails(const std::string& flags) const {
    const auto result = shell("paxtor state export " + flags + " > out.jsonl");
    INFO(flags, ": ", result.err);
    CHECK(result.status != 0);
    CHECK_FALSE(contains(files.read("out.jsonl"), R"({"end":)"));
  }

  const scratch files;
  const marked mark;
  const std::string voters = paxtor::tools::address_book{}.voters({"a"});
  const std::string directory = files.file("a");
  const std::string temporary = files.file("tmp");
  const std::string backup = files.file("backup");
  std::unique_ptr<process> voter;
};

using row_list = std::vector<registry::cell_row>;

/// Copies a backup with right checksums. `edit` gets the rows of its first page that has several.
void rewrite_backup(const std::string& from, const std::string& to,
                    const std::function<void(row_list&)>& edit) {
  storage::snapshot_writer out{to};
  bool edited = false;
  const auto read = storage::read_snapshot_file(from, {}, [&](registry::cell_page page) {
    if (!edited && page.rows.size() > 1) {
      edit(page.rows);
      edited = true;
    }
    REQUIRE(out.add_page({}, page).ok());
  });
  REQUIRE(read);
  REQUIRE(edited);
  auto file = *read;
  REQUIRE(out.finish(file).ok());
}

constexpr const char* row_of_a_key = R"(key = CAST('l"k123"' AS BLOB))";
/// Behind the owner rows, which no export needs.
constexpr const char* row_of_a_map = "key >= x'700000000000000001'";

bool has_cell_store(const std::string& directory) {
  std::error_code missing;
  for (const auto& entry : fs::directory_iterator{directory, missing})
    if (entry.path().filename().string().starts_with("state."))
      return true;
  return false;
}

} // namespace

TEST_CASE("whole backup: inspect, restore and export agree on a missing or outdated row") {
  const saved_voter cluster;
  const auto copy = cluster.files.file("copy");
  const auto check_refused = [&](const std::string& finding) {
    for (const auto& args : {words{"snapshot", "inspect", copy},
                             words{"snapshot", "restore", copy, "--data-dir", copy + ".d"},
                             words{"state", "export", "--from", copy}}) {
      const auto result = cluster.run(args);
      CHECK(result.status == 1);
      CHECK_MESSAGE(contains(result.err, finding), result.err);
    }
    CHECK_FALSE(has_cell_store(copy + ".d"));
  };
  rewrite_backup(cluster.backup, copy, [](row_list&) {});
  cluster.must({"snapshot", "inspect", copy});
  rewrite_backup(cluster.backup, copy, [](row_list& rows) { rows.erase(rows.begin()); });
  check_refused("rows in place of");
  rewrite_backup(cluster.backup, copy,
                 [](row_list& rows) { rows.front().stamp = rows.front().stamp.next(); });
  check_refused("out of date");
}

TEST_CASE("whole backup: the store of stamps adds up as a store of rows does") {
  paxtor::generator random{1};
  const auto stamps = paxtor::tools::make_stamp_store();
  registry::map_cell_store model;
  for (std::uint64_t stamp = 1; stamp <= 200; ++stamp) {
    const auto area = random.chance(50) ? registry::cell_area::main : registry::cell_area::staged;
    const row_list rows{{std::to_string(random.below(5)), paxtor::index{stamp}, 0, 0,
                         paxtor::blob{random.chance(40) ? "" : "head"}}};
    const bool promotes = random.chance(5);
    for (registry::cell_store* store : {stamps.get(), static_cast<registry::cell_store*>(&model)}) {
      store->write(area, rows, {});
      if (promotes)
        store->promote_staged({});
    }
    REQUIRE(stamps->tally(area).cells == model.tally(area).cells);
    REQUIRE(stamps->tally(area).checksum == model.tally(area).checksum);
  }
}

TEST_CASE("whole backup: one of a later release is not called damaged") {
  const scratch files;
  registry::image_writer image;
  image.text("paxtor registry");
  image.number(registry::image_version + 1);
  const auto file = storage::make_snapshot_file(
    {"shop", paxtor::cluster_id{7}, 3000, 1000, paxtor::slot{1}, paxtor::index{1}},
    paxtor::blob{image.take()});
  REQUIRE(storage::write_snapshot_file(files.file("backup"), file).ok());
  const auto result = marked{}.run({"snapshot", "inspect", files.file("backup")});
  CHECK(result.status == 1);
  CHECK_MESSAGE(contains(result.err, "holds data of a newer version"), result.err);
}

TEST_CASE("whole backup: a leader that has lost a row gives no backup and no export") {
  for (const auto* row : {row_of_a_key, row_of_a_map}) {
    CAPTURE(row);
    saved_voter cluster;
    const auto good = cluster.files.read("backup");
    cluster.lose_row(row);
    cluster.check_export_fails("--from a");
    cluster.check_export_fails(row == row_of_a_key ? "--from a k1" : "--from a --key map");
    CHECK(cluster.shell("paxtor state export --from a --skip-damaged > out.jsonl").status == 0);
    CHECK(fs::is_empty(cluster.temporary));

    cluster.begin();
    cluster.check_export_fails("");
    cluster.check_export_fails(row == row_of_a_key ? "--lock k1" : "--key map");
    CHECK(cluster.run({"snapshot", "save", cluster.backup}).status != 0);
    CHECK((cluster.files.read("backup") == good));
    CHECK(cluster.shell("paxtor snapshot save - > piped").status != 0);
    CHECK(cluster.run({"snapshot", "inspect", cluster.files.file("piped")}).status == 1);
  }
}

TEST_CASE("whole backup: an export is of one moment, and a change meanwhile hides no loss") {
  saved_voter cluster;
  // The export waits for its reader, so it has not reached these keys when they change.
  const auto export_during = [&cluster](const std::string& change) {
    return cluster.shell("set -o pipefail; paxtor state export | { read -r; " + change
                         + "; cat > out.jsonl; }");
  };
  const auto whole = export_during("paxtor state erase k99");
  CHECK_MESSAGE(whole.status == 0, whole.err);
  CHECK_FALSE(contains(whole.err, "warning"));
  CHECK(contains(cluster.files.read("out.jsonl"), R"("k99")"));

  cluster.lose_row(row_of_a_key);
  cluster.begin();
  CHECK(
    export_during(R"(echo '{"kind":"lock","key":"new","value":1}' | paxtor state import -)").status
    != 0);
}

TEST_CASE("whole backup: an export of a busy cluster finds a lost key without an operator") {
  saved_voter cluster;
  REQUIRE(cluster
            .shell("paxtor certs authority --voters $PAXTOR_VOTERS && paxtor certs issue client "
                   "jobs && paxtor certs issue operator alice")
            .status
          == 0);
  bool has_lost_key = false;
  SUBCASE("none is lost") {
    cluster.voter->signal(SIGTERM);
    REQUIRE(cluster.voter->wait(in_time));
  }
  SUBCASE("one is lost") {
    cluster.lose_row(row_of_a_key);
    has_lost_key = true;
  }
  cluster.begin({"--config", cluster.files.file("certs/a/paxtor.json")});
  // The export has not reached the new key yet, so that makes up for the lost one in its count.
  const auto result = cluster.shell(R"(
    set -o pipefail
    paxtor state export --config certs/jobs/paxtor.json | {
      read -r
      echo '{"kind":"lock","key":"new","value":1}' |
        paxtor state import - --config certs/alice/paxtor.json
      cat > out.jsonl
    })");
  INFO(result.err);
  CHECK((result.status != 0) == has_lost_key);
  CHECK(contains(cluster.files.read("out.jsonl"), R"({"end":)") != has_lost_key);
}

TEST_CASE("whole backup: it ends although its reader is slower than the writes") {
  const saved_voter cluster;
  std::ignore = cluster.states_file('b');
  // All 3 MB change for each MB that the reader takes.
  const auto result = cluster.shell(R"(
    set -o pipefail
    paxtor snapshot save - | for letter in b a b a b a b a b a b a b a b a b a b a end; do
      [ $letter != end ] || exit 9
      dd bs=1M count=1 iflag=fullblock status=none > part
      [ -s part ] || exit 0
      cat part >> piped
      paxtor state import $letter.jsonl --overwrite > /dev/null || exit 8
    done)");
  REQUIRE_MESSAGE(result.status == 0, result.err);
  CHECK_FALSE(contains(result.err, "100 %"));
  cluster.must(
    {"snapshot", "restore", cluster.files.file("piped"), "--data-dir", cluster.files.file("new")});
}

TEST_CASE("whole backup: a command that a signal ends leaves no copy of the state") {
  const saved_voter cluster;
  for (const int signal : {SIGPIPE, SIGINT, SIGKILL}) {
    const auto reader =
      cluster.mark.start({"state", "export", "--from", cluster.backup}, cluster.variables());
    REQUIRE(reader->read_line(in_time));
    reader->signal(signal);
    REQUIRE(reader->wait(in_time));
    CHECK(fs::is_empty(cluster.temporary));
  }

  const auto fifo = cluster.files.file("fifo");
  REQUIRE(::mkfifo(fifo.c_str(), 0600) == 0);
  const auto target = cluster.files.file("new");
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    const auto restore = cluster.mark.start({"snapshot", "restore", fifo, "--data-dir", target});
    std::ofstream feed{fifo, std::ios::binary};
    feed << cluster.files.read("backup").substr(0, 1'000'000) << std::flush;
    REQUIRE(eventually(in_time, [&] { return has_cell_store(target); }));
    restore->signal(signal);
    CHECK(restore->wait(in_time) == 128 + signal);
    CHECK_FALSE(has_cell_store(target));
  }
  cluster.must({"snapshot", "restore", cluster.backup, "--data-dir", target});
}

} // namespace whole_backup_test
