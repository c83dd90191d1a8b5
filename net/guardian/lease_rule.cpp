#include "net/guardian/lease_rule.hpp"

#include "libpaxtor/base/canary.hpp"
#include "net/transport/lease_clock.hpp"

namespace paxtor::guardian {

namespace {

constexpr std::chrono::milliseconds shortest_pause{20};
/// For a ward that has not told its margin.
constexpr std::chrono::milliseconds longest_pause{1000};

} // namespace

lease_rule::verdict lease_rule::judge(const sight& seen) {
  const auto lead = canary("KILLS_AT_THE_LEASE_END") ? duration{} : seen.margin / 4;
  const auto left = seen.lease_end - seen.now;
  const bool is_guarded = seen.has_owners && seen.lease_end != duration{};
  if (!is_guarded || left > duration{})
    expired_since_.reset();
  else if (!expired_since_)
    expired_since_ = seen.now;
  if (left > lead)
    return {.next_look_in = net::timeout_before(left - lead)};
  if (is_guarded)
    return {.is_due = true,
            .is_overdue = expired_since_ && seen.now - *expired_since_ >= watchdog_patience,
            .next_look_in = shortest_pause};
  // The next owner's lease lasts for at least the margin.
  return {.next_look_in =
            seen.margin > duration{} ? net::timeout_before(seen.margin - lead) : longest_pause};
}

} // namespace paxtor::guardian
