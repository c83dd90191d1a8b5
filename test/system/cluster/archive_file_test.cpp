// The archive's file and its times, with voters that are pure classes and a clock that tests set.

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <future>
#include <iostream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <fcntl.h>
#include <sched.h>
#include <sqlite3.h>
#include <sys/mount.h>
#include <unistd.h>

#include "libpaxtor/base/digest.hpp"
#include "test/system/cluster/sql_reader.hpp"
#include "test/system/cluster/support.hpp"
#include "test/unit/row_feed_world.hpp"
#include "tools/state/archive/archive_reader.hpp"
#include "tools/state/archive/archive_writer.hpp"
#include "tools/state/archive/output_spool.hpp"

namespace archive_file_test {

using namespace paxtor::test;
using paxtor::state_kind;
using paxtor::wall_time;
using paxtor::registry::test::row_feed_world;
using paxtor::registry::test::states_by_row;
using paxtor::tools::archive_reader;
using paxtor::tools::failure;

namespace {

/// In Europe, summer time ends an hour later.
constexpr wall_time midnight{std::chrono::sys_days{std::chrono::year{2026} / 10 / 25}};

states_by_row states_at(archive_reader& reader, std::uint64_t moment) {
  states_by_row all;
  for (const auto kind : {state_kind::singleton, state_kind::lock})
    reader.for_each_key(kind, "", [&](const auto& newest) {
      if (const auto state = reader.state_at(newest, moment, true))
        all[newest.key] = *state;
      return true;
    });
  return all;
}

/// SQLite's default file system while it lives. It counts the syncs of write-ahead logs.
struct log_sync_counter {
  static inline int syncs = 0;
  static inline sqlite3_vfs* real = nullptr;
  static inline const sqlite3_io_methods* real_methods = nullptr;
  static inline sqlite3_io_methods methods{};
  sqlite3_vfs shim = *(real = sqlite3_vfs_find(nullptr));

  log_sync_counter() {
    shim.zName = "counting";
    shim.xOpen = [](sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* out) {
      const auto code = real->xOpen(real, name, file, flags, out);
      if (code == SQLITE_OK && (flags & SQLITE_OPEN_WAL) != 0) {
        methods = *(real_methods = std::exchange(file->pMethods, &methods));
        methods.xSync = [](sqlite3_file* log, int kind) {
          ++syncs;
          return real_methods->xSync(log, kind);
        };
      }
      return code;
    };
    sqlite3_vfs_register(&shim, 1);
  }
  ~log_sync_counter() {
    sqlite3_vfs_unregister(&shim);
    sqlite3_vfs_register(real, 1);
  }
  log_sync_counter(const log_sync_counter&) = delete;
  log_sync_counter& operator=(const log_sync_counter&) = delete;
};

struct archived_world {
  explicit archived_world(std::uint64_t seed = 1, milliseconds kept = 24h) : keep(kept) {
    cluster.emplace(seed);
    restart();
  }

  /// Loses what was not committed.
  void restart() {
    writer.emplace(file, keep, [] { FAIL("the file is locked"); });
  }

  /// Returns whether the page was current.
  bool read_page(std::uint64_t page_bytes = 0) {
    const auto from =
      writer->cursor().cluster == id ? writer->cursor() : paxtor::session::feed_cursor{};
    const auto page = cluster->page_after(from.position, page_bytes);
    const auto rows = paxtor::registry::unwrap_rows(page).value();
    resets += page.reset && from.position.since.valid() ? 1 : 0;
    writer->apply(rows, {id, page.next});
    if (page.current) {
      writer->add_moment(rows, time);
      writer->prune();
      truths[{id.value, cluster->real.at.value}] = cluster->truth();
    }
    return page.current;
  }

  void add_moment(milliseconds later = 1s) {
    time += later;
    while (!read_page()) {
    }
    writer->commit();
  }

  void save(const std::string& value, milliseconds later = 1s) {
    cluster->save_parts("a", {{"value", value}});
    add_moment(later);
  }

  /// Returns how many there are. It closes the writer, whose locks a reader would drop.
  std::uint64_t check_moments() {
    writer.reset();
    archive_reader reader{file};
    const auto& moments = reader.moments();
    for (auto number = moments.first; number <= moments.last; ++number) {
      CAPTURE(number);
      const auto moment = moments.read(number);
      REQUIRE((states_at(reader, number) == truths.at({moment.cluster, moment.log_index})));
    }
    return moments.last - moments.first + 1;
  }

  /// The number of the moment, or the error.
  std::string find(const std::string& typed) {
    writer.reset();
    const auto found = archive_reader{file}.moments().find_typed(typed, time);
    return found ? std::to_string(found->number) : found.why();
  }

  const scratch files;
  std::string file = files.file("past");
  milliseconds keep;
  std::optional<row_feed_world> cluster;
  paxtor::cluster_id id{1};
  std::optional<paxtor::tools::archive_writer> writer;
  wall_time time = midnight;
  unsigned resets = 0;
  /// By cluster and log position.
  std::map<std::pair<std::uint64_t, std::uint64_t>, states_by_row> truths;
};

} // namespace

TEST_CASE("archive: each moment equals the state at its log position, whatever is killed") {
  std::uint64_t moments = 0;
  unsigned resets = 0;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    CAPTURE(seed);
    archived_world w{seed, seed % 4 == 0 ? milliseconds{60s} : 24h};
    paxtor::generator random{seed};
    for (int step = 0; step < 400; ++step) {
      // Another cluster uses the same log positions and spills for other states.
      if (step == 250 && seed % 2 == 1) {
        w.cluster.emplace(seed + 99);
        w.id = w.id.next();
      }
      w.cluster->step();
      w.time += 1s;
      for (auto pages = step / 15 % 4 == 0 ? 0 : random.below(4); pages > 0; --pages)
        w.read_page(random.between(1, 20'000));
      if (random.chance(60))
        w.writer->commit();
      else if (random.chance(8))
        w.restart();
    }
    w.add_moment();
    moments += w.check_moments();
    resets += w.resets;
  }
  CHECK(moments > 600);
  CHECK(resets > 3);
}

TEST_CASE("archive: a key with thousands of versions has each of them, also after pruning") {
  archived_world w{1, 4200s};
  for (int version = 0; version < 4300; ++version)
    w.save(std::to_string(version));
  CHECK(w.check_moments() == 4206);
  // These are more moments than one step prunes.
  w.keep = 1s;
  w.restart();
  while (w.writer->prune())
    w.writer->commit();
  w.writer->commit();
  CHECK(w.check_moments() == 7);
}

TEST_CASE("archive: each moment is synced, so a power failure loses none") {
  const log_sync_counter counter;
  archived_world w;
  w.save("first");
  for (const char* value : {"second", "third"}) {
    const auto before = log_sync_counter::syncs;
    w.save(value);
    CHECK(log_sync_counter::syncs > before);
  }
}

TEST_CASE("archive: it grows with the changes alone") {
  archived_world w;
  w.cluster->save_parts("a", {{"value", std::string(50'000, 'v')}, {"once:1", "old"}});
  w.cluster->save_parts("b", {{"map:1", std::string(50'000, 'r')}, {"map:2", "old"}});
  for (int idle = 0; idle < 10; ++idle)
    w.add_moment();
  w.writer->apply({}, {w.id, {}}); // The feed resets.
  w.cluster->save_parts("a", {{"once:1", "new"}});
  w.cluster->save_parts("b", {{"map:2", "new"}});
  w.add_moment();
  CHECK(w.check_moments() == 2);
  CHECK(sql_reader{w.file}("SELECT count(*) FROM past_states; SELECT bytes FROM past_parts")
        == "2\nold\nold");
}

TEST_CASE("archive: pruning removes erased data, but a jump of the clock prunes nothing") {
  archived_world w{1, 100s};
  w.cluster->save_parts("secret", {{"value", "secret" + std::string(5000, 'x')}});
  w.save("secret");
  w.cluster->save_parts("secret", {{"value", ""}});
  w.save("public", 24h * 3650);
  CHECK(w.check_moments() == 2);
  CHECK(contains(w.files.read("past"), "secret"));
  w.writer.emplace(w.file, std::nullopt, [] {}); // The file remembers the 100 s.
  for (int second = 0; second < 100; ++second)
    w.add_moment();
  CHECK(w.check_moments() == 1);
  CHECK_FALSE(contains(w.files.read("past"), "secret"));
}

TEST_CASE("archive: it prunes on a full disk, however much one moment has") {
  archived_world w;
  const auto disk = w.files.file("disk");
  std::filesystem::create_directory(disk);
  w.writer.reset();
  const auto fill_and_prune = [&] {
    w.file = disk + "/past";
    w.restart();
    const auto fill = [&w] {
      for (char letter = 'a'; letter <= 'z'; ++letter) {
        for (int key = 0; key < 12; ++key)
          w.cluster->save_parts(std::to_string(key), {{"value", std::string(500'000, letter)}});
        w.add_moment(5s);
      }
    };
    CHECK_THROWS_AS(fill(), failure);
    w.writer.reset();
    // Its service starts it again, and another program takes the rest of the disk.
    w.restart();
    std::ofstream{disk + "/other"} << std::string(30 << 20, 'x');
    w.keep = 1s;
    w.restart();
    int steps = 1;
    for (; w.writer->prune(); ++steps)
      w.writer->commit();
    w.writer->commit();
    CHECK(steps > 5);
    CHECK(w.check_moments() == 2);
  };
  // The mount is private to this thread, and ends with it.
  const auto on_small_disk = [&] {
    if (::unshare(CLONE_NEWNS) != 0
        || ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0
        || ::mount("none", disk.c_str(), "tmpfs", 0, "size=44m") != 0)
      return false;
    fill_and_prune();
    return true;
  };
  if (!std::async(std::launch::async, on_small_disk).get())
    MESSAGE("skipped: no small disk can be mounted here");
}

TEST_CASE("archive: a typed time gives the moment before it, or names the nearest ones") {
  archived_world w;
  w.save("1", 10s);
  w.save("2", 2s);
  w.add_moment(3s);
  w.save("3", 45s);
  w.save("4", 4s);
  w.save("5", -2s);
  w.time = midnight + 1h + 1min + 13s;
  for (const auto* typed : {"2026-10-25T00:00:12.000Z",
                            "2026-10-25 00:00:15 UTC",
                            "[2026-10-25t00:00:13,5z]",
                            "2026-10-24 19:00:13 -0500",
                            "02:00:13+02:00",
                            "61min",
                            "1h1m",
                            "61 Minutes ago",
                            " 1 hour  1 min ago\r\n",
                            "moment:2",
                            "Sun Oct 25 00:00:13 UTC 2026",
                            "Sun 25 Oct 2026 12:00:13 AM UTC",
                            "Oct 25 00:00:13Z",
                            "Sun 2026-10-25 00:00:13 UTC",
                            "Sat, 24 Oct 2026 19:00:13 -0500",
                            "Sun Oct 25 02:00:13 2026 +0200",
                            "2026-10-25 05:30:13.5 +0530 IST",
                            "[25/Oct/2026:00:00:13 +0000]",
                            "2026/10/25 00:00:13 UTC",
                            "October 24, 2026 7:00:13 PM -05",
                            "Sun Oct 25 2026 02:00:13 GMT+0200 (Summer Time)",
                            "1792886413",
                            "@1792886413.5",
                            "1792886413000",
                            "1792886413000000000"})
    CHECK_MESSAGE(w.find(typed) == "2", std::string{typed});
  CHECK(w.find("00:00:11.999Z") == "1");
  CHECK(w.find("oldest") == "1");
  CHECK(w.find("latest") == "5");
  CHECK(w.find("00:01:06Z") == "5");
  const std::map<std::string, std::string> errors{
    {"2h", "too old: the archive begins with moment:1 (2026-10-25T00:00:10.000Z)"},
    {"now", "too new: the archive ends with"},
    {"00:00:16Z",
     "give moment:2 (2026-10-25T00:00:15.000Z) or moment:3 (2026-10-25T00:01:00.000Z)"},
    {"00:01:02Z", "set back: give moment:3 (2026-10-25T00:01:00.000Z) or moment:5"},
    {"3660", "is ambiguous"},
    {"1h1", "is not a time"},
    {"1 month ago", "is not a time"},
    {"10/11/2026 00:00", "order of day and month"},
    {"2026-10-25 00:00:13 XST", "abbreviations"},
    {"Dec 31 23:00 UTC", "2025-12-31T23:00:00.000Z is too old"},
    {"Mon Oct 25 00:00:13 UTC 2026", "is not a time"},
    {"Oct 25 26 00:00:13 UTC", "is not a time"},
    {"Oct 00:00:13 UTC", "is not a time"},
    {"17928864130", "is not a time"},
    {"13:00:13 AM", "is not a time"},
    {"", "is not a time"},
    {"moment:6", "The archive has moment:1"}};
  for (const auto& error : errors)
    CHECK_MESSAGE(contains(w.find(error.first), error.second), w.find(error.first));

  const marked mark;
  const auto in_europe = [&](const std::string& typed) {
    return mark
      .run({"state", "list", "--from", w.file, "--at", typed}, {"TZ=CET-1CEST,M3.5.0,M10.5.0/3"})
      .err;
  };
  CHECK(contains(in_europe("2026-10-25 02:00:13"),
                 "give moment:2 (2026-10-25T00:00:13.000Z) or 2026-10-25T01:00:13.000Z"));
  CHECK(contains(in_europe("Oct 25 02:00:13 2026"), "summer time"));
  CHECK(contains(in_europe("Sun Oct 25 02:00:13 CEST 2026"), "--at is moment:2"));
  CHECK(contains(in_europe("Sun Oct 25 02:00:13 CET 2026"), "01:00:13.000Z is too new"));
  CHECK(contains(in_europe("2026-07-01 12:00 CET"), "abbreviations"));
  CHECK(contains(in_europe("1M"), "not as months"));
  CHECK_FALSE(contains(in_europe("1 Min") + in_europe("1H30M") + in_europe("1m"), "months"));
  CHECK(contains(in_europe("2026-03-29 02:30"), "summer time"));
  CHECK(contains(in_europe("2026-10-25 01:30"), "2026-10-24T23:30:00.000Z is too old"));
  CHECK(contains(in_europe("2026-10-25 03:00"), "2026-10-25T02:00:00.000Z is too new"));
  CHECK(contains(in_europe("2026-03-29 01:30"), "2026-03-29T00:30:00.000Z is too old"));
  CHECK(contains(in_europe("2026-03-29 03:30"), "2026-03-29T01:30:00.000Z is too old"));
}

TEST_CASE("archive: a key that an import hides is read as it was before") {
  archived_world w{1, 100s};
  const auto hide = [&](const std::string& name) {
    auto cmd = w.cluster->blank_save(name);
    cmd.schema = paxtor::registry::unfinished_import_schema;
    cmd.replace = true;
    cmd.parts["value"] = paxtor::blob{std::string{"\x09"}};
    w.cluster->commit(cmd);
  };
  const marked mark;
  const auto ask = [&](words args) {
    args.insert(args.begin(), "state");
    args.insert(args.end(), {"--from", w.file});
    return mark.run(args);
  };
  // The values are numbers in CBOR. The large part is stored apart from its version.
  w.cluster->save_parts("a", {{"once:1", std::string(5000, 'x')}});
  w.save("\x01");
  const auto before = w.cluster->truth();
  hide("a");
  hide("abandoned");
  w.add_moment();
  hide("a");
  w.add_moment(5s);
  w.save("\x02", 5s);
  w.writer.reset();
  {
    archive_reader reader{w.file};
    CHECK((states_at(reader, 3) == before));
  }
  const auto during = ask({"export", "--at", "moment:3", "--key", "a"});
  CHECK(contains(during.out, R"("value":1)"));
  CHECK(contains(during.err, "had not finished at moment:3"));
  CHECK(ask({"changes", "--until", "moment:3"}).out.empty());
  const auto versions = ask({"versions", "a"}).out;
  CHECK(contains(versions, "value: 1 -> 2"));
  CHECK(versions.rfind("moment:") == 0);

  // Pruning takes the state from before the import.
  w.restart();
  for (int second = 0; second < 98; ++second)
    w.add_moment();
  REQUIRE(w.find("oldest") == "3");
  const auto refused = ask({"export", "--at", "oldest"});
  CHECK(refused.status == 64);
  CHECK(contains(refused.err, "give moment:4"));
  const auto incomplete = ask({"export", "--at", "moment:4"});
  CHECK(incomplete.status == 1);
  CHECK_FALSE(contains(incomplete.out, R"({"end":)"));
  const auto released = ask({"export", "--at", "moment:4", "--skip-damaged"});
  CHECK(released.status == 0);
  CHECK(contains(released.err, R"("abandoned" is left out)"));
  CHECK(ask({"export", "--key", "abandoned"}).status == 1);
}

TEST_CASE("archive: changes has all keys that an undo needs, and versions all damage") {
  archived_world w;
  const marked mark;
  const auto ask = [&](words args) {
    args.insert(args.begin(), "state");
    args.insert(args.end(), {"--from", w.file});
    return mark.run(args);
  };
  w.cluster->save_parts("payee", {{"value", "\x01"}, {"in:1", *paxtor::from_hex("93c401780000")}});
  w.cluster->save_parts("quiet", {{"value", "\x01"}, {"once:1", "expires"}});
  w.save("\x01");
  w.cluster->save_parts("payee", {{"in:1", ""}});
  w.cluster->save_parts("quiet", {{"once:1", ""}});
  for (int version = 1; version <= 22; ++version)
    w.save(version % 2 == 0 ? "\x01" : "\x02");
  CHECK(ask({"changes", "--only-keys"}).out == "\"payee\"\n");
  const auto count = [&](words args) {
    args.insert(args.begin(), {"versions", "--json"});
    return std::ranges::count(ask(args).out, '\n');
  };
  CHECK(count({"a"}) == 20);
  CHECK(count({"--type", "job"}) == 22);
  CHECK(count({"--prefix", "", "--limit", "3"}) == 3);
  CHECK(count({"--type", "job", "--prefix", "b"}) == 0);
  CHECK(count({"--type", "other"}) == 0);
  CHECK(ask({"versions"}).status == 64);
  w.id = w.id.next();
  w.add_moment();
  CHECK(ask({"changes", "--only-keys"}).out == "\"payee\"\n\"quiet\"\n");
  // An erasure counts for the type that the key had.
  w.save("");
  CHECK(count({"--type", "job"}) == 23);
}

TEST_CASE("archive: output keeps its order if a pager goes on before the command ends") {
  std::array<int, 2> ends{};
  REQUIRE(::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) == 0);
  const std::string filler(static_cast<std::size_t>(::fcntl(ends[0], F_GETPIPE_SZ)), 'x');
  std::string shown;
  const auto read_pipe = [&] {
    auto bytes = filler;
    if (const auto size = ::read(ends[0], bytes.data(), bytes.size()); size > 0)
      shown.append(bytes, 0, static_cast<std::size_t>(size));
  };
  std::cout.flush();
  const int usual_output = ::dup(STDOUT_FILENO);
  ::dup2(ends[1], STDOUT_FILENO);
  paxtor::tools::with_spooled_output([&] {
    std::cout << filler << "spooled" << std::flush;
    read_pipe();
    std::cout << ", later";
    return 0;
  });
  ::dup2(usual_output, STDOUT_FILENO);
  read_pipe();
  for (const int fd : {usual_output, ends[0], ends[1]})
    ::close(fd);
  REQUIRE(shown.starts_with(filler));
  CHECK(shown.substr(filler.size()) == "spooled, later");
}

TEST_CASE("archive: a damaged file is refused, and never misread") {
  archived_world w;
  std::vector<states_by_row> truths;
  for (int moment = 1; moment <= 4; ++moment) {
    for (int step = 0; step < 12; ++step)
      w.cluster->step();
    w.save(std::to_string(moment));
    truths.push_back(w.cluster->truth());
  }
  REQUIRE(w.check_moments() == truths.size());
  const auto sound = w.files.read("past");
  // Each key by itself, because a list of all keys has a further check.
  const auto is_refused = [&] {
    bool refused = false;
    std::optional<archive_reader> reader;
    for (std::size_t moment = 1; moment <= truths.size(); ++moment) {
      for (const auto& [name, state] : truths[moment - 1]) {
        try {
          if (!reader)
            reader.emplace(w.file);
          const auto found = reader->moments().find(midnight + 1s * static_cast<int>(moment));
          const auto newest = reader->find(state.kind, state.key);
          const auto read =
            found && newest ? reader->state_at(*newest, found->number, true) : std::nullopt;
          REQUIRE((read == state));
        } catch (const failure&) {
          refused = true;
        }
      }
    }
    return refused;
  };
  CHECK_FALSE(is_refused());
  for (const auto* change :
       {"DELETE FROM states WHERE key = 's\"a\"'", "DELETE FROM past_states", "DELETE FROM parts",
        "DELETE FROM past_parts WHERE id = 1", "DELETE FROM moments WHERE number = 2",
        "DELETE FROM archive", "UPDATE past_parts SET until = until - 1", "DROP TABLE parts",
        "UPDATE moments SET first_seen_ms = 0", "PRAGMA user_version = 2"}) {
    REQUIRE(sql_reader{w.files.write("past", sound)}(change).empty());
    CHECK_MESSAGE(is_refused(), std::string{change});
  }
  paxtor::generator random{1};
  unsigned refusals = 0;
  for (int round = 0; round < 600; ++round) {
    auto bytes = sound;
    auto place = random.below(bytes.size());
    while (bytes[place] == 'x' || bytes[place] == '\0')
      place = random.below(bytes.size());
    if (round % 20 == 0)
      bytes.resize(place);
    else if (round % 20 < 4)
      bytes.replace(place / 4096 * 4096, 4096, sound, random.below(sound.size() / 4096) * 4096,
                    4096);
    else
      bytes[place] = static_cast<char>(bytes[place] ^ (1 << random.below(8)));
    (void)w.files.write("past", bytes);
    CAPTURE(round);
    refusals += is_refused() ? 1 : 0;
  }
  CHECK(refusals > 200);
}

TEST_CASE("archive: a leader that has lost a row makes no moment") {
  archived_world w;
  w.save("1");
  w.cluster->save_parts("b", {{"value", "2"}});
  const auto page = w.cluster->page_after(w.writer->cursor().position);
  auto rows = paxtor::registry::unwrap_rows(page).value();
  rows.rows.clear();
  w.writer->apply(rows, {w.id, page.next});
  CHECK_THROWS_AS(w.writer->add_moment(rows, w.time), failure);
  w.restart();
  w.add_moment();
  CHECK(w.check_moments() == 2);
}

} // namespace archive_file_test
