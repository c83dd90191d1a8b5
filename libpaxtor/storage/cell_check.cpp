// D6: the check of a whole `state.db`, which needs no checksums of pages.

#include <set>
#include <string>
#include <utility>

#include "libpaxtor/storage/cell_tables.hpp"

namespace paxtor::storage {

namespace {

/// Without the numbers in the names of indexes, and the quotes that a renamed table gets.
std::multiset<std::string> schema_of(connection& db) {
  std::multiset<std::string> all;
  for (auto row = db.use("SELECT sql FROM sqlite_schema"); row.step();) {
    std::string sql{row.bytes(0)};
    if (const auto name_end = sql.find(" ON "); name_end != std::string::npos) {
      const auto number = sql.find_last_not_of("0123456789", name_end - 1) + 1;
      sql.erase(number, name_end - number);
    }
    std::erase(sql, '"');
    all.insert(std::move(sql));
  }
  return all;
}

} // namespace

void cell_tables::check_whole(const check_progress& progress) {
  cell_tables blank{connection::in_memory, true, 0};
  blank.create({});
  if (schema_of(db_) != schema_of(blank.db_))
    throw db_error(db_.file() + ": the description of its tables is damaged", db_fault::damaged);
  auto expected = summary();
  const auto total =
    expected.main.cells + expected.main.erased + expected.staged.cells + expected.staged.erased;
  std::uint64_t rows = 0;
  for (const auto area : {registry::cell_area::main, registry::cell_area::staged})
    if (check_rows(area, [&] { progress("checking the saved state", ++rows, total); })
        != expected.tally(area))
      throw db_error(db_.file() + ": rows of the saved state are missing or out of date",
                     db_fault::damaged);
  db_.check_integrity([&] { progress("checking the indexes of the saved state", 0, 0); });
}

} // namespace paxtor::storage
