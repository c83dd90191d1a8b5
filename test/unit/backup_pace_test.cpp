// A backup's download while the leader's rows keep changing: it ends, or it gives up.

#include <doctest/doctest.h>

#include <cstdint>
#include <string>

#include "libpaxtor/registry/cells/cell_copy.hpp"
#include "libpaxtor/registry/cells/map_cell_store.hpp"
#include "libpaxtor/registry/cells/spilled_parts.hpp"
#include "libpaxtor/session/voter/backup.hpp"

namespace paxtor::session::backup_pace_test {

namespace {

constexpr std::uint64_t row_bytes = 1U << 20U;

enum class workload : std::uint8_t { rewrite, append, append_and_erase };

/// A leader's store and a download from it. Each page has one row of 1 MiB.
class busy_leader {
public:
  explicit busy_leader(std::uint64_t rows) : rows_(rows) {
    while (next_key_ < rows)
      put(next_key_++, false);
    registry::backup_part first;
    first.decided_last = last_;
    download.add(first);
  }

  void write(workload kind) {
    if (kind == workload::append_and_erase)
      put(next_key_ - rows_, true);
    put(kind == workload::rewrite ? next_key_++ % rows_ : next_key_++, false);
  }

  void serve_page() {
    registry::backup_part part;
    part.cells = registry::serve_cells(store_, download.cursor(1).cells.value(), {});
    download.add(part);
    REQUIRE(download.take_page());
    ++pages;
  }

  /// The download then asks for the snapshot.
  [[nodiscard]] bool caught_up() const { return !download.cursor().cells; }

  /// Writes `percent` rows for each 100 pages, until the download has caught up or gives up.
  void run(workload kind, std::uint64_t percent) {
    for (std::uint64_t owed = 0; !caught_up() && !download.outrun();) {
      REQUIRE(pages < 5000);
      serve_page();
      for (owed += percent; owed >= 100; owed -= 100)
        write(kind);
    }
  }

  backup_download download;
  std::uint64_t pages = 0;

private:
  void put(std::uint64_t key, bool erased) {
    last_ = last_.next();
    registry::cell_row row{registry::part_row_key(index{key + 1}, "part"), last_};
    if (!erased) {
      row.head = blob{std::to_string(row_bytes)};
      row.parts = content_;
    }
    store_.write(registry::cell_area::main, {&row, 1}, {last_, last_});
  }

  blob content_{std::string(row_bytes, 'x')};
  registry::map_cell_store store_;
  std::uint64_t rows_;
  std::uint64_t next_key_ = 0;
  index last_;
};

} // namespace

TEST_CASE("backup pace: a download that is faster than the writes catches up") {
  for (const auto kind : {workload::rewrite, workload::append})
    for (const std::uint64_t percent : {0U, 50U, 85U}) {
      CAPTURE(percent);
      busy_leader leader{100};
      leader.run(kind, percent);
      CHECK(leader.caught_up());
    }
}

TEST_CASE("backup pace: a download that the writes outrun gives up after a few rounds") {
  for (const auto kind : {workload::rewrite, workload::append, workload::append_and_erase}) {
    CAPTURE(static_cast<int>(kind));
    busy_leader leader{100};
    leader.run(kind, 100);
    CHECK(leader.download.outrun());
    CHECK(leader.pages < 800);
  }
}

TEST_CASE("backup pace: a small state gets 64 MiB to catch up") {
  busy_leader leader{4};
  leader.run(workload::rewrite, 200);
  CHECK(leader.download.outrun());
  CHECK(leader.pages > 64);
  CHECK(leader.pages < 100);
}

TEST_CASE("backup pace: a backlog that a slow reader has caused is no reason to give up") {
  for (const auto kind : {workload::rewrite, workload::append}) {
    busy_leader leader{20};
    while (!leader.download.chases_writes()) {
      REQUIRE(leader.pages <= 20);
      leader.serve_page();
      for (int i = 0; i < 20; ++i)
        leader.write(kind);
    }
    CHECK(leader.pages >= 20);
    leader.run(kind, 50);
    CHECK(leader.caught_up());
  }
}

} // namespace paxtor::session::backup_pace_test
