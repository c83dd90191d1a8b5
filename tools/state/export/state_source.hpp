#pragma once

/// \file
/// Where `paxtor state` reads from: the running cluster, a snapshot file, the data directory of a
/// stopped voter, or a moment of an archive. Every function throws a `failure`.

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/registry/machine/machine.hpp"
#include "net/transport/channel.hpp"
#include "tools/cli/client.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/progress.hpp"

namespace paxtor::tools {

class archive_reader;

class state_source {
public:
  /// Joins the cluster. `patience` applies to each request.
  state_source(const settings& given, std::chrono::milliseconds patience);
  /// Loads a snapshot file or a data directory, and changes neither. With `skip_damaged`, it leaves
  /// out the rows of a directory's saved state that it cannot read.
  state_source(const std::string& path, bool skip_damaged, progress_reporter& progress);
  /// Opens an archive at the moment for the typed time `at`, and says which one that is.
  state_source(const std::string& path, const std::string& at);

  /// Copies the running cluster's state of one moment, leaves, and answers from the copy from then
  /// on. False: this is no operator, and nothing has changed.
  [[nodiscard]] bool copy_cluster(progress_reporter& progress);

  /// Returns the state with the first page of its parts.
  [[nodiscard]] std::optional<stored_state> get(state_kind kind, const key& name);
  /// Adds the other pages. None: the state was erased meanwhile. A state that lacks rows is an
  /// error, or a warning with `skip_damaged`.
  [[nodiscard]] std::optional<stored_state> with_all_parts(stored_state first_page);
  /// An archive has none, because it checks its keys by itself.
  [[nodiscard]] cluster_counts counts();
  /// For a key without a state: the erasure that an export has instead, if another moment of the
  /// archive has that key.
  [[nodiscard]] std::optional<stored_state> erasure_of(state_kind kind, const key& name);

  /// Calls `take` with each page, in the order of the keys, until it returns false.
  void for_each_page(state_kind kind, list_options which, bool with_parts,
                     const std::function<bool(const std::vector<stored_state>&)>& take);

  /// Warns of a state that an import hides. An archive leaves such states out by itself.
  void leave_out_hidden(const stored_state& state);
  [[nodiscard]] bool has_left_out_hidden() const;

  /// The error for state that is missing, with the way out for this kind of source.
  [[nodiscard]] failure damage(const std::string& finding) const;

  /// None unless the source is an archive.
  [[nodiscard]] std::optional<wall_time> time_of_moment() const { return time_of_moment_; }
  [[nodiscard]] bool is_directory() const { return !directory_.empty(); }
  [[nodiscard]] std::chrono::milliseconds patience() const { return patience_; }
  /// REQUIRES: the source is the running cluster.
  [[nodiscard]] client& node() { return *node_; }

private:
  std::unique_ptr<client> node_;
  std::chrono::milliseconds patience_{};
  /// Empty unless the source is a data directory.
  std::string directory_;
  bool skip_damaged_ = false;
  bool has_left_out_hidden_ = false;
  /// Keeps nodes out of the data directory that is read.
  net::channel visit_;
  std::shared_ptr<archive_reader> archive_;
  std::uint64_t moment_ = 0;
  std::optional<wall_time> time_of_moment_;
  /// Answers if there is neither a `node_` nor an `archive_`.
  registry::machine stored_;
};

} // namespace paxtor::tools
