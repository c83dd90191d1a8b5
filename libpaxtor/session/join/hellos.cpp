#include "libpaxtor/session/join/hellos.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "libpaxtor/base/text.hpp"
#include "libpaxtor/session/join/old_releases.hpp"
#include "libpaxtor/session/join/ttl_guard.hpp"

namespace paxtor::session {

namespace {

std::string in_quotes(const std::string& text) {
  return "'" + text + "'";
}

std::vector<std::string> sorted_names(std::vector<std::string> names) {
  std::sort(names.begin(), names.end());
  return names;
}

std::string versions_of(const hello_frame& hello) {
  const auto [low, high] = hello.versions;
  return low == high ? "version " + std::to_string(low)
                     : "versions " + std::to_string(low) + " to " + std::to_string(high);
}

} // namespace

hello_verdict judge_hello(const hello_frame& mine, const hello_frame& theirs, std::string& why) {
  if (mine.node == theirs.node)
    return hello_verdict::ourselves;
  const auto them =
    in_quotes(theirs.node_name) + (theirs.endpoint.empty() ? "" : " at " + theirs.endpoint);
  if (!theirs.node.valid() || theirs.node_name.empty()) {
    why = "a node without a name or an id asked for a link: it runs an incompatible version";
    return hello_verdict::refuse;
  }
  const bool is_rolled_back = paxos::lacks_opening(mine.voter, mine.openings, theirs.openings);
  // `mine` is an old one when this node words the refusal that it sends to an old peer.
  if (!is_rolled_back && (is_old_release(theirs) || is_old_release(mine))) {
    const auto self = in_quotes(mine.node_name) + " (this node)";
    why =
      is_old_release(theirs) ? describe_old_release(them, self) : describe_old_release(self, them);
    return hello_verdict::refuse;
  }
  if (!meet(mine.versions, theirs.versions)) {
    // One version at a time: whoever is behind comes first.
    const auto behind = mine.versions.max < theirs.versions.min ? in_quotes(mine.node_name) : them;
    why = "node " + them + " speaks " + versions_of(theirs) + " of the wire protocol, this one ("
          + in_quotes(mine.node_name) + ") " + versions_of(mine)
          + ": nodes are upgraded one version at a time; first run " + behind
          + ", and all nodes of its version, with the next release";
    return hello_verdict::refuse;
  }
  if (mine.cluster_name != theirs.cluster_name) {
    why = "node " + them + " belongs to cluster " + in_quotes(theirs.cluster_name) + ", this one ("
          + in_quotes(mine.node_name) + ") to " + in_quotes(mine.cluster_name)
          + ": correct the address in --voters, or the name in --cluster";
    return hello_verdict::refuse;
  }
  if (mine.node_name == theirs.node_name) {
    why = "two nodes are named " + in_quotes(mine.node_name) + ": this one and " + them
          + "; give each node a name of its own with --name";
    return hello_verdict::refuse;
  }
  if (auto conflict = ttl_conflict(mine, theirs, them); !conflict.empty()) {
    why = std::move(conflict);
    return hello_verdict::refuse;
  }
  if (mine.cluster.valid() && theirs.cluster.valid() && mine.cluster != theirs.cluster) {
    why = "node " + them + " is in another cluster of the same name (id "
          + to_string(theirs.cluster) + ", here " + to_string(mine.cluster)
          + "): one of the two was founded, forced or restored while nodes of the other kept "
            "running or kept their data. Restart the nodes of the cluster that you do not want, "
            "its voters with empty data directories";
    return hello_verdict::refuse;
  }
  // L5: on both sides nothing but this hello has passed yet.
  if (is_rolled_back) {
    why = "the store of voter " + in_quotes(mine.node_name) + " (this node) was restored or rolled "
          + "back: node " + them + " remembers a later start of it. It may have forgotten "
          + "votes, so it must not vote again. Move its data directory away and restart it: it "
          + "rejoins as a new voter";
    return hello_verdict::refuse;
  }
  if (paxos::lacks_opening(theirs.voter, theirs.openings, mine.openings)) {
    why = "the store of voter " + them + " was restored or rolled back: this node ("
          + in_quotes(mine.node_name) + ") remembers a later start of it. It may have forgotten "
          + "votes, so it must not vote again. Move its data directory away and restart it: it "
          + "rejoins as a new voter";
    return hello_verdict::refuse;
  }
  // Who has formed knows its voters from the log, whatever its settings say; one that has not will
  // be its standby.
  const bool forming = !mine.cluster.valid() && !theirs.cluster.valid();
  const bool both = !mine.initial_voters.empty() && !theirs.initial_voters.empty();
  if (forming && both && sorted_names(mine.initial_voters) != sorted_names(theirs.initial_voters)) {
    why = "voter " + them + " lists the voters "
          + join_text(sorted_names(theirs.initial_voters), ", ") + ", this one ("
          + in_quotes(mine.node_name) + ") lists "
          + join_text(sorted_names(mine.initial_voters), ", ")
          + ": to found a cluster, give all of them the same list in --voters";
    return hello_verdict::refuse;
  }
  return hello_verdict::link;
}

void drop_voter_claims(hello_frame& hello) {
  if (hello.voter.valid())
    return;
  hello.voters = {};
  hello.openings = {};
  hello.stored = {};
  hello.outdated = {};
  hello.warnings = {};
  hello.member_secret = {};
  hello.hints = {};
}

} // namespace paxtor::session
