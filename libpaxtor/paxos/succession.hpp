#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/time.hpp"
#include "libpaxtor/paxos/config.hpp"
#include "libpaxtor/paxos/messages.hpp"

namespace paxtor::paxos {

/// Decides when a leader may be replaced without an election timeout: it hands its role over (L7),
/// or a certificate proves its death (L8). Either way the successor runs the usual phase 1, so a
/// mistake here costs time and never safety. Owned by the proposer, which sends the messages.
class succession {
public:
  /// A follower applies for the leader's role only if it lacks at most this many decided slots.
  static constexpr std::uint64_t max_lag = 256;

  /// `patience`: how long an offer, a choice and an application each last.
  explicit succession(duration patience) : patience_(patience) {}

  // -- L7, at the leader --------------------------------------------------------------------------

  /// Offers the role to `voters`, or prolongs the offer. A choice stands if it is among them.
  void offer(time_point now, std::vector<voter_id> voters);
  void withdraw_offer();
  [[nodiscard]] bool offers(time_point now) const { return offered_until_ > now; }

  /// The voters that may apply now.
  [[nodiscard]] std::vector<voter_id> offered_to(time_point now) const;

  /// True for the first voter that applies for an open offer, also if it applies again.
  [[nodiscard]] bool choose(time_point now, voter_id applicant);

  // -- L7, at a follower --------------------------------------------------------------------------

  /// This voter applies to lead the ballot `next`.
  void apply(time_point now, ballot next);

  /// False for an old application: the leader may have given up its offer since.
  [[nodiscard]] bool has_applied(time_point now, ballot next) const;

  // -- L8 -----------------------------------------------------------------------------------------

  /// This voter follows the leader of `at`, whose process has this seal. An empty seal matches no
  /// secret.
  void follow(ballot at, const process_seal& seal);

  /// True, once, if `proof` opens the seal of the followed leader.
  [[nodiscard]] bool take_proof(time_point now, const death_proof& proof);

  /// True for a message of ballot `at` that arrives soon after the proof of its leader's end. One
  /// that arrives later is believed, so that no proof can keep a voter from a working leader.
  [[nodiscard]] bool is_posthumous(time_point now, ballot at) const {
    return at <= ended_ && now - ended_at_ < patience_;
  }

  /// The highest ballot whose leader is known to have ended; not valid() if there is none.
  [[nodiscard]] ballot ended() const { return ended_; }

  /// The proof of that. Empty from the next call of `follow` on.
  [[nodiscard]] const death_proof& proof() const { return proof_; }

private:
  duration patience_;

  std::vector<voter_id> offered_to_;
  std::optional<time_point> offered_until_;
  voter_id chosen_;

  ballot applied_for_;
  time_point applied_at_;

  ballot followed_;
  process_seal seal_;
  ballot ended_;
  time_point ended_at_;
  death_proof proof_;
};

/// L8: how many voters try before `self` when the leader `ended` has died. Every voter computes the
/// same order: that of `voters`, from the one after the leader on.
[[nodiscard]] std::size_t rank_after(const configuration& voters, voter_id ended, voter_id self);

} // namespace paxtor::paxos
