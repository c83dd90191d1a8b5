#include "libpaxtor/session/join/founding_guard.hpp"

#include <algorithm>
#include <map>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/session/join/voter_census.hpp"

namespace paxtor::session {

namespace {

/// Another node answers at the address that the list gives for the caller's name.
bool is_namesake(const hello_frame& caller, const std::vector<given_voter>& given) {
  return std::any_of(given.begin(), given.end(), [&caller](const given_voter& entry) {
    return entry.name == caller.node_name && entry.node.valid() && entry.node != caller.node;
  });
}

/// The list comes first: every entry was asked, and none belongs to another cluster.
bool list_allows(cluster_id cluster, const std::vector<given_voter>& given) {
  return std::all_of(given.begin(), given.end(), [cluster](const given_voter& entry) {
    return entry.asked && (!entry.cluster.valid() || entry.cluster == cluster);
  });
}

} // namespace

founding_guard::founding_guard(const hello_frame& self, duration wait, bool replaces_damaged)
    : name_(self.node_name),
      self_(self.voter),
      listed_(self.listed),
      wait_(wait),
      replaces_damaged_(replaces_damaged && !canary("DAMAGED_VOTERS_FOUND")) {}

void founding_guard::listening(time_point now) {
  if (!until_)
    until_ = now + wait_;
}

bool founding_guard::claims_this_node(const hello_frame& caller) const {
  const auto& voters = caller.latest_voters().voters;
  return caller.voter.valid() && caller.cluster.valid() && voters.contains(name_)
         && !voters.contains(self_);
}

void founding_guard::heard(const hello_frame& caller) {
  if (!claims_this_node(caller))
    return;
  // Founding needs every listed voter without a store. If that covers all of the caller's voters,
  // nothing is left of its cluster by then.
  const auto& members = caller.latest_voters().voters.members;
  if (std::all_of(members.begin(), members.end(),
                  [this](const auto& member) { return listed_.contains(member.name); }))
    return;
  if (!claim_ || caller.latest_voters().newer_than(claim_->latest_voters()))
    claim_ = caller;
}

founding_guard::ruling founding_guard::decide(time_point now, const std::vector<given_voter>& given,
                                              const std::vector<const hello_frame*>& linked) const {
  const hello_frame* obstacle = claim_ ? &*claim_ : nullptr;
  std::map<cluster_id, voter_census> clusters;
  for (const auto* caller : linked) {
    if (!caller->voter.valid() || !caller->cluster.valid())
      continue;
    if (!is_namesake(*caller, given))
      clusters[caller->cluster].count(*caller);
    else if (obstacle == nullptr && claims_this_node(*caller))
      obstacle = caller;
  }
  ruling result;
  for (const auto& [cluster, census] : clusters)
    if (census.has_majority() && census.voters().contains(name_) && list_allows(cluster, given))
      result.rejoin = cluster;
  if (obstacle != nullptr)
    result.why = explain(*obstacle);
  const bool waited = wait_ == duration::zero() || (until_ && now >= *until_);
  result.may_found = waited && (obstacle == nullptr || canary("FOUNDS_BESIDE_OLDER_CLUSTER"))
                     && !result.rejoin.valid() && !replaces_damaged_;
  if (replaces_damaged_ && waited && obstacle == nullptr && !result.rejoin.valid())
    result.why = "this node has set its damaged store aside, and founds no new cluster while its "
                 "data directory has the folder damaged-voter: start the other voters. If a "
                 "majority is damaged, see \"Damaged state\" in docs/operate/recovery.md";
  return result;
}

std::string founding_guard::explain(const hello_frame& caller) const {
  return "this node has no data and founds no new cluster, because cluster "
         + to_string(caller.cluster) + " counts '" + name_ + "' among its voters ('"
         + caller.node_name + "' at " + caller.endpoint
         + " says so). To rejoin that cluster, start its other voters and give this node --voters "
         + as_voter_list(caller.latest_voters().voters)
         + ". If half or more of its voters are lost for good, run `paxtor store "
           "force-new-cluster DIR` on one that is left. To abandon that cluster, stop its voters "
           "and restart this node";
}

} // namespace paxtor::session
