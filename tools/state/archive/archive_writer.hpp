#pragma once

/// \file
/// Adds the pages of the feed of rows (D10) to an archive. Changes belong to the moment after the
/// latest, which no reader can ask for. So it may commit after any page, and be killed at any time.
/// It reads no clock. Every function throws a `failure`, after which the writer must be destroyed.

#include <chrono>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "libpaxtor/registry/durable/row_page.hpp"
#include "libpaxtor/session/node/durable/feed_cursor.hpp"
#include "tools/state/archive/archive_tables.hpp"

namespace paxtor::tools {

class archive_writer {
public:
  /// Creates the file if there is none. Without `keep`, the file's own stays. `pause` is as in
  /// `sql_file`.
  archive_writer(std::string path, std::optional<std::chrono::milliseconds> keep,
                 std::function<void()> pause);

  /// Behind the last page.
  [[nodiscard]] const session::feed_cursor& cursor() const { return cursor_; }

  /// A copy is compared with what the archive has, so a reset of the feed adds only differences.
  void apply(const registry::row_page& page, const session::feed_cursor& after);
  /// REQUIRES: `page` was applied last, and is current. If its totals differ from the archive's,
  /// this throws, and the next writer copies all state again.
  void add_moment(const registry::row_page& page, wall_time received);
  /// Removes some of what is older than `keep`. True: commit, and call it again.
  bool prune();
  void commit();

private:
  using key_set = std::set<std::string, std::less<>>;

  void begin();
  [[nodiscard]] std::uint64_t open_moment() const { return tables_.summary.last_moment + 1; }
  void erase_rows_not_in(const registry::row_page& copy);
  void erase_parts_in(const std::string& first, const std::string& end, const key_set& kept);
  void set_part(const std::string& key, std::string_view bytes);
  void set_cell(const registry::row_change& change);
  void set_row_parts(const archived_version& before, const registry::row_change& change,
                     bool is_packed);

  sql_file db_;
  archive_tables tables_{db_};
  session::feed_cursor cursor_;
  bool in_transaction_ = false;
};

} // namespace paxtor::tools
