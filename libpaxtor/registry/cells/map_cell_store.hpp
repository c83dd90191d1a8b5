#pragma once

/// \file
/// A cell store in memory.

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/registry/durable/cell_store.hpp"

namespace paxtor::registry {

/// It has no mutex, so only one thread at a time may use it. It never throws cell_store_error.
class map_cell_store : public cell_store {
public:
  /// Replaces all rows and the marks with those of `other`.
  void assign(const map_cell_store& other);

  [[nodiscard]] store_marks marks() const override { return marks_; }
  [[nodiscard]] row_tally tally(cell_area area) const override { return table_of(area).tally; }

  [[nodiscard]] std::optional<cell_row> find(std::string_view key) const override;
  [[nodiscard]] std::vector<cell_row> scan_keys(cell_area area, std::string_view from,
                                                const scan_limit& limit) const override;
  [[nodiscard]] std::vector<cell_row> scan_changes(const row_position& from, index upto,
                                                   const scan_limit& limit) const override;
  [[nodiscard]] std::vector<row_position> scan_timers(cell_timer timer, const row_position& after,
                                                      std::size_t most) const override;

  void write(cell_area area, std::span<const cell_row> rows, const store_marks& marks) override;
  void clear(cell_area area, const store_marks& marks) override;
  void promote_staged(const store_marks& marks) override;
  void forget_erased(std::size_t most) override;
  void sync() override {}

private:
  /// The rows of one area, with their indexes.
  struct table {
    std::map<std::string, cell_row, std::less<>> rows;
    std::set<row_position> changes;
    std::set<row_position> erased;
    std::set<row_position> alarms;
    std::set<row_position> expiries;
    row_tally tally;

    /// REQUIRES: no row has its key.
    void insert(const cell_row& row);
    void remove(const std::string& key);
  };

  [[nodiscard]] table& table_of(cell_area area) {
    return area == cell_area::main ? main_ : staged_;
  }
  [[nodiscard]] const table& table_of(cell_area area) const {
    return area == cell_area::main ? main_ : staged_;
  }

  table main_;
  table staged_;
  store_marks marks_;
};

} // namespace paxtor::registry
