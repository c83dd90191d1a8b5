#pragma once

/// \file
/// D6: reads all pages and rows of a store, a few at a time, to find damage that no request meets.

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "libpaxtor/registry/durable/cell_store.hpp"

namespace paxtor::registry {

/// The store checks each row that it returns. This also adds them up, which reveals a row that is
/// missing or out of date: the store's tally has it, and each merge compares that with the log's.
/// Only the store's writing thread uses it, so merges come between its steps and must tell it.
class cell_scrub {
public:
  /// Reads the next pages or rows. After the last rows it begins anew. Throws cell_store_error.
  void step(const cell_storage& cells);
  [[nodiscard]] bool at_start() const { return next_page_ == 0 && next_key_.empty(); }

  /// How many of these rows it has passed. REQUIRES: they are in the order of their keys.
  [[nodiscard]] std::size_t passed_among(std::span<const cell_row> rows) const;
  /// Rows that it has passed were written, and that changed the store's tally like this.
  void on_written(const row_tally& before, const row_tally& after);

private:
  /// Pages come first, because they are read in the order in which they lie on the disk.
  std::uint64_t next_page_ = 0;
  std::string next_key_;
  /// Of the rows before `next_key_`.
  row_tally seen_;
};

} // namespace paxtor::registry
