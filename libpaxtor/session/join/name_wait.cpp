#include "libpaxtor/session/join/name_wait.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/wire/lease_options.hpp"

namespace paxtor::session {

auto name_wait::on_refused(time_point now, const registry::answer& refusal, duration own_ttl)
  -> verdict {
  name_holder holder;
  if (!decode(refusal.value, holder))
    holder = {};
  if (first_refusal_ && holder.renewal > renewal_)
    ++signs_of_life_;
  renewal_ = std::max(renewal_, holder.renewal);
  const auto since = first_refusal_.value_or(now);
  first_refusal_ = since;
  // The last renewals of a dead process can arrive late, so one sign proves nothing.
  if (signs_of_life_ >= (canary("LATE_RENEWAL_MEANS_LIFE") ? 1 : 2))
    return {.holder_lives = true};
  const bool knows_ttl = holder.ttl_ms != 0 && !canary("NAME_WAITS_FOR_OWN_TTL");
  const auto ttl = knows_ttl ? logged_ttl(holder.ttl_ms) : own_ttl;
  const auto until = since + max_name_wait_ttls * (ttl + ask_every);
  return {.wait = std::max(duration{0}, until - now)};
}

} // namespace paxtor::session
