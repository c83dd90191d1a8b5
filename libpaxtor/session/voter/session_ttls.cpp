#include "libpaxtor/session/voter/session_ttls.hpp"

#include <chrono>

#include "libpaxtor/base/text.hpp"

namespace paxtor::session {

std::string check_session_ttl(const registry::open_session& request, const lease_options& leader) {
  // Voters change their ttl one after the other, and a node that has joined keeps the one it has.
  const bool exempt = request.labels.contains(registry::votes_label) || request.nth > 1;
  const auto shortest = logged_ms(exempt ? min_ttl : leader.shortest_ttl());
  const auto longest = logged_ms(exempt ? max_ttl : leader.longest_ttl());
  if (request.ttl_ms == 0 || (shortest <= request.ttl_ms && request.ttl_ms <= longest))
    return {};
  const auto text = [](std::uint64_t ttl_ms) {
    return duration_text(std::chrono::milliseconds{logged_ms(logged_ttl(ttl_ms))});
  };
  return "this node has a ttl of " + text(request.ttl_ms) + ", but the voters allow "
         + (shortest == longest ? "only " : text(shortest) + " to ") + text(longest)
         + ": change this node's --ttl, or restart the voters one by one with --"
         + (request.ttl_ms < shortest ? "min-ttl " : "max-ttl ") + text(request.ttl_ms);
}

} // namespace paxtor::session
