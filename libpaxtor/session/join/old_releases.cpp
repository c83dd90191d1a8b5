#include "libpaxtor/session/join/old_releases.hpp"

#include <string_view>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/level.hpp"

namespace paxtor::session {

namespace {

constexpr std::string_view old_level_mark = "the cluster is at feature level ";

/// `version`: as in a node's label, such as "0.8.0".
bool is_before_0_9(std::string_view version) {
  return version.size() > 3 && version.starts_with("0.") && version[2] < '9' && version[3] == '.';
}

} // namespace

bool is_old_release(const hello_frame& hello) {
  return hello.newest_level < registry::oldest_served_level && !canary("OLD_PEER_LINKS");
}

std::string describe_old_release(const std::string& old_node, const std::string& new_node) {
  return "node " + old_node + " runs a Paxtor older than 0.9.0, and " + new_node
         + " works only with 0.9.0 or later: upgrade all nodes to 0.9.0 first, one by one, or stop "
           "all old nodes and start the new release on the same data directories";
}

std::string check_session_release(const registry::open_session& request, bool is_relayed) {
  if (!is_relayed || canary("OLD_NODE_JOINS_BY_RELAY"))
    return {};
  // The oldest nodes have no such label. They tell no ttl either, which S8 needs.
  const auto version = request.labels.find(registry::version_label);
  const bool is_old =
    request.ttl_ms == 0 || (version != request.labels.end() && is_before_0_9(version->second));
  return is_old ? describe_old_release("'" + request.name + "'", "the leader") : std::string{};
}

std::string describe_old_level(std::uint64_t level) {
  return std::string{old_level_mark} + std::to_string(level) + ", and this node waits for level "
         + std::to_string(registry::oldest_served_level)
         + ": if that lasts, have every voter and standby run 0.9.0 or later, and run 'paxtor "
           "members raise-level' with the paxtor of 0.9.0";
}

bool tells_of_old_level(const std::string& why) {
  return why.starts_with(old_level_mark);
}

} // namespace paxtor::session
