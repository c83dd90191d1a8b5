#include "libpaxtor/storage/durable/cell_tables.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/cells/kept_cell.hpp"
#include "libpaxtor/storage/word_sum.hpp"

namespace paxtor::storage {

namespace {

/// "PxSt".
constexpr std::uint64_t cell_application_id = 0x50785374;

/// The columns of a row_query.
enum cell_column : std::uint8_t {
  cell_id,
  cell_key,
  cell_stamp,
  cell_alarm,
  cell_expiry,
  cell_head_sum,
  cell_head,
  cell_parts_sum,
  cell_parts,
  // Only `check_rows` reads these.
  cell_type,
  cell_tag,
  cell_warning,
};

/// SQLite compares integers with a sign. Flipping the top bit keeps the order of unsigned ones.
constexpr std::uint64_t flip_sign(std::uint64_t number) {
  return number ^ (std::uint64_t{1} << 63U);
}

std::uint64_t head_sum_of(const registry::cell_row& row) {
  auto sum = add_bytes_to_sum(0, row.key);
  for (const auto number : {row.stamp.value, row.alarm_ms, row.expiry_ms})
    sum = add_word_to_sum(sum, number);
  return add_bytes_to_sum(sum, row.head.view());
}

std::string cell_table_name(registry::cell_area area) {
  return area == registry::cell_area::main ? "cells" : "staged";
}

void add_to_tally(registry::row_tally& tally, const registry::cell_row& row) {
  ++(row.erased() ? tally.erased : tally.cells);
  if (!row.erased())
    tally.checksum += registry::checksum_term(row.key, row.stamp);
}

void remove_from_tally(registry::row_tally& tally, const registry::cell_row& row) {
  --(row.erased() ? tally.erased : tally.cells);
  if (!row.erased())
    tally.checksum -= registry::checksum_term(row.key, row.stamp);
}

registry::cell_row unchecked_row(const statement& query, bool with_parts) {
  registry::cell_row row{std::string{query.bytes(cell_key)},
                         index{flip_sign(query.number(cell_stamp))},
                         flip_sign(query.number(cell_alarm)), flip_sign(query.number(cell_expiry)),
                         blob::copy_of(query.bytes(cell_head))};
  if (with_parts)
    row.parts = blob::copy_of(query.bytes(cell_parts));
  return row;
}

// A timer of 0, which is 1 << 63 after flip_sign, is stored as NULL.
constexpr std::string_view select_heads =
  "SELECT id, key, stamp, ifnull(alarm, 1 << 63), ifnull(expiry, 1 << 63), head_sum, head";

} // namespace

cell_tables::row_query::row_query(const std::string& from_clause) {
  const std::string columns{select_heads};
  heads = columns + " FROM " + from_clause;
  whole = columns + ", parts_sum, parts FROM " + from_clause;
}

cell_tables::area_sql::area_sql(const std::string& table)
    : find(table + " WHERE key = ?1"),
      scan(table + " WHERE key >= ?1 ORDER BY key"),
      by_type(table + " WHERE key >= ?1 AND type = ?2 ORDER BY key"),
      by_tag(table + " WHERE key >= ?1 AND tag = ?2 ORDER BY key"),
      warnings(table + " WHERE key >= ?1 AND warning = 1 ORDER BY key"),
      before(table + " WHERE key < ?1 ORDER BY key DESC LIMIT 1"),
      all(std::string{select_heads} + ", parts_sum, parts, type, tag, warning FROM " + table),
      remove("DELETE FROM " + table + " WHERE id = ?1") {
  const std::string columns =
    "stamp, alarm, expiry, head_sum, parts_sum, head, parts, type, tag, warning";
  const std::string values = "?1, nullif(?2, 1 << 63), nullif(?3, 1 << 63), ?4, ?5, ?6, ?7,"
                             " nullif(?8, x''), nullif(?9, x''), nullif(?10, 0)";
  insert = "INSERT INTO " + table + "(" + columns + ", key) VALUES(" + values + ", ?11)";
  update = "UPDATE " + table + " SET (" + columns + ") = (" + values + ") WHERE id = ?11";
}

cell_tables::cell_tables(const std::string& file, bool writable, std::size_t cache_bytes,
                         std::shared_ptr<page_sums> sums)
    : main_(cell_table_name(registry::cell_area::main)),
      staged_(cell_table_name(registry::cell_area::staged)),
      changes_("cells WHERE (stamp, key) >= (?1, ?2) AND stamp <= ?3 ORDER BY stamp, key"),
      alarms_("cells WHERE alarm IS NOT NULL AND (alarm, key) > (?1, ?2) ORDER BY alarm, key"),
      expiries_("cells WHERE expiry IS NOT NULL AND (expiry, key) > (?1, ?2) ORDER BY expiry, key"),
      erased_("cells WHERE length(head) = 0 ORDER BY stamp, key LIMIT 1"),
      db_(file, writable, std::move(sums)) {
  if (!writable)
    db_.keep_log(true);
  const auto cache_kib = std::clamp<std::size_t>(cache_bytes >> 10U, 64, std::size_t{1} << 30U);
  // The timeout is for the moments in which SQLite's connections lock the WAL's index.
  db_.execute("PRAGMA busy_timeout=10000; PRAGMA temp_store=MEMORY; PRAGMA trusted_schema=OFF;"
              "PRAGMA cell_size_check=ON; PRAGMA cache_size=-"
              + std::to_string(cache_kib));
}

void cell_tables::create(cell_summary summary) {
  db_.execute("PRAGMA journal_mode=MEMORY; PRAGMA synchronous=FULL; PRAGMA page_size=4096;"
              "PRAGMA auto_vacuum=INCREMENTAL");
  transaction all{db_};
  db_.execute("PRAGMA application_id=" + std::to_string(cell_application_id)
              + "; PRAGMA user_version=" + std::to_string(format)
              + "; CREATE TABLE summary(id INTEGER PRIMARY KEY, sum INTEGER, value BLOB)");
  create_table(registry::cell_area::main, summary);
  create_table(registry::cell_area::staged, summary);
  put_summary(summary);
  all.commit();
  db_.execute("PRAGMA journal_mode=WAL");
}

void cell_tables::create_table(registry::cell_area area, cell_summary& summary) {
  const auto table = cell_table_name(area);
  const auto on_table = "_" + std::to_string(++summary.tables_created) + " ON " + table;
  db_.execute("CREATE TABLE " + table
              + "(id INTEGER PRIMARY KEY, key BLOB, stamp INTEGER, alarm INTEGER, expiry INTEGER,"
                " type BLOB, tag BLOB, warning INTEGER,"
                " head_sum INTEGER, parts_sum INTEGER, head BLOB, parts BLOB)");
  db_.execute("CREATE UNIQUE INDEX by_key" + on_table + "(key)");
  db_.execute("CREATE INDEX by_stamp" + on_table + "(stamp, key)");
  db_.execute("CREATE INDEX by_alarm" + on_table + "(alarm, key) WHERE alarm IS NOT NULL");
  db_.execute("CREATE INDEX by_expiry" + on_table + "(expiry, key) WHERE expiry IS NOT NULL");
  db_.execute("CREATE INDEX by_type" + on_table + "(type, key) WHERE type IS NOT NULL");
  db_.execute("CREATE INDEX by_tag" + on_table + "(tag, key) WHERE tag IS NOT NULL");
  db_.execute("CREATE INDEX warnings" + on_table + "(warning, key) WHERE warning IS NOT NULL");
  db_.execute("CREATE INDEX erased" + on_table + "(stamp, key) WHERE length(head) = 0");
  summary.tally(area) = {};
}

void cell_tables::check_format() {
  const auto version = db_.query_number("PRAGMA user_version");
  if (db_.query_number("PRAGMA application_id") != cell_application_id || version == 0)
    throw db_error(db_.file() + ": is damaged, or does not hold a voter's saved state",
                   db_fault::damaged);
  if (version > format)
    throw db_error(db_.file() + ": has format " + std::to_string(version)
                   + ", and this release reads format " + std::to_string(format)
                   + "; run the newer release that wrote it");
}

cell_summary cell_tables::summary() {
  auto row = db_.use("SELECT sum, value FROM summary WHERE id = 1");
  cell_summary result;
  if (!row.step() || row.number(0) != add_bytes_to_sum(0, row.bytes(1))
      || !decode(row.bytes(1), result))
    throw db_error(db_.file() + ": the summary of the saved state is damaged", db_fault::damaged);
  return result;
}

void cell_tables::put_summary(const cell_summary& summary) {
  const auto bytes = encode(summary);
  db_.use("INSERT OR REPLACE INTO summary(id, sum, value) VALUES(1, ?1, ?2)")
    .bind(add_bytes_to_sum(0, bytes))
    .bind(bytes)
    .run();
}

registry::cell_row cell_tables::read_row(const statement& query, bool with_parts) const {
  auto row = unchecked_row(query, with_parts);
  const auto head_sum = head_sum_of(row);
  if (query.number(cell_head_sum) != head_sum
      || (with_parts
          && query.number(cell_parts_sum) != add_bytes_to_sum(head_sum, row.parts.view())))
    throw db_error(db_.file() + ": the row with the key '" + printable(shortened(row.key))
                     + "' does not match its checksum",
                   db_fault::damaged);
  return row;
}

std::vector<registry::cell_row> cell_tables::read_rows(statement& query,
                                                       const registry::scan_limit& limit) const {
  std::vector<registry::cell_row> rows;
  std::size_t bytes = 0;
  while (query.step()) {
    rows.push_back(read_row(query, limit.with_parts));
    bytes += rows.back().size();
    if (rows.size() >= limit.rows || bytes >= limit.bytes)
      break;
  }
  return rows;
}

registry::row_tally cell_tables::check_rows(registry::cell_area area,
                                            const std::function<void()>& on_row,
                                            const damage_handler& on_damaged_row) {
  registry::row_tally tally;
  for (auto query = db_.use(sql_of(area).all.c_str()); query.step(); on_row()) {
    registry::cell_row row;
    try {
      row = read_row(query, true);
    } catch (const db_error& error) {
      if (!on_damaged_row)
        throw;
      on_damaged_row(error);
      // The tally still checks its key and stamp, and the indexes check its timers and labels.
      add_to_tally(tally, unchecked_row(query, false));
      continue;
    }
    const registry::row_labels stored{std::string{query.bytes(cell_type)},
                                      std::string{query.bytes(cell_tag)},
                                      query.number(cell_warning) == 1};
    if (stored != registry::labels_of(row))
      throw db_error(db_.file() + ": the row with the key '" + printable(shortened(row.key))
                       + "' has a damaged type or tag",
                     db_fault::damaged);
    add_to_tally(tally, row);
  }
  return tally;
}

void cell_tables::check_row_before(registry::cell_area area, std::string_view key) {
  auto query = db_.use(sql_of(area).before.text(false));
  if (query.bind(key).step())
    std::ignore = read_row(query, false);
}

std::optional<registry::cell_row> cell_tables::find(std::string_view key) {
  if (auto query = db_.use(main_.find.text(true)); query.bind(key).step())
    return read_row(query, true);
  std::ignore = scan_keys(registry::cell_area::main, key, {1, 1, false});
  return std::nullopt;
}

std::vector<registry::cell_row> cell_tables::scan_keys(registry::cell_area area,
                                                       std::string_view from,
                                                       const registry::scan_limit& limit) {
  const auto& sql = sql_of(area);
  if (const auto filter = limit.filter.narrowest(); !filter.empty()) {
    const auto& chosen = filter.warning       ? sql.warnings
                         : filter.tag.empty() ? sql.by_type
                                              : sql.by_tag;
    auto query = db_.use(chosen.text(limit.with_parts));
    query.bind(from);
    if (!filter.warning)
      query.bind(filter.tag.empty() ? filter.type : filter.tag);
    return read_rows(query, limit);
  }
  auto query = db_.use(sql.scan.text(limit.with_parts));
  auto rows = read_rows(query.bind(from), limit);
  if (rows.empty() || rows.front().key != from)
    check_row_before(area, from);
  return rows;
}

std::vector<registry::cell_row> cell_tables::scan_changes(const registry::row_position& from,
                                                          index upto,
                                                          const registry::scan_limit& limit) {
  auto query = db_.use(changes_.text(limit.with_parts));
  query.bind(flip_sign(from.number)).bind(from.key).bind(flip_sign(upto.value));
  return read_rows(query, limit);
}

std::vector<registry::row_position> cell_tables::scan_timers(registry::cell_timer timer,
                                                             const registry::row_position& after,
                                                             std::size_t most) {
  const bool alarms = timer == registry::cell_timer::alarm;
  auto query = db_.use((alarms ? alarms_ : expiries_).text(false));
  query.bind(flip_sign(after.number)).bind(after.key);
  std::vector<registry::row_position> found;
  while (found.size() < most && query.step()) {
    auto row = read_row(query, false);
    found.push_back({alarms ? row.alarm_ms : row.expiry_ms, std::move(row.key)});
  }
  return found;
}

void cell_tables::put_row(registry::cell_area area, const registry::cell_row& row,
                          cell_summary& summary) {
  const auto& sql = sql_of(area);
  std::optional<std::uint64_t> id;
  if (auto old = db_.use(sql.find.text(false)); old.bind(row.key).step()) {
    id = old.number(cell_id);
    remove_from_tally(summary.tally(area), read_row(old, false));
  }
  // SQLite merges pages that are nearly empty after a DELETE, but not after an UPDATE.
  if (id && row.erased()) {
    db_.use(sql.remove.c_str()).bind(*id).run();
    id.reset();
  }
  const auto head_sum = head_sum_of(row);
  const auto labels = registry::labels_of(row);
  auto put = db_.use((id ? sql.update : sql.insert).c_str());
  put.bind(flip_sign(row.stamp.value)).bind(flip_sign(row.alarm_ms)).bind(flip_sign(row.expiry_ms));
  put.bind(head_sum).bind(add_bytes_to_sum(head_sum, row.parts.view()));
  put.bind(row.head.view()).bind(row.parts.view());
  put.bind(labels.type).bind(labels.tag).bind(std::uint64_t{labels.warning});
  (id ? put.bind(*id) : put.bind(row.key)).run();
  add_to_tally(summary.tally(area), row);
}

void cell_tables::clear(registry::cell_area area, cell_summary& summary) {
  db_.execute("DELETE FROM " + cell_table_name(area));
  summary.tally(area) = {};
}

void cell_tables::promote_staged(cell_summary& summary) {
  db_.execute("DROP TABLE cells; ALTER TABLE staged RENAME TO cells");
  summary.main = summary.staged;
  create_table(registry::cell_area::staged, summary);
}

void cell_tables::forget_erased(std::size_t most, cell_summary& summary) {
  for (; most > 0; --most) {
    std::uint64_t id = 0;
    {
      auto oldest = db_.use(erased_.text(false));
      if (!oldest.step())
        return;
      id = oldest.number(cell_id);
      const auto row = read_row(oldest, false);
      summary.marks.horizon = std::max(summary.marks.horizon, row.stamp);
      remove_from_tally(summary.main, row);
    }
    db_.use(main_.remove.c_str()).bind(id).run();
  }
}

std::uint64_t cell_tables::free_pages() {
  return db_.query_number("PRAGMA freelist_count");
}

} // namespace paxtor::storage
