// Where a store lies: copies, restores, crashes between its database and the note beside it.

#include <doctest/doctest.h>

#include <fstream>
#include <functional>
#include <memory>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libpaxtor/storage/side_note.hpp"
#include "libpaxtor/storage/sqlite_db.hpp"
#include "libpaxtor/storage/sqlite_inspect.hpp"
#include "test/unit/store_help.hpp"

namespace paxtor::paxos::test::store_place_test {

namespace {

using storage::side_note;

/// Opens the store, writes a promise, and closes it in good order.
void live(const std::string& path, std::uint64_t round) {
  sqlite_store store{path, voter_id{7}};
  REQUIRE(store.load().outcome.ok());
  REQUIRE(store.append({one(1, write_promise{{round, voter_id{1}}})}).ok());
}

/// Another process writes a promise, and is killed: nothing is closed.
void promise_and_die(const std::string& path, std::uint64_t round) {
  const auto child = ::fork();
  if (child == 0) {
    sqlite_store store{path, voter_id{7}};
    const auto done = store.append({one(1, write_promise{{round, voter_id{1}}})}).ok();
    ::_exit(done ? 0 : 1);
  }
  int status = 1;
  REQUIRE(::waitpid(child, &status, 0) == child);
  REQUIRE(status == 0);
}

void run(const std::string& command) {
  CAPTURE(command);
  REQUIRE(std::system(command.c_str()) == 0);
}

mode_t mode_of(const std::string& file) {
  struct stat about {};
  REQUIRE(::stat(file.c_str(), &about) == 0);
  return about.st_mode & 07777;
}

bool refused(const std::string& path) {
  const auto why = problem(path);
  CHECK(why.find("is a copy, or was restored") != std::string::npos);
  CHECK_FALSE(storage::inspect(path).copied.empty());
  return !why.empty();
}

} // namespace

TEST_CASE("L5: a store that was restored is refused, in whatever way it was put back") {
  const char* ways[] = {
    "cp -a $KEEP/. $DATA/",
    "cp -r $KEEP/. $DATA/",
    "cat $KEEP/voter.db > $DATA/voter.db",
    "tar c -C $KEEP . | tar x -C $DATA",
    "rm -rf $DATA/* && cp -a $KEEP/. $DATA/",
    "cat $KEEP/voter.db > $DATA/voter.db && rm $DATA/voter.note-* && cp -a $KEEP/voter.note-* "
    "$DATA/",
    // The file system may give the old numbers again.
    "cd $DATA && for f in *; do rm $f; cp -a $KEEP/$f . 2>/dev/null; done; cp -a "
    "$KEEP/voter.note-* .",
  };
  for (const auto* way : ways) {
    CAPTURE(way);
    folder f;
    folder kept;
    live(f.path, 3);
    run("cp -a " + f.path + "/. " + kept.path + "/");
    live(f.path, 9);
    run("KEEP=" + kept.path + "; DATA=" + f.path + "; " + way);
    REQUIRE(refused(f.path));
    // To look, or to try, changes nothing.
    REQUIRE(refused(f.path));
  }
}

TEST_CASE("L5: a copy that was taken while the voter ran is refused after its orderly stop") {
  folder f;
  folder kept;
  {
    sqlite_store store{f.path, voter_id{7}};
    REQUIRE(store.append({one(1, write_promise{{3, voter_id{1}}})}).ok());
    run("cp -a " + f.path + "/. " + kept.path + "/");
    REQUIRE(store.append({one(2, write_promise{{9, voter_id{1}}})}).ok());
  }
  run("cp -a " + kept.path + "/. " + f.path + "/");
  CHECK(refused(f.path));
}

TEST_CASE("L5: a database that was put back under the log of a killed run is refused") {
  folder f;
  folder kept;
  const auto accept = [&f](std::uint64_t round, int times) {
    sqlite_store store{f.path, voter_id{7}};
    REQUIRE(store.load().outcome.ok());
    for (int i = 0; i < times; ++i)
      for (std::uint64_t at = 1; at <= 300; ++at)
        REQUIRE(store.append({one(at, value(at, round, std::string(3000, 'x')))}).ok());
    REQUIRE(store.append({one(301, write_promise{{round, voter_id{1}}})}).ok());
    if (round == 9)
      ::_exit(0); // killed: nothing is closed
  };
  accept(3, 1);
  run("cp -a " + f.path + "/. " + kept.path + "/");
  SUBCASE("after little work") {
    if (const auto child = ::fork(); child == 0)
      accept(9, 0);
    else
      REQUIRE(::waitpid(child, nullptr, 0) == child);
  }
  SUBCASE("after more than the log holds") {
    if (const auto child = ::fork(); child == 0)
      accept(9, 7);
    else
      REQUIRE(::waitpid(child, nullptr, 0) == child);
  }
  // The run's own database and log are fine.
  CHECK(storage::inspect(f.path).copied.empty());
  run("cat " + kept.file() + " > " + f.file());
  CHECK(refused(f.path));
}

TEST_CASE("L5: what people do with a directory that is no restore is no reason to refuse it") {
  folder f;
  const auto data = f.path + "/data";
  fs::create_directory(data);
  live(data, 3);
  for (const std::string what :
       {"mv $DATA $DATA-x && mv $DATA-x $DATA", "chown -R 4711:4711 $DATA; chown -R $(id -u) $DATA",
        "chmod -R u+rwX,g+rX $DATA", "touch $DATA/*", "cp -al $DATA $DATA-links",
        "mkdir $DATA-out && cp -a $DATA/. $DATA-out/", "touch $DATA/voter.note-mine"}) {
    CAPTURE(what);
    run("DATA=" + data + "; " + what);
    live(data, 4);
  }
  // A version that knows nothing of notes, in between, leaves what it does not know.
  CHECK(load(data).promised.round == 4);
  CHECK(storage::inspect(data).copied.empty());
}

TEST_CASE(
  "a store that was removed without its note is no reason to refuse the one made after it") {
  folder f;
  live(f.path, 3);
  run("rm " + f.path + "/voter.db*");
  live(f.path, 1);
  live(f.path, 2);
  CHECK(load(f.path).promised.round == 2);
}

TEST_CASE(
  "a store over whose directory another was put leaves that one alone, and is whole itself") {
  folder f;
  const auto data = f.path + "/data";
  fs::create_directory(data);
  live(data, 3);
  // As a disk that is mounted only when the node runs already.
  fs::rename(data, f.path + "/disk");
  fs::create_directory(data);
  {
    sqlite_store store{data, voter_id{8}};
    REQUIRE(store.append({one(1, write_promise{{9, voter_id{1}}})}).ok());
    fs::rename(data, f.path + "/below");
    fs::rename(f.path + "/disk", data);
  }
  CHECK(storage::inspect(data).copied.empty());
  live(data, 4);
  CHECK(storage::inspect(f.path + "/below").promised.round == 9);
  live(f.path + "/below", 10);
}

TEST_CASE("a database behind a symbolic link is one as any other, also after a crash") {
  folder f;
  folder disk;
  run("ln -s " + disk.path + "/real.db " + f.file());
  live(f.path, 3);
  promise_and_die(f.path, 9);
  CHECK(storage::inspect(f.path).damages.empty());
  CHECK(load(f.path).promised.round == 9);
}

TEST_CASE("a killed store that an older version refuses keeps the log beside it") {
  folder f;
  live(f.path, 3);
  promise_and_die(f.path, 9);
  const auto set_version = [&f](int version) {
    storage::connection theirs{f.file(), true};
    theirs.keep_log(true);
    theirs.execute("PRAGMA user_version=" + std::to_string(version));
  };
  set_version(sqlite_store::format + 1);
  CHECK(problem(f.path).find("newer version") != std::string::npos);
  REQUIRE(fs::exists(f.file() + "-wal"));
  set_version(sqlite_store::format);
  CHECK(storage::inspect(f.path).promised.round == 9);
  live(f.path, 10);
}

TEST_CASE("a store can be looked at by whoever may only read it") {
  folder f;
  const auto path = f.path + "/a 100%41 #1?";
  run("mkdir '" + path + "'");
  live(path, 3);
  run("chmod -R u=rwX,go=rX " + f.path);
  const auto child = ::fork();
  if (child == 0) {
    if (::geteuid() == 0 && ::setresuid(65534, 65534, 65534) != 0)
      ::_exit(2);
    try {
      ::_exit(storage::inspect(path).promised.round == 3 ? 0 : 1);
    } catch (const std::exception& why) {
      std::fprintf(stderr, "%s\n", why.what());
      ::_exit(3);
    }
  }
  int status = 1;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(status == 0);
}

TEST_CASE("a crash at any step between database and note leaves a store that opens") {
  folder f;
  const side_note beside{f.file()};
  // What the database holds.
  side_note::record now;
  const auto ok = [&](const side_note::record& said) { return beside.check(said).empty(); };
  CHECK(ok(now));
  for (int life = 0; life < 3; ++life) {
    CAPTURE(life);
    // A crash before the database has it, once and again.
    (void)beside.prepare(now);
    CHECK(ok(now));
    beside.settle(now);
    const auto next = beside.prepare(now);
    CHECK(ok(now));
    // In the database, and the note still has its other name.
    CHECK(ok(next));
    // In the middle of settling: the one before is still there.
    const auto before = now;
    if (life == 2) {
      fs::rename(
        f.path + "/voter.note-next", f.path + "/voter.note-" + [&] {
          char text[17];
          std::snprintf(text, sizeof text, "%016llx", static_cast<unsigned long long>(next.number));
          return std::string{text};
        }());
      CHECK(ok(next));
    }
    beside.settle(next);
    CHECK(ok(next));
    beside.settle(next);
    CHECK(ok(next));
    // Never the other way round: a database that is behind its note.
    CHECK_FALSE(ok(before));
    now = next;
  }
  // Garbage where the next one would be.
  std::ofstream{f.path + "/voter.note-next"} << "half";
  CHECK(ok(now));
  const auto next = beside.prepare(now);
  beside.settle(next);
  CHECK(ok(next));
  for (const auto& entry : fs::directory_iterator{f.path})
    fs::remove(entry.path());
  CHECK(beside.check(next).find("is missing") != std::string::npos);
  CHECK_FALSE(ok({next.number, next.file, next.before}));
  // All that was there before goes when a database is made anew.
  std::ofstream{f.path + "/voter.note-00000000000000aa"} << "x";
  const auto fresh = beside.prepare({});
  CHECK_FALSE(ok(fresh));
  beside.replace_all(fresh);
  CHECK(ok(fresh));
}

TEST_CASE("L5: each opening is one more in the chain, and what was remembered of others stays") {
  folder f;
  opening_chain last;
  for (std::uint64_t life = 1; life <= 3; ++life) {
    sqlite_store store{f.path, voter_id{7}};
    REQUIRE(store.load().outcome.ok());
    const auto said = store.openings();
    CHECK(said.said);
    CHECK(said.own.number == life);
    CHECK(said.own.holds(said.own.last()));
    if (life > 1)
      CHECK(said.own.holds(last.last()));
    CHECK(said.known.size() == life - 1);
    last = said.own;
    auto known = said.known;
    known.push_back({voter_id{8 + life}, {life, 5}});
    REQUIRE(store.remember(known).ok());
  }
  const auto found = storage::inspect(f.path);
  CHECK(found.openings == last);
  CHECK(found.known.size() == 3);
  // To look is no opening, nor is a try that was refused.
  (void)load(f.path);
  {
    sqlite_store store{f.path, voter_id{7}};
    CHECK(store.openings().own.number == 4);
    CHECK(store.openings().own.holds(last.last()));
    CHECK_FALSE(problem(f.path).empty());
    store.condemn("node 'b' remembers a later opening");
  }
  for (int i = 0; i < 2; ++i) {
    const auto why = problem(f.path);
    CHECK(why.find("restored or rolled back") != std::string::npos);
    CHECK(why.find("node 'b' remembers") != std::string::npos);
  }
  CHECK(storage::inspect(f.path).openings.number == 4);
  CHECK_FALSE(storage::inspect(f.path).condemned.empty());
}

TEST_CASE("L5: a store of a second cluster is refused as that, and not as a restored one") {
  folder f;
  const auto why = std::string{storage::second_cluster_mark} + "move it away";
  sqlite_store{f.path, voter_id{7}}.condemn(why);
  CHECK(problem(f.path) == f.file() + ": " + why);
}

TEST_CASE("L5: a file is known by its birth too, where the file system tells it") {
  folder f;
  struct statx about {};
  REQUIRE(::statx(AT_FDCWD, f.path.c_str(), 0, STATX_BTIME, &about) == 0);
  const auto identity = storage::identify(f.path);
  CHECK((identity.born_ns != 0) == ((about.stx_mask & STATX_BTIME) != 0));
  CHECK_FALSE(storage::same_file({1, 5}, {1, 6}));
  CHECK(storage::same_file({1, 5}, {1, 0}));
}

TEST_CASE("a copy that was only looked at is a copy still, one that was made anew is none") {
  folder f;
  folder copy;
  live(f.path, 3);
  run("cp -a " + f.path + "/. " + copy.path + "/");
  REQUIRE(refused(copy.path));
  auto state = load(copy.path);
  REQUIRE(refused(copy.path));
  {
    sqlite_store store{copy.path, voter_id{8}, sqlite_store::access::adopt};
    state.self = voter_id{8};
    REQUIRE(store.replace(state).ok());
  }
  sqlite_store store{copy.path, voter_id{9}};
  const auto x = store.load();
  REQUIRE_MESSAGE(x.outcome.ok(), x.outcome.why);
  CHECK(x.state.self == voter_id{8});
  CHECK(x.state.promised.round == 3);
  CHECK(store.openings().own.number == 1);
}

TEST_CASE("what is left of a store can be saved, and no voter goes on with it as it is") {
  folder f;
  {
    sqlite_store store{f.path, voter_id{7}};
    for (std::uint64_t at = 1; at <= 4; ++at)
      REQUIRE(store.append({one(at, value(at, 1, "x"))}).ok());
  }
  promise_and_die(f.path, 2);
  fs::remove(f.file() + "-wal");
  meddle(f.file(), "UPDATE accepted SET value = x'00' WHERE slot = 3");
  recovered state;
  {
    sqlite_store rest{f.path, {}, sqlite_store::access::salvage};
    auto x = rest.load();
    REQUIRE_MESSAGE(x.outcome.ok(), x.outcome.why);
    CHECK(x.state.accepted.size() == 3);
    CHECK_FALSE(x.state.accepted.contains(slot{3}));
    REQUIRE(rest.losses().size() == 2);
    CHECK(rest.losses()[0].find("voter.db-wal is missing") != std::string::npos);
    CHECK(rest.losses()[1] == "slot 3 is damaged");
    state = std::move(x.state);
  }
  // To look changes nothing, and whoever begins to replace it and is killed leaves no voter.
  CHECK(problem(f.path).find("voter.db-wal is missing") != std::string::npos);
  { const sqlite_store store{f.path, voter_id{8}, sqlite_store::access::adopt}; }
  CHECK(problem(f.path).find("its latest writes are lost") != std::string::npos);
  {
    sqlite_store store{f.path, voter_id{8}, sqlite_store::access::adopt};
    state.self = voter_id{8};
    REQUIRE(store.replace(state).ok());
  }
  live(f.path, 5);
  CHECK(load(f.path).self == voter_id{8});
}

TEST_CASE("a store's files are nobody else's, and its name is no URI") {
  folder f;
  {
    const sqlite_store store{f.path, voter_id{7}};
    for (const auto* part : {"", "-wal"})
      CHECK(mode_of(f.file() + part) == 0600);
  }
  for (const auto& entry : fs::directory_iterator{f.path})
    CHECK(mode_of(entry.path()) == 0600);
  // As earlier versions made it.
  ::chmod(f.file().c_str(), 0644);
  live(f.path, 4);
  CHECK(mode_of(f.file()) == 0600);
  ::chmod(f.file().c_str(), 0640);
  live(f.path, 5);
  CHECK(mode_of(f.file()) == 0640);
  const auto here = fs::current_path();
  fs::current_path(f.path);
  fs::create_directory("file:x?mode=memory&y=");
  live("file:x?mode=memory&y=", 6);
  CHECK(fs::exists("file:x?mode=memory&y=/voter.db"));
  CHECK(load("file:x?mode=memory&y=").promised.round == 6);
  CHECK_FALSE(fs::exists("x"));
  fs::current_path(here);
}

} // namespace paxtor::paxos::test::store_place_test
