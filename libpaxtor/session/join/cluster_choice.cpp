#include "libpaxtor/session/join/cluster_choice.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "libpaxtor/base/text.hpp"

namespace paxtor::session {

namespace {

/// The way out when a majority is lost. `survivors` still have the log.
std::string recovery_advice(const std::vector<std::string>& survivors) {
  return "stop all voters and run `paxtor store force-new-cluster DIR` on "
         + std::string{survivors.size() == 1 ? "" : "one of "} + quoted_names(survivors)
         + " (voters with --memory have no directory: stop them all, then start an empty cluster)";
}

/// Only the listed voters `members` belong to `cluster`, whose voters are `now`.
std::string too_few(cluster_id cluster, const std::vector<std::string>& members,
                    const voters_now& now, const std::vector<given_voter>& given) {
  std::map<std::string, voter_id> linked;
  bool list_is_current = given.size() == now.voters.members.size();
  for (const auto& entry : given) {
    list_is_current = list_is_current && now.voters.contains(entry.name);
    if (entry.voter.valid())
      linked.emplace(entry.name, entry.voter);
  }
  const auto cause = "of the " + std::to_string(given.size()) + " voters in the list, only "
                     + quoted_names(members) + (members.size() == 1 ? " belongs" : " belong")
                     + " to cluster " + to_string(cluster)
                     + ", and a node needs more than half to join. ";
  if (now.known() && !list_is_current)
    return cause + "The list is out of date: use --voters " + as_voter_list(now.voters)
           + " (a node that should become a voter also needs --standby, --listen and `paxtor "
             "members add NAME`)";
  if (auto lost = lost_majority(now, linked); !lost.empty())
    return lost;
  return cause + "Check that the list has the right address for each name. "
         + "Start the other voters if they are down. If their data is lost for good, "
         + recovery_advice(members);
}

} // namespace

std::string quoted_names(const std::vector<std::string>& names) {
  return "'" + join_text(names, "', '") + "'";
}

std::string as_voter_list(const paxos::configuration& voters) {
  std::vector<std::string> entries;
  entries.reserve(voters.members.size());
  for (const auto& member : voters.members)
    entries.push_back(member.name + "=" + (member.address.empty() ? "HOST:PORT" : member.address));
  return join_text(entries, ",");
}

cluster_choice choose_cluster(const std::vector<given_voter>& given) {
  cluster_choice result;
  std::map<cluster_id, std::vector<std::string>> sayers;
  for (const auto& one : given)
    if (one.cluster.valid())
      sayers[one.cluster].push_back(one.name);
  if (sayers.empty())
    return result;
  if (sayers.size() > 1) {
    const auto& [id, names] = *sayers.begin();
    const auto& [other_id, other_names] = *std::next(sayers.begin());
    result.conflict = "the list of voters mixes two clusters of the same name: "
                      + quoted_names(names) + " of cluster " + to_string(id) + ", "
                      + quoted_names(other_names) + " of cluster " + to_string(other_id)
                      + ". List the voters of only one in --voters, and stop the other or rename "
                        "it with --cluster";
    return result;
  }
  const auto& [id, names] = *sayers.begin();
  std::set<std::string> known;
  voters_now now;
  for (const auto& one : given) {
    if (one.cluster != id)
      continue;
    known.insert(one.list.begin(), one.list.end());
    if (one.voters.newer_than(now))
      now = one.voters;
  }
  const auto votes = [&now](const std::string& name) {
    return std::any_of(now.voters.members.begin(), now.voters.members.end(),
                       [&name](const auto& who) { return who.name == name; });
  };
  std::size_t replaced = 0;
  auto all_asked = true;
  for (const auto& one : given) {
    if (one.cluster == id)
      continue;
    all_asked = all_asked && one.asked;
    if (now.known() && known.count(one.name) != 0 && !votes(one.name))
      ++replaced;
  }
  const auto enough = [&names](std::size_t of) { return names.size() * 2 > of; };
  if (enough(given.size()) || (all_asked && enough(given.size() - replaced))) {
    result.taken = id;
    return result;
  }
  result.waiting = too_few(id, names, now, given);
  return result;
}

std::string lost_majority(const voters_now& now, const std::map<std::string, voter_id>& linked) {
  std::vector<std::string> wiped;
  std::vector<std::string> absent;
  std::vector<std::string> intact;
  for (const auto& member : now.voters.members) {
    const auto link = linked.find(member.name);
    if (link == linked.end() || !link->second.valid())
      absent.push_back(member.name);
    else // L5: an id is made with its store, and is gone with it.
      (now.voters.contains(link->second) ? intact : wiped).push_back(member.name);
  }
  if (wiped.empty() || intact.size() >= now.voters.majority())
    return {};
  const auto cause =
    (wiped.size() == 1 ? "voter " + quoted_names(wiped) + " restarted without its"
                       : "voters " + quoted_names(wiped) + " restarted without their")
    + " data";
  auto survivors = intact;
  survivors.insert(survivors.end(), absent.begin(), absent.end());
  if (survivors.size() >= now.voters.majority())
    return "the cluster has no quorum: " + cause + ", and there is no link to "
           + quoted_names(absent) + ". Start the missing voters. If their data is lost for good, "
           + recovery_advice(intact.empty() ? survivors : intact);
  if (survivors.empty())
    return "the cluster is lost: " + cause
           + ", and no voter has the log. Restart them with their old data directories. If those "
             "are gone, run `paxtor store force-new-cluster DIR` on a standby or restore a backup";
  const auto* verb = !absent.empty()         ? " may still have"
                     : survivors.size() == 1 ? " still has"
                                             : " still have";
  return "the cluster has lost its quorum: " + cause + ", and only " + quoted_names(survivors)
         + verb + " the log. Do not delete that data. Restart " + quoted_names(wiped)
         + " with the old data directories if you can. Otherwise " + recovery_advice(survivors);
}

} // namespace paxtor::session
