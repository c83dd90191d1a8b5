// D10 on the voters: a reader of the feed of rows has all saved state whenever it is current.

#include <array>
#include <map>
#include <string>

#include "libpaxtor/registry/cells/cells.hpp"
#include "test/unit/row_feed_world.hpp"

namespace row_feed_test {

using namespace paxtor;
using namespace paxtor::registry;
using namespace paxtor::registry::test;

namespace {

struct row_reader {
  /// Returns whether the page was current. Then it has checked all that the reader has.
  bool read(row_feed_world& cluster, std::uint64_t page_bytes = 0) {
    const auto page = cluster.page_after(position, page_bytes);
    const auto news = unwrap_rows(page).value();
    last_bytes = paxtor::encode(page).size();
    position = page.next;
    if (news.copy_begin)
      rows.erase(rows.lower_bound(*news.copy_begin), rows.lower_bound(news.copy_end));
    for (auto change : news.rows) {
      if (change.is_partial)
        change.parts.merge(rows[change.key].parts);
      rows[change.key] = change;
    }
    std::erase_if(rows, [](const auto& row) { return row.second.bytes.empty(); });
    if (page.current)
      REQUIRE((states() == cluster.truth()));
    return page.current;
  }

  [[nodiscard]] states_by_row states() const {
    states_by_row all;
    for (const auto& [name, row] : rows) {
      if (is_part_row(name))
        continue;
      const auto kept = cell_of_row({name, {}, 0, 0, row.bytes}, false).value();
      auto& state = all[name] = cells::report_of(kind_of_row(name), key_of_row(name), kept);
      state.spec = kept.spec.view();
      for (const auto& [part, bytes] : row.parts)
        if (!bytes.empty())
          state.parts[part] = bytes.view();
      const auto spill = part_row_key(kept.spill, {});
      for (auto part = rows.lower_bound(spill);
           part != rows.end() && part->first.starts_with(spill); ++part)
        REQUIRE(
          state.parts.emplace(part->first.substr(spill.size()), part->second.bytes.view()).second);
    }
    return all;
  }

  feed_position position;
  std::map<std::string, row_change> rows;
  std::size_t last_bytes = 0;
};

} // namespace

TEST_CASE("D10: readers with any voter and pace have all state when they are current") {
  unsigned currents = 0;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    CAPTURE(seed);
    row_feed_world cluster{seed};
    auto& random = cluster.random;
    std::array<row_reader, 3> readers;
    for (std::size_t step = 0; step < 300; ++step) {
      cluster.step();
      // Each reader pauses for a third of the time.
      for (std::size_t i = 0; i < readers.size(); ++i)
        for (auto pages = (step / 15 + i) % 3 == 0 ? 0 : random.below(5); pages > 0; --pages)
          currents += readers.at(i).read(cluster, random.between(1, 500U << (2 * i))) ? 1 : 0;
    }
  }
  CHECK(currents > 2000);
}

TEST_CASE("D10: a reader becomes current although busy rows are larger than its pages") {
  row_feed_world cluster{1};
  int receipt = 0;
  const auto save_all = [&](std::size_t bytes) {
    for (const auto* name : {"a", "b", "c", "d"})
      cluster.save_parts(name, {{"once:" + std::to_string(++receipt), std::string(bytes, 'r')}});
  };
  save_all(20'000);
  row_reader reader;
  int pages = 0;
  do {
    REQUIRE(++pages < 20);
    save_all(10);
  } while (!reader.read(cluster, 5000));
  save_all(10);
  CHECK(reader.read(cluster));
  CHECK(reader.last_bytes < 500);
}

TEST_CASE("D10: the journal is bounded, and ends without a reader") {
  row_journal journal;
  CHECK_FALSE(journal.is_recording());
  std::uint64_t stamp = 1;
  const auto add = [&] {
    journal.add({++stamp, "s1"},
                {{}, std::vector{std::string(row_journal::max_journal_bytes / 10, 'n')}});
  };
  for (int edits = 0; edits < 20; ++edits) {
    journal.on_read(paxtor::index{stamp});
    add();
  }
  CHECK(journal.edits().size() == 9);
  CHECK(journal.first().value == stamp - 8);
  for (int edits = 0; edits < 9; ++edits)
    add();
  CHECK_FALSE(journal.is_recording());
  CHECK(journal.edits().empty());
}

} // namespace row_feed_test
