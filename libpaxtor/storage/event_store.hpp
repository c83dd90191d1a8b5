#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/storage/event_tables.hpp"

namespace paxtor::storage {

/// Keeps what has happened, whatever becomes of its file: one that is damaged is begun anew, and
/// one that cannot be written is replaced by memory. No voter depends on it. One thread at a time.
class event_store {
public:
  /// In the node's data directory.
  static constexpr const char* file_name = "history.db";
  static constexpr std::uint64_t least_bytes = std::uint64_t{1} << 20;

  /// `directory`: "" is memory. Nothing is opened before it is used.
  event_store(const std::string& directory, std::uint64_t max_bytes, voter_id owner);

  /// What is kept there is another voter's from now on, who goes on with the same log. If that
  /// cannot be written, that one begins anew.
  static void adopt(const std::string& directory, voter_id owner);

  void add(const std::vector<registry::told_event>& events, const clock_reading& now = {});

  /// REQUIRES: is_of_the_past(what), and `known` is the registry's answer to it.
  [[nodiscard]] registry::report answer(const registry::query& what, registry::report known);

  /// What went wrong since the last call, and what became of it: a line for the log.
  [[nodiscard]] std::string take_problem() { return std::exchange(problem_, {}); }

private:
  /// Calls `use(tables)` until it can be done.
  template <class Use>
  void with_tables(Use use);
  void give_up(const db_error& why);

  std::string file_;
  std::uint64_t max_bytes_;
  voter_id owner_;
  std::optional<event_tables> tables_;
  std::string problem_;
};

} // namespace paxtor::storage
