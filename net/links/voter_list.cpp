#include "net/links/voter_list.hpp"

#include <algorithm>

#include "libpaxtor/session/join/cluster_choice.hpp"
#include "net/transport/endpoint.hpp"

namespace paxtor::net {

namespace {

bool entry_matches(const paxos::member& entry, const paxos::member& voter) {
  if (entry.name != voter.name)
    return false;
  if (entry.address == voter.address)
    return true;
  const auto listed = parse_endpoint(entry.address);
  const auto actual = parse_endpoint(voter.address);
  return !listed || !actual || !differ(*listed, *actual);
}

} // namespace

bool is_outdated(const paxos::configuration& listed, const paxos::configuration& voters) {
  if (listed.members.empty() || voters.members.empty())
    return false;
  const auto is_listed = [&listed](const paxos::member& voter) {
    return std::any_of(listed.members.begin(), listed.members.end(),
                       [&voter](const auto& entry) { return entry_matches(entry, voter); });
  };
  return listed.members.size() != voters.members.size()
         || !std::all_of(voters.members.begin(), voters.members.end(), is_listed);
}

std::string outdated_warning(const std::string& owner, const paxos::configuration& voters) {
  return "the --voters list of " + owner + " is out of date: change it to "
         + session::as_voter_list(voters)
         + ". With an old list, a node may not find the cluster after a restart, and a voter that "
           "has lost its data may found a second one";
}

} // namespace paxtor::net
