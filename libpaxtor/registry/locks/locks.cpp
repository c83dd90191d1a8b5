#include "libpaxtor/registry/locks/locks.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/key_id.hpp"

namespace paxtor::registry {

std::vector<term> to_terms(const std::vector<lock_it>& keys) {
  std::vector<term> result;
  result.reserve(keys.size());
  for (auto key : keys)
    result.push_back(term::from_canonical(key->first));
  return result;
}

// -- small steps ----------------------------------------------------------------------------------

owner_extra& locks::extra_of(owner_it me) {
  if (!me->second.extra)
    me->second.extra = std::make_unique<owner_extra>();
  return *me->second.extra;
}

owner_it locks::ensure_owner(owner_id who) {
  auto [me, fresh] = owners_.try_emplace(who);
  if (fresh)
    me->second.held = locks_.end();
  return me;
}

lock_it locks::add(lock_it before, const std::string& key) {
  key_bytes_ += key.size();
  const auto added = locks_.try_emplace(before, key);
  added->second.who = owners_.end();
  added->second.next = locks_.end();
  if (auto id = bare_spelling(key))
    quoted_.emplace(std::move(*id), added->first);
  return added;
}

void locks::drop(lock_it key) {
  key_bytes_ -= key->first.size();
  if (!unserved_.empty())
    unserved_.erase(key->first);
  if (auto id = quoted_.empty() ? std::nullopt : bare_spelling(key->first))
    quoted_.erase({std::move(*id), key->first});
  locks_.erase(key);
}

void note_place(place_list& queue, place_it where, int by) {
  const auto change = [by](place_it whose) {
    whose->who->second.followed += static_cast<std::uint32_t>(by);
  };
  if (std::next(where) != queue.end())
    change(where);
  else if (where != queue.begin())
    change(std::prev(where));
}

/// The place of `me` in the queue of `key`. Both the queue and what an owner waits for may be long,
/// seldom both.
std::optional<place_it> locks::own_place(lock_it key, owner_it me) const {
  if (!key->second.queue || !me->second.extra)
    return std::nullopt;
  auto& queue = *key->second.queue;
  const auto& waits = me->second.extra->waits;
  if (queue.size() <= waits.size()) {
    auto where =
      std::find_if(queue.begin(), queue.end(), [me](const place& x) { return x.who == me; });
    return where == queue.end() ? std::nullopt : std::optional{where};
  }
  for (const auto& req : waits) {
    for (const auto& x : req->missing) {
      if (x.key == key)
        return x.where;
    }
  }
  return std::nullopt;
}

/// Free, and `me` is first. No barging: an owner without a place takes nothing that somebody waits
/// for.
bool locks::may_take(lock_it key, owner_it me) const {
  const auto& x = key->second;
  return !paused_ && x.who == const_cast<owner_map&>(owners_).end() && x.queue
         && x.queue->front().who == me && seats_.has_room(x, x.queue->front().holders);
}

/// Free, or it will be when what has ended is reaped (S5), and nobody who lives comes before `me`.
bool locks::is_next(lock_it key, owner_it me, std::uint32_t holders) const {
  const auto& x = key->second;
  if (!is_free(x))
    return false;
  if (!x.queue)
    return has_room_after_reaping(key, holders);
  auto first = std::find_if(x.queue->begin(), x.queue->end(),
                            [this](const place& p) { return !has_ended(remains_, p.who->first); });
  if (first == x.queue->end())
    return has_room_after_reaping(key, holders);
  return first->who == me && has_room_after_reaping(key, first->holders);
}

bool locks::ready(const request& req, owner_it me) const {
  return std::all_of(req.missing.begin(), req.missing.end(),
                     [&](const wait& x) { return may_take(x.key, me); });
}

void locks::link(lock_it key, owner_it me, token grant, seq of, ownership kind) {
  auto& x = key->second;
  x.who = me;
  x.grant = grant.value;
  x.strict = kind == ownership::strict ? 1 : 0;
  x.of = of;
  x.next = me->second.held;
  me->second.held = key;
  ++held_;
  ++tallies_[me->first.session].held;
}

/// What its owner asks for strictly is held strictly, however it was taken.
void locks::make_strict(lock_it key, ownership wanted) {
  if (wanted == ownership::strict)
    key->second.strict = 1;
}

/// `me` owns `key` from here on: it leaves the queue with all its requests. Returns its record.
lock_it locks::take(lock_it key, owner_it me, token grant, seq of, ownership kind) {
  PAXTOR_CHECK("I14", may_take(key, me));
  auto& x = key->second;
  auto& waits = me->second.extra->waits;
  auto others = x.queue->front().requests;
  for (auto req = waits.begin(); others > 0 && req != waits.end(); ++req)
    others -= static_cast<std::uint32_t>(
      std::erase_if((*req)->missing, [&](const wait& w) { return w.key == key; }));
  note_place(*x.queue, x.queue->begin(), -1);
  const auto holders = x.queue->front().holders;
  shared_places_ -= holders > 1 ? 1 : 0;
  x.queue->pop_front();
  if (x.queue->empty())
    x.queue.reset();
  const auto record = record_for(key, me, holders);
  link(record, me, grant, of, kind);
  return record;
}

void locks::forget_if_idle(owner_it me) {
  auto& x = me->second;
  if (x.extra && x.extra->waits.empty() && x.extra->mixed.empty())
    x.extra.reset();
  if (x.held == locks_.end() && !x.extra) {
    remains_.erase(me->first);
    if (!notes_.empty())
      notes_.erase(me->first);
    owners_.erase(me);
  }
}

void locks::drop_tally(session_id who) {
  auto pos = tallies_.find(who);
  if (pos != tallies_.end() && pos->second.held == 0 && pos->second.waits == 0)
    tallies_.erase(pos);
}

void locks::count_wait(session_id session, const request& added) {
  ++waiting_;
  ++tallies_[session].waits;
  if (canary("NESTED_WAITS_ARE_UNSEEN"))
    return;
  for (const auto outer : added.enclosing)
    nested_.emplace(std::pair{outer, added.id}, &added);
}

void locks::forget_wait(session_id session, const request& ended) {
  --waiting_;
  --tallies_[session].waits;
  for (const auto outer : ended.enclosing)
    nested_.erase({outer, ended.id});
}

// -- acquire --------------------------------------------------------------------------------------

acquire_result locks::acquire_records(index at, owner_id who, seq of, const std::vector<term>& keys,
                                      acquire_mode mode, lock_terms terms,
                                      std::vector<grant_note>& notes) {
  // For each key: its lock, or where a new one goes.
  found_.clear();
  auto me = owners_.find(who);
  bool now = true;
  // S5: nobody who lives has them; whoever asks waits for the reaping alone.
  bool reaped_soon = mode == acquire_mode::try_once && (paused_ || !remains_.empty());
  for (const auto& key : keys) {
    auto pos = locks_.lower_bound(key.text());
    found_.push_back(pos);
    if (pos == locks_.end() || pos->first != key.text()) {
      now = now && !paused_;
      continue; // free, nobody waits
    }
    // R12: nothing is released before its owner ends, so two such owners would wait for each other.
    if (is_upgrade(pos, me, terms.holders))
      return {.code = status::invalid,
              .grant = {},
              .cycle = {},
              .detail = "a shared lock cannot be upgraded: this actor has asked for the key with "
                        "more holders before; end it, and lock from a new actor"};
    bool mine = holding(pos, me) || may_take(pos, me) || may_join(pos, terms.holders);
    now = now && mine;
    reaped_soon = reaped_soon && (mine || is_next(pos, me, terms.holders));
  }
  if (now)
    return grant_now(at, who, of, keys, terms, notes);
  if (mode == acquire_mode::try_once && !reaped_soon)
    return {.code = status::busy, .grant = {}, .cycle = {}, .detail = ""};
  std::vector<owner_it> waiters;
  if (me != owners_.end())
    waiters.push_back(me);
  for (const auto id : terms.enclosing) {
    // No search follows the owners of a session that is being reaped, so the node asks again.
    if (remains_.contains({id.session, {}}) && mode == acquire_mode::wait)
      return {.code = status::not_owner, .grant = {}, .cycle = {}, .detail = ""};
    if (const auto outer = owners_.find(id); outer != owners_.end() && !has_ended(remains_, id))
      waiters.push_back(outer);
  }
  if (!waiters.empty()) {
    if (me != owners_.end() && me->second.extra
        && me->second.extra->waits.size() >= max_waits_per_owner)
      return {
        .code = status::invalid,
        .grant = {},
        .cycle = {},
        .detail =
          "this owner has reached its limit of pending lock requests; wait until one is granted"};
    std::vector<lock_it> wanted;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      auto pos = found_[i];
      if (pos != locks_.end() && pos->first == keys[i].text() && !holding(pos, me)
          && (me == owners_.end() || !own_place(pos, me)))
        wanted.push_back(pos);
    }
    // R3: refuse what would close a cycle.
    auto cycle =
      find_cycle({locks_.end(), &owners_, &remains_, &seats_, &nested_}, waiters, wanted);
    if (!cycle)
      return {.code = status::invalid,
              .grant = {},
              .cycle = {},
              .detail = "so many owners wait for each other that a deadlock cannot be ruled out: "
                        "take all keys in one call"};
    // R12: a try would only have waited for a reaping, but that wait counts for every holder too.
    if (!cycle->empty() && mode == acquire_mode::try_once)
      return {.code = status::busy, .grant = {}, .cycle = {}, .detail = ""};
    if (!cycle->empty())
      return {.code = status::deadlock, .grant = {}, .cycle = std::move(*cycle), .detail = ""};
  }
  return enqueue(at, who, of, keys, terms);
}

acquire_result locks::grant_now(index at, owner_id who, seq of, const std::vector<term>& keys,
                                lock_terms terms, std::vector<grant_note>& notes) {
  if (const auto* why = no_room(who.session, keys))
    return {.code = status::invalid, .grant = {}, .cycle = {}, .detail = why};
  auto me = ensure_owner(who);
  std::uint64_t highest = 0;
  std::size_t fresh = 0;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    auto pos = found_[i];
    if (pos == locks_.end() || pos->first != keys[i].text()) {
      pos = add(pos, keys[i].text());
      found_[i] = pos;
    }
    note_change(pos); // Also if the owner has it already: its note may be new.
    if (const auto held = holding(pos, me)) {
      pos = held->record;
    } else if (may_take(pos, me)) {
      pos = take(pos, me, token{at.value}, of, terms.kind);
      note_granted(pos, events_.now());
      ++fresh;
    } else {
      pos = record_for(pos, me, terms.holders);
      link(pos, me, token{at.value}, of, terms.kind);
      note_granted(pos, events_.now());
      ++fresh;
    }
    make_strict(pos, terms.kind);
    want_delay(found_[i], who, terms.delay_ms);
    highest = std::max<std::uint64_t>(highest, pos->second.grant);
  }
  if (fresh != 0 && fresh < keys.size())
    extra_of(me).mixed.push_back({of, token{at.value}, found_});
  // A key that came by the owner's own place may complete its other requests.
  if (me->second.extra)
    settle(at, me, notes);
  serve_advanced(at, notes);
  return {.code = status::granted, .grant = token{highest}, .cycle = {}, .detail = ""};
}

acquire_result locks::enqueue(index at, owner_id who, seq of, const std::vector<term>& keys,
                              lock_terms terms) {
  const auto* why = no_room(who.session, keys);
  if (why == nullptr && tally(who.session).waits >= max_waits_per_session)
    why = "this node has reached its limit of pending lock requests";
  if (why != nullptr)
    return {.code = status::invalid, .grant = {}, .cycle = {}, .detail = why};
  auto me = ensure_owner(who);
  auto req = std::make_unique<request>();
  req->id = at;
  req->of = of;
  req->kind = terms.kind;
  req->delay_ms = terms.delay_ms;
  req->enclosing.assign(terms.enclosing.begin(), terms.enclosing.end());
  req->at = events_.now();
  for (std::size_t i = 0; i < keys.size(); ++i) {
    auto key = found_[i];
    if (key == locks_.end() || key->first != keys[i].text())
      key = add(key, keys[i].text());
    req->keys.push_back(key);
    auto& x = key->second;
    if (holding(key, me))
      continue;
    if (auto where = own_place(key, me)) {
      ++(*where)->requests;
      req->missing.push_back({key, *where});
      continue;
    }
    if (!x.queue) {
      x.queue = std::make_unique<place_list>();
      if (x.who != owners_.end())
        ++x.who->second.contended;
    }
    const auto before = canary("NEWEST_FIRST") ? x.queue->begin() : x.queue->end();
    req->missing.push_back(
      {key, x.queue->insert(before, place{me, at, 1, terms.holders, events_.now()})});
    shared_places_ += terms.holders > 1 ? 1 : 0;
    note_place(*x.queue, req->missing.back().where, 1);
  }
  PAXTOR_CHECK("I14", !ready(*req, me));
  count_wait(who.session, *req);
  extra_of(me).waits.push_back(std::move(req));
  return {.code = status::queued, .grant = {}, .cycle = {}, .detail = ""};
}

// -- grants to those who waited -------------------------------------------------------------------

void locks::grant_request(index at, owner_it me, std::size_t which,
                          std::vector<grant_note>& notes) {
  auto& waits = me->second.extra->waits;
  auto req = std::move(waits[which]);
  waits.erase(waits.begin() + static_cast<std::ptrdiff_t>(which));
  forget_wait(me->first.session, *req);
  auto missing = req->missing;
  for (const auto& x : missing) {
    if (canary("PART_OF_THE_KEYS") && !may_take(x.key, me)) {
      std::vector<lock_it> touched;
      leave(x, me, touched);
      continue;
    }
    --x.where->requests; // This one has left `waits` already.
    note_granted(take(x.key, me, token{at.value}, req->of, req->kind), req->at);
    note_change(x.key);
  }
  for (auto key : req->keys)
    if (const auto held = holding(key, me)) {
      make_strict(held->record, req->kind);
      want_delay(key, me->first, req->delay_ms);
    }
  // R4: what the locks alone cannot tell is kept, so that a sync can say it again.
  if (missing.size() < req->keys.size())
    me->second.extra->mixed.push_back({req->of, token{at.value}, req->keys});
  notes.push_back({me->first, req->of, token{at.value}, to_terms(req->keys)});
}

/// Grants all requests of `me` that can be, in the order of the log.
void locks::settle(index at, owner_it me, std::vector<grant_note>& notes) {
  for (bool again = true; again && me->second.extra;) {
    again = false;
    auto& waits = me->second.extra->waits;
    for (std::size_t i = 0; i < waits.size(); ++i) {
      if (ready(*waits[i], me)
          || (canary("PART_OF_THE_KEYS") && may_take(waits[i]->missing.front().key, me))) {
        grant_request(at, me, i, notes);
        again = true;
        break;
      }
    }
  }
  if (me->second.extra)
    forget_if_idle(me);
}

/// Serves the queues of keys that became free or whose first waiter left. An exclusive grant frees
/// no key and moves no queue of a free one, so one pass is enough for those. In the order of the
/// keys: the same everywhere.
void locks::serve(index at, std::vector<lock_it>& touched, std::vector<grant_note>& notes) {
  std::sort(touched.begin(), touched.end(),
            [](lock_it x, lock_it y) { return x->first < y->first; });
  touched.erase(std::unique(touched.begin(), touched.end()), touched.end());
  for (auto key : touched) {
    if (key->second.who != owners_.end() || (!key->second.queue && seats_.in_use(key->second)))
      continue;
    if (!key->second.queue)
      drop(key); // R6
    else if (auto first = key->second.queue->front().who; !has_ended(remains_, first->first))
      settle(at, first, notes);
  }
  serve_advanced(at, notes);
}

void locks::serve_all(index at, std::vector<grant_note>& notes) {
  std::vector<lock_it> free;
  for (auto key = locks_.begin(); key != locks_.end(); ++key)
    if (key->second.who == owners_.end())
      free.push_back(key);
  serve(at, free, notes);
}

// -- ends -----------------------------------------------------------------------------------------

void locks::leave(const wait& from, owner_it me, std::vector<lock_it>& touched) {
  auto& x = from.key->second;
  PAXTOR_CHECK("I14", from.where->who == me && from.where->requests > 0);
  if (--from.where->requests > 0)
    return;
  note_place(*x.queue, from.where, -1);
  shared_places_ -= from.where->holders > 1 ? 1 : 0;
  x.queue->erase(from.where);
  if (x.queue->empty()) {
    x.queue.reset();
    if (x.who != owners_.end())
      --x.who->second.contended;
  }
  if (x.who == owners_.end())
    touched.push_back(from.key);
}

bool locks::withdraw(index at, owner_id who, seq of, std::vector<grant_note>& notes) {
  auto me = owners_.find(who);
  if (me == owners_.end() || !me->second.extra)
    return false;
  auto& waits = me->second.extra->waits;
  auto pos = std::find_if(waits.begin(), waits.end(), [&](const auto& x) { return x->of == of; });
  if (pos == waits.end())
    return false;
  auto req = std::move(*pos);
  waits.erase(pos);
  forget_wait(who.session, *req);
  std::vector<lock_it> touched;
  for (const auto& x : req->missing)
    leave(x, me, touched);
  forget_if_idle(me);
  serve(at, touched, notes);
  drop_tally(who.session);
  return true;
}

void locks::drop_waits(owner_it me, std::vector<lock_it>& touched) {
  if (!me->second.extra)
    return;
  auto& waits = me->second.extra->waits;
  for (const auto& req : waits) {
    for (const auto& x : req->missing)
      leave(x, me, touched);
    forget_wait(me->first.session, *req);
  }
  waits.clear();
}

/// S5: frees what `me` has, as far as `left` goes. False: not all of it.
bool locks::release(owner_it me, remains& what, std::uint64_t& left,
                    std::vector<lock_it>& touched) {
  if (me->second.extra) {
    left -= std::min<std::uint64_t>(left, me->second.extra->waits.size());
    drop_waits(me, touched);
    // Grants that involve a key that goes are told by the locks that stay.
    me->second.extra.reset();
  }
  const auto none = locks_.end();
  auto* link = what.after == none ? &me->second.held : &what.after->second.next;
  while (*link != none) {
    if (left == 0)
      return false;
    --left;
    auto key = *link;
    auto& x = key->second;
    if (what.keep_strict && x.strict == 1) { // F5
      what.after = key;
      link = &x.next;
      continue;
    }
    *link = x.next;
    free_record(key, me, touched);
  }
  what.after = none;
  return true;
}

void locks::free_record(lock_it record, owner_it me, std::vector<lock_it>& touched) {
  auto& x = record->second;
  const bool shared = is_seat_name(record->first);
  const auto key = seats_.key_of(record);
  note_change(key);
  events_.freed(key->first, me->first, note_of(me->first), x.grant, x.at, x.told == 1);
  --held_;
  --tallies_[me->first.session].held;
  const auto delayed = has_delay(key, me->first) ? holding(key, me) : std::nullopt;
  if (shared) {
    seats_.release_slot(key->second, seats_.remove(key->second, me->first));
    if (delayed)
      start_delay(key, me->first, *delayed);
    --me->second.contended;
    touched.push_back(key);
    return;
  }
  if (has_spare_keys_ && pass_to_other_holder(key, me))
    return;
  if (delayed)
    start_delay(key, me->first, *delayed);
  if (!x.queue && !delayed)
    return drop(key);
  x.who = owners_.end();
  x.next = locks_.end();
  me->second.contended -= x.queue ? 1 : 0;
  touched.push_back(key);
}

void locks::release_keys(index at, owner_id who, const std::vector<term>& keys,
                         std::vector<grant_note>& notes) {
  const auto me = owners_.find(who);
  if (me == owners_.end() || me->second.extra || remains_.contains(who))
    return;
  std::set<const lock*> freed;
  for (const auto& key : keys)
    freed.insert(find(key));
  // The reaping of its session may stand at one of these locks. It then begins this owner anew.
  if (const auto reaped = remains_.find({who.session, {}});
      reaped != remains_.end() && reaped->second.next == who.actor)
    reaped->second.after = locks_.end();
  std::vector<lock_it> touched;
  for (auto* link = &me->second.held; *link != locks_.end();) {
    const auto record = *link;
    const auto key = seats_.key_of(record);
    if (!freed.contains(&key->second) || is_free(record->second)) {
      link = &record->second.next;
      continue;
    }
    *link = record->second.next;
    if (has_delay(key, who))
      (void)take_delay(key, who);
    free_record(record, me, touched);
  }
  forget_if_idle(me);
  serve(at, touched, notes);
  drop_tally(who.session);
}

/// True if nothing is left of it.
bool locks::free_some(owner_id who, remains& what, std::uint64_t left,
                      std::vector<lock_it>& touched) {
  const auto one = who.actor.valid();
  auto me = owners_.lower_bound({who.session, one ? who.actor : what.next});
  while (me != owners_.end() && (one ? me->first == who : me->first.session == who.session)) {
    what.next = me->first.actor;
    if (left == 0 || !release(me, what, left, touched))
      return false;
    auto next = std::next(me);
    forget_if_idle(me);
    me = next;
  }
  return true;
}

void locks::free_some(index at, owner_id who, remains what, std::uint64_t most,
                      std::vector<grant_note>& notes) {
  std::vector<lock_it> touched;
  if (free_some(who, what, most, touched))
    remains_.erase(who);
  else
    remains_.insert_or_assign(who, what);
  // S5: the heirs are granted by the same entry.
  if (!canary("HEIRS_ARE_FORGOTTEN"))
    serve(at, touched, notes);
  drop_tally(who.session);
}

void locks::end(index at, owner_id who, bool keep_strict, std::vector<grant_note>& notes) {
  // After silence, a proof begins anew: for what was kept (F5).
  const remains all{keep_strict, {}, locks_.end()};
  // Its session is being reaped already, and that may stand in the middle of this owner's locks.
  if (who.actor.valid() && remains_.contains({who.session, {}}))
    remains_.insert_or_assign(who, all);
  else
    free_some(at, who, all, reaped_at_once(), notes);
}

owner_id locks::reap(index at, session_id who, std::vector<grant_note>& notes) {
  const auto next = remains_.lower_bound({who, {}});
  if (next == remains_.end() || next->first.session != who)
    return {};
  const auto [whose, what] = *next;
  free_some(at, whose, what, reaped_at_once(), notes);
  return whose;
}

void locks::end_owner(index at, owner_id who, bool stopped, std::vector<seq>& dropped,
                      std::vector<grant_note>& notes) {
  auto me = owners_.find(who);
  if (me == owners_.end())
    return;
  if (me->second.extra) {
    for (const auto& req : me->second.extra->waits)
      dropped.push_back(req->of);
  }
  if (canary("ENDED_WAITERS_STAY") && me->second.extra && !me->second.extra->waits.empty())
    return;
  if (!stopped)
    waive_delays(me);
  end(at, who, false, notes);
}

void locks::end_session(index at, session_id who, bool keep_strict,
                        std::vector<grant_note>& notes) {
  end(at, {who, {}}, keep_strict, notes);
}

} // namespace paxtor::registry
