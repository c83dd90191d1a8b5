// The commands that concern several tables. `apply` has checked bounds, session and window.

#include <algorithm>
#include <type_traits>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/registry/machine/machine_impl.hpp"
#include "libpaxtor/registry/old_levels.hpp"

namespace paxtor::registry {

namespace {

constexpr const char* owner_ended = "the owner has ended";

} // namespace

// -- sessions -------------------------------------------------------------------------------------

void machine::impl::run(index at, const open_session& what, outcome& out) {
  answer reply;
  reply.number = seq{what.nth};
  bool fresh = false;
  effect_list effects;
  if (auto* opened = who.open(at, what, reply, fresh)) {
    reply.opened = opened->id;
    if (fresh) {
      opened->at = events.now();
      record_ttl(*opened, what);
      events.add(event_kind::node_joined, *opened);
      out.events.emplace_back(session_opened{opened->id, opened->node, opened->name, opened->ttl_ms,
                                             !opened->types.empty()});
      singletons.open_session(at, *opened, held.reaped_at_once(), effects);
    }
  }
  out.answers.push_back({session_id{}, what.node, std::move(reply)});
  send(at, effects, out);
}

void machine::impl::run(index at, const close_session& what, outcome& out) {
  auto* whose = who.find(what.session);
  answer reply;
  if (whose == nullptr || is_over(*whose)) {
    reply.code = status::no_session;
    reply.detail = "the session has ended already";
    out.answers.push_back({what.session, node_id{}, std::move(reply)});
    return;
  }
  out.answers.push_back({what.session, whose->node, std::move(reply)});
  end_session(at, *whose, what.proof, what.detail, out);
}

void machine::impl::run(index at, const expire_session& what, outcome& out) {
  auto* whose = who.find_open(what.session);
  // S3: a ghost of an old epoch, decided late, expires nobody.
  if (whose == nullptr || (what.at != epoch && !canary("GHOSTS_EXPIRE")))
    return;
  end_session(at, *whose, end_reason::expired, {}, out);
}

/// F4. Bound to one life of one process: no other session has this node id, and none but who was
/// given the secret can match its seal. So a forged, repeated or late one changes nothing.
void machine::impl::run(index at, const certify_end& what, outcome& out) {
  end_certified verdict{what, 0, {}};
  const auto seal = sha256(what.secret);
  for (auto id : who.of_node(what.node)) {
    auto& whose = *who.find(id);
    if (is_over(whose))
      continue;
    if (what.proof == end_reason::forced) {
      if (id != what.session)
        continue;
      const bool heard_of = phase == cluster_phase::legacy ? whose.open : who.is_here(whose.node);
      if (heard_of && !canary("OPERATOR_ENDS_THE_LIVING")) {
        // An operator can be wrong about a node that is heard of, perhaps in a later session: a
        // strict owner goes on.
        verdict.problem = "node " + whose.name
                          + " is in the cluster and may still work: stop it, or wait until its "
                            "session has expired, then release again";
        continue;
      }
      if (!what.knows_shared_keys && held.has_seat(id) && !canary("OLD_RELEASE_FREES_SEATS")) {
        verdict.problem = "node " + whose.name
                          + " holds a shared key, and this release of paxtor cannot tell its "
                            "holders apart: use 'paxtor release --force --node NAME' of 0.3.0 or "
                            "later";
        continue;
      }
    } else if ((whose.seal.empty() || whose.seal != seal) && !canary("CERTIFICATE_WITHOUT_SEAL")) {
      verdict.problem = "the certificate does not match the seal of node " + whose.name;
      continue;
    }
    ++verdict.closed;
    singletons.note_culprit(whose, what.culprit_hash);
    end_session(at, whose, what.proof, what.detail, out);
  }
  out.events.emplace_back(std::move(verdict));
}

bool machine::impl::is_over(const session& whose) const {
  const auto left = held.to_reap().find({whose.id, {}});
  return !whose.open
         && (left != held.to_reap().end() ? !left->second.keep_strict
                                          : held.tally(whose.id).held == 0);
}

/// S5: from this entry on nobody of the session owns or hosts anything. What it had is granted,
/// placed again and erased by the same entry, or as much of it as one entry may do, and the rest by
/// `reap`.
void machine::impl::end_session(index at, session& whose, end_reason reason,
                                const std::string& detail, outcome& out) {
  effect_list effects;
  const bool silent = reason == end_reason::expired && !canary("SILENCE_FREES_STRICT");
  session_closed news{whose.id, whose.node, reason, whose.name, detail, 0, 0, 0, 0};
  who.note_end(whose, at, reason, detail);
  events.because(reason, detail);
  if (whose.open) {
    events.add(event_kind::node_ended, whose);
    singletons.judge_end(at, whose, reason, detail);
    who.shut(whose);
    const auto hosted = whose.hosted.size();
    news.entries_erased = entries.count({whose.id, {}});
    singletons.end_session(whose);
    entries.end({whose.id, {}});
    reap_hosted(at, whose, effects);
    singletons.announce_end(whose, effects);
    news.singletons_moved =
      static_cast<std::uint64_t>(std::ranges::count_if(effects.all, [](const auto& x) {
        return std::holds_alternative<start_singleton>(x.second);
      }));
    news.singletons_left = whose.hosted.size();
    news.singletons_stopped = hosted - news.singletons_left - news.singletons_moved;
  }
  std::vector<grant_note> notes;
  const auto mine_before = held.tally(whose.id).held;
  held.end_session(at, whose.id, silent, notes);
  news.locks_left = held.tally(whose.id).held;
  news.locks_freed = mine_before - news.locks_left;
  news.waits_granted = notes.size();
  out.events.emplace_back(std::move(news));
  note_grants(notes, effects);
  forget_if_over(whose.id);
  send(at, effects, out);
}

void machine::impl::forget_if_over(session_id whose) {
  const auto* known = who.find(whose);
  const auto has = held.tally(whose);
  // F5: only proof ends strict owners.
  if (known != nullptr && !known->open && has.held == 0 && has.waits == 0 && !has_rest(*known))
    who.erase(whose);
}

bool machine::impl::has_rest(const session& whose) const {
  return singletons.records().to_reap().contains(whose.id) || entries.has_to_reap(whose.id);
}

std::uint64_t machine::impl::reap_hosted(index at, session& whose, effect_list& out) {
  entries.reap(whose.id, held.reaped_at_once());
  // Of a session that is open, only owners have ended.
  return whose.open ? 0 : singletons.reap(at, whose, held.reaped_at_once(), out);
}

session_id machine::impl::next_to_reap() const {
  auto result = held.to_reap().empty() ? session_id{} : held.to_reap().begin()->first.session;
  const auto take = [&result](session_id next) {
    if (!result.valid() || next < result)
      result = next;
  };
  if (!entries.to_reap().empty())
    take(entries.to_reap().begin()->session);
  // Restarts go at the pace of their hosts, and the locks of a later end must not wait for that.
  if (!singletons.records().to_reap().empty() && (!result.valid() || level < asked_first_level))
    take(*singletons.records().to_reap().begin());
  return result;
}

void machine::impl::run(index at, const reap& what, outcome& out) {
  held.reap_at_once(what.most);
  const auto next = next_to_reap();
  if (const auto* ended = who.end_of(next))
    events.because(ended->reason, ended->detail);
  std::vector<grant_note> notes;
  effect_list effects;
  const auto owner = held.reap(at, next, notes);
  const bool frees = owner.session.valid() || entries.has_to_reap(next);
  auto taken = !owner.actor.valid() && !notes.empty();
  if (auto* whose = who.find(next); whose != nullptr && has_rest(*whose))
    taken = reap_hosted(at, *whose, effects) > 0 || taken;
  if (taken)
    who.note_reaped(next, at);
  // `taken_from` knows only the entry of a grant, so the entry must have no other cause for one.
  const bool has_other_grants = taken || !notes.empty();
  if (const auto dead = held.end_delays(at, notes); !has_other_grants && !notes.empty())
    who.note_reaped(dead, at);
  held.serve_rest(at, notes);
  note_grants(notes, effects);
  forget_if_over(next);
  states.expire_receipts(at, what.cluster_ms, what.most);
  states.remove_discarded_parts(what.most);
  singletons.run_due(at, what.unix_ms, what.most, effects);
  out.events.emplace_back(reaped{frees && effects.all.size() == notes.size(), notes.size()});
  send(at, effects, out);
}

void machine::impl::run(index, const advance_clock& command, outcome&) {
  // What becomes due is left to `reap`, which does a bounded amount in each entry.
  if (command.at != epoch)
    return;
  singletons.advance_clock(command.elapsed_ms, command.ttl_ms);
  held.advance_clock(command.elapsed_ms);
}

void machine::impl::run(index, const record_call& call, outcome&) {
  const auto sessions_of_node = who.of_node(call.node);
  events.called(call, sessions_of_node.empty() ? session_id{} : sessions_of_node.back());
}

// -- singletons -----------------------------------------------------------------------------------

void machine::impl::run(index at, session& from, const resolve& cmd, answer& reply,
                        effect_list& out) {
  const command_context context{at, from, held.reaped_at_once(), reply, out};
  forget_if_over(singletons.reap_resolved(cmd, context));
  singletons.apply(cmd, context);
}

void machine::impl::run(index at, const balance_step& step, outcome& out) {
  effect_list effects;
  singletons.take_step(at, step, held, effects);
  send(at, effects, out);
}

// -- locks ----------------------------------------------------------------------------------------

/// Turns ended waits into effects, and into what a repeat of the acquire is answered.
void machine::impl::note_grants(const std::vector<grant_note>& notes, effect_list& out) {
  for (const auto& x : notes) {
    auto* to = who.find_open(x.who.session);
    PAXTOR_CHECK("I11", to != nullptr);
    if (auto* known = to->applied.find(x.of)) {
      known->code = status::granted;
      known->grant = x.grant;
    }
    out.add(to->id, lock_granted{x.who.actor, x.of, x.grant, x.keys, held.slots_of(x.who, x.keys)});
  }
}

void machine::impl::run(index at, session& from, const acquire& what, answer& reply,
                        effect_list& out) {
  // R1: the owner's exit was decided first; nobody is left to hold the key.
  if ((from.ended_owners.contains(what.actor) || held.to_reap().contains({from.id, what.actor}))
      && !canary("ENDED_OWNERS_ACQUIRE")) {
    reply.code = status::not_owner;
    reply.detail = owner_ended;
    return;
  }
  const owner_id me{from.id, what.actor};
  if (!what.note.empty())
    held.describe(me, what.note);
  std::vector<grant_note> notes;
  const auto enclosing = what.enclosing_owners();
  const lock_terms terms{what.kind, what.co_holders + 1, what.delay_ms, enclosing};
  auto result = held.acquire(at, me, what.from.number, what.keys, what.mode, terms, notes);
  if (!what.note.empty())
    held.drop_note(me);
  reply.code = result.code;
  reply.grant = result.grant;
  reply.detail = result.cycle.empty() ? std::string{result.detail} : describe(result.cycle);
  repeat(what, from, reply);
  note_grants(notes, out);
}

// The window remembers no slots. A holder keeps them until it ends, so the state has them.
void machine::impl::repeat(const acquire& cmd, const session& from, answer& reply) const {
  if (reply.code == status::granted && cmd.co_holders != 0)
    reply.slots = held.slots_of({from.id, cmd.actor}, cmd.keys);
}

void machine::impl::repeat(const withdraw& cmd, const session& from, answer& reply) const {
  if (reply.code == status::granted && !canary("LATE_GRANT_LACKS_SLOT"))
    reply.slots = held.slots_of({from.id, cmd.actor}, cmd.of);
}

void machine::impl::note_wanted(const term& key, outcome& out) const {
  const auto& x = *held.find(key);
  const auto owners = (x.queue ? x.queue->size() : 0) + (held.is_free(x) ? 0 : 1);
  out.events.emplace_back(lock_wanted{key_number(key), owners, ends});
}

void machine::impl::run(index at, session& from, const withdraw& what, answer& reply,
                        effect_list& out) {
  owner_id me{from.id, what.actor};
  std::vector<grant_note> notes;
  if (held.withdraw(at, me, what.of, notes)) {
    reply.code = status::withdrawn;
    if (auto* known = from.applied.find(what.of))
      known->code = status::withdrawn;
    note_grants(notes, out);
    return;
  }
  if (auto grant = held.granted(me, what.of)) {
    reply.code = status::granted;
    reply.grant = *grant;
    repeat(what, from, reply);
    return;
  }
  auto* known = from.applied.find(what.of);
  if (known == nullptr && what.of >= from.applied.done_below()) {
    // R1: decided before its acquire, which from now on finds itself applied and withdrawn.
    from.applied.note(what.of, record::kind::acquire).code = status::withdrawn;
    reply.code = status::withdrawn;
  } else if (known != nullptr && known->what != record::kind::acquire) {
    reply.code = status::invalid;
    reply.detail = "the command to withdraw is no acquire";
  } else if (known != nullptr && known->code == status::granted && held.holds(me, known->grant)) {
    reply.code = status::granted; // reentrant: the owner had all keys before
    reply.grant = known->grant;
  } else {
    reply.code = status::withdrawn; // refused, or its owner has ended: there is no wait
  }
}

void machine::impl::run(index at, session& from, const owner_exited& what, answer& reply,
                        effect_list& out) {
  auto* whose = who.find(what.owner_session);
  if (whose != nullptr && whose->node != from.node) {
    reply.code = status::not_owner;
    reply.detail = "only the owner's own node can report its exit";
    return;
  }
  if (whose == nullptr)
    return; // all of that session has ended
  owner_id ended{whose->id, what.actor};
  events.because(end_reason::exited, what.reason);
  std::vector<seq> dropped;
  std::vector<grant_note> notes;
  if (what.lender.valid())
    held.release_keys(at, {whose->id, what.lender}, what.keys, notes);
  held.end_owner(at, ended, what.stopped, dropped, notes);
  entries.end(ended);
  entries.reap(ended.session, held.reaped_at_once());
  for (auto of : dropped) {
    if (auto* known = whose->applied.find(of))
      known->code = status::withdrawn;
  }
  note_grants(notes, out);
  if (whose->open) {
    // R1: an acquire of this owner may be decided after its exit. Only one that stands below and is
    // not applied yet can be.
    if (from.applied.first_gap() < what.from.number)
      from.ended_owners.add(what.actor, what.from.number);
  } else {
    forget_if_over(whose->id); // its last strict owner
  }
}

// -- entries --------------------------------------------------------------------------------------

void machine::impl::run(index at, session& from, const put& what, answer& reply, effect_list&) {
  std::optional<owner_id> owner;
  if (what.owner) {
    owner = owner_id{from.id, local_actor_id{*what.owner}};
    if (from.ended_owners.contains(owner->actor)) {
      reply.code = status::not_owner;
      reply.detail = owner_ended;
      return;
    }
  }
  forget_if_over(entries.reap(what.bucket, what.key));
  const auto* chosen = entries.put(at, what.bucket, what.key, what.value, owner);
  if (chosen == nullptr) {
    reply.code = status::invalid;
    reply.detail = "the store is full: it keeps " + std::to_string(max_kv_entries) + " entries and "
                   + std::to_string(max_kv_bytes >> 20)
                   + " MiB at most; 'paxtor buckets' shows what takes the room, and 'paxtor erase' "
                     "frees it";
    return;
  }
  reply.value = chosen->value;
  // R1: an operator may erase the entry before a repeat, which must not bring it back. So the
  // window remembers that this put has won. Below level 1 nothing is erased, and images stay equal.
  if (chosen->since == at && level >= erase_entry::level() && !canary("PUT_FORGETS_IT_WON"))
    reply.grant = token{at.value};
}

void machine::impl::repeat(const put& cmd, const session&, answer& reply) const {
  if (reply.code != status::ok)
    return;
  if (reply.grant.valid())
    reply.value = cmd.value;
  else if (const auto* chosen = entries.get(cmd.bucket, cmd.key))
    reply.value = chosen->value;
  else
    refuse_with(reply, status::not_owner, "the entry has since been erased");
}

} // namespace paxtor::registry
