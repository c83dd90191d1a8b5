#include "tools/state/backup/stamp_store.hpp"

#include <cstdint>
#include <utility>

#include "tools/state/temporary_database.hpp"

namespace paxtor::tools {

namespace {

class stamp_store final : public registry::cell_store {
public:
  stamp_store() {
    on_temporary_database(purpose, [this] {
      begin_temporary_database(db_, cache_kib);
      db_.execute(
        "CREATE TEMP TABLE stamps(area, key, stamp, PRIMARY KEY(area, key)) WITHOUT ROWID");
    });
  }

  [[nodiscard]] registry::store_marks marks() const override { return marks_; }
  [[nodiscard]] registry::row_tally tally(registry::cell_area area) const override {
    return (area == registry::cell_area::main ? main_ : staged_).tally;
  }

  [[nodiscard]] std::optional<registry::cell_row> find(std::string_view) const override {
    refuse_read();
  }
  [[nodiscard]] std::vector<registry::cell_row>
  scan_keys(registry::cell_area, std::string_view, const registry::scan_limit&) const override {
    refuse_read();
  }
  [[nodiscard]] std::vector<registry::cell_row>
  scan_changes(const registry::row_position&, index, const registry::scan_limit&) const override {
    refuse_read();
  }
  [[nodiscard]] std::vector<registry::row_position>
  scan_timers(registry::cell_timer, const registry::row_position&, std::size_t) const override {
    refuse_read();
  }

  void write(registry::cell_area area, std::span<const registry::cell_row> rows,
             const registry::store_marks& marks) override {
    on_temporary_database(purpose, [&] {
      for (const auto& row : rows)
        put_stamp(rows_of(area), row);
    });
    marks_ = marks;
  }

  void clear(registry::cell_area area, const registry::store_marks& marks) override {
    auto& rows = rows_of(area);
    on_temporary_database(
      purpose, [&] { db_.use("DELETE FROM stamps WHERE area = ?").bind(rows.id).run(); });
    rows.tally = {};
    marks_ = marks;
  }

  void promote_staged(const registry::store_marks& marks) override {
    clear(registry::cell_area::main, marks);
    std::swap(main_, staged_);
  }

  /// An erased row is forgotten at once.
  void forget_erased(std::size_t) override {}
  void sync() override {}

private:
  static constexpr int cache_kib = 16 << 10;
  static constexpr const char* purpose = "the keys of the backup";

  struct area_rows {
    /// Their value in the column `area`.
    std::uint64_t id = 0;
    registry::row_tally tally{};
  };

  [[noreturn]] static void refuse_read() {
    throw registry::cell_store_error{"the check of a backup keeps no rows"};
  }

  area_rows& rows_of(registry::cell_area area) {
    return area == registry::cell_area::main ? main_ : staged_;
  }

  void put_stamp(area_rows& rows, const registry::cell_row& row) {
    if (auto old = db_.use("SELECT stamp FROM stamps WHERE area = ? AND key = ?");
        old.bind(rows.id).bind(row.key).step()) {
      --rows.tally.cells;
      rows.tally.checksum -= registry::checksum_term(row.key, index{old.number(0)});
    }
    if (row.erased()) {
      db_.use("DELETE FROM stamps WHERE area = ? AND key = ?").bind(rows.id).bind(row.key).run();
      return;
    }
    auto insert = db_.use("REPLACE INTO stamps VALUES(?, ?, ?)");
    insert.bind(rows.id).bind(row.key).bind(row.stamp.value).run();
    ++rows.tally.cells;
    rows.tally.checksum += registry::checksum_term(row.key, row.stamp);
  }

  storage::connection db_{storage::connection::in_memory, true};
  registry::store_marks marks_;
  area_rows main_{0};
  area_rows staged_{1};
};

} // namespace

std::shared_ptr<registry::cell_store> make_stamp_store() {
  return std::make_shared<stamp_store>();
}

} // namespace paxtor::tools
