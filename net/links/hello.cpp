#include "net/links/hello.hpp"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/transport/link.hpp"

namespace paxtor::net {

namespace {

std::string quoted(const std::string& text) {
  return "'" + text + "'";
}

std::vector<std::string> sorted(std::vector<std::string> names) {
  std::sort(names.begin(), names.end());
  return names;
}

/// Of a node's id. The others are of its name, and not all 0.
constexpr std::uint64_t random_bits = most_guardian_id;

std::uint64_t name_bits(const std::string& node_name) {
  std::uint64_t result = 0;
  for (const char c : sha256(node_name).substr(0, 8))
    result = result << 8U | static_cast<unsigned char>(c);
  result &= ~random_bits;
  return result != 0 ? result : random_bits + 1;
}

std::string versions_of(const session::hello_frame& who) {
  const auto [low, high] = who.versions;
  return low == high ? "version " + std::to_string(low)
                     : "versions " + std::to_string(low) + " to " + std::to_string(high);
}

} // namespace

verdict judge(const session::hello_frame& mine, const session::hello_frame& theirs,
              std::string& why) {
  if (mine.node == theirs.node)
    return verdict::ourselves;
  const auto them =
    quoted(theirs.node_name) + (theirs.endpoint.empty() ? "" : " at " + theirs.endpoint);
  if (!theirs.node.valid() || theirs.node_name.empty()) {
    why = "a node without a name or an id asked for a link: it runs an incompatible version";
    return verdict::refuse;
  }
  if (!session::meet(mine.versions, theirs.versions)) {
    // One version at a time: whoever is behind comes first.
    const auto behind = mine.versions.max < theirs.versions.min ? quoted(mine.node_name) : them;
    why = "node " + them + " speaks " + versions_of(theirs) + " of the wire protocol, this one ("
          + quoted(mine.node_name) + ") " + versions_of(mine)
          + ": nodes are upgraded one version at a time; first run " + behind
          + ", and all nodes of its version, with the next release";
    return verdict::refuse;
  }
  if (mine.cluster_name != theirs.cluster_name) {
    why = "node " + them + " belongs to cluster " + quoted(theirs.cluster_name) + ", this one ("
          + quoted(mine.node_name) + ") to " + quoted(mine.cluster_name)
          + ": correct the address in --voters, or the name in --cluster";
    return verdict::refuse;
  }
  if (mine.node_name == theirs.node_name) {
    why = "two nodes are named " + quoted(mine.node_name) + ": this one and " + them
          + "; give each node a name of its own with --name";
    return verdict::refuse;
  }
  if (mine.ttl_us != theirs.ttl_us) {
    why = "node " + them + " has a ttl of " + std::to_string(theirs.ttl_us / 1000)
          + " ms, this one (" + quoted(mine.node_name) + ") of "
          + std::to_string(mine.ttl_us / 1000) + " ms: start all nodes with the same --ttl";
    return verdict::refuse;
  }
  if (mine.cluster.valid() && theirs.cluster.valid() && mine.cluster != theirs.cluster) {
    why = "node " + them + " is in another cluster of the same name (id "
          + to_string(theirs.cluster) + ", here " + to_string(mine.cluster)
          + "): one of the two was founded, forced or restored while nodes of the other kept "
            "running or kept their data. Restart the nodes of the cluster that you do not want, "
            "its voters with empty data directories";
    return verdict::refuse;
  }
  // L5: on both sides nothing but this hello has passed yet.
  if (paxos::lacks_opening(mine.voter, mine.openings, theirs.openings)) {
    why = "the store of voter " + quoted(mine.node_name) + " (this node) was restored or rolled "
          + "back: node " + them + " remembers a later start of it. It may have forgotten "
          + "votes, so it must not vote again. Move its data directory away and restart it: it "
          + "rejoins as a new voter";
    return verdict::refuse;
  }
  if (paxos::lacks_opening(theirs.voter, theirs.openings, mine.openings)) {
    why = "the store of voter " + them + " was restored or rolled back: this node ("
          + quoted(mine.node_name) + ") remembers a later start of it. It may have forgotten "
          + "votes, so it must not vote again. Move its data directory away and restart it: it "
          + "rejoins as a new voter";
    return verdict::refuse;
  }
  // Who has formed knows its voters from the log, whatever its settings say; one that has not will
  // be its standby.
  const bool forming = !mine.cluster.valid() && !theirs.cluster.valid();
  const bool both = !mine.initial_voters.empty() && !theirs.initial_voters.empty();
  if (forming && both && sorted(mine.initial_voters) != sorted(theirs.initial_voters)) {
    why = "voter " + them + " lists the voters " + join_text(sorted(theirs.initial_voters), ", ")
          + ", this one (" + quoted(mine.node_name) + ") lists "
          + join_text(sorted(mine.initial_voters), ", ")
          + ": to found a cluster, give all of them the same list in --voters";
    return verdict::refuse;
  }
  return verdict::link;
}

bool is_ttl_refusal(const std::string& why) {
  // Released voters send these words too.
  return why.find(" has a ttl of ") != std::string::npos;
}

std::string caf_mismatch(const session::hello_frame& mine, const session::hello_frame& theirs) {
  if (mine.caf_version == 0 || theirs.caf_version == 0
      || mine.caf_version / 10000 == theirs.caf_version / 10000)
    return {};
  const auto text = [](std::uint32_t version) {
    return std::to_string(version / 10000) + "." + std::to_string(version / 100 % 100) + "."
           + std::to_string(version % 100);
  };
  return "node " + quoted(theirs.node_name) + " was built with CAF " + text(theirs.caf_version)
         + ", this one (" + quoted(mine.node_name) + ") with CAF " + text(mine.caf_version)
         + ": build a singleton's callers and hosts with one version";
}

allowed may_speak_as(const std::vector<std::string>& names, const std::string& cluster,
                     const std::string& node) {
  constexpr std::string_view scheme = "paxtor://";
  auto result = allowed::no;
  for (const std::string_view one : names) {
    auto found = allowed::no;
    if (one.starts_with(scheme)) {
      const auto path = one.substr(scheme.size());
      // Clusters and nodes may have slashes in their names; then both must be written out.
      const auto whole = path == cluster + "/" + node || path == "*/" + node;
      const auto any = path == cluster + "/*" || path == "*/*";
      found = whole ? allowed::yes : any ? allowed::as_client : allowed::no;
    } else if (one == node || one.substr(0, one.find('.')) == node) {
      found = allowed::as_listed;
    }
    result = std::max(result, found);
  }
  return result;
}

node_id make_node_id(const std::string& node_name, std::uint64_t random) {
  return node_id{name_bits(node_name) | ((random & random_bits) != 0 ? random & random_bits : 1)};
}

bool is_id_of(node_id node, const std::string& node_name) {
  return (node.value & ~random_bits) == name_bits(node_name);
}

std::string remedy(const std::string& cluster, const std::string& node, bool votes) {
  return "give it one with the subjectAltName URI:paxtor://" + cluster + "/" + (votes ? node : "*")
         + ", or turn tls-names off on all nodes if you trust every holder of a certificate";
}

} // namespace paxtor::net
