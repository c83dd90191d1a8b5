// Another SQLite client, such as the sqlite3 shell, opens the store of a crashed voter.

#include <doctest/doctest.h>

#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include <sys/wait.h>
#include <unistd.h>

#include "libpaxtor/storage/log_check.hpp"
#include "libpaxtor/storage/sqlite_inspect.hpp"
#include "libpaxtor/storage/sync_mark.hpp"
#include "test/unit/store_help.hpp"

namespace paxtor::paxos::test::wal_link_test {

namespace {

/// A child process accepts the slots 1 to `slots` in `round`, and exits without closing the store.
void write_and_crash(const folder& dir, std::uint64_t round, std::uint64_t slots,
                     std::size_t value_bytes = 5) {
  const auto child = ::fork();
  if (child == 0) {
    sqlite_store store{dir.path, voter_id{7}};
    for (std::uint64_t where = 1; where <= slots; ++where)
      if (!store.append({one(where, value(where, round, std::string(value_bytes, 'v')))}).ok())
        ::_exit(1);
    ::_exit(0);
  }
  int status = 1;
  REQUIRE(::waitpid(child, &status, 0) == child);
  REQUIRE(status == 0);
}

void query_with_sqlite(const folder& dir) {
  meddle(dir.file(), "SELECT count(*) FROM accepted");
  REQUIRE_FALSE(fs::exists(dir.file() + "-wal"));
}

std::vector<fs::path> links_in(const folder& dir) {
  std::vector<fs::path> links;
  for (const auto& entry : fs::directory_iterator{dir.path})
    if (entry.path().filename().string().starts_with("voter.wal-"))
      links.push_back(entry.path());
  return links;
}

/// Opens the store as a node does, and checks that it has what `write_and_crash` wrote.
void check_whole(const folder& dir, std::uint64_t round, std::uint64_t slots) {
  sqlite_store store{dir.path, voter_id{999}};
  const auto found = store.load();
  REQUIRE_MESSAGE(found.outcome.ok(), found.outcome.why);
  CHECK(found.state.self == voter_id{7});
  REQUIRE(found.state.accepted.size() == slots);
  CHECK(found.state.accepted.at(slot{slots}).at.round == round);
}

} // namespace

TEST_CASE("wal link: a query with SQLite after a crash does the store no harm") {
  // With 1500 slots the WAL has been checkpointed and reused.
  for (const std::uint64_t slots : {3U, 1500U}) {
    const folder dir;
    for (const std::uint64_t round : {1U, 2U}) {
      write_and_crash(dir, round, slots);
      CHECK(links_in(dir).size() == 1);
      query_with_sqlite(dir);
      CHECK(storage::inspect(dir.path).damages.empty());
    }
    check_whole(dir, 2, slots);
    CHECK(links_in(dir).empty());
  }
}

TEST_CASE("wal link: nor does a query after a crash in the middle of a commit") {
  const folder dir;
  write_and_crash(dir, 1, 3, 100'000);
  storage::remove_sync_mark(dir.file());
  // Erases the last frame, so that the frames before it belong to no commit.
  constexpr std::size_t header_bytes = 32;
  constexpr std::size_t frame_bytes = 24 + 4096;
  std::fstream wal{dir.file() + "-wal", std::ios::binary | std::ios::in | std::ios::out};
  std::ostringstream content;
  content << wal.rdbuf();
  const auto frame = (content.view().find_last_not_of('\0') - header_bytes) / frame_bytes;
  wal.seekp(static_cast<std::streamoff>(header_bytes + frame * frame_bytes))
    << std::string(frame_bytes, '\0') << std::flush;
  query_with_sqlite(dir);
  check_whole(dir, 1, 2);
}

TEST_CASE("wal link: a deleted WAL is refused, with the command that puts it back") {
  const folder dir;
  write_and_crash(dir, 1, 3);
  const auto link = fs::canonical(links_in(dir).at(0)).string();
  const auto wal = fs::canonical(dir.file() + "-wal").string();
  fs::remove(wal);
  query_with_sqlite(dir);
  CHECK(problem(dir.path).find("ln -f " + link + " " + wal) != std::string::npos);
  fs::remove(wal);
  fs::create_hard_link(link, wal);
  check_whole(dir, 1, 3);
}

TEST_CASE("wal link: a query with SQLite does not hide a damaged WAL") {
  const folder dir;
  write_and_crash(dir, 1, 20);
  std::fstream{dir.file() + "-wal", std::ios::binary | std::ios::in | std::ios::out}.seekp(20'000)
    << "damage";
  query_with_sqlite(dir);
  CHECK(problem(dir.path).find("is damaged") != std::string::npos);
}

TEST_CASE("wal link: without the link of the last run, the refusal names the sqlite3 shell") {
  const folder dir;
  write_and_crash(dir, 1, 3);
  fs::rename(links_in(dir).at(0), dir.path + "/voter.wal-0000000000000001");
  query_with_sqlite(dir);
  const auto why = problem(dir.path);
  CHECK(why.find("sqlite3") != std::string::npos);
  CHECK(why.find("force-new-cluster") != std::string::npos);
}

TEST_CASE("sync mark: one that a loss of power has left behind does no harm") {
  const folder dir;
  const auto mark = dir.path + "/voter.synced";
  write_and_crash(dir, 1, 50);
  fs::copy_file(mark, mark + ".old");
  // The next run begins the WAL anew, and writes less.
  write_and_crash(dir, 2, 3);
  fs::rename(mark + ".old", mark);
  CHECK(storage::inspect(dir.path).damages.empty());
}

TEST_CASE("sync mark: damage in the last commit is told from a torn write") {
  // The WAL has been checkpointed and reused.
  constexpr std::uint64_t slots = 1100;
  const folder dir;
  write_and_crash(dir, 1, slots);
  CHECK(storage::inspect(dir.path).dropped_commit.empty());
  const auto mark = storage::read_sync_mark(dir.file()).value_or(storage::sync_mark{});
  REQUIRE(mark.frames > 0);
  std::fstream{dir.file() + "-wal", std::ios::in | std::ios::out | std::ios::binary}
    .seekp(32 + std::streamoff{mark.frames} * (24 + 4096) - 100)
    .write("damage", 6);
  SUBCASE("a killed voter has left its mark") {
    CHECK(storage::inspect(dir.path).damages.size() == 1);
    CHECK_FALSE(sqlite_store{dir.path, voter_id{999}}.load().outcome.ok());
  }
  SUBCASE("also after a query with SQLite") {
    query_with_sqlite(dir);
    CHECK_FALSE(sqlite_store{dir.path, voter_id{999}}.load().outcome.ok());
  }
  SUBCASE("a loss of power has spoilt the mark") {
    std::fstream{dir.path + "/voter.synced", std::ios::in | std::ios::out}.seekp(9).put('x');
    CHECK(storage::inspect(dir.path).damages.empty());
    CHECK_FALSE(storage::inspect(dir.path).dropped_commit.empty());
    CHECK_FALSE(sqlite_store{dir.path, voter_id{999}}.warning().empty());
    check_whole(dir, 1, slots - 1);
    CHECK_FALSE(fs::exists(dir.path + "/voter.synced"));
  }
}

TEST_CASE("log check: damage in any frame is noticed, without the mark up to the last commit") {
  constexpr std::streamoff frame_bytes = 24 + 4096;
  const folder dir;
  write_and_crash(dir, 1, 4, 5000);
  const auto log = dir.file() + "-wal";
  const auto mark = storage::read_sync_mark(dir.file()).value_or(storage::sync_mark{});
  std::fstream file{log, std::ios::in | std::ios::out | std::ios::binary};
  const auto flip = [&](std::streamoff place) {
    const auto byte = file.seekg(place).get();
    file.seekp(place).put(static_cast<char>(byte ^ 1)).flush();
  };
  // The commits from this frame's own to the last.
  int commits = 0;
  for (std::streamoff frame = mark.frames; frame-- > 0;) {
    const auto begin = 32 + frame * frame_bytes;
    // The lowest byte of the database's size, which only the last frame of a commit has.
    commits += file.seekg(begin + 7).get() != 0 ? 1 : 0;
    // The page's number, both salts, both checksums, and both ends of the page.
    for (const int offset : {3, 8, 15, 16, 23, 24, 24 + 4095}) {
      CAPTURE(frame);
      CAPTURE(offset);
      flip(begin + offset);
      CHECK(storage::check_log(log, mark) == storage::log_state::damaged);
      CHECK(storage::check_log(log)
            == (commits > 1 ? storage::log_state::damaged : storage::log_state::torn));
      flip(begin + offset);
    }
  }
  CHECK(commits >= 4);
  CHECK(storage::check_log(log, mark) == storage::log_state::whole);
}

} // namespace paxtor::paxos::test::wal_link_test
