#include "libpaxtor/paxos/proposer.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/paxos/bounds.hpp"
#include "libpaxtor/paxos/visit.hpp"

namespace paxtor::paxos {

namespace {

/// Ticks until what was not answered is sent again; for accepts this doubles, up to an election
/// timeout.
constexpr int resend_ticks = 4;

} // namespace

// -- rounds ---------------------------------------------------------------------------------------

void rounds::ask(std::uint64_t id, slot upto) {
  open_.push_back({id, canary("EARLIER_ROUND_CONFIRMS") ? started_ : started_ + 1, upto});
}

bool rounds::reply(voter_id from, std::uint64_t round) {
  if (round == 0 || round > started_)
    return false;
  auto& last = replied_[from];
  last = std::max(last, round);
  return true;
}

std::uint64_t rounds::confirmed_by(const configuration& voters) const {
  std::vector<std::uint64_t> last;
  for (const auto& member : voters.members) {
    const auto pos = replied_.find(member.id);
    last.push_back(pos != replied_.end() ? pos->second : 0);
  }
  std::sort(last.begin(), last.end(), std::greater<>{});
  return last.empty() ? 0 : last[voters.majority() - 1];
}

bool rounds::settle(const std::vector<configuration>& all) {
  auto upto = started_;
  for (const auto& voters : all)
    upto = std::min(upto, confirmed_by(voters));
  if (upto <= confirmed_)
    return false;
  confirmed_ = upto;
  return true;
}

std::vector<proposer_output::confirmed> rounds::take_confirmed() {
  std::vector<proposer_output::confirmed> result;
  while (!open_.empty() && open_.front().round <= confirmed_) {
    result.push_back({open_.front().id, open_.front().upto});
    open_.pop_front();
  }
  return result;
}

// -- proposer -------------------------------------------------------------------------------------

proposer::proposer(voter_id self, configuration voters, slot decided_upto, ballot highest_seen,
                   timing times, limits bounds, generator random, time_point now)
    : self_(self),
      voters_(std::move(voters)),
      decided_upto_(decided_upto),
      highest_seen_(highest_seen),
      times_(times),
      bounds_(bounds),
      now_(now),
      election_(self, times, random, now),
      succession_(times.election_min),
      prepared_at_(now),
      round_at_(now),
      majority_at_(now) {}

void proposer::step(time_point now, voter_id from, const message& what) {
  now_ = now;
  auto drop = [this] { ++dropped_; };
  auto local = [&](auto&& handle) { from == self_ ? handle() : drop(); };
  if (!visit_mine<for_proposer>(what,
                                overloaded{
                                  [&](const prevote_request& x) { on_prevote_request(from, x); },
                                  [&](const prevote_reply& x) { on_prevote_reply(from, x); },
                                  [&](const promise& x) { on_promise(from, x); },
                                  [&](const rejected& x) { on_rejected(from, x); },
                                  [&](const heartbeat_reply& x) { on_heartbeat_reply(from, x); },
                                  [&](const observed& x) { local([&] { on_observed(x); }); },
                                  [&](const advanced& x) { local([&] { on_advanced(x); }); },
                                }))
    drop();
}

void proposer::tick(time_point now) {
  now_ = now;
  switch (phase_) {
    case phase::following:
    case phase::asking:
      // L6: who is no voter does not campaign.
      if (election_.due(now_) && may_campaign())
        ask_votes();
      break;
    case phase::preparing:
      if (election_.due(now_)) {
        election_.in_vain();
        stand_down();
        ask_votes();
      } else if (now_ - prepared_at_ >= resend_ticks * times_.tick) {
        send_prepares(true);
      }
      break;
    case phase::leading:
      lead_on();
      break;
  }
}

// -- election (L3)
// ----------------------------------------------------------------------------------

void proposer::ask_votes() {
  phase_ = phase::asking;
  succession_.withdraw_offer();
  state_ = {false, state_.at, {}};
  // A round above all that was seen: so a voter uses a round at most once.
  const ballot next{highest_seen_.round + 1, self_};
  election_.begin(now_, next);
  if (auto to = others(); !to.empty())
    send(std::move(to), role::proposer, prevote_request{next, decided_upto_, succession_.proof()});
  if (election_.won(voters_) || canary("NO_PREVOTE"))
    start_phase_one();
}

void proposer::on_prevote_request(voter_id from, const prevote_request& asked) {
  if (asked.next.voter != from || from == self_ || !plausible(asked.next, highest_seen_)) {
    ++dropped_;
    return;
  }
  // L8: the request may be quicker than the guardian's own certificate.
  note_leader_ended(asked.proof);
  // L3: nobody is helped against a leader that is heard, or that we are: a leader counts as heard
  // while a majority confirms it. A candidate that has won a pre-vote is given its time too.
  const bool is_heard = phase_ == phase::leading && now_ - majority_at_ < times_.election_min;
  const bool busy = is_heard || phase_ == phase::preparing || election_.hears_other(now_, from);
  // Nor somebody who has much to learn first, perhaps by a snapshot, in front of one who has the
  // log.
  const bool lacks_log = asked.decided_upto.value + bounds_.slots_kept < decided_upto_.value;
  const bool eligible = !lacks_log && voters_.contains(from) && asked.next > highest_seen_;
  const bool chosen = eligible && phase_ == phase::leading && succession_.choose(now_, from);
  const bool granted = chosen || (eligible && !busy);
  send({from}, role::proposer, prevote_reply{asked.next, granted, highest_seen_, chosen});
  // L8: one candidate is enough. Of two that ask at once, the higher ballot goes on.
  if (granted && !succession_.proof().secret.empty() && asked.next > election_.asked())
    election_.campaign(now_);
}

void proposer::on_prevote_reply(voter_id from, const prevote_reply& told) {
  const bool absurd = told.highest_seen.valid() && !plausible(told.highest_seen, highest_seen_);
  if (from == self_ || absurd) {
    ++dropped_;
    return;
  }
  // L7: the leader's choice stands for the pre-votes of all who hear that leader.
  if (told.chosen && phase_ == phase::following && from == state_.leader
      && told.highest_seen == state_.at && told.next > highest_seen_ && may_campaign()
      && succession_.has_applied(now_, told.next)) {
    state_ = {false, state_.at, {}};
    election_.begin(now_, told.next);
    start_phase_one();
    return;
  }
  if (phase_ != phase::asking || told.next != election_.asked() || !voters_.contains(from))
    return;
  saw(told.highest_seen);
  if (!told.granted)
    return;
  election_.grant(from, voters_);
  if (election_.won(voters_) && election_.asked() > highest_seen_)
    start_phase_one();
}

void proposer::saw(ballot at) {
  highest_seen_ = std::max(highest_seen_, at);
}

void proposer::on_observed(const observed& told) {
  // L8: messages of a leader can still arrive after its end.
  if (told.at < state_.at || told.at.voter == self_ || succession_.is_posthumous(now_, told.at))
    return;
  if (told.offered) {
    on_offer(told);
    return;
  }
  if ((phase_ == phase::leading || phase_ == phase::preparing) && told.at < ballot_)
    return;
  saw(told.at);
  stand_down();
  phase_ = phase::following;
  state_ = {false, told.at, told.at.voter};
  election_.heard(now_, told.at.voter);
  succession_.withdraw_offer();
  succession_.follow(told.at, told.seal);
}

void proposer::stand_down() {
  phase_one_.reset();
  pipeline_.reset();
  probes_.clear();
  rounds_ = {};
  out_.confirmations.clear();
  phase_ = phase::following;
  if (state_.leading)
    state_ = {false, state_.at, {}};
}

void proposer::epoch_in_force(time_point now, ballot at) {
  now_ = now;
  if (canary("EPOCHS_BELOW_THE_LOG"))
    return;
  saw(at);
  // Learned too late: no renewal would ever be answered in an epoch that nobody takes for one.
  if ((phase_ == phase::preparing || phase_ == phase::leading) && at > ballot_) {
    stand_down();
    election_.retreat(now_);
  }
}

void proposer::on_rejected(voter_id from, const rejected& told) {
  if (!plausible(told.promised, highest_seen_) || told.promised <= told.asked) {
    ++dropped_;
    return;
  }
  if ((phase_ != phase::preparing && phase_ != phase::leading) || told.asked != ballot_)
    return;
  // In phase 1 voters may have been asked that only the recovered log names (L6).
  const auto all = in_force();
  const bool asked_of = phase_ == phase::preparing
                        || std::any_of(all.begin(), all.end(), [from](const configuration& part) {
                             return part.contains(from);
                           });
  if (!asked_of) {
    ++dropped_;
    return;
  }
  saw(told.promised);
  stand_down();
  // Its leader shows soon; if there is none, we try above it. A successor has its full time (L7).
  if (hands_over())
    election_.campaign(now_);
  else
    election_.retreat(now_);
}

// -- succession (L7, L8) --------------------------------------------------------------------------

void proposer::hand_over(time_point now, std::vector<voter_id> successors) {
  now_ = now;
  if (phase_ != phase::leading)
    return;
  succession_.offer(now_, std::move(successors));
  start_round();
}

void proposer::retire(time_point now) {
  now_ = now;
  retiring_ = true;
  if (canary("LEADER_LEAVES_SILENTLY"))
    return;
  if (phase_ == phase::asking)
    stand_down();
  else if (phase_ == phase::preparing) // Its first heartbeat carries the offer.
    succession_.offer(now_, others());
  else
    hand_over(now, others());
}

void proposer::on_offer(const observed& offer) {
  const bool follows = phase_ == phase::following && offer.at == state_.at;
  const bool lags = decided_upto_.value + succession::max_lag < offer.decided_upto.value;
  if (!follows || lags || !may_campaign())
    return;
  const ballot next{highest_seen_.round + 1, self_};
  succession_.apply(now_, next);
  send({offer.at.voter}, role::proposer, prevote_request{next, decided_upto_});
}

void proposer::process_ended(time_point now, const death_proof& proof) {
  now_ = now;
  if (note_leader_ended(proof) && election_.due(now_) && may_campaign())
    ask_votes();
}

bool proposer::note_leader_ended(const death_proof& proof) {
  if (canary("CERTIFICATE_STARTS_NO_ELECTION") || !succession_.take_proof(now_, proof))
    return false;
  state_ = {false, state_.at, {}};
  election_.leader_ended(now_, rank_after(voters_, succession_.ended().voter, self_));
  return true;
}

// -- phase 1
// ----------------------------------------------------------------------------------------

void proposer::start_phase_one() {
  ballot_ = election_.asked();
  saw(ballot_);
  election_.campaign(now_);
  succession_.follow({}, {});
  phase_ = phase::preparing;
  phase_one_.emplace(self_, ballot_, decided_upto_.next());
  send_prepares();
}

void proposer::send_prepares(bool repeated) {
  prepared_at_ = now_;
  // Whoever has begun to answer is asked for the rest.
  std::map<std::uint32_t, std::vector<voter_id>> to;
  for (const auto id : phase_one_->missing(decided_upto_, voters_))
    to[phase_one_->next_part(id)].push_back(id);
  for (auto& [part, ids] : to)
    send(std::move(ids), role::acceptor, prepare{ballot_, phase_one_->from(), part, repeated});
}

void proposer::on_promise(voter_id from, const promise& told) {
  if (loss_probe::is_id(told.from.value)) {
    if (const auto probe = probes_.find(from); probe != probes_.end() && told.at == ballot_)
      probe->second.on_answer(told.from.value);
    return;
  }
  if (phase_ != phase::preparing)
    return;
  if (told.parts == 0 && told.at == ballot_ && told.from == phase_one_->from()) {
    // F8: the part was sent before this answer to a repeated prepare. If it is missing, it is lost.
    if (!phase_one_->promised(from) && phase_one_->next_part(from) == told.part)
      send({from}, role::acceptor, prepare{ballot_, told.from, told.part});
    return;
  }
  const auto before = phase_one_->missing(decided_upto_, voters_);
  const auto parts = phase_one_->parts();
  if (!phase_one_->add(from, told)) {
    ++dropped_;
    return;
  }
  if (phase_one_->parts() > parts && !phase_one_->promised(from))
    ask_on(from);
  // What was truncated elsewhere is learned first: our learner asks for it.
  if (phase_one_->truncated_upto() > decided_upto_) {
    const auto source = told.truncated_upto > decided_upto_ ? from : voter_id{};
    send({self_}, role::learner,
         observed{ballot_, phase_one_->truncated_upto(), {}, false, source});
  }
  // L6: the recovered log may pass through voters that were not asked yet.
  const auto after = phase_one_->missing(decided_upto_, voters_);
  const bool more = std::any_of(after.begin(), after.end(), [&before](voter_id id) {
    return std::find(before.begin(), before.end(), id) == before.end();
  });
  if (more)
    send_prepares();
  try_finish_phase_one();
}

void proposer::ask_on(voter_id from) {
  if (const auto part = phase_one_->ask_on(from))
    send({from}, role::acceptor, prepare{ballot_, phase_one_->from(), *part});
  if (canary("LONG_LOGS_TIME_OUT"))
    return;
  // L3: a long log may take longer to tell than an election timeout. While it comes the candidate
  // goes on, and a sign of life keeps the others from trying: who tells its log would promise them,
  // and all would begin anew.
  election_.campaign(now_);
  prepared_at_ = now_;
  if (now_ - round_at_ < times_.heartbeat)
    return;
  round_at_ = now_;
  // A round that confirms nothing.
  if (auto to = others(); !to.empty())
    send(std::move(to), role::acceptor, heartbeat{ballot_, 0, decided_upto_, seal_});
}

void proposer::try_finish_phase_one() {
  if (phase_ != phase::preparing || !phase_one_->complete(decided_upto_, voters_))
    return;
  phase_ = phase::leading;
  election_.in_time();
  pipeline_.emplace(ballot_, bounds_, decided_upto_,
                    phase_one_->take_values(decided_upto_, voters_), unix_ms_);
  phase_one_.reset();
  rounds_ = {};
  majority_at_ = now_;
  state_ = {true, ballot_, self_};
  start_round();
}

// -- phase 2
// ----------------------------------------------------------------------------------------

bool proposer::propose(const entry& what) {
  return phase_ == phase::leading && pipeline_->add(what);
}

bool proposer::settled() const {
  return phase_ == phase::leading && decided_upto_ >= pipeline_->epoch_slot()
         && !pipeline_->changing();
}

bool proposer::idle() const {
  return phase_ == phase::leading && pipeline_->idle();
}

void proposer::confirm(time_point now, std::uint64_t id) {
  now_ = now;
  // What anybody can know as decided at this moment lies at or below what we have proposed, and our
  // own epoch's entry is part of it (S2).
  if (phase_ == phase::leading)
    rounds_.ask(id, pipeline_->bound());
}

std::vector<configuration> proposer::in_force() const {
  // L6: while a configure is in flight its voters may already have decided without our hearing it,
  // so a confirmation needs a majority of both.
  std::vector<configuration> result{voters_};
  if (pipeline_ && pipeline_->changing() && !canary("OLD_VOTERS_CONFIRM"))
    result.push_back(*pipeline_->changing());
  return result;
}

void proposer::start_round() {
  round_at_ = now_;
  announced_upto_ = decided_upto_;
  std::vector<voter_id> to;
  for (const auto& part : in_force()) {
    for (const auto& member : part.members) {
      if (std::find(to.begin(), to.end(), member.id) == to.end())
        to.push_back(member.id);
    }
  }
  const heartbeat plain{ballot_, rounds_.start(), decided_upto_, seal_};
  // F7: an offer overtakes no accept, so that a follower on a slow link applies late (L7). The
  // round must not wait with it.
  if (auto successors = succession_.offered_to(now_); !successors.empty())
    send(to, role::acceptor,
         heartbeat{ballot_, plain.round, decided_upto_, seal_, std::move(successors)});
  send(std::move(to), role::acceptor, plain);
}

void proposer::on_heartbeat_reply(voter_id from, const heartbeat_reply& told) {
  if (phase_ != phase::leading || told.at != ballot_ || told.round == 0)
    return;
  if (!rounds_.reply(from, told.round)) {
    ++dropped_;
    return;
  }
  if (!rounds_.settle(in_force()))
    return;
  majority_at_ = now_;
  auto done = rounds_.take_confirmed();
  out_.confirmations.insert(out_.confirmations.end(), done.begin(), done.end());
}

void proposer::lead_on() {
  // L3: a leader that has not heard a majority for an election timeout steps down.
  if (now_ - majority_at_ >= times_.election_max && !canary("UNHEARD_LEADER_STAYS")) {
    stand_down();
    election_.campaign(now_);
    return;
  }
  // What was decided travels with the next accept or heartbeat; it waits no longer than a tick for
  // one.
  if (now_ - round_at_ >= times_.heartbeat || announced_upto_ < decided_upto_)
    start_round();
  repeat_lost_accepts();
}

void proposer::repeat_lost_accepts() {
  std::vector<time_point> lost_before;
  lost_before.reserve(voters_.members.size());
  for (const auto& member : voters_.members)
    lost_before.push_back(probes_[member.id].lost_before());
  std::sort(lost_before.begin(), lost_before.end(), std::greater<>{});
  const auto patience = resend_ticks * times_.tick;
  send_accepts(
    pipeline_->overdue(now_, patience, times_.election_max, lost_before[voters_.majority() - 1]),
    false);
  if (!pipeline_->needs_probe())
    return;
  // A prepare for slots that nobody has. Acceptors of every release answer it behind their votes.
  for (const auto& member : voters_.members)
    if (const auto id = probes_[member.id].start(now_, patience))
      send({member.id}, role::acceptor, prepare{ballot_, slot{*id}});
}

void proposer::send_accepts(const std::vector<pipeline::proposal>& all, bool first_time) {
  if (all.empty())
    return;
  for (const auto& what : all) {
    std::vector<voter_id> to;
    to.reserve(voters_.members.size());
    for (const auto& member : voters_.members)
      if (!what.lost_copy || *what.lost_copy < probes_[member.id].lost_before())
        to.push_back(member.id);
    send(std::move(to), role::acceptor, accept{ballot_, what.where, what.value, decided_upto_});
    if (first_time)
      send({self_}, role::learner, proposed{ballot_, what.where, what.value});
  }
  announced_upto_ = decided_upto_;
}

void proposer::on_advanced(const advanced& told) {
  if (told.upto <= decided_upto_)
    return;
  decided_upto_ = told.upto;
  voters_ = told.voters;
  if (phase_ == phase::preparing) {
    try_finish_phase_one();
  } else if (phase_ == phase::leading) {
    // Told by another that a slot of our epoch is decided: a later leader may have decided
    // something else there than we proposed, and our followers would believe that it was ours. The
    // epoch is over. So it is when we are no voter any more.
    // A slot that an earlier leader decided is no such case: phase 1 has recovered that very value.
    // After a hand-over, the learner often hears the predecessor's last word this late.
    const bool by_predecessor =
      told.told_by.valid() && told.told_by < ballot_ && told.taught_upto < pipeline_->first();
    if ((told.told_upto >= pipeline_->first() && !by_predecessor) || !voters_.contains(self_)) {
      stand_down();
      election_.retreat(now_);
      return;
    }
    pipeline_->decided(now_, told.upto);
  }
}

// -- output
// -----------------------------------------------------------------------------------------

std::vector<voter_id> proposer::others() const {
  std::vector<voter_id> result;
  for (const auto& member : voters_.members) {
    if (member.id != self_)
      result.push_back(member.id);
  }
  return result;
}

void proposer::send(std::vector<voter_id> to, role to_role, message what) {
  out_.send.push_back(outgoing{std::move(to), to_role, std::move(what)});
}

proposer_output proposer::take_output() {
  if (phase_ == phase::leading) {
    send_accepts(pipeline_->cut(now_), true);
    if (auto found = pipeline_->take_already_decided(); !found.values.empty())
      send({self_}, role::learner, std::move(found));
    if (rounds_.wanted())
      start_round();
  }
  if (!(state_ == reported_)) {
    reported_ = state_;
    out_.changed = state_;
  }
  return std::exchange(out_, {});
}

} // namespace paxtor::paxos
