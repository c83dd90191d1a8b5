#include "libpaxtor/session/join/ttl_guard.hpp"

#include <algorithm>
#include <chrono>
#include <optional>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/level.hpp"

namespace paxtor::session {

namespace {

/// Released voters send these words too.
constexpr const char* ttl_refusal_mark = " has a ttl of ";

bool has_own_ttls(const std::optional<std::uint64_t>& level) {
  return level.value_or(0) >= registry::own_ttl_level;
}

std::optional<std::uint64_t> level_told_by(const hello_frame& hello) {
  return hello.voter.valid() ? hello.level : std::nullopt;
}

} // namespace

std::string ttl_conflict(const hello_frame& mine, const hello_frame& theirs,
                         const std::string& peer) {
  if (mine.ttl_us == theirs.ttl_us || canary("ANY_TTLS_LINK"))
    return {};
  const auto ttls = std::to_string(theirs.ttl_us / 1000) + " ms, this one ('" + mine.node_name
                    + "') of " + std::to_string(mine.ttl_us / 1000) + " ms: ";
  const auto refusal =
    "node " + peer + ttl_refusal_mark + ttls + "start all nodes with the same --ttl";
  if (!has_own_ttls(std::min(mine.newest_level, theirs.newest_level)))
    return refusal + ". They may differ once all nodes run 0.3.0 or later";
  const auto level = std::max(level_told_by(mine), level_told_by(theirs));
  if (has_own_ttls(level) || (!mine.voter.valid() && !theirs.voter.valid()))
    return {};
  if (level)
    return refusal + ". They may differ after 'paxtor members raise-level'";
  if (mine.voter.valid() && theirs.voter.valid())
    return refusal + ". They may differ once the cluster runs at feature level 2";
  // A client node that starts together with a new cluster must not give up.
  return "node " + peer + " uses a ttl of " + ttls
         + "they may differ once the voters have started a cluster at feature level 2";
}

bool is_ttl_refusal(const std::string& why) {
  return why.find(ttl_refusal_mark) != std::string::npos;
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
         + before + ", run 'paxtor members raise-level', and then change the ttl node by node";
}

lease_memory memory_for_voting(lease_memory stored, duration ttl) {
  if (!has_own_ttls(stored.level))
    stored.ttl_ms = std::max(stored.ttl_ms, logged_ms(ttl));
  return stored;
}

} // namespace paxtor::session
