#include "libpaxtor/session/join/ttl_guard.hpp"

#include <algorithm>
#include <chrono>
#include <optional>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::session {

namespace {

bool has_own_ttls(const std::optional<std::uint64_t>& level) {
  constexpr std::uint64_t first_level_with_ttls = 2;
  return level.value_or(0) >= first_level_with_ttls;
}

} // namespace

std::string ttl_conflict(const hello_frame& mine, const hello_frame& theirs,
                         const std::string& peer) {
  if (!mine.voter.valid() || !theirs.voter.valid() || mine.ttl_us == theirs.ttl_us
      || has_own_ttls(std::max(mine.level, theirs.level)) || canary("ANY_TTLS_LINK"))
    return {};
  return "node " + peer + " has a ttl of " + std::to_string(theirs.ttl_us / 1000)
         + " ms, this one ('" + mine.node_name + "') of " + std::to_string(mine.ttl_us / 1000)
         + " ms: start all voters with the same --ttl. They may differ once the cluster serves";
}

std::string check_start_ttl(const lease_memory& stored, duration ttl) {
  if (has_own_ttls(stored.level) || logged_ms(ttl) >= stored.ttl_ms || canary("SHORTER_TTL_STARTS"))
    return {};
  const auto before =
    duration_text(std::chrono::milliseconds{logged_ms(logged_ttl(stored.ttl_ms))});
  return "this voter has run with a ttl of " + before + ", and now has "
         + duration_text(std::chrono::milliseconds{logged_ms(ttl)})
         + ". Below feature level 2 a shorter ttl could give a lock two owners. Start it with "
           "--ttl "
         + before + ", and change the ttl when it has joined";
}

lease_memory memory_for_voting(lease_memory stored, duration ttl) {
  if (!has_own_ttls(stored.level))
    stored.ttl_ms = std::max(stored.ttl_ms, logged_ms(ttl));
  return stored;
}

} // namespace paxtor::session
