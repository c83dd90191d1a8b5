#include "libpaxtor/session/voter/lessor.hpp"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/paxos/visit.hpp"
#include "libpaxtor/session/voter/session_ttls.hpp"

namespace paxtor::session {

namespace {

/// Only some show how long sessions have been silent.
bool shows_silence(const registry::query& what) {
  return std::holds_alternative<registry::query_locks>(what)
         || std::holds_alternative<registry::query_why>(what)
         || std::holds_alternative<registry::query_members>(what);
}

} // namespace

lessor::lessor(voter_id self, lease_options options) : self_(self), options_(options) {}

bool lessor::barrier_passed() const {
  return state_.leading && epoch_ == state_.at;
}

void lessor::leadership_changed([[maybe_unused]] time_point now, const paxos::leadership& state) {
  bool new_epoch = state.leading && (!state_.leading || state_.at != state.at);
  bool epoch_ended = state_.leading && (!state.leading || new_epoch);
  state_ = state;
  if (epoch_ended) {
    void_confirmations();
    rights_ = {}; // S6: its records may be lost with the epoch.
    // To be refused, if this voter leads no more: their node is told where to go.
    wake();
  }
  if (!new_epoch)
    return;
  // The registry, too, counts from the epoch's entry on; what is left of the one before stands
  // behind it.
  ends_ = out_.proposals.size();
  crowds_.assign(max_crowds, {});
  reaping_ = false;
  clock_told_.reset();
  for (auto& [id, session] : sessions_) {
    // S1: a lease that a predecessor granted has run out before this clock does.
    if (!canary("NEW_LEADER_COUNTS_ON"))
      session.heard = now;
    // S3: what was proposed in an older epoch does nothing once this epoch is in force, and S2 lets
    // no renewal be answered before.
    session.expiring = false;
  }
}

void lessor::void_confirmations() {
  // Whoever waits here should look for the new leader now.
  auto tell = [this](const round& x) {
    for (auto& y : x.renews)
      say_not_leading(y.node);
    for (auto& y : x.reads)
      say_not_leading(y.node);
  };
  tell(gathering_);
  for (auto& [id, x] : rounds_)
    tell(x);
  for (auto& x : held_)
    say_not_leading(x.what.node);
  for (const auto& [command, askers] : certifying_)
    for (auto node : askers)
      say_not_leading(node);
  for (const auto& [node, command] : std::exchange(joining_, {}))
    say_not_leading(node);
  gathering_ = {};
  rounds_.clear();
  held_.clear();
  certifying_.clear();
  waiting_ = 0;
}

void lessor::announce() {
  if (options_.founding.level == 0 || canary("NEW_LEADER_IS_SILENT"))
    return;
  for (const auto& [id, session] : sessions_)
    out_.send.push_back({session.node, renewed{id, 0, state_.at, level_}});
}

void lessor::say_not_leading(node_id to) {
  if (!told_not_leading_.insert(to).second)
    return;
  auto leader = state_.leader == self_ ? voter_id{} : state_.leader;
  out_.send.push_back({to, not_leading{leader, state_.at}});
}

void lessor::say_overloaded(node_id to) {
  if (told_overloaded_.insert(to).second)
    out_.send.push_back({to, overloaded{}});
}

// -- what the registry says --------------------------------------------------------------------

void lessor::applied(time_point now, const applied_note& note) {
  const bool was_ready = barrier_passed();
  for (auto& event : note.events)
    std::visit([&](const auto& x) { handle(now, x); }, event);
  applied_ = std::max(applied_, note.upto);
  level_ = note.standing.level;
  shared_ttl_ms_ = note.standing.ttls.shared_ms;
  lock_waits_ = note.waiting;
  if (lock_waits_ > 0 && resting_kind_ == admission::release)
    wake();
  if (!was_ready && barrier_passed())
    announce();
  settle_held();
  needs_clock_ = note.needs_clock;
  next_wake_ms_ = note.next_wake_ms;
  to_reap_ = note.standing.phase != registry::cluster_phase::legacy
             && ((note.to_reap && !canary("REST_IS_NOT_REAPED"))
                 || note.reaped_at_once != options_.reaped_at_once);
}

void lessor::admit_sessions(bool admitted) {
  admits_sessions_ = admitted;
  if (admitted && !joining_.empty())
    for (auto& [node, command] : std::exchange(joining_, {}))
      propose(node, std::move(command));
}

void lessor::reap(std::uint64_t unix_ms) {
  // One a tick: what others want stands between, and the heirs' nodes keep up. With more, the
  // answers to their renewals would wait behind their grants. Whoever leads next sees what is left.
  const bool wakes = next_wake_ms_ != 0 && next_wake_ms_ <= unix_ms;
  if (!(to_reap_ || wakes) || reaping_ || !barrier_passed())
    return;
  reaping_ = true;
  const registry::command next = registry::reap{options_.reaped_at_once, wakes ? unix_ms : 0};
  ends_ += registry::most_ended(next);
  propose(node_id{}, encode(next));
}

void lessor::advance_clock(time_point now) {
  if (!needs_clock_) {
    clock_told_.reset();
    return;
  }
  auto shortest = options_.ttl;
  auto longest = options_.ttl;
  for (const auto& [id, session] : sessions_) {
    shortest = std::min(shortest, ttl_of(session));
    longest = std::max(longest, ttl_of(session));
  }
  // The registry must tell half a ttl from a sixth: see names::judge_end.
  const auto step = std::min(shortest / 6, duration{std::chrono::seconds{1}});
  if (!clock_told_)
    clock_told_ = now;
  if (now - *clock_told_ < step)
    return;
  const auto in_ms = [this](duration time) {
    const auto scaled = time * options_.clock_speed;
    return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(scaled).count());
  };
  const auto elapsed = std::min(now - *std::exchange(clock_told_, now), options_.ttl);
  propose(node_id{}, encode(registry::command{
                       registry::advance_clock{state_.at, in_ms(elapsed), in_ms(longest)}}));
}

void lessor::handle(time_point now, const registry::session_opened& what) {
  // S1: opened in this epoch, or learned late: it is heard of now, which is not before phase 1
  // ended.
  sessions_.try_emplace(what.session, open{what.node, now, false, what.name, what.ttl_ms});
}

void lessor::handle(time_point, const registry::session_closed& what) {
  sessions_.erase(what.session);
  // Decided, so true whoever leads now; told at once so that the node need not ask.
  if (state_.leading)
    out_.send.push_back({what.node, session_over{what.session}});
}

void lessor::handle(time_point, const registry::epoch_began& what) {
  epoch_ = what.at;
}

void lessor::handle(time_point, const registry::lock_wanted& what) {
  if (barrier_passed())
    crowds_[what.key % max_crowds] = {what.key, what.ends + what.owners};
}

// -- what nodes say ----------------------------------------------------------------------------

void lessor::step(time_point now, const caller& from, node_message what) {
  if (!state_.leading) {
    say_not_leading(from.node);
    return;
  }
  if (!permits(now, from, what))
    return;
  std::visit(paxos::overloaded{[&](submit& x) { handle(now, from, std::move(x)); },
                               [&](auto& x) { handle(now, from.node, std::move(x)); }},
             what);
}

bool lessor::permits(time_point now, const caller& from, const node_message& message) {
  if (!options_.require_operator || !state_.leading)
    return true;
  const auto summary = operator_call_in(message);
  if (summary.empty())
    return true;
  const auto verdict = judge_call(now, from, summary, {});
  if (verdict == rights::verdict::forbidden)
    out_.send.push_back({from.node, refusal_of(message)});
  return verdict == rights::verdict::allowed;
}

bool lessor::permits_command(time_point now, const caller& from, const registry::command& command) {
  const auto* origin = registry::origin_of(command);
  if (!options_.require_operator || origin == nullptr)
    return true;
  const auto summary = registry::operator_call_of(command, sessions_.at(origin->session).name);
  if (summary.empty())
    return true;
  const auto verdict =
    judge_call(now, from, summary, registry::is_repeatable(command) ? seq{} : origin->number);
  if (verdict == rights::verdict::forbidden) {
    registry::answer refusal;
    refusal.number = origin->number;
    refusal.code = registry::status::forbidden;
    refusal.detail = describe_forbidden(summary);
    out_.send.push_back({from.node, answers{origin->session, {std::move(refusal)}}});
  }
  return verdict == rights::verdict::allowed;
}

rights::verdict lessor::judge_call(time_point now, const caller& from, const std::string& summary,
                                   seq number) {
  const auto verdict = rights_.judge(now, from, summary, number);
  if (verdict == rights::verdict::unknown)
    ++dropped_;
  for (const auto& call : rights_.take_records()) {
    const auto known = std::find_if(sessions_.begin(), sessions_.end(),
                                    [&](const auto& x) { return x.second.node == call.node; });
    const auto node = known != sessions_.end() ? known->second.name : to_string(call.node);
    out_.notices.push_back(describe_call(call, node));
    if (registry::level_of(call) <= level_)
      propose(node_id{}, encode(registry::command{call}));
  }
  return verdict;
}

bool lessor::admit_ttl(const caller& sender, registry::open_session request, std::string& bytes) {
  if (auto why = check_session_ttl(request, options_); !why.empty()) {
    registry::answer refusal;
    refusal.number = seq{request.nth};
    refusal.code = registry::status::conflict;
    refusal.detail = std::move(why);
    out_.send.push_back({sender.node, answers{{}, {std::move(refusal)}}});
    return false;
  }
  // Also below level 2, because the entry that raises the level may stand before this one.
  if (options_.founding.level >= registry::own_ttl_level) {
    complete_session_ttl(request, options_, sender.link_ttl_ms);
    bytes = encode(registry::command{std::move(request)});
  }
  return true;
}

duration lessor::ttl_of(const open& session) const {
  const auto ttl_ms = session.ttl_ms != 0 ? session.ttl_ms : shared_ttl_ms_;
  return ttl_ms != 0 && !canary("LEADER_WAITS_ITS_OWN_TTL") ? logged_ttl(ttl_ms) : options_.ttl;
}

std::optional<std::chrono::milliseconds> lessor::clock_offset(time_point now,
                                                              std::uint64_t node_ms) const {
  const auto own_ms = wall_.ms_at(now);
  if (node_ms == 0 || own_ms == 0)
    return std::nullopt;
  // Whatever a node says, reports can convert it to microseconds.
  constexpr std::int64_t most = std::int64_t{1} << 50;
  return std::chrono::milliseconds{
    std::clamp(static_cast<std::int64_t>(node_ms - own_ms), -most, most)};
}

lessor::admission lessor::admit(time_point now, const caller& sender, std::string& bytes,
                                bool patient) {
  const auto from = sender.node;
  registry::command what;
  if (!decode(bytes, what)) {
    ++dropped_; // Without a number there is nobody to answer.
    return admission::refused;
  }
  const auto* opened = std::get_if<registry::open_session>(&what);
  session_id session; // That it acts for; not valid() for open_session.
  seq number;
  if (const auto* origin = registry::origin_of(what)) {
    session = origin->session;
    number = origin->number;
  } else if (const auto* closed = std::get_if<registry::close_session>(&what)) {
    session = closed->session;
  } else if (opened != nullptr) {
    number = seq{opened->nth};
  } else {
    // Only a lessor proposes these. S1: only the leader's own clock may say that a session has
    // expired. A certify_end comes as a `certify`, which is answered.
    ++dropped_;
    return admission::refused;
  }
  if (session.valid()) {
    // Unknown: it is over, or its opening is not applied here yet. Not answered, because a leader
    // that was deposed without knowing cannot tell these apart; the node's renewal can.
    auto i = sessions_.find(session);
    if (i == sessions_.end() || i->second.node != from) {
      ++dropped_;
      return admission::refused;
    }
  }
  std::string why;
  bool foreign = opened != nullptr && opened->node.valid() && opened->node != from;
  if (foreign)
    why = "a node opens sessions for itself alone";
  if (foreign || !registry::validate(what, why)) {
    registry::answer refusal;
    refusal.number = number;
    refusal.code = registry::status::invalid;
    refusal.detail = why;
    out_.send.push_back({from, answers{session, {std::move(refusal)}}});
    return admission::refused;
  }
  if (registry::level_needed(what) > level_ && !canary("PROPOSED_ABOVE_LEVEL")) {
    // V1. Not answered: its node may have heard the level from a later leader, and sends it again.
    ++dropped_;
    return admission::refused;
  }
  if (!permits_command(now, sender, what))
    return admission::refused;
  if (opened != nullptr && !admit_ttl(sender, *opened, bytes))
    return admission::refused;
  if (opened != nullptr && !admits_sessions_) {
    // A node that finds no room here asks again.
    if (joining_.size() < max_joining)
      joining_.insert_or_assign(from, bytes);
    return admission::refused;
  }
  ends_ += registry::most_ended(what);
  if (std::holds_alternative<registry::owner_exited>(what))
    return admission::release; // The only way to release.
  const auto* lock = std::get_if<registry::acquire>(&what);
  return patient && lock != nullptr && can_only_queue(*lock) ? admission::waiter
                                                             : admission::proposed;
}

bool lessor::can_only_queue(const registry::acquire& what) const {
  return std::any_of(what.keys.begin(), what.keys.end(), [this](const term& key) {
    const auto number = registry::key_number(key);
    const auto& known = crowds_[number % max_crowds];
    return known.key == number && ends_ < known.free_at;
  });
}

bool lessor::may_rest(admission what) const {
  if (!out_.proposals.empty() || resting_.size() >= max_resting
      || (!resting_.empty() && resting_kind_ != what))
    return false;
  return what == admission::waiter || (what == admission::release && log_idle_ && lock_waits_ == 0);
}

void lessor::wake() {
  out_.proposals.insert(out_.proposals.end(), std::make_move_iterator(resting_.begin()),
                        std::make_move_iterator(resting_.end()));
  resting_.clear();
}

void lessor::propose(node_id from, std::string command) {
  wake();
  out_.proposals.push_back({from, std::move(command)});
  if (canary("LATER_LEAVES_FIRST"))
    std::rotate(out_.proposals.begin(), std::prev(out_.proposals.end()), out_.proposals.end());
}

void lessor::handle(time_point now, const caller& sender, submit&& what) {
  const auto from = sender.node;
  if (what.commands.size() > registry::max_window) {
    ++dropped_;
    say_overloaded(from);
    return;
  }
  // Proposed before the own epoch is applied, too: a command stands behind it in the log.
  auto patient = what.patient.begin();
  for (std::size_t i = 0; i < what.commands.size(); ++i) {
    auto& bytes = what.commands[i];
    const bool has_time = patient != what.patient.end() && *patient == i;
    if (has_time)
      ++patient;
    const auto verdict = admit(now, sender, bytes, has_time);
    if (may_rest(verdict)) {
      resting_kind_ = verdict;
      resting_.push_back({from, std::move(bytes)});
    } else if (verdict != admission::refused) {
      propose(from, std::move(bytes));
    }
  }
}

void lessor::handle(time_point now, node_id from, renew&& what) {
  auto i = sessions_.find(what.session);
  if (i != sessions_.end()) {
    auto& session = i->second;
    if (session.node != from) {
      ++dropped_;
      return;
    }
    // R4: what it may have missed does not depend on its lease.
    out_.watermarks.push_back({what.session, what.watermark});
    // S2: none while an expire is in flight; it will hear session_over.
    if (session.expiring && !canary("RENEWED_WHILE_EXPIRING"))
      return;
    // S1: arrival. Before any confirmation: a later `heard` only ever delays an expire.
    session.heard = std::max(session.heard, now);
    session.clock_offset = clock_offset(now, what.unix_ms);
  }
  if (waiting_ >= max_waiting) {
    say_overloaded(from);
    return;
  }
  ++waiting_;
  if (canary("RENEWED_WITHOUT_ROUND"))
    settle({{from, what.session, what.n}, applied_});
  else
    gathering_.renews.push_back({from, what.session, what.n});
}

void lessor::handle(time_point, node_id from, read&& what) {
  // Who asks sees what has reached the leader before.
  wake();
  if (waiting_ >= max_waiting) {
    say_overloaded(from);
    return;
  }
  gathering_.reads.push_back({from, what.id, std::move(what.what)});
  ++waiting_;
}

void lessor::handle(time_point, node_id from, certify&& what) {
  std::string why;
  registry::command command = std::move(what.proof);
  if (!registry::validate(command, why)) {
    auto& bad = std::get<registry::certify_end>(command);
    out_.send.push_back({from, certified{bad.node, bad.session, 0, why}});
    return;
  }
  // Whether it is true is decided where it is applied, on all replicas alike.
  auto bytes = encode(command);
  auto known = certifying_.find(bytes);
  if (known == certifying_.end()) {
    if (certifying_.size() >= max_certifying) {
      say_overloaded(from);
      return;
    }
    ends_ += registry::most_ended(command);
    propose(from, bytes);
    known = certifying_.try_emplace(std::move(bytes)).first;
  }
  if (known->second.size() < max_askers)
    known->second.insert(from);
  else
    ++dropped_;
}

void lessor::handle(time_point, const registry::end_certified& what) {
  auto asked = certifying_.find(encode(registry::command{what.what}));
  if (asked == certifying_.end())
    return;
  for (auto node : asked->second)
    out_.send.push_back(
      {node, certified{what.what.node, what.what.session, what.closed, what.problem}});
  certifying_.erase(asked);
}

// -- what the proposer says --------------------------------------------------------------------

void lessor::confirmed(time_point now, const paxos::proposer_output::confirmed& done) {
  auto i = rounds_.find(done.id);
  if (i == rounds_.end())
    return; // Of an epoch that ended.
  auto what = std::move(i->second);
  rounds_.erase(i);
  waiting_ -= what.reads.size();
  std::shared_ptr<const registry::silences> silent;
  for (auto& x : what.reads) {
    const bool shown = shows_silence(x.what);
    if (shown && !silent)
      silent = std::make_shared<const registry::silences>(silences(now));
    out_.reads.push_back({x.node, x.id, std::move(x.what), done.upto, shown ? silent : nullptr});
  }
  for (auto& x : what.renews)
    settle({x, done.upto});
}

void lessor::settle(confirmed_renew&& what) {
  auto i = sessions_.find(what.what.session);
  bool known = i != sessions_.end();
  // S2: nothing before the own epoch is applied. That a session is over is known for sure only when
  // all that was decided by the confirmation is applied: its opening may be among it.
  const bool too_early = !barrier_passed() && !canary("RENEWED_BEFORE_EPOCH");
  if (too_early || (!known && applied_ < what.upto)) {
    held_.push_back(std::move(what));
    return;
  }
  --waiting_;
  auto& x = what.what;
  if (!known) {
    if (canary("RENEWED_AFTER_ITS_END"))
      out_.send.push_back({x.node, renewed{x.session, x.n, state_.at, level_}});
    else
      out_.send.push_back({x.node, session_over{x.session}});
    return;
  }
  const bool expiring = i->second.expiring && !canary("RENEWED_WHILE_EXPIRING");
  if (expiring || i->second.node != x.node)
    return; // S2: none while an expire of it is in flight.
  if (!canary("RENEWED_BEFORE_EPOCH"))
    PAXTOR_CHECK("I16", state_.leading && epoch_ == state_.at && !expiring);
  out_.send.push_back({x.node, renewed{x.session, x.n, state_.at, level_, i->second.clock_offset}});
}

void lessor::settle_held() {
  auto list = std::exchange(held_, {});
  for (auto& x : list)
    settle(std::move(x));
}

void lessor::refused(const lease_output::proposal& what) {
  registry::command proposed;
  if (!decode(what.command, proposed))
    return;
  // It never entered the log.
  ends_ -= std::min(ends_, registry::most_ended(proposed));
  if (what.node.valid()) {
    certifying_.erase(what.command);
    if (state_.leading)
      say_overloaded(what.node);
    else
      say_not_leading(what.node);
    return;
  }
  // Of our own, and not in flight.
  if (std::holds_alternative<registry::reap>(proposed))
    reaping_ = false; // The next tick proposes it again.
  if (std::holds_alternative<registry::record_call>(proposed))
    rights_ = {}; // The caller's repeat is recorded.
  if (auto* expire = std::get_if<registry::expire_session>(&proposed))
    if (auto i = sessions_.find(expire->session); i != sessions_.end() && expire->at == state_.at)
      i->second.expiring = false;
}

void lessor::tick(time_point now, std::uint64_t unix_ms) {
  wall_ = {now, unix_ms};
  wake();
  if (!barrier_passed())
    return;
  reap(unix_ms);
  advance_clock(now);
  std::size_t count = 0;
  for (auto& [id, session] : sessions_) {
    auto silent = now - session.heard;
    if (canary("EXPIRES_TOO_EARLY"))
      silent += options_.ttl / 2;
    const auto allowed = options_.expire_after(ttl_of(session));
    if (silent <= allowed)
      continue;
    // Once an epoch: what the proposer has taken leaves it only decided, or with the epoch. Were it
    // proposed again, a refusal of the second would say that none is in flight.
    if (session.expiring)
      continue;
    if (++count > max_expires_per_tick)
      return;
    PAXTOR_CHECK("I17", silent > allowed);
    session.expiring = true;
    registry::command expire = registry::expire_session{id, state_.at};
    ends_ += registry::most_ended(expire);
    propose(node_id{}, encode(expire));
  }
}

registry::silences lessor::silences(time_point now) const {
  registry::silences result;
  for (auto& [id, session] : sessions_) {
    auto silent = now - session.heard;
    const auto ttl = ttl_of(session);
    auto due = std::max(duration{0}, options_.expire_after(ttl) - silent);
    result.emplace(id, registry::silence{silent, due, ttl, session.clock_offset});
  }
  return result;
}

lease_output lessor::take_output() {
  PAXTOR_CHECK("I62", resting_.empty()
                        || (state_.leading && out_.proposals.empty()
                            && (lock_waits_ == 0 || resting_kind_ == admission::waiter)));
  PAXTOR_CHECK("I160", !rounds_.empty() || waiting_ == gathering_.size() + held_.size());
  // A read sees what came before it: that is in a slot when this is called again.
  if (gathering_.size() > 0 && out_.proposals.empty()) {
    // S1: one confirmation for all that arrived in this turn; it starts after they arrived. Numbers
    // are never used again, so a confirmation of an older epoch finds nothing.
    ++last_round_;
    rounds_.emplace(last_round_, std::exchange(gathering_, {}));
    out_.confirms.push_back(last_round_);
  }
  told_not_leading_.clear();
  told_overloaded_.clear();
  return std::exchange(out_, {});
}

} // namespace paxtor::session
