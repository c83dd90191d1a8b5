#pragma once

/// \file
/// Reads an archive as it was when this opened it, also while it is written and pruned. Moments are
/// given by their numbers, and must be in `moments()`. Every function throws a `failure`.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include <paxtor/reports.hpp>

#include "tools/state/archive/archive_tables.hpp"

namespace paxtor::tools {

class archive_reader {
public:
  /// Refuses a file that is no archive, or has no moment yet.
  explicit archive_reader(const std::string& path);

  [[nodiscard]] const moment_list& moments() const { return moments_; }
  /// The moment that was typed behind `flag`. It says on stderr which one that is.
  [[nodiscard]] archive_moment choose_moment(const char* flag, const std::string& text,
                                             wall_time now) const;

  /// The newest version of this canonical key, which may be an erasure, or newer than all moments.
  /// None: no moment has the key.
  [[nodiscard]] std::optional<archived_version> find(state_kind kind, const std::string& key);
  /// Visits the same for each key with this `list_options::prefix`, until `visit` returns false.
  void for_each_key(state_kind kind, const std::string& prefix,
                    const std::function<bool(const archived_version&)>& visit);

  /// Goes back from `version` to the one at `moment`. Before the key's first, that is an erasure.
  [[nodiscard]] archived_version version_at(archived_version version, std::uint64_t moment);
  /// The same as a state. None: the key had none. While an import hides the key, it has the state
  /// from before that. If the archive lacks that one, the error names the moment of the release.
  [[nodiscard]] std::optional<stored_state> state_at(const archived_version& newer,
                                                     std::uint64_t moment, bool with_parts);
  /// The last state that the key had, without its parts. None: no moment has one.
  [[nodiscard]] std::optional<stored_state> last_state(archived_version version);
  /// Whether `state_at` has returned none for a key that an import hides at every moment.
  [[nodiscard]] bool has_left_out_hidden() const { return has_left_out_hidden_; }

private:
  [[nodiscard]] bool is_hidden(const archived_version& version) const;
  /// For a key that is hidden at the oldest moment. It only warns if no later moment is better.
  void refuse_hidden_start(const std::string& row_key);
  void add_parts(stored_state& state, const std::string& owner, std::uint64_t moment,
                 std::size_t expected_bytes);

  sql_file db_;
  archive_tables tables_{db_};
  moment_list moments_;
  /// The rows of `past_states` up to this id are pruned.
  std::uint64_t pruned_upto_ = 0;
  bool has_checked_states_ = false;
  bool has_mentioned_import_ = false;
  bool has_left_out_hidden_ = false;
};

} // namespace paxtor::tools
