#pragma once

/// \file
/// The tables of `state.db` and their checksums, as one SQLite connection sees them.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"
#include "libpaxtor/storage/sqlite_db.hpp"
#include "libpaxtor/storage/store.hpp"

namespace paxtor::storage {

/// All that the file says besides its rows. Each transaction that changes rows also writes this.
struct cell_summary {
  std::vector<voter_id> owners{};
  registry::store_marks marks{};
  registry::row_tally main{};
  registry::row_tally staged{};
  /// Counts the tables that were created. Their indexes have this number in their names, because
  /// SQLite cannot rename an index with its table.
  std::uint64_t tables_created = 0;
  /// Release 0.3.0 drops it, and so shows that it has written the file.
  sums_link link{};

  [[nodiscard]] registry::row_tally& tally(registry::cell_area area) {
    return area == registry::cell_area::main ? main : staged;
  }
  void fields(auto& archive) { archive(owners, marks, main, staged, tables_created, link); }
};

/// One thread at a time uses it. Every function throws db_error. A function that takes a summary
/// to change needs an open transaction, and the caller then stores that summary.
class cell_tables {
public:
  /// Raised when the file changes its meaning.
  static constexpr std::uint64_t format = 1;

  using damage_handler = std::function<void(const db_error&)>;

  /// Opens the file as `connection` does, with a page cache of `cache_bytes`.
  cell_tables(const std::string& file, bool writable, std::size_t cache_bytes,
              std::shared_ptr<page_sums> sums = std::make_shared<page_sums>());

  [[nodiscard]] connection& db() { return db_; }

  /// Makes a blank file an empty store in WAL mode, durably. A crash meanwhile may damage the file.
  void create(cell_summary summary);
  /// Throws if it is another program's file, or has a newer format.
  void check_format();
  /// D6: reads all rows and indexes, and throws unless they are what the summary says. It finds
  /// all damage that could change a result, also without the checksums of the pages.
  /// If `on_damaged_row` is set, a row that fails its own checksums is passed to it, and the check
  /// goes on. Such a row changes no result, because each read of it throws.
  void check_whole(const check_progress& progress, const damage_handler& on_damaged_row = {});

  [[nodiscard]] cell_summary summary();
  void put_summary(const cell_summary& summary);

  // These are the functions of registry::cell_store.
  [[nodiscard]] std::optional<registry::cell_row> find(std::string_view key);
  [[nodiscard]] std::vector<registry::cell_row>
  scan_keys(registry::cell_area area, std::string_view from, const registry::scan_limit& limit);
  [[nodiscard]] std::vector<registry::cell_row>
  scan_changes(const registry::row_position& from, index upto, const registry::scan_limit& limit);
  [[nodiscard]] std::vector<registry::row_position>
  scan_timers(registry::cell_timer timer, const registry::row_position& after, std::size_t most);
  void put_row(registry::cell_area area, const registry::cell_row& row, cell_summary& summary);
  void clear(registry::cell_area area, cell_summary& summary);
  void promote_staged(cell_summary& summary);
  void forget_erased(std::size_t most, cell_summary& summary);

  [[nodiscard]] std::uint64_t free_pages();

private:
  /// A query that returns rows, with and without their parts.
  struct row_query {
    explicit row_query(const std::string& from_clause);
    [[nodiscard]] const char* text(bool with_parts) const {
      return (with_parts ? whole : heads).c_str();
    }

    std::string heads;
    std::string whole;
  };

  /// The statements that both areas have.
  struct area_sql {
    explicit area_sql(const std::string& table);

    row_query find;
    row_query scan;
    row_query by_type;
    row_query by_tag;
    row_query warnings;
    row_query before;
    std::string all;
    std::string insert;
    std::string update;
    std::string remove;
  };

  [[nodiscard]] const area_sql& sql_of(registry::cell_area area) const {
    return area == registry::cell_area::main ? main_ : staged_;
  }
  void create_table(registry::cell_area area, cell_summary& summary);
  /// Reads the table without its indexes, and adds up its rows.
  [[nodiscard]] registry::row_tally check_rows(registry::cell_area area,
                                               const std::function<void()>& on_row,
                                               const damage_handler& on_damaged_row);
  /// D6: damage in the index can hide a row. A search ends between two entries, and if both pass
  /// their checksums, no key lies between them. This reads the first of the two.
  void check_row_before(registry::cell_area area, std::string_view key);
  /// Returns the current row of a row_query, after checking it.
  [[nodiscard]] registry::cell_row read_row(const statement& query, bool with_parts) const;
  [[nodiscard]] std::vector<registry::cell_row> read_rows(statement& query,
                                                          const registry::scan_limit& limit) const;

  // The connection finds its prepared statements by the addresses of these texts.
  area_sql main_;
  area_sql staged_;
  row_query changes_;
  row_query alarms_;
  row_query expiries_;
  row_query erased_;
  connection db_;
};

} // namespace paxtor::storage
