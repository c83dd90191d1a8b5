#include "libpaxtor/session/singleton/memory_rule.hpp"

#include <algorithm>
#include <chrono>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

auto memory_rule::on_reading(memory_reading now, std::uint64_t backlogs) -> verdict {
  const auto reserve = canary("MEMORY_HAS_NO_RESERVE")
                         ? 0
                         : std::min((now.used + now.room) / reserve_divisor, max_memory_reserve);
  const auto spare = now.room - std::min(now.room, reserve);
  without_backlog_ = std::min(without_backlog_, now.used);
  before_growth_ = std::min(before_growth_, now.used);

  verdict result;
  result.wants_trim = now.used - without_backlog_ >= spare / 4;
  result.has_grown = now.used - before_growth_ > now.room / 16;
  if (result.has_grown)
    before_growth_ = now.used;
  if (backlogs <= spare / no_backlog_divisor)
    without_backlog_ = now.used;
  const auto growth = now.used - without_backlog_;
  if (growth >= spare)
    result.allowance.longest = spare / short_queue_divisor;
  const auto floor = std::max({spare, now.room / 2, min_floor});
  if (now.room > reserve / 2 || growth < min_floor || canary("FLOOR_TRUSTS_ALL_COUNTS"))
    result.floor = floor;
  else if (now.room > reserve / 4) // Only for queues with less than a quarter of the sum.
    result.floor = std::min(backlogs + backlogs / 4, floor);
  result.next_reading =
    std::clamp<duration>(std::chrono::microseconds{now.room / bytes_per_microsecond},
                         std::chrono::milliseconds{1}, std::chrono::milliseconds{100});
  return result;
}

} // namespace paxtor::session
