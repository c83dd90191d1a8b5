#pragma once

/// \file
/// The checkers that judge one cluster's log. A run in which stores are lost has several clusters.

#include <map>
#include <memory>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "test/sim/agreement_checker.hpp"
#include "test/sim/durability_checker.hpp"
#include "test/sim/finding.hpp"
#include "test/sim/log_witness.hpp"
#include "test/sim/put_checker.hpp"

namespace paxtor::sim {

/// The id of the cluster in runs that start formed. Operators and guardians write it into their
/// frames in all runs, because they have no hub: every voter accepts those frames.
inline constexpr cluster_id any_cluster{1};

/// A saved state of a cluster, and what the checkers need to continue from it.
struct backup {
  /// What `paxtor snapshot restore` puts into a blank store.
  paxos::write_snapshot seed;
  log_past past;
  put_checker puts;
};

using backup_ptr = std::shared_ptr<const backup>;

struct cluster_record {
  /// `restored_from`: null for a cluster that starts blank.
  cluster_record(cluster_id cluster, const paxos::configuration& first, backup_ptr restored_from);
  cluster_record(const cluster_record&) = delete;
  cluster_record(cluster_record&&) = delete;
  cluster_record& operator=(const cluster_record&) = delete;
  cluster_record& operator=(cluster_record&&) = delete;
  ~cluster_record() = default;

  /// Makes a backup of the log up to `upto`, with the product's code.
  /// REQUIRES: `upto` is chosen, and not before the state that this cluster started from.
  [[nodiscard]] backup_ptr save(slot upto) const;

  cluster_id id;
  paxos::configuration founders;
  backup_ptr origin;
  agreement_checker agreement;
  durability_checker durability{agreement};
  log_witness log{agreement};
  put_checker puts;
  /// All of its voters' stores were lost at once.
  bool lost = false;
  /// It was founded beside a running cluster, in a case that the promise excludes.
  bool second = false;
};

class cluster_records {
public:
  /// Adds a cluster. It does not become the current one.
  cluster_record& add(cluster_id cluster, const paxos::configuration& founders,
                      const backup_ptr& origin);
  /// Null if no store has formed this cluster.
  [[nodiscard]] cluster_record* find(cluster_id cluster);

  /// The cluster that the operator looks after. Before the first one it is an empty record.
  [[nodiscard]] cluster_record& current() { return current_ != nullptr ? *current_ : none_; }
  void make_current(cluster_record& cluster) { current_ = &cluster; }

  [[nodiscard]] std::map<cluster_id, cluster_record>& all() { return all_; }

private:
  std::map<cluster_id, cluster_record> all_;
  cluster_record none_{{}, {}, nullptr};
  cluster_record* current_ = nullptr;
};

} // namespace paxtor::sim
