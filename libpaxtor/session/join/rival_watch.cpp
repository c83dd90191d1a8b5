#include "libpaxtor/session/join/rival_watch.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/session/join/cluster_choice.hpp"
#include "libpaxtor/session/join/voter_census.hpp"

namespace paxtor::session {

namespace {

/// What was seen of one rival.
struct rival_view {
  /// Voters of this node whose addresses answer for the rival.
  std::vector<std::string> answered;
  std::vector<std::string> callers;
  /// Of the callers.
  voter_census census;
};

/// Every voter of `ours` is a voter of `theirs`, at the same address as far as both know one.
bool has_all_seats(const paxos::configuration& theirs, const paxos::configuration& ours) {
  return std::all_of(ours.members.begin(), ours.members.end(), [&theirs](const auto& our) {
    return std::any_of(theirs.members.begin(), theirs.members.end(), [&our](const auto& their) {
      return their.name == our.name && (their.address.empty() || their.address == our.address);
    });
  });
}

std::string answered_warning(const hello_frame& self, cluster_id rival,
                             const std::vector<std::string>& names) {
  return "voter " + quoted_names(names) + " now belongs to another cluster of the same name (id "
         + to_string(rival) + "; this node is in " + to_string(self.cluster)
         + "). While both clusters run, both can grant the same lock. If that voter lost its data "
           "and founded a cluster by mistake, restart it with an empty data directory and --voters "
         + as_voter_list(self.latest_voters().voters)
         + ". If its cluster was forced or restored on purpose, stop the voters of this one. If "
           "the two are unrelated, run `paxtor members remove "
         + shell_word(names.front()) + "` in this one";
}

std::string called_warning(const hello_frame& self, cluster_id rival, const rival_view& view) {
  return "another cluster of the same name (id " + to_string(rival) + ", voters "
         + as_voter_list(view.census.voters()) + ") counts this node, '" + self.node_name
         + "', among its voters, but this node is in cluster " + to_string(self.cluster)
         + ". While both clusters run, both can grant the same lock: stop the voters of the one "
           "that you do not want. If the two are unrelated, run `paxtor members remove "
         + shell_word(self.node_name) + "` in the other one";
}

std::string replaced_text(const hello_frame& self, const std::vector<std::string>& names) {
  const auto cause = "this node's cluster (id " + to_string(self.cluster)
                     + ") has been replaced: " + (names.size() == 1 ? "voter " : "voters ")
                     + quoted_names(names) + (names.size() == 1 ? " belongs" : " belong")
                     + " to another cluster of the same name, which was founded, forced or "
                       "restored since. ";
  if (!self.voter.valid())
    return cause + "Restart this node to join the new cluster";
  return cause
         + "This node still has the old log. To join the new cluster, restart it with --standby "
           "and an empty data directory. If the new cluster is a mistake, keep this node's data: "
           "stop all voters and run `paxtor store force-new-cluster DIR` here";
}

std::string superseded_text(const hello_frame& self, cluster_id rival, const rival_view& view) {
  return "'" + self.node_name + "' founded cluster " + to_string(self.cluster)
         + " with an empty store, but it is a voter of the older cluster " + to_string(rival)
         + ", which still runs (" + quoted_names(view.callers)
         + " called). Both could grant the same lock, so this voter has stopped. To rejoin the "
           "older cluster, move the data directory away and restart with --voters "
         + as_voter_list(view.census.voters())
         + "; if this cluster has granted anything, its fencing tokens are the higher ones, so "
           "give "
           "the older cluster's voters a --token-floor above them"
         + ". To keep the new one instead, stop the older cluster's voters and run `paxtor store "
           "force-new-cluster DIR` here";
}

std::string recovered_text(const hello_frame& self, const hello_frame& successor) {
  return "cluster " + to_string(self.cluster)
         + " was replaced by force-new-cluster or a restore: its voter '" + successor.node_name
         + "' now runs cluster " + to_string(successor.cluster)
         + ". Both could grant the same lock, so this voter has stopped. To join the new cluster, "
           "move the data directory away and restart with --standby and --voters "
         + as_voter_list(successor.latest_voters().voters)
         + ". If the new cluster is a mistake, stop its voters and run `paxtor store "
           "force-new-cluster DIR` on the old voter that has the most data";
}

} // namespace

void rival_watch::heard(time_point now, const hello_frame& self, const hello_frame& peer,
                        contact how) {
  if (!peer.voter.valid() || peer.cluster_name != self.cluster_name || !self.cluster.valid()
      || !peer.cluster.valid() || peer.cluster == self.cluster)
    return;
  if (how == contact::called && !peer.latest_voters().voters.contains(self.node_name))
    return;
  const std::pair key{how, peer.node_name};
  if (sightings_.size() < max_sightings || sightings_.contains(key))
    sightings_[key] = {peer, now};
}

void rival_watch::linked(const std::string& name) {
  sightings_.erase({contact::answered, name});
}

rival_watch::ruling rival_watch::decide(time_point now, const hello_frame& self, bool founder) {
  std::erase_if(sightings_,
                [now](const auto& entry) { return now - entry.second.at > forget_after; });
  const auto& ours = self.latest_voters().voters;
  std::map<cluster_id, rival_view> rivals;
  std::vector<std::string> gone;
  ruling result;
  for (const auto& [key, seen] : sightings_) {
    const auto& [how, name] = key;
    if (how == contact::called) {
      auto& view = rivals[seen.hello.cluster];
      view.callers.push_back(name);
      view.census.count(seen.hello);
    } else if (ours.contains(name)) {
      rivals[seen.hello.cluster].answered.push_back(name);
      gone.push_back(name);
      // A copy that was restored for a drill may call, but it answers at no voter's address.
      if (self.voter.valid() && seen.hello.predecessor == self.cluster
          && !canary("REPLACED_VOTERS_GO_ON"))
        result.superseded = recovered_text(self, seen.hello);
    }
  }
  if (!gone.empty() && ours.members.size() - gone.size() < ours.majority())
    result.replaced = replaced_text(self, gone);
  for (const auto& [rival, view] : rivals) {
    if (!view.answered.empty() && result.replaced.empty() && result.superseded.empty())
      result.warnings.push_back(answered_warning(self, rival, view.answered));
    if (view.callers.empty())
      continue;
    result.warnings.push_back(called_warning(self, rival, view));
    // A cluster that has a voter of its own may be unrelated, or was built up on purpose.
    if (founder && ours.contains(self.voter) && view.census.has_majority()
        && has_all_seats(view.census.voters(), ours) && !canary("SECOND_CLUSTER_GOES_ON"))
      result.superseded = superseded_text(self, rival, view);
  }
  return result;
}

} // namespace paxtor::session
