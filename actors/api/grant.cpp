#include <paxtor/grant.hpp>

#include <algorithm>
#include <utility>

#include <caf/actor_cast.hpp>

#include "actors/common/lease_view.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor {

namespace {

/// How long an orderly stop leaves the grant of `owner` valid.
std::chrono::nanoseconds bound_of_stop(const detail::lease_view& lease,
                                       const caf::actor_addr& owner) {
  if (owner && lease.calls().is_stopping())
    if (const auto left = lease.calls().valid_for(actors::boot_now(), owner.id()))
      return *left;
  return std::chrono::nanoseconds::max();
}

} // namespace

grant::grant(std::uint64_t token, std::vector<std::string> keys,
             std::shared_ptr<const detail::lease_view> lease, std::uint64_t session, bool strict,
             caf::actor_addr owner, std::vector<std::uint32_t> slots)
    : token_(token),
      keys_(std::move(keys)),
      lease_(std::move(lease)),
      session_(session),
      strict_(strict),
      owner_(std::move(owner)),
      slots_(std::move(slots)) {}

bool grant::valid() const {
  // The lease comes first, so that a child of `fork` touches no actor.
  if (!lease_ || !(strict_ ? lease_->strict_valid() : lease_->valid(session_)))
    return false;
  if (bound_of_stop(*lease_, owner_) == std::chrono::nanoseconds::zero())
    return false;
  const auto owner = caf::actor_cast<caf::strong_actor_ptr>(owner_);
  return owner && !net::has_ended(owner.get());
}

bool grant::stopping() const {
  return lease_ && lease_->calls().is_stopping();
}

std::chrono::nanoseconds grant::time_left() const {
  if (!valid())
    return std::chrono::nanoseconds::zero();
  const auto bound = bound_of_stop(*lease_, owner_);
  return strict_ ? bound : std::min(bound, std::chrono::nanoseconds{lease_->left_ns(session_)});
}

} // namespace paxtor
