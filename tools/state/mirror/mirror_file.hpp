#pragma once

/// \file
/// The tables of `paxtor state mirror`, and how the feed's changes are applied to them. Their
/// format is stored data: docs/guide/follow.md describes it.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include <paxtor/reports.hpp>

#include "tools/state/sql_file.hpp"

namespace paxtor::tools {

/// Every function throws a `failure`, after which the object must be destroyed. That drops what
/// was not committed, as a crash does.
class mirror_file {
public:
  /// The file's `user_version`.
  static constexpr int format = 1;
  /// The most memory for the rows that wait for a unique index. Beyond it, the refusal is final.
  static constexpr std::size_t max_deferred_bytes = std::size_t{256} << 20U;

  /// Opens a mirror, or makes one of a file that is missing or empty. `pause` is as for
  /// `sql_file`.
  mirror_file(std::string path, std::function<void()> pause);

  /// These two are of the last page that was applied. They are empty and 0 in a new file.
  [[nodiscard]] const std::string& cursor() const { return cursor_; }
  [[nodiscard]] std::uint64_t cluster_id() const { return cluster_id_; }
  [[nodiscard]] bool has_been_current() const { return has_been_current_; }
  [[nodiscard]] std::uint64_t count_singletons();

  /// Applies the page, which this cluster sent at `received`, in the open transaction or a new one.
  void apply(const change_list& page, std::uint64_t cluster_id, wall_time received);

  /// Commits the applied pages with their cursor. Once the file has been current, it does so only
  /// behind a current page, so readers see only states that the cluster had. Returns whether it
  /// has committed.
  bool commit_if_allowed();

private:
  void create_tables();
  /// Between current pages, the tables mix older and newer rows. So a user's unique index may
  /// refuse a row although no state of the cluster breaks it, as when two rows swap their values.
  /// Then the old row is deleted, and the new one waits for the next current page.
  void apply_or_defer(const state_change& change);
  /// A save that keeps the value may come without a `singleton`.
  void store_version(const state_change& change);
  /// Forgets the deferred changes that this one replaces or erases.
  void drop_deferred(const state_change& change);
  void apply_change(const state_change& change);
  void erase_rows_and_messages(const sql_value& owner);

  sql_file db_;
  /// By `place_in_mirror`.
  std::map<std::string, state_change> deferred_;
  std::size_t deferred_bytes_ = 0;
  std::string cursor_;
  std::uint64_t cluster_id_ = 0;
  bool has_been_current_ = false;
  bool in_transaction_ = false;
  bool is_at_current_page_ = false;
};

} // namespace paxtor::tools
