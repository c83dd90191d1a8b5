#pragma once

/// \file
/// The tables of `paxtor state mirror`, and how the feed's changes are applied to them. Their
/// format is stored data: docs/guide/follow.md describes it.

#include <cstdint>
#include <functional>
#include <string>

#include <paxtor/reports.hpp>

#include "tools/state/mirror_connection.hpp"

namespace paxtor::tools {

/// Every function throws a `failure`, after which the object must be destroyed. That drops what
/// was not committed, as a crash does.
class mirror_file {
public:
  /// The file's `user_version`.
  static constexpr int format = 1;

  /// Opens a mirror, or makes one of a file that is missing or empty. `pause` is as for
  /// `mirror_connection`.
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
  void apply_change(const state_change& change);
  void erase_rows_and_messages(const sql_value& owner);

  mirror_connection db_;
  std::string cursor_;
  std::uint64_t cluster_id_ = 0;
  bool has_been_current_ = false;
  bool in_transaction_ = false;
  bool is_at_current_page_ = false;
};

} // namespace paxtor::tools
