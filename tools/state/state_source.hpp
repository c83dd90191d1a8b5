#pragma once

/// \file
/// Where `paxtor state` reads from: the running cluster, a snapshot file, or the data directory of
/// a stopped voter. Every function throws a `failure`.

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

class state_source {
public:
  /// Joins the cluster. `patience` applies to each request.
  state_source(const settings& given, std::chrono::milliseconds patience);
  /// Loads a snapshot file or a data directory, and changes neither. With `skip_damaged`, it leaves
  /// out the rows of a directory's saved state that it cannot read.
  state_source(const std::string& path, bool skip_damaged, progress_reporter& progress);

  /// Returns the state with the first page of its parts.
  [[nodiscard]] std::optional<stored_state> get(state_kind kind, const key& name);
  /// Adds the other pages. None: the state was erased meanwhile. A state that lacks rows is an
  /// error, or a warning with `skip_damaged`.
  [[nodiscard]] std::optional<stored_state> with_all_parts(stored_state first_page);
  [[nodiscard]] cluster_counts counts();

  /// Calls `take` with each page, in the order of the keys, until it returns false.
  void for_each_page(state_kind kind, list_options which, bool with_parts,
                     const std::function<bool(const std::vector<stored_state>&)>& take);

  /// The error for state that is missing, with the way out for this kind of source.
  [[nodiscard]] failure damage(const std::string& finding) const;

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
  /// Keeps nodes out of the data directory that is read.
  net::channel visit_;
  /// Answers if there is no `node_`.
  registry::machine stored_;
};

} // namespace paxtor::tools
