#include "libpaxtor/session/voter/lessor.hpp"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"

namespace paxtor::session {

namespace {

/// Only some show how long sessions have been silent.
bool shows_silence(const registry::query& what) {
  return std::holds_alternative<registry::query_locks>(what)
         || std::holds_alternative<registry::query_why>(what)
         || std::holds_alternative<registry::query_members>(what);
}

} // namespace

void lessor::begin_epoch(time_point now) {
  for (auto& [id, session] : sessions_) {
    // S1: a lease that a predecessor granted has run out before this clock does.
    if (!canary("NEW_LEADER_COUNTS_ON"))
      session.heard = now;
    // S3: what was proposed in an older epoch does nothing once this epoch is in force, and S2 lets
    // no renewal be answered before.
    session.expiring = false;
    session.clock.reset();
  }
  cluster_time_ = {};
}

void lessor::end_epoch() {
  // Whoever waits here should look for the new leader now.
  auto tell = [this](const round& x) {
    for (auto& y : x.renews)
      io_.say_not_leading(y.node);
    for (auto& y : x.reads)
      io_.say_not_leading(y.node);
  };
  tell(gathering_);
  for (auto& [id, x] : rounds_)
    tell(x);
  for (auto& x : held_)
    io_.say_not_leading(x.what.node);
  gathering_ = {};
  rounds_.clear();
  held_.clear();
  waiting_ = 0;
}

void lessor::announce() {
  if (canary("NEW_LEADER_IS_SILENT"))
    return;
  for (const auto& [id, session] : sessions_)
    io_.out.send.push_back({session.node, renewed{id, 0, io_.leadership.at, io_.level}});
}

// -- what the registry says --------------------------------------------------------------------

void lessor::on_opened(time_point now, const registry::session_opened& what) {
  // S1: opened in this epoch, or learned late: it is heard of now, which is not before phase 1
  // ended.
  sessions_.try_emplace(what.session,
                        open{what.node, now, false, what.name, what.ttl_ms, what.is_host});
}

void lessor::on_closed(const registry::session_closed& what) {
  sessions_.erase(what.session);
  // Decided, so true whoever leads now; told at once so that the node need not ask.
  if (io_.leadership.leading)
    io_.out.send.push_back({what.node, session_over{what.session}});
}

void lessor::on_applied(const applied_note& note) {
  shared_ttl_ms_ = note.standing.ttls.shared_ms;
  settle_held();
}

void lessor::settle_held() {
  for (auto& x : std::exchange(held_, {}))
    settle(std::move(x));
}

// -- renewals and reads ------------------------------------------------------------------------

void lessor::on_renew(time_point now, node_id from, const renew& what) {
  auto i = sessions_.find(what.session);
  if (i != sessions_.end()) {
    auto& session = i->second;
    if (session.node != from) {
      ++io_.dropped;
      return;
    }
    // R4: what it may have missed does not depend on its lease.
    io_.out.watermarks.push_back({what.session, what.watermark, what.n});
    // S2: none while an expire is in flight; it will hear session_over.
    if (session.expiring && !canary("RENEWED_WHILE_EXPIRING"))
      return;
    // S1: arrival. Before any confirmation: a later `heard` only ever delays an expire.
    session.heard = std::max(session.heard, now);
    session.clock_offset = clock_offset(now, what.unix_ms);
    session.clock = wall_reading{now, what.unix_ms};
    if (what.unreachable_owners.size() <= max_unreachable_owners)
      session.unreachable_owners = what.unreachable_owners;
  }
  if (waiting_ >= max_waiting) {
    io_.say_overloaded(from);
    return;
  }
  ++waiting_;
  if (canary("RENEWED_WITHOUT_ROUND"))
    settle({{from, what.session, what.n}, io_.applied});
  else
    gathering_.renews.push_back({from, what.session, what.n});
}

void lessor::on_read(node_id from, read&& what) {
  if (waiting_ >= max_waiting) {
    io_.say_overloaded(from);
    return;
  }
  gathering_.reads.push_back({from, what.id, std::move(what.what)});
  ++waiting_;
}

void lessor::start_round() {
  PAXTOR_CHECK("I160", !rounds_.empty() || waiting_ == gathering_.size() + held_.size());
  // A read sees what came before it: that is in a slot when this is called again.
  if (gathering_.size() > 0 && io_.out.proposals.empty()) {
    // S1: one confirmation for all that arrived in this turn; it starts after they arrived. Numbers
    // are never used again, so a confirmation of an older epoch finds nothing.
    ++last_round_;
    rounds_.emplace(last_round_, std::exchange(gathering_, {}));
    io_.out.confirms.push_back(last_round_);
  }
}

void lessor::on_confirmed(time_point now, const paxos::proposer_output::confirmed& done) {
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
    io_.out.reads.push_back({x.node, x.id, std::move(x.what), done.upto, shown ? silent : nullptr});
  }
  for (auto& x : what.renews)
    settle({x, done.upto});
}

void lessor::settle(confirmed_renew&& what) {
  auto i = sessions_.find(what.what.session);
  bool known = i != sessions_.end();
  // S2: nothing before the own epoch is applied. That a session is over is known for sure only when
  // all that was decided by the confirmation is applied: its opening may be among it.
  const bool too_early = !io_.barrier_passed() && !canary("RENEWED_BEFORE_EPOCH");
  if (too_early || !io_.admits_sessions || (!known && io_.applied < what.upto)) {
    held_.push_back(std::move(what));
    return;
  }
  --waiting_;
  auto& x = what.what;
  if (!known) {
    if (canary("RENEWED_AFTER_ITS_END"))
      io_.out.send.push_back({x.node, renewed{x.session, x.n, io_.leadership.at, io_.level}});
    else
      io_.out.send.push_back({x.node, session_over{x.session}});
    return;
  }
  const bool expiring = i->second.expiring && !canary("RENEWED_WHILE_EXPIRING");
  if (expiring || i->second.node != x.node)
    return; // S2: none while an expire of it is in flight.
  if (!canary("RENEWED_BEFORE_EPOCH"))
    PAXTOR_CHECK("I16", io_.leadership.leading && io_.epoch == io_.leadership.at && !expiring);
  io_.out.send.push_back({x.node, renewed{x.session, x.n, io_.leadership.at, io_.level,
                                          i->second.clock_offset, cluster_time_.unix_ms}});
}

// -- silence -----------------------------------------------------------------------------------

void lessor::expire_silent(time_point now) {
  const auto& alone = io_.options.alone;
  const bool spares_own =
    alone && alone->has_promised() && spared_ticks_ > 0 && !canary("SOLE_VOTER_EXPIRES_ITSELF");
  if (spares_own && !alone->still_promises())
    --spared_ticks_;
  std::size_t count = 0;
  for (auto& [id, session] : sessions_) {
    if (spares_own && session.node == alone->node())
      session.heard = now;
    auto silent = now - session.heard;
    if (canary("EXPIRES_TOO_EARLY"))
      silent += io_.options.ttl / 2;
    const auto allowed = io_.options.expire_after(ttl_of(session));
    if (silent <= allowed)
      continue;
    // Once an epoch: what the proposer has taken leaves it only decided, or with the epoch. Were it
    // proposed again, a refusal of the second would say that none is in flight.
    if (session.expiring)
      continue;
    if (++count > max_expires_per_tick)
      continue;
    PAXTOR_CHECK("I17", silent > allowed);
    if (alone && !alone->has_promised() && session.node == alone->node())
      alone->withdraw(now);
    session.expiring = true;
    proposals_.propose(registry::expire_session{id, io_.leadership.at});
  }
}

void lessor::on_expire_refused(const registry::expire_session& expire) {
  if (auto i = sessions_.find(expire.session);
      i != sessions_.end() && expire.at == io_.leadership.at)
    i->second.expiring = false;
}

registry::silences lessor::silences(time_point now) const {
  registry::silences result;
  for (auto& [id, session] : sessions_) {
    auto silent = now - session.heard;
    const auto ttl = ttl_of(session);
    auto due = std::max(duration{0}, io_.options.expire_after(ttl) - silent);
    result.emplace(
      id, registry::silence{silent, due, ttl, session.clock_offset, session.unreachable_owners});
  }
  return result;
}

// -- what is known of sessions -----------------------------------------------------------------

bool lessor::is_open(session_id session, node_id node) const {
  const auto found = sessions_.find(session);
  return found != sessions_.end() && found->second.node == node;
}

const std::string& lessor::name_of(session_id session) const {
  return sessions_.at(session).name;
}

std::string lessor::name_of(node_id node) const {
  const auto found = std::find_if(sessions_.begin(), sessions_.end(),
                                  [node](const auto& x) { return x.second.node == node; });
  return found != sessions_.end() ? found->second.name : to_string(node);
}

std::string lessor::unheard_node() const {
  const auto found =
    std::ranges::find_if(sessions_, [](const auto& known) { return !known.second.clock; });
  return found != sessions_.end() ? found->second.name : std::string{};
}

lessor::ttl_range lessor::ttls_in_use() const {
  ttl_range result{io_.options.ttl, io_.options.ttl};
  for (const auto& [id, session] : sessions_) {
    result.shortest = std::min(result.shortest, ttl_of(session));
    result.longest = std::max(result.longest, ttl_of(session));
  }
  return result;
}

duration lessor::ttl_of(const open& session) const {
  const auto ttl_ms = session.ttl_ms != 0 ? session.ttl_ms : shared_ttl_ms_;
  return ttl_ms != 0 && !canary("LEADER_WAITS_ITS_OWN_TTL") ? logged_ttl(ttl_ms) : io_.options.ttl;
}

void lessor::time_of_day_is(wall_reading wall) {
  wall_ = wall;
  cluster_time_ = {};
  if (!io_.leadership.leading || io_.options.shared_clock)
    return;
  std::vector<std::uint64_t> times;
  for (const auto& [id, session] : sessions_) {
    // It counts as 0, so that the first few nodes that find a new leader do not decide alone.
    if (!session.clock)
      times.push_back(0);
    else if (session.clock->unix_ms != 0) // A new one has told none.
      times.push_back(session.clock->ms_at(wall.at));
  }
  if (times.empty() || canary("LEADERS_CLOCK_DECIDES")) {
    cluster_time_ = wall;
    return;
  }
  // The earlier of two in the middle: a time that is behind only keeps receipts for longer.
  const auto median = times.begin() + static_cast<std::ptrdiff_t>((times.size() - 1) / 2);
  std::nth_element(times.begin(), median, times.end());
  cluster_time_ = {wall.at, std::min(*median, registry::latest_alarm_ms)};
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

} // namespace paxtor::session
