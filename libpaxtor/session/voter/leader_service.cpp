#include "libpaxtor/session/voter/leader_service.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "libpaxtor/paxos/visit.hpp"

namespace paxtor::session {

void leader_service::leadership_changed(time_point now, const paxos::leadership& state) {
  const auto& before = io_.leadership;
  const bool new_epoch = state.leading && (!before.leading || before.at != state.at);
  const bool epoch_ended = before.leading && (!state.leading || new_epoch);
  io_.leadership = state;
  if (epoch_ended) {
    lessor_.end_epoch();
    intake_.end_epoch();
    gate_.end_epoch();
    // If this voter leads no more, the proposer refuses them, and their nodes hear where to go.
    proposals_.flush();
  }
  if (new_epoch) {
    proposals_.begin_epoch();
    timers_.begin_epoch();
    lessor_.begin_epoch(now);
  }
}

void leader_service::applied(time_point now, const applied_note& note) {
  const bool was_ready = io_.barrier_passed();
  for (const auto& event : note.events)
    on_event(now, event);
  io_.applied = std::max(io_.applied, note.upto);
  io_.level = note.standing.level;
  proposals_.on_applied(note.waiting);
  if (!was_ready && io_.barrier_passed())
    lessor_.announce();
  lessor_.on_applied(note);
  timers_.on_applied(note);
  gate_.on_applied(note);
  for (const auto& save : note.judged)
    intake_.on_judged(now, save);
}

void leader_service::admit_sessions(bool admitted) {
  if (std::exchange(io_.admits_sessions, admitted) || !admitted)
    return;
  intake_.admit_joining();
  lessor_.settle_held();
}

void leader_service::on_event(time_point now, const registry::session_event& event) {
  std::visit(paxos::overloaded{
               [&](const registry::session_opened& opened) { lessor_.on_opened(now, opened); },
               [&](const registry::session_closed& closed) { lessor_.on_closed(closed); },
               [&](const registry::epoch_began& epoch) { io_.epoch = epoch.at; },
               [&](const registry::end_certified& proof) { intake_.on_end_certified(proof); },
               [&](const registry::lock_wanted& wanted) { proposals_.on_lock_wanted(wanted); },
               [&](const registry::reaped& done) { timers_.on_reaped(done); },
               [](const registry::key_collision&) {},
             },
             event);
}

void leader_service::step(time_point now, node_id from, node_message message) {
  step(now, caller{from}, std::move(message));
}

void leader_service::step(time_point now, const caller& from, node_message message) {
  if (!io_.leadership.leading)
    return io_.say_not_leading(from.node);
  if (!intake_.permits(now, from, message))
    return;
  std::visit(paxos::overloaded{
               [&](submit& request) { intake_.on_submit(now, from, std::move(request)); },
               [&](certify& request) { intake_.on_certify(from.node, std::move(request)); },
               [&](renew& request) { lessor_.on_renew(now, from.node, request); },
               [&](read& request) { gate_.read(from.node, std::move(request)); },
               // These two are for `membership`.
               [&](change_voters&) { ++io_.dropped; },
               [&](voter_report&) { ++io_.dropped; },
             },
             message);
}

void leader_service::refused(const service_output::proposal& proposal) {
  const auto& command = proposal.decoded;
  proposals_.on_refused(command);
  if (proposal.node.valid())
    intake_.on_refused(proposal);
  else if (std::holds_alternative<registry::reap>(command))
    timers_.on_reap_refused(); // The next tick proposes it again.
  else if (std::holds_alternative<registry::record_call>(command))
    intake_.on_record_refused();
  else if (const auto* expire = std::get_if<registry::expire_session>(&command))
    lessor_.on_expire_refused(*expire);
}

void leader_service::skipped(const service_output::proposal& proposal) {
  proposals_.on_refused(proposal.decoded);
}

void leader_service::tick(time_point now, std::uint64_t unix_ms) {
  lessor_.time_of_day_is({now, unix_ms});
  proposals_.flush();
  if (!io_.barrier_passed())
    return;
  timers_.tick(now, unix_ms);
  lessor_.expire_silent(now);
}

service_output leader_service::take_output() {
  proposals_.check();
  lessor_.start_round();
  gate_.start_prefetch();
  io_.told_not_leading.clear();
  io_.told_overloaded.clear();
  return std::exchange(io_.out, {});
}

} // namespace paxtor::session
