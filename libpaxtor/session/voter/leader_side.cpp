#include "libpaxtor/session/voter/leader_side.hpp"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/codec.hpp"

namespace paxtor::session {

namespace {

template <class T>
void move_behind(std::vector<T>& to, std::vector<T>&& from) {
  to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
}

/// The highest ballot that an acceptor with this store has promised.
ballot promised_in(const paxos::recovered& state) {
  auto highest = state.promised;
  for (const auto& [where, value] : state.accepted)
    highest = std::max(highest, value.at);
  return highest;
}

paxos::proposer make_proposer(const paxos::recovered& state, const paxos::configuration& initial,
                              const paxos::timing& times, const paxos::limits& bounds,
                              generator random, time_point now) {
  // It must not propose below a snapshot that was recovered.
  auto begin = paxos::position_of(state, initial);
  return {state.self,
          std::move(begin.voters),
          begin.decided_upto,
          promised_in(state),
          times,
          bounds,
          random,
          now};
}

} // namespace

leader_side::leader_side(const paxos::recovered& state, const paxos::configuration& initial,
                         const paxos::timing& times, const paxos::limits& bounds,
                         const lease_options& leases, generator random, time_point now)
    : self_(state.self),
      now_(now),
      leases_(leases),
      proposer_(make_proposer(state, initial, times, bounds, random, now)),
      service_(state.self, leases),
      membership_(state.self, times),
      founding_(leases, now, state.formation ? state.formation->level : 0),
      kept_(times.election_min) {
  service_.admit_sessions(founding_.admits_sessions());
}

void leader_side::step(time_point now, voter_id from, const paxos::message& message) {
  now_ = std::max(now_, now);
  proposer_.step(now_, from, message);
}

void leader_side::step(time_point now, node_frame frame, certificate_identity certificate) {
  now_ = std::max(now_, now);
  name_by_certificate(frame, std::move(certificate));
  if (!state().leading || proposer_.hands_over()) {
    if (const auto* ended = std::get_if<certify>(&frame.what))
      proposer_.process_ended(now_, {ended->proof.node, ended->proof.secret});
    if (!canary("REQUESTS_NOT_KEPT"))
      kept_.keep(now_, frame);
  }
  route(std::move(frame));
}

void leader_side::route(node_frame frame) {
  // Sessions: "through any voter, if it cannot reach the leader"; at most once. The node is told of
  // the leader all the same (by the service), so that it goes direct from now on if it can.
  const auto& known = state();
  const auto from = caller_of(frame);
  if (!known.leading && known.leader.valid() && known.leader != self_
      && !frame.relayed_by.valid()) {
    auto& passed_on = out_.relays.emplace_back(leader_output::relay{known.leader, frame});
    passed_on.frame.relayed_by = self_;
    passed_on.frame.relay_ttl_ms = logged_ms(leases_.ttl);
    ++relayed_;
  }
  if (const auto* change = std::get_if<change_voters>(&frame.what)) {
    if (service_.permits(now_, from, frame.what))
      membership_.step(now_, frame.from, *change, terms(), service_.unheard_node());
  } else if (const auto* report = std::get_if<voter_report>(&frame.what)) {
    membership_.step(now_, *report);
  } else {
    service_.step(now_, from, std::move(frame.what));
  }
}

grant_terms leader_side::terms() const {
  return {.min_ttl = std::chrono::milliseconds{logged_ms(leases_.shortest_ttl())},
          .max_ttl = std::chrono::milliseconds{logged_ms(leases_.longest_ttl())},
          .needs_token_floor_above = founding_.needs_floor_above()};
}

void leader_side::applied(time_point now, const std::vector<applied_note>& notes) {
  now_ = std::max(now_, now);
  for (const auto& note : notes) {
    service_.applied(now_, note);
    pending_.on_applied(note.upto);
    founding_.applied(note.standing);
  }
  proposer_.epoch_in_force(now_, service_.epoch());
}

void leader_side::log_is(const log_news& news) {
  stored_upto_ = news.stored_upto;
  log_voters_ = news.voters.voters;
  membership_.voters_are(news.voters.since, news.voters.voters);
  membership_.store_is(news.store);
}

void leader_side::introduce(std::string name, std::string address) {
  membership_.introduce(std::move(name), std::move(address));
}

void leader_side::set_seal(paxos::process_seal seal) {
  proposer_.set_seal(std::move(seal));
}

void leader_side::retire(time_point now) {
  now_ = std::max(now_, now);
  proposer_.retire(now_);
}

void leader_side::tick(time_point now, std::uint64_t unix_ms) {
  now_ = std::max(now_, now);
  wall_ = {now_, unix_ms};
  proposer_.time_of_day(unix_ms);
  proposer_.tick(now_);
  // What the log did in this tick (a leader that steps down) comes before what silence tells.
  pump();
  service_.tick(now_, unix_ms);
  membership_.tick(now_);
  service_.pressure_is(membership_.pressure());
  kept_.expire(now_);
  pending_.prune();
}

leader_output leader_side::take_output() {
  pump();
  if (!out_.news.empty() && out_.news.back().empty())
    out_.news.pop_back();
  return std::exchange(out_, {});
}

void leader_side::pump() {
  for (bool busy = true; busy;) {
    busy = pump_proposer();
    busy = pump_founding() || busy;
    busy = pump_service() || busy;
    busy = pump_membership() || busy;
  }
}

leader_news& leader_side::news() {
  return out_.news.empty() ? out_.news.emplace_back() : out_.news.back();
}

bool leader_side::pump_proposer() {
  auto proposed = proposer_.take_output();
  const bool busy = proposed.changed || !proposed.confirmations.empty();
  // Leadership first: what is proposed, decided or confirmed in the same turn belongs to the new
  // state.
  if (proposed.changed) {
    if (!news().empty())
      out_.news.emplace_back();
    news().leading = proposed.changed->leading;
    news().at = proposed.changed->at;
    news().rebalance_after = leases_.rebalance_after;
    service_.leadership_changed(now_, *proposed.changed);
    membership_.leadership_changed(now_, *proposed.changed);
    founding_.leadership_changed();
    pending_ = {};
    if (proposed.changed->leader.valid())
      for (auto& frame : kept_.take(now_))
        route(std::move(frame));
  }
  move_behind(out_.send, std::move(proposed.send));
  for (const auto& done : proposed.confirmations)
    service_.confirmed(now_, done);
  return busy;
}

bool leader_side::propose(paxos::entry& what) {
  const bool due = wall_.unix_ms != 0 && (!stamped_at_ || now_ - *stamped_at_ >= stamp_every);
  if (due)
    what.unix_ms = wall_.ms_at(now_);
  const bool taken = proposer_.propose(what);
  if (due && taken)
    stamped_at_ = now_;
  return taken;
}

void leader_side::propose_command(service_output::proposal& proposal) {
  paxos::entry entry{paxos::entry_kind::command, std::move(proposal.command)};
  if (!propose(entry)) {
    ++refused_;
    proposal.command = std::move(entry.data);
    return service_.refused(proposal);
  }
  if (!proposal.session.valid())
    return;
  const auto where = proposer_.last_slot();
  pending_.add(proposal.session, proposal.number, where);
  if (entry.data.size() > proposed_command::max_bytes)
    return;
  auto& proposed = news().proposed;
  if (!proposed)
    proposed = std::make_shared<std::vector<proposed_command>>();
  proposed->push_back({where, std::move(entry.data), std::move(proposal.decoded)});
}

bool leader_side::pump_founding() {
  std::optional<paxos::entry> entry;
  if (founding_.has_work() && service_.barrier_passed() && voters_are_settled()) {
    entry = founding_.next(now_, wall_.ms_at(now_), state().at, membership_.levels());
    move_behind(out_.notices, founding_.take_notices());
  }
  const bool proposed = entry && propose(*entry);
  if (entry && !proposed)
    founding_.refused();
  service_.admit_sessions(founding_.admits_sessions());
  const bool raises = state().leading && founding_.is_level_old();
  membership_.level_is(founding_.level(), service_.epoch() == state().at && !raises);
  return proposed;
}

bool leader_side::voters_are_settled() const {
  // I45: not from the voters before the last change, of which the log has not told yet.
  return proposer_.settled() && proposer_.voters() == log_voters_;
}

bool leader_side::pump_service() {
  service_.log_is_idle(proposer_.idle());
  auto wanted = service_.take_output();
  for (auto& proposal : wanted.proposals)
    if (pending_.contains(proposal.session, proposal.number) && !canary("COPIES_ARE_PROPOSED"))
      service_.skipped(proposal);
    else
      propose_command(proposal);
  for (auto id : wanted.confirms)
    if (state().leading)
      proposer_.confirm(now_, id);
  if (wanted.prefetch)
    out_.read_cells.emplace_back(std::move(*wanted.prefetch));
  move_behind(out_.notices, std::move(wanted.notices));
  move_behind(news().watermarks, std::move(wanted.watermarks));
  move_behind(news().reads, std::move(wanted.reads));
  move_behind(out_.to_nodes, std::move(wanted.send));
  return !wanted.proposals.empty() || !wanted.confirms.empty();
}

void leader_side::keep_promise(const paxos::configuration& next_voters) {
  // Another voter could become the leader, and knows of no promise.
  if (next_voters.members.size() != 1 || !next_voters.contains(self_)) {
    if (!canary("PROMISE_OUTLASTS_GROWTH"))
      leases_.alone->withdraw(now_);
  } else if (service_.barrier_passed() && voters_are_settled()) {
    leases_.alone->promise();
  }
}

bool leader_side::pump_membership() {
  membership_.progress(proposer_.decided_upto(), stored_upto_, voters_are_settled());
  auto wanted = membership_.take_output();
  if (leases_.alone)
    keep_promise(wanted.proposal ? *wanted.proposal : proposer_.voters());
  if (wanted.proposal && !propose({paxos::entry_kind::configure, encode(*wanted.proposal)})) {
    ++refused_;
    membership_.refused();
  }
  if (wanted.level) {
    const registry::command raise =
      registry::set_level{*wanted.level, state().at, false, logged_ms(leases_.ttl)};
    if (!propose({paxos::entry_kind::command, encode(raise)}))
      membership_.refused();
  }
  if (!wanted.successors.empty())
    proposer_.hand_over(now_, wanted.successors);
  move_behind(out_.to_nodes, std::move(wanted.send));
  move_behind(out_.to_voters, std::move(wanted.reports));
  return wanted.proposal || wanted.level || !wanted.successors.empty();
}

} // namespace paxtor::session
