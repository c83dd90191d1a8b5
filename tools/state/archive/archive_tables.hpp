#pragma once

/// \file
/// The rows of an archive's SQLite file. docs/internals/archive.md describes them, and every
/// later release must read them. SQLite notices little damage. So each row has a checksum, and
/// another row always tells that it must exist. Every function throws a `failure`.

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/registry/cells/kept_cell.hpp"
#include "tools/state/archive/archive_moments.hpp"
#include "tools/state/sql_file.hpp"

namespace paxtor::tools {

/// The one row of the table `archive`.
struct archive_summary {
  std::string cursor{};
  std::uint64_t first_moment = 1;
  /// 0: there is none yet. Rows of the moment after it may be there already.
  std::uint64_t last_moment = 0;
  /// The moment of the latest row.
  std::uint64_t last_change = 0;
  /// The highest ids in the tables of the past.
  std::uint64_t past_states = 0;
  std::uint64_t past_parts = 0;
  /// Of the table `states`: as in `registry::row_page`, and the sum of its rows' checksums.
  std::uint64_t cells = 0;
  std::uint64_t bytes = 0;
  std::uint64_t states_sum = 0;
  /// The last --keep. Else one run without that flag would prune a longer past.
  std::chrono::milliseconds keep = std::chrono::days{7};
};

/// A key's state from the moment `since` until its next version.
struct archived_version {
  /// A version links to the latest earlier ones whose `serial` is a multiple of these. So an old
  /// one is found in few steps, without an index that each change would write to.
  static constexpr std::array<std::uint64_t, 3> link_strides{4096, 64, 1};

  /// As `registry::row_key`.
  std::string key{};
  std::uint64_t since = 0;
  /// Counts the key's versions from 1.
  std::uint64_t serial = 1;
  /// Ids in `past_states`. 0: there is none.
  std::array<std::uint64_t, 3> links{};
  /// As in `registry::cell_row`. Without `parts`, those are in the tables of parts.
  std::string head{};
  std::string parts{};
  /// Only in the table `states`: the key of the next row, or empty for the last.
  std::string next_key{};
  /// As it was read. 0 for a new row.
  std::uint64_t checksum = 0;

  [[nodiscard]] bool erased() const { return head.empty(); }
};

struct archived_part {
  /// Its *owner*, and its name. The owner is a spill's `part_row_key`, or `owner_of_row_parts`.
  std::string key{};
  std::uint64_t since = 0;
  std::string bytes{};
};

[[nodiscard]] inline std::string owner_of_row_parts(const std::string& row_key) {
  return row_key + '\0';
}
/// The first text behind all that begin with `prefix`. REQUIRES: its first byte is a letter.
[[nodiscard]] std::string end_of_key_range(std::string prefix);

/// REQUIRES: a transaction is open during each call.
class archive_tables {
public:
  explicit archive_tables(sql_file& db) : db_(db) {}

  void create();
  /// Refuses a newer format, and then reads `summary`.
  void load();
  void save_summary();
  archive_summary summary;

  [[nodiscard]] archive_moment moment(std::uint64_t number);
  void put_moment(const archive_moment& moment);

  /// The row of `states` with this key, or else the one before it. The first row has an empty key.
  [[nodiscard]] archived_version state_or_previous(const std::string& key);
  /// Some of the first rows from `begin` to before `end`. Empty: there is none.
  [[nodiscard]] std::vector<archived_version> states_in(const std::string& begin,
                                                        const std::string& end);
  void put_state(const archived_version& version);
  /// Compares all rows of `states` with the summary.
  void check_states();
  [[nodiscard]] archived_version past_state(std::uint64_t id, const std::string& key);
  /// Returns its id.
  [[nodiscard]] std::uint64_t add_past_state(const archived_version& version);
  /// With the parts that the version itself has. REQUIRES: it is not erased.
  [[nodiscard]] registry::kept_cell cell_in(const archived_version& version, bool with_parts) const;

  /// As `states_in`.
  [[nodiscard]] std::vector<archived_part> parts_in(const std::string& begin,
                                                    const std::string& end);
  /// One without bytes is removed.
  void put_part(const archived_part& part);
  void add_past_part(const archived_part& part, std::uint64_t until);
  /// The parts that this owner had at that moment, and has no more.
  [[nodiscard]] std::vector<archived_part> past_parts_at(const std::string& owner,
                                                         std::uint64_t moment);

  /// Removes the earlier moments, and of the rows that only they needed as many as take about
  /// `max_bytes` of the log. No reader reaches the others. Returns whether some may be left.
  [[nodiscard]] bool drop_before(const archive_moment& oldest, std::uint64_t max_bytes);

  [[nodiscard]] failure damage(const std::string& finding) const;

private:
  class checked_row;

  /// Appends the checksum to the values, and returns it.
  std::uint64_t insert(const char* sql, std::vector<sql_value> values);
  /// `visit` returns whether to go on.
  void select(const char* sql, std::initializer_list<sql_value> values,
              const std::function<bool(checked_row&)>& visit);
  [[nodiscard]] std::optional<archived_version> select_state(const char* sql, sql_value value);

  sql_file& db_;
};

} // namespace paxtor::tools
