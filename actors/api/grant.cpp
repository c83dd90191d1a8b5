#include <paxtor/grant.hpp>

#include <utility>

#include <caf/actor_cast.hpp>

#include "actors/common/lease_view.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor {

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
  const auto owner = caf::actor_cast<caf::strong_actor_ptr>(owner_);
  return owner && !net::has_ended(owner.get());
}

std::chrono::nanoseconds grant::time_left() const {
  if (!valid())
    return std::chrono::nanoseconds::zero();
  return strict_ ? std::chrono::nanoseconds::max()
                 : std::chrono::nanoseconds{lease_->left_ns(session_)};
}

} // namespace paxtor
