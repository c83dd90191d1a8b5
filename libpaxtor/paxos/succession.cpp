#include "libpaxtor/paxos/succession.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/digest.hpp"

namespace paxtor::paxos {

void succession::offer(time_point now, std::vector<voter_id> voters) {
  if (voters.empty())
    return;
  if (!offers(now) || std::ranges::find(voters, chosen_) == voters.end())
    chosen_ = {};
  offered_to_ = std::move(voters);
  offered_until_ = now + patience_;
}

void succession::withdraw_offer() {
  offered_until_.reset();
}

std::vector<voter_id> succession::offered_to(time_point now) const {
  if (!offers(now))
    return {};
  return chosen_.valid() ? std::vector{chosen_} : offered_to_;
}

bool succession::choose(time_point now, voter_id applicant) {
  if (!offers(now) || std::ranges::find(offered_to_, applicant) == offered_to_.end())
    return false;
  if (!chosen_.valid()) {
    chosen_ = applicant;
    offered_until_ = now + patience_;
  }
  return chosen_ == applicant || canary("ALL_APPLICANTS_CHOSEN");
}

void succession::apply(time_point now, ballot next) {
  applied_for_ = next;
  applied_at_ = now;
}

bool succession::has_applied(time_point now, ballot next) const {
  return next.valid() && next == applied_for_
         && (now - applied_at_ < patience_ || canary("LATE_CHOICE_COUNTS"));
}

void succession::follow(ballot at, const process_seal& seal) {
  followed_ = at;
  proof_ = {};
  if (seal_.digest.empty() || !canary("SEAL_OUTLIVES_ITS_BALLOT"))
    seal_ = seal;
}

bool succession::take_proof(time_point now, const death_proof& proof) {
  if (seal_.digest.empty() || proof.secret.empty())
    return false;
  if (process_seal{proof.node, sha256(proof.secret)} != seal_ && !canary("ANY_CERTIFICATE_UNSEATS"))
    return false;
  seal_ = {};
  ended_ = followed_;
  ended_at_ = now;
  proof_ = proof;
  return true;
}

std::size_t rank_after(const configuration& voters, voter_id ended, voter_id self) {
  const auto& members = voters.members;
  const auto position = [&members](voter_id id) {
    return static_cast<std::size_t>(std::ranges::find(members, id, &member::id) - members.begin());
  };
  const auto own = position(self);
  const auto leader = position(ended);
  if (leader == members.size())
    return own;
  return (own + members.size() - leader - 1) % members.size();
}

} // namespace paxtor::paxos
