#include "libpaxtor/session/client/agent_inbox.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/paxos/visit.hpp"

namespace paxtor::session {

agent_inbox::agent_inbox(agent_io& io, session_state& session, session_cycle::parts all,
                         session_cycle& cycle, node_id self)
    : io_(io), session_(session), all_(all), cycle_(cycle), self_(self) {}

void agent_inbox::take(voter_id from, const voter_message& what) {
  std::visit(paxos::overloaded{
               [&](const answers& x) { on_answers(from, x); },
               [&](const registry::effects_for& x) { on_effects(from, x); },
               [&](const renewed& x) {
                 if (x.session != session_.id) {
                   ++io_.dropped;
                   return;
                 }
                 if (x.n == 0) {
                   // S7. The renewal brings the effects that the old leader did not send (R4).
                   if (heard_leader(from, x.by))
                     cycle_.drive();
                   return;
                 }
                 // First the lease: what is answered need not be sent again to a leader just found.
                 cycle_.renewed(x.n);
                 session_.level = std::max(session_.level, x.level);
                 session_.clock_offset = x.clock_offset;
                 if (x.cluster_ms != 0)
                   session_.cluster_time = {io_.now, x.cluster_ms};
                 all_.requests.heard_level(x.n);
                 heard_leader(from, x.by);
               },
               [&](const session_over& x) {
                 if (!x.session.valid() || x.session != session_.id) {
                   ++io_.dropped;
                   return;
                 }
                 heard_leader(from);
                 cycle_.over();
               },
               [&](const read_answer& x) {
                 heard_leader(from);
                 if (paxos::loss_probe::is_id(x.id))
                   io_.losses.on_answer(x.id);
                 else
                   all_.requests.answered(x);
               },
               [&](const certified& x) {
                 heard_leader(from);
                 all_.requests.answered(x);
                 // The ended node may have had this node's name.
                 if (x.problem.empty() && session_.at == session_phase::opening)
                   cycle_.drive();
               },
               [](const holders_changed&) {}, // It is for the node's `key_observers`.
               [&](const not_leading& x) { on_not_leading(from, x); },
               [&](const overloaded&) {
                 heard_leader(from);
                 io_.hold_until = io_.now + 2 * io_.finder.quick();
               },
             },
             what);
}

// -- who leads ------------------------------------------------------------------------------------

void agent_inbox::probe() {
  // F8: a renewal finds the leader too, and its answer is never large.
  if (!session_.connected())
    all_.requests.ask_again();
  cycle_.drive();
}

bool agent_inbox::heard_leader(voter_id from, ballot by) {
  const bool looked_for = !io_.finder.known();
  const bool other = io_.finder.heard_leader(from, by);
  if (other || (looked_for && io_.finder.known()))
    cycle_.found_leader(other);
  if (!other)
    return false;
  io_.commands.send_again();
  all_.requests.ask_again();
  return true;
}

void agent_inbox::on_not_leading(voter_id from, const not_leading& what) {
  cycle_.renewal_unheard();
  if (io_.finder.heard_not_leading(io_.now, from, what.leader, what.at))
    probe();
}

// -- answers --------------------------------------------------------------------------------------

void agent_inbox::on_answers(voter_id from, const answers& what) {
  for (const auto number : what.received)
    if (const auto* item = what.session == session_.id ? io_.commands.find(number) : nullptr)
      if (const auto* release = std::get_if<registry::owner_exited>(item->what.get()))
        io_.releases.on_received(release->actor);
  for (const auto& item : what.items) {
    // Looked at for each: an answer can open a session, and end it.
    if (!what.session.valid()) {
      const bool ours = !item.number.valid() || item.number == seq{session_.nth};
      const bool stale = item.opened.valid() && item.opened <= session_.newest;
      if (session_.at != session_phase::opening || !ours || stale) {
        ++io_.dropped;
        continue;
      }
      heard_leader(from);
      cycle_.opened(item);
    } else if (what.session == session_.id
               && (session_.at == session_phase::leaving || session_.usable(io_.now))) {
      heard_leader(from);
      answered(item);
    } else {
      ++io_.dropped; // I18
    }
  }
  if (what.session.valid() && session_.at == session_phase::leaving)
    cycle_.progress();
}

void agent_inbox::answered(const registry::answer& what) {
  if (what.code == registry::status::no_session && session_.at == session_phase::open
      && io_.commands.find(what.number) != nullptr) {
    // R11: an earlier copy may have counted, so the command ends with its session, as one that is
    // sent and not answered.
    cycle_.over();
    return;
  }
  const auto item = io_.commands.done(io_.now, what.number);
  if (!item) {
    ++io_.dropped; // Repeated, or dropped by us.
    return;
  }
  if (what.code == registry::status::no_session) {
    // The node leaves, so no request waits for it.
    cycle_.over();
    return;
  }
  const auto id = item->request;
  std::visit(
    paxos::overloaded{
      [&](const registry::acquire& was) { all_.requests.answered(id, was, what); },
      [&](const registry::withdraw& was) { all_.requests.answered(id, was, what); },
      [&](const registry::resolve& was) { all_.names.answered(was, what); },
      [&](const registry::started& was) { all_.hosted.answered(was, what); },
      [&](const registry::start_failed& was) { all_.hosted.forget(was.name, was.grant); },
      [&](const registry::singleton_exited& was) { all_.hosted.forget(was.name, was.grant); },
      [&](const auto&) { all_.requests.answered(id, *item->what, what); },
    },
    *item->what);
}

// -- effects --------------------------------------------------------------------------------------

void agent_inbox::on_effects(voter_id from, const registry::effects_for& what) {
  if (what.session != session_.id || what.node != self_ || !session_.usable(io_.now)) {
    ++io_.dropped; // I18
    // A host that has just joined may get start orders before its first lease.
    if (what.session == session_.id && what.node == self_ && session_.at == session_phase::open)
      cycle_.ask_for_sync();
    return;
  }
  heard_leader(from);
  // R20: a hint may come in any order, or never.
  if (!what.at.valid()) {
    for (const auto& x : what.effects)
      if (const auto* pending = std::get_if<registry::name_pending>(&x))
        all_.names.pending(*pending);
    return;
  }
  switch (session_.seen.look_at(what, [this](const term& name) { return all_.names.has(name); })) {
    case effect_cursor::verdict::old:
      return;
    case effect_cursor::verdict::gap:
      cycle_.ask_for_sync();
      return;
    case effect_cursor::verdict::take:
      break;
  }
  for (const auto& x : what.effects)
    carry_out(x);
  if (auto listed = session_.seen.taken(what))
    all_.names.synced(std::move(*listed), what.at);
}

void agent_inbox::carry_out(const registry::effect& what) {
  std::visit(paxos::overloaded{
               [&](const registry::lock_granted& x) { all_.requests.granted(x); },
               [&](const registry::start_singleton& x) {
                 if (session_.seen.is_new(x))
                   all_.hosted.start(x);
               },
               [&](const registry::name_located& x) { all_.names.located(x.where); },
               [&](const registry::name_gone& x) { all_.names.gone(x); },
               [&](const registry::hand_over& x) { all_.hosted.hand_over(x); },
               [&](const registry::name_pending& x) { all_.names.pending(x); },
             },
             what);
}

} // namespace paxtor::session
