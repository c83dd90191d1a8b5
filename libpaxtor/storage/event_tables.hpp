#pragma once

/// \file
/// What has happened, as rows of SQLite: for questions about the past.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/registry/machine/machine.hpp"
#include "libpaxtor/storage/aging_clock.hpp"
#include "libpaxtor/storage/sqlite_db.hpp"

namespace paxtor::storage {

/// The events that a voter keeps: some hundred in a row, in the order of the log, and for each key
/// the rows that have events of it. So an event costs a tenth of what a row of its own would.
/// Not durable as a vote is: nothing is ever synced, so what a loss of power leaves is looked at
/// when it is opened. All functions throw db_error.
class event_tables {
public:
  /// What is older goes, by the log's time and by this machine's: see aging_clock.
  static constexpr std::uint64_t max_age_ms = std::uint64_t{30} * 24 * 3600 * 1000;
  /// Events in a row.
  static constexpr std::size_t max_together = 256;
  /// Events that one question looks at, at most, and bytes of events that it answers.
  static constexpr std::uint64_t max_looked_at = 200'000;
  static constexpr std::size_t max_answer_bytes = std::size_t{1} << 20;

  /// `file`: connection::in_memory, or where. It is never much larger than `max_bytes`. `owner`:
  /// the voter whose log it is about; what another one left is removed.
  event_tables(const std::string& file, std::uint64_t max_bytes, voter_id owner);

  /// In one transaction. Those that it has are passed over: a voter that is started again tells
  /// them again.
  void add(const std::vector<registry::told_event>& events, const clock_reading& now);

  [[nodiscard]] event_list find(const registry::query_events& what);
  /// `known`: who has the key now.
  [[nodiscard]] key_history find(const registry::query_history& what, key_history known);

private:
  /// (index, part) of an event.
  using place = std::pair<std::uint64_t, std::uint64_t>;

  void open(voter_id owner);
  void insert(const std::vector<registry::told_event>& together);
  void drop_old(std::optional<std::uint64_t> trusted_ms);
  void drop_first();
  [[nodiscard]] event_list latest(const registry::query_events& what);
  [[nodiscard]] event_list latest_operator_calls(std::uint64_t limit);
  /// Fills in how a node's session ended, if it has, for an owner whose own end is not kept.
  void end_with_node(past_owner& who);
  void add_past(const event& what, std::vector<past_owner>& owners);

  connection db_;
  std::uint64_t max_bytes_;
  aging_clock aging_;
  place last_{};
  /// From here on nothing is missing but what no voter told. Unix time in ms.
  std::uint64_t whole_since_ = 0;
};

} // namespace paxtor::storage
