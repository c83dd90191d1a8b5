#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/paxos/output.hpp"

namespace paxtor::paxos {

/// What a voter says of itself to the other initial voters, until it is formed, and as an answer
/// afterwards.
struct formation_report {
  std::string name;
  voter_id voter;
  /// The configuration it is pledged to, if any, and the id of the cluster that it makes.
  cluster_id pledged;
  configuration voters;
  bool formed = false;
  bool legacy = false; ///< as in write_formation
  /// The backup that its store was restored from (seed.hpp); empty if there is none.
  std::string seed{};
  /// V1: the highest feature level that it applies. Once it is formed, write_formation::level.
  std::uint64_t level = 0;
  void fields(auto& archive) {
    archive(name, voter, pledged, voters, formed, legacy, seed, unless_default{level});
  }
};

/// The id of the cluster that these voters make: the same on every voter, never 0.
[[nodiscard]] cluster_id cluster_of(const configuration& voters);

/// Formation (L5): the initial voters, all of them once, agree on who they are. Pure; driven by
/// reports.
///
/// A voter that has heard the current voter_id of every initial name pledges that configuration
/// (durably, before it tells); one that has heard the same pledge from all is formed. A voter
/// re-pledges only while it is not formed and has voted for nothing; it counts as formed as soon as
/// anybody says that the pledged cluster is formed. So two different configurations can never both
/// decide: forming one needs every initial name, a formed voter never pledges again, and a voter
/// votes in the one cluster that it is formed in. A store that is new to a cluster that has formed
/// takes over the cluster's formation and follows its log as a standby: no configuration names its
/// voter_id before a `configure` does (L6), so it has no vote. A store that is blank although the
/// cluster counts on its voter_id has lost what it promised: it is an `outsider` and never votes.
class formation {
public:
  enum class phase : std::uint8_t { gathering, pledged, formed, outsider };

  /// `names` are the initial voters' names (once each: the caller has checked). If this one's is
  /// not among them it never pledges: it waits for a cluster that has formed, to be its standby.
  /// `addresses`: where the initial voters are, by name, as far as known.
  /// `own_level`: the highest feature level that this voter applies.
  formation(std::string self_name, std::vector<std::string> names, const recovered& state,
            std::map<std::string, std::string> addresses = {}, bool may_found = true,
            std::uint64_t own_level = 0);

  /// L5: while founding is not allowed, this voter makes no pledge and completes none. It still
  /// takes over a cluster that has formed.
  void allow_founding(bool allowed);

  /// L5: the node belongs to this cluster. Any of its voters may report how it was formed, also one
  /// that is not in `names`.
  void join(cluster_id cluster) { joins_ = cluster; }

  /// A report of another voter arrived (or this voter's peer answered). A report that is malformed,
  /// or of no initial voter, is counted and dropped.
  void step(const formation_report& peer);

  /// Returns why this voter forms no cluster with `peer`, if the cause is that they were not
  /// restored from the same backup (seed.hpp). Otherwise the result is empty.
  [[nodiscard]] std::string seed_conflict(const formation_report& peer) const;

  /// The state that the roles start with: `stored`, formed, with its seed as the first snapshot.
  /// REQUIRES: phase::formed.
  [[nodiscard]] recovered start_state(recovered stored) const;

  /// These are the voters now, says one who follows the log. L5: if they count on this store, which
  /// knows nothing of it, it has lost what it promised.
  void heard_voters(const configuration& current);

  /// All writes up to and including `id` are durable.
  void persisted(write_id id);

  [[nodiscard]] std::vector<write> take_writes();

  /// What to tell the others now. Never says more than what is durable.
  [[nodiscard]] formation_report report() const;

  /// `formed` only once that is durable: from then on this voter may vote.
  [[nodiscard]] phase state() const;
  [[nodiscard]] cluster_id cluster() const;
  [[nodiscard]] const configuration& voters() const;
  [[nodiscard]] bool legacy() const { return pledge_ && pledge_->legacy; }
  /// See write_formation::founder.
  [[nodiscard]] bool founder() const { return pledge_ && pledge_->founder; }
  /// For logs: the names not yet heard of or not yet pledged alike.
  [[nodiscard]] std::vector<std::string> waiting_for() const;
  [[nodiscard]] std::uint64_t dropped() const { return dropped_; }

private:
  void hear_formed(const formation_report& peer);
  void consider();
  void write_down(cluster_id cluster, configuration voters, bool formed, std::uint64_t level,
                  bool legacy = false);
  [[nodiscard]] bool alike(const std::string& name) const;
  [[nodiscard]] bool quiet() const { return durable_ == last_write_; }

  std::string name_;
  voter_id self_;
  std::vector<std::string> names_;
  std::map<std::string, std::string> addresses_;
  std::map<std::string, formation_report> heard_;
  /// What was last written down, durable or not.
  std::optional<write_formation> pledge_;
  /// What is durable.
  std::optional<write_formation> safe_;
  /// What the outsider was told.
  std::optional<write_formation> foreign_;
  /// Until it is written as the first snapshot.
  std::optional<write_snapshot> seed_;
  std::string seed_digest_;
  bool outsider_ = false;
  bool may_found_;
  std::uint64_t own_level_;
  cluster_id joins_;
  write_id last_write_;
  write_id durable_;
  std::vector<write> writes_;
  std::uint64_t dropped_ = 0;
  /// What `voters` gives before there is a pledge.
  configuration none_;
};

} // namespace paxtor::paxos
