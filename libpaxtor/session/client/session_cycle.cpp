#include "libpaxtor/session/client/session_cycle.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/registry/level.hpp"
#include "libpaxtor/registry/replies.hpp"

namespace paxtor::session {

session_cycle::session_cycle(agent_io& io, session_state& session, parts all, node_info info,
                             lease_options options)
    : io_(io),
      session_(session),
      all_(all),
      info_(std::move(info)),
      options_(options),
      drive_at_(io.now) {}

duration session_cycle::retry_after() {
  const auto result = io_.finder.quick() * 2 * (1 << std::min(tries_, 6U));
  ++tries_;
  return std::min(result, io_.finder.slow());
}

duration session_cycle::silence() const {
  // The leader's clock may be slower than ours by rho, and its tick may come late.
  const auto least = options_.expire_after();
  return least + least * 2 * options_.rho_permille / 1000 + 4 * options_.tick
         + 4 * io_.finder.quick();
}

time_point session_cycle::next_wake() const {
  auto result = session_.at == session_phase::fenced ? time_point::max() : drive_at_;
  if (session_.up())
    result = std::min(result, session_.lease.fence_at());
  return session_.leave_by ? std::min(result, *session_.leave_by) : result;
}

// -- what is sent again and again -----------------------------------------------------------------

void session_cycle::drive_if_due() {
  if (io_.now >= drive_at_)
    drive();
}

void session_cycle::drive() {
  if (session_.at == session_phase::fenced || session_.at == session_phase::left)
    return;
  if (!io_.finder.target().valid() || awaits_level_) {
    drive_at_ = io_.now + io_.finder.quick();
    return;
  }
  switch (session_.at) {
    case session_phase::opening: {
      if (!canary("NEXT_SESSION_AT_ONCE"))
        PAXTOR_CHECK("I21", guarded() == 0);
      registry::open_session open{info_.id,    session_.nth, info_.name,     info_.endpoint,
                                  info_.types, info_.labels, info_.capacity, info_.seal};
      open.ttl_ms = logged_ms(options_.ttl);
      io_.send(submit{{encode(registry::command{std::move(open)})}});
      io_.finder.sent(io_.now);
      session_.open_sent = true;
      drive_at_ = io_.now + retry_after();
      return;
    }
    case session_phase::open:
    case session_phase::leaving:
      send_renewal();
      drive_at_ = io_.now + options_.renew_every();
      return;
    case session_phase::closing:
      if (!all_ended(session_.id)) {
        // F5: it may not be closed while a strict owner lives, so it must expire; each renewal
        // would keep it open for another ttl. One after that much silence tells whether it is over.
        const auto last = session_.lease.renewed_at();
        if (!last || io_.now >= *last + silence())
          send_renewal();
        drive_at_ = *session_.lease.renewed_at() + silence();
        return;
      }
      // F3: all that the session owned has ended. The renewal asks whether it is over.
      io_.send(submit{{encode(registry::command{registry::close_session{
        session_.id, registry::end_reason::left, "all its owners have ended"}})}});
      send_renewal();
      drive_at_ = io_.now + retry_after();
      return;
    case session_phase::fenced:
    case session_phase::left:
      return;
  }
}

void session_cycle::send_renewal() {
  // S4: noted before it leaves, never after.
  const auto number = session_.lease.renew(io_.now);
  io_.send(renew{session_.id, number, session_.seen.watermark(), io_.wall.ms_at(io_.now),
                 io_.unreachable_owners});
  io_.finder.sent(io_.now);
}

void session_cycle::found_leader(bool other) {
  // The lease must not wait for the next renewal, or a leader that lives shorter than that never
  // renews it.
  if (!session_.connected() || !session_.lease.waits_for_answer())
    return;
  if (other)
    drive_at_ = io_.now;
  else // Lost and found with each answer of a voter that passes on what is sent: not each time.
    ask_for_sync();
}

void session_cycle::ask_for_sync() {
  const auto last = session_.lease.renewed_at();
  const auto soonest = last ? *last + io_.finder.quick() : io_.now;
  if (io_.now >= soonest)
    drive();
  else
    drive_at_ = std::min(drive_at_, soonest);
}

// -- from the cluster -----------------------------------------------------------------------------

void session_cycle::level_is(std::uint64_t level) {
  const bool is_old = level < registry::oldest_served_level && !canary("JOINS_AT_OLD_LEVEL");
  if (std::exchange(awaits_level_, is_old) && !is_old)
    drive();
}

void session_cycle::opened(const registry::answer& what) {
  if (what.code == registry::status::no_session) {
    // It was opened and has ended without our hearing of it: nothing was done in it.
    ++session_.nth;
    drive_at_ = io_.now + retry_after();
    return;
  }
  if (what.code != registry::status::ok || !what.opened.valid()) {
    drive_at_ = io_.now + options_.renew_every();
    if (what.code == registry::status::name_taken)
      on_name_taken(what);
    else
      io_.tell(session_down{{}, what.detail, registry::errc_of(what.code)});
    // F5: what is untold waits for a session as long as this node may wait.
    if (session_.leave_by && all_told())
      finish_leaving();
    return;
  }
  session_.id = session_.newest = what.opened;
  session_.seen.begin(what.opened);
  session_.lease.begin();
  session_.over = false;
  tries_ = 0;
  name_wait_ = {};
  session_.at = session_.leave_by ? session_phase::leaving : session_phase::open;
  // It is of use only once a renewal is answered: opening grants no lease.
  drive();
  if (session_.at == session_phase::leaving)
    progress();
}

void session_cycle::on_name_taken(const registry::answer& refusal) {
  const auto verdict = name_wait_.on_refused(io_.now, refusal, options_.ttl);
  auto reason = refusal.detail;
  if (verdict.holder_lives) // The registry's advice to wait is of no use then.
    reason = reason.substr(0, reason.rfind(';'))
             + ", and it is running: choose another name, or stop that node";
  io_.tell(session_down{{}, std::move(reason), errc::name_taken, verdict});
  drive_at_ = std::min(drive_at_, io_.now + name_wait::ask_every);
}

void session_cycle::renewed(std::uint64_t number) {
  const bool was_up = session_.up();
  const auto took = session_.connected() ? session_.lease.answered(io_.now, number) : std::nullopt;
  if (!took) {
    ++io_.dropped;
    return;
  }
  io_.finder.took(*took);
  if (was_up || !session_.up())
    return;
  io_.tell(session_up{session_.id});
  all_.names.session_up();
}

void session_cycle::over() {
  switch (session_.at) {
    case session_phase::open:
      lose("the cluster ended the session", true);
      return;
    case session_phase::leaving:
    case session_phase::fenced:
    case session_phase::closing:
      session_.over = true;
      progress();
      return;
    case session_phase::opening:
    case session_phase::left:
      ++io_.dropped;
      return;
  }
}

void session_cycle::renewal_unheard() {
  if (session_.at == session_phase::closing)
    session_.lease.unheard();
}

// -- fence ----------------------------------------------------------------------------------------

void session_cycle::fence_if_due() {
  if (session_.up() && io_.now >= session_.lease.fence_at())
    lose("no majority answered a renewal in time", false);
}

void session_cycle::stop_all(const std::string& reason, bool strict_too) {
  fence order;
  order.reason = reason;
  all_.owners.stop(order, strict_too);
  all_.hosted.stop(order);
  if (canary("FENCE_STOPS_NOBODY"))
    return;
  if (order.owners.empty() && order.singletons.empty())
    return;
  io_.tell(order);
  all_.requests.stop(order);
}

void session_cycle::lose(const std::string& reason, bool over) {
  const bool was_up = session_.up();
  if (was_up)
    session_.lease.waive_promise(io_.now);
  session_.lease.lose(io_.now);
  // F1: stop them first, then talk.
  stop_all(reason, false);
  if (was_up)
    io_.tell(session_down{session_.id, reason});
  session_.over = over;
  session_.at = session_phase::fenced;
  tries_ = 0;
  io_.hold_until.reset();
  io_.releases.on_session_lost();
  all_.owners.session_lost();
  all_.names.session_lost();
  all_.requests.session_lost();
  progress();
}

bool session_cycle::all_ended(std::optional<session_id> which) const {
  // Those that are guarded may be of any session.
  if (guarded() != 0 && !canary("NEXT_SESSION_AT_ONCE"))
    return false;
  return all_.owners.all_ended(which);
}

bool session_cycle::owner_ended(local_actor_id actor, std::string reason) {
  reason.resize(std::min(reason.size(), registry::max_text_bytes));
  const bool is_reported = all_.owners.is_known(actor) && session_.at == session_phase::open;
  const bool freed = all_.owners.ended(actor, reason);
  all_.requests.owner_ended(actor, is_reported);
  // The last strict owner may have been all that kept a session from being closed.
  if (session_.at == session_phase::closing && freed && all_ended(session_.id))
    drive();
  progress();
  return is_reported || freed;
}

// -- from one session to the next -----------------------------------------------------------------

void session_cycle::progress() {
  switch (session_.at) {
    case session_phase::fenced:
      if (guarded() != 0 && !canary("NEXT_SESSION_AT_ONCE"))
        return;
      if (session_.over) {
        next_session();
        return;
      }
      session_.at = session_phase::closing;
      drive();
      return;
    case session_phase::closing:
      if (session_.over)
        next_session();
      return;
    case session_phase::leaving:
      if (guarded() != 0)
        return;
      if (session_.over) {
        next_session();
        return;
      }
      // Ends of strict owners go through this session, lest it expires before it is closed.
      if (!all_told())
        return;
      session_.at = session_phase::closing;
      tries_ = 0;
      drive();
      return;
    case session_phase::opening:
    case session_phase::open:
    case session_phase::left:
      return;
  }
}

void session_cycle::next_session() {
  // F5: it expired before it was closed, perhaps. Then only the owners' own ends free what they
  // held strictly.
  if (session_.lease.has_ended(io_.now))
    for (auto& what : std::exchange(left_to_closing_, {}))
      io_.commands.push(std::move(what));
  if (session_.leave_by && all_told()) {
    finish_leaving();
    return;
  }
  if (!canary("NEXT_SESSION_AT_ONCE"))
    PAXTOR_CHECK("I21", guarded() == 0);
  all_.requests.session_over();
  session_.id = session_id{};
  session_.lease.end();
  ++session_.nth;
  session_.open_sent = false;
  tries_ = 0;
  session_.at = session_phase::opening;
  drive();
}

void session_cycle::leave() {
  if (session_.leave_by)
    return;
  session_.leave_by = io_.now + options_.ttl;
  session_.lease.waive_promise(io_.now); // F2 must end an owner that does not stop.
  all_.requests.fail_all(errc::not_joined, "this node is leaving the cluster");
  const std::string why = "this node leaves the cluster";
  const bool was_up = session_.up();
  // Closing the session reports all that happened in it. One that was lost may expire instead, and
  // then only an owner's own end frees what it held strictly (F5).
  io_.commands.keep_if([this, was_up](const registry::command& what) {
    const auto* exited = std::get_if<registry::owner_exited>(&what);
    const bool left_out = exited != nullptr && was_up && exited->owner_session == session_.id
                          && !all_.owners.uses_delays();
    if (left_out)
      left_to_closing_.push_back(what);
    return exited != nullptr && !left_out;
  });
  switch (session_.at) {
    case session_phase::opening:
      // An open_session on its way may still open one; then it is closed in good order.
      if (!session_.open_sent && all_told())
        finish_leaving();
      else
        stop_all(why, true);
      return;
    case session_phase::open:
      stop_all(why, true);
      if (was_up)
        io_.tell(session_down{session_.id, why});
      session_.at = session_phase::leaving;
      progress();
      return;
    case session_phase::fenced:
    case session_phase::closing:
      stop_all(why, true);
      return;
    case session_phase::leaving:
    case session_phase::left:
      return;
  }
}

void session_cycle::leave_if_due() {
  if (session_.leave_by && session_.at != session_phase::left && io_.now >= *session_.leave_by)
    finish_leaving();
}

void session_cycle::finish_leaving() {
  // A session that may be open has not been closed. Nor, perhaps, has one that is over when its
  // lease has ended.
  const bool closed = left_to_closing_.empty() || !session_.lease.has_ended(io_.now);
  const bool told =
    (session_.at == session_phase::opening || session_.over) && closed && all_told();
  session_.at = session_phase::left;
  io_.tell(session_left{told});
}

} // namespace paxtor::session
