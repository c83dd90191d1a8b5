#include "libpaxtor/session/join/list_watch.hpp"

#include <algorithm>

#include "libpaxtor/base/text.hpp"
#include "libpaxtor/session/join/cluster_choice.hpp"

namespace paxtor::session {

bool is_outdated(const paxos::configuration& listed, const paxos::configuration& voters,
                 address_match same_address) {
  if (listed.members.empty() || voters.members.empty())
    return false;
  const auto is_listed = [&](const paxos::member& voter) {
    return std::any_of(listed.members.begin(), listed.members.end(), [&](const auto& entry) {
      return entry.name == voter.name
             && (entry.address == voter.address
                 || (same_address != nullptr && same_address(entry.address, voter.address)));
    });
  };
  return listed.members.size() != voters.members.size()
         || !std::all_of(voters.members.begin(), voters.members.end(), is_listed);
}

std::string outdated_warning(const std::string& owner, const paxos::configuration& voters,
                             const paxos::configuration& own_list) {
  const auto is_listed = [&](const paxos::member& voter) { return own_list.contains(voter.name); };
  const auto newcomer = std::ranges::find_if(
    own_list.members, [&](const auto& listed) { return !voters.contains(listed.name); });
  std::string growth;
  // With more voters, it is more likely that this one was removed.
  if (voters.members.size() < 3 && newcomer != own_list.members.end()
      && std::ranges::all_of(voters.members, is_listed))
    growth = "node " + newcomer->name
             + " is listed, but has no vote: to grow the cluster, run paxtor members add "
             + shell_word(newcomer->name) + ". Otherwise ";
  return growth + "the --voters list of " + owner + " is out of date: change it to "
         + as_voter_list(voters)
         + ". With an old list, a node may not find the cluster after a restart, and a voter that "
           "has lost its data may found a second one";
}

void list_watch::check(const hello_frame& hello, const paxos::configuration& voters) {
  if (is_outdated(hello.listed, voters, same_address_))
    outdated_[hello.node] = hello.node_name;
  else
    outdated_.erase(hello.node);
}

void list_watch::check_own(time_point now, const hello_frame& self) {
  check(self, self.voters.voters);
  warning_due_.reset();
  if (contains(self.node))
    warning_due_ = now + warning_delay;
}

bool list_watch::take_warning(time_point now) {
  if (!warning_due_ || now < *warning_due_)
    return false;
  warning_due_.reset();
  return true;
}

std::vector<std::string> list_watch::names(std::size_t most) const {
  std::vector<std::string> result;
  for (const auto& [node, name] : outdated_) {
    if (result.size() == most)
      break;
    result.push_back(name);
  }
  return result;
}

} // namespace paxtor::session
