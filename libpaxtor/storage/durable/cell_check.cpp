// D6: the check of a whole `state.db`, which needs no checksums of pages.

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "libpaxtor/storage/durable/cell_tables.hpp"

namespace paxtor::storage {

namespace {

/// Without the numbers in the names of indexes, and the quotes that a renamed table gets.
std::multiset<std::string> schema_of(connection& db) {
  std::multiset<std::string> all;
  for (auto row = db.use("SELECT sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite_stat%'");
       row.step();) {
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

/// Newer versions of SQLite check that a partial index has all its rows, but not that it has no
/// others. An old page may have some. REQUIRES: the schema is ours.
void check_partial_indexes(connection& db) {
  constexpr const char* comparisons =
    "SELECT printf('SELECT (SELECT count(*) FROM %s INDEXED BY %s%s)"
    " = (SELECT count(*) FROM %s NOT INDEXED%s)', tbl_name, name, filter, tbl_name, filter)"
    " FROM (SELECT tbl_name, name, substr(sql, instr(sql, ' WHERE ')) AS filter FROM sqlite_schema"
    " WHERE instr(sql, ' WHERE ') > 0)";
  for (auto row = db.use(comparisons); row.step();)
    if (db.query_number(std::string{row.bytes(0)}) != 1)
      throw db_error(db.file() + ": an index has other rows than its table", db_fault::damaged);
}

} // namespace

void cell_tables::check_whole(const check_progress& progress,
                              const damage_handler& on_damaged_row) {
  progress("checking the saved state", 0, 0);
  cell_tables blank{connection::in_memory, true, 0};
  blank.create({});
  if (schema_of(db_) != schema_of(blank.db_))
    throw db_error(db_.file() + ": the description of its tables is damaged", db_fault::damaged);
  // Free pages too: a scrub would stop at one that cannot be read.
  constexpr std::uint64_t pages_at_once = 1024;
  const auto pages = db_.query_number("PRAGMA page_count");
  for (std::uint64_t page = 0; db_.check_pages(page, pages_at_once); page += pages_at_once)
    progress("reading the pages of the saved state", std::min(page, pages), pages);
  auto expected = summary();
  const auto total =
    expected.main.cells + expected.main.erased + expected.staged.cells + expected.staged.erased;
  std::uint64_t rows = 0;
  const auto on_row = [&] { progress("checking the rows of the saved state", ++rows, total); };
  for (const auto area : {registry::cell_area::main, registry::cell_area::staged})
    if (check_rows(area, on_row, on_damaged_row) != expected.tally(area))
      throw db_error(db_.file() + ": rows of the saved state are missing or out of date",
                     db_fault::damaged);
  const auto on_indexes = [&] { progress("checking the indexes of the saved state", 0, 0); };
  on_indexes();
  check_partial_indexes(db_);
  db_.check_integrity(on_indexes);
}

} // namespace paxtor::storage
