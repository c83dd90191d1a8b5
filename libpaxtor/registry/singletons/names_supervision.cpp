// What the registry does when a singleton cannot be started (R5), when its hosts die (R9), and when
// one that is wanted runs nowhere (R10, C5). All of it belongs to feature level 1.

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/singletons/host_end.hpp"
#include "libpaxtor/registry/singletons/names.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"

namespace paxtor::registry {

namespace {

/// Up to this many suspects of one death are spread over the hosts. Of more, only the youngest gets
/// a host without the others, so that a large fail-over stays balanced.
constexpr std::size_t max_separated = 16;

/// A host can also become available by ending a singleton. So those without a host are tried again
/// this often.
constexpr std::uint64_t look_for_hosts_ms = 5'000;

std::uint64_t doubled(std::uint64_t first, std::uint64_t times, std::uint64_t longest) {
  return std::min(first << std::min<std::uint64_t>(times, 16), longest);
}

/// Puts the likeliest culprits first: those with the most deaths, and of these the youngest.
/// Returns how many are in order, which is `most` if there are so many.
std::size_t sort_likeliest(std::vector<name_it>& suspects, std::size_t most) {
  const auto count = std::min(suspects.size(), most);
  const auto rank = [](name_it what) {
    return std::tie(what->second.lost_starts, what->second.grant, what->first);
  };
  std::partial_sort(suspects.begin(), suspects.begin() + static_cast<std::ptrdiff_t>(count),
                    suspects.end(), [&rank](name_it x, name_it y) { return rank(y) < rank(x); });
  return count;
}

/// Fits a text into a command's or an image's limit, and does not cut a character.
std::string within_limit(std::string text) {
  auto end = std::min(text.size(), max_text_bytes);
  while (end > 0 && end < text.size() && (static_cast<unsigned char>(text[end]) & 0xc0U) == 0x80U)
    --end;
  text.resize(end);
  return text;
}

} // namespace

// -- the clock ------------------------------------------------------------------------------------

void names::advance_clock(std::uint64_t elapsed_ms, std::uint64_t ttl_ms) {
  const auto before = std::exchange(clock_ms_, clock_ms_ + elapsed_ms);
  ttl_ms_ = ttl_ms;
  if (!unplaced_.empty() && before / look_for_hosts_ms != clock_ms_ / look_for_hosts_ms)
    ++round_;
}

bool names::needs_clock() const {
  return count_idle() > 0 || (!all_.empty() && clock_ms_ < last_since_ + probation_ms + ttl_ms_);
}

bool names::has_due() const {
  return (!timers_.empty() && timers_.begin()->first.first <= clock_ms_)
         || (!unplaced_.empty() && unplaced_.begin()->first.first < round_);
}

std::uint64_t names::ms_until_due(const singleton& x) const {
  return x.care.due - std::min(x.care.due, clock_ms_);
}

// -- R9: deaths of hosts --------------------------------------------------------------------------

bool names::on_probation(const singleton& x, std::uint64_t extra_ms) const {
  return clock_ms_ < x.care.since + probation_ms + extra_ms;
}

void names::begin_probation(singleton& x) {
  x.care.since = last_since_ = clock_ms_;
}

void names::end_probation(singleton& x) const {
  if (!supervises_ || !x.actor.valid())
    return;
  x.care.proven = !on_probation(x);
  if (x.care.proven) {
    x.lost_starts = 0;
    x.care.silent_node = {};
    x.care.retries = 0;
  }
}

void names::judge_end(session& whose, end_reason reason, const std::string& detail) {
  if (!supervises_)
    return;
  const auto kind = classify_end(reason, detail);
  const bool silent = kind == host_end::silence;
  const auto ttl_ms = whose.ttl_ms != 0 ? whose.ttl_ms : ttl_ms_;
  const auto is_suspect = [&](singleton& x) {
    if (x.actor.valid())
      return on_probation(x, silent ? ttl_ms : 0) && !canary("STARTED_MEANS_HEALTHY");
    // Hosts that die together end one after the other in the log. So this one may have been dead
    // before it got the singleton.
    if (silent && (ttl_ms == 0 || clock_ms_ < x.care.since + ttl_ms / 2))
      return false;
    return kind == host_end::crash || !std::exchange(x.care.proven, false);
  };
  std::vector<name_it> accused;
  for (auto what : whose.hosted) {
    if (kind != host_end::harmless && is_suspect(what->second))
      accused.push_back(what);
    else
      end_probation(what->second);
  }
  // Networks are silent more often than singletons crash, so silence may cost only a few.
  if (silent)
    accused.resize(sort_likeliest(accused, max_separated));
  std::vector<name_it> suspects;
  for (auto what : accused) {
    auto& x = what->second;
    if (x.care.silent_node.valid() && sessions_.is_here(x.care.silent_node) && x.lost_starts > 0)
      --x.lost_starts;
    x.care.silent_node = reason == end_reason::expired ? whose.node : node_id{};
    x.care.proven = false;
    x.care.accused = true;
    if (++x.lost_starts < max_lost_starts)
      suspects.push_back(what);
  }
  separate(suspects, whose, kind == host_end::crash);
}

/// Sends the suspects to different hosts, so that the next death tells which one is to blame.
void names::separate(std::vector<name_it>& suspects, const session& former, bool crashed) {
  const auto separated =
    sort_likeliest(suspects, suspects.size() > max_separated ? 1 : max_separated);
  const auto first_of_rest = suspects.begin() + static_cast<std::ptrdiff_t>(separated);
  std::vector<session_id> taken;
  for (auto pos = suspects.begin(); pos != suspects.end(); ++pos) {
    auto& [name, x] = **pos;
    x.care.avoid = taken;
    if (pos >= first_of_rest)
      continue;
    const auto* host = choose_host(sessions_, name, needs_of(*pos), {{&former.id, 1}, taken});
    if (host == nullptr)
      continue;
    // A second death among the voters can cost the cluster its majority.
    if (pos == suspects.begin() && crashed && votes(former) && votes(*host))
      x.lost_starts = max_lost_starts;
    else if (std::ranges::find(taken, host->id) == taken.end())
      taken.push_back(host->id);
  }
}

void names::fail_over(index at, name_it what, const session& former, effect_list& out) {
  auto& x = what->second;
  const auto ended = "its node " + former.name + " " + std::string{sessions_.how_ended(former.id)};
  const bool accused = std::exchange(x.care.accused, false);
  if (x.care.intent == stop_reason::stop)
    return finish_stop(what, false, "an operator has stopped it", out);
  if (accused && x.lost_starts >= max_lost_starts && !canary("KILLERS_GO_ON"))
    return quarantine(what, former, out);
  // One that was being started or moved is still wanted.
  if (x.spec.activate == activation::on_demand && x.actor.valid() && !x.moving.valid()
      && !x.care.woken)
    return set_aside(what, false, ended, out);
  if (place(at, what, out))
    return;
  if (auto* origin = sessions_.find_open(x.care.origin);
      origin && can_host(*origin, needs_of(what)))
    return start_at(at, what, *origin, out);
  // R10: it has a host, on which its start has failed once. So it needs a pause, and no new node.
  if (is_wanted(x) && !x.care.failed_on.empty()) {
    detach(what, false, ended, out);
    return make_idle(what, idle_reason::back_off, first_retry_ms,
                     ended + ", and its start had failed on the others");
  }
  set_aside(what, false, ended + ", and no other can host it", out);
}

void names::quarantine(name_it what, const session& former, effect_list& out) {
  auto& x = what->second;
  const auto pause =
    doubled(first_quarantine_ms, x.lost_starts - max_lost_starts, longest_quarantine_ms);
  const auto* end = sessions_.end_of(former.id);
  auto problem = within_limit(
    "it is quarantined for " + std::to_string(pause / 1000)
    + " s, because it may end the process that hosts it: node " + former.name + " "
    + std::string{sessions_.how_ended(former.id)}
    + (end != nullptr && !end->detail.empty() ? " (" + end->detail + ")" : "")
    + " soon after it was started there; see that node's log, and when the cause is mended run "
      "paxtor singleton lift");
  events_.add(event_kind::singleton_quarantined, what->first, x, problem);
  fail_move(what, former.name, problem);
  detach(what, true, problem, out);
  make_idle(what, idle_reason::quarantine, pause, std::move(problem));
}

void names::acquit(node_id node) {
  if (count(idle_reason::quarantine) == 0)
    return;
  std::vector<name_it> innocent;
  for (const auto& [due, what] : timers_)
    if (what->second.care.idle == idle_reason::quarantine && what->second.care.silent_node == node)
      innocent.push_back(what);
  for (auto what : innocent) {
    end_idle(what);
    --what->second.lost_starts;
    what->second.care.silent_node = {};
    if (what->second.spec.activate == activation::always)
      make_idle(what, idle_reason::back_off, 0, "its quarantine was lifted");
    else
      make_idle(what, idle_reason::dormant, dormant_ms, {});
  }
}

// -- R5: failed starts ----------------------------------------------------------------------------

void names::try_elsewhere(index at, name_it what, session& from, const std::string& error,
                          effect_list& out) {
  auto& x = what->second;
  events_.add(event_kind::singleton_start_failed, what->first, x, error);
  if (x.care.intent == stop_reason::stop)
    return finish_stop(what, true, error, out);
  from.hosted.erase(what);
  // Its spec may have been replaced since the order, so this host may be able to start it now.
  if (x.care.intent != stop_reason::restart)
    x.care.failed_on.push_back(from.id);
  auto* origin = sessions_.find_open(x.care.origin);
  const bool may_return = origin != nullptr && can_host(*origin, needs_of(what))
                          && std::ranges::count(x.care.failed_on, origin->id) == 0;
  // An operator has chosen the target of a move, unless a drain began it.
  const bool any_host = !may_return || origin->drained;
  if (any_host && x.care.failed_on.size() < max_hosts_tried && !canary("FAILED_START_IS_FINAL")
      && place(at, what, out))
    return;
  fail_move(what, from.name, error);
  if (may_return)
    return start_at(at, what, *origin, out);
  set_aside(what, true, error, out);
}

// -- R10: singletons without a host ---------------------------------------------------------------

void names::keep_running(index at, name_it what, const std::string& reason, effect_list& out) {
  auto& x = what->second;
  const bool at_once = x.care.proven && x.actor.valid();
  detach(what, false, reason, out);
  if (at_once)
    return revive(at, what, out);
  make_idle(what, idle_reason::back_off,
            doubled(first_retry_ms, x.care.retries++, longest_retry_ms), "it has ended: " + reason);
}

void names::set_aside(name_it what, bool failed, const std::string& reason, effect_list& out) {
  auto& x = what->second;
  const bool wanted = is_wanted(x) && !canary("ALWAYS_ON_STAYS_OFF");
  if (!wanted && x.lost_starts == 0)
    return gone(what, failed, reason, out);
  detach(what, failed, reason, out);
  if (!wanted)
    make_idle(what, idle_reason::dormant, dormant_ms, {});
  else if (failed)
    make_idle(what, idle_reason::back_off,
              doubled(first_retry_ms, x.care.retries++, longest_retry_ms),
              "its start failed: " + reason);
  else
    make_idle(what, idle_reason::no_host, 0, describe_no_host(sessions_, needs_of(what)));
}

auto names::queue_of(idle_reason reason) -> timer_queue& {
  return reason == idle_reason::no_host ? unplaced_ : timers_;
}

void names::make_idle(name_it what, idle_reason reason, std::uint64_t pause_ms,
                      std::string problem) {
  auto& care = what->second.care;
  PAXTOR_CHECK("I68", care.idle == idle_reason::none && !what->second.host.valid());
  care.idle = reason;
  if (reason == idle_reason::dormant) {
    care.woken = false;
    cells_.set_awake(what->first, false);
  }
  care.due = reason == idle_reason::no_host ? round_ : clock_ms_ + pause_ms;
  care.problem = within_limit(std::move(problem));
  queue_of(reason).emplace(std::pair{care.due, what->first}, what);
  ++idle_counts_.at(static_cast<std::size_t>(reason));
}

void names::end_idle(name_it what) {
  auto& care = what->second.care;
  if (care.idle == idle_reason::none)
    return;
  queue_of(care.idle).erase({care.due, what->first});
  --idle_counts_.at(static_cast<std::size_t>(care.idle));
  care.idle = idle_reason::none;
  care.due = 0;
  care.problem.clear();
}

std::size_t names::count(idle_reason reason) const {
  return idle_counts_.at(static_cast<std::size_t>(reason));
}

void names::revive(index at, name_it what, effect_list& out) {
  auto& x = what->second;
  const auto was = x.care.idle;
  if (was == idle_reason::dormant)
    return gone(what, false, {}, out);
  end_idle(what);
  // C5: the leader's clock says anew whether it is due, so a wrong clock leaves nothing behind.
  if (x.care.woken && x.spec.activate != activation::always && was != idle_reason::no_host)
    return make_idle(what, idle_reason::dormant, dormant_ms, {});
  if (!is_wanted(x) || !place(at, what, out))
    set_aside(what, false, {}, out);
}

void names::revive_due(index at, std::uint64_t most, effect_list& out) {
  for (; most > 0 && has_due(); --most) {
    const bool timer = !timers_.empty() && timers_.begin()->first.first <= clock_ms_;
    revive(at, (timer ? timers_ : unplaced_).begin()->second, out);
  }
}

status names::backing_off(session& from, const registry::backing_off& report) {
  const auto what = hosted_by(from, report.name, report.grant);
  if (what == all_.end())
    return status::not_owner;
  auto& x = what->second;
  // R1: reports may be applied in any order.
  if (report.from.number < x.care.reported)
    return status::ok;
  x.care.reported = report.from.number;
  x.care.backs_off = report.waits;
  x.care.failures = report.failures;
  x.care.problem = report.reason;
  return status::ok;
}

const char* names::audit_supervision() const {
  decltype(idle_counts_) counted{};
  std::size_t under_way = 0;
  for (const auto& [name, x] : all_) {
    if (x.care.origin.valid()) {
      const auto* moves = departures_of(x.care.origin);
      if (moves == nullptr || !moves->under_way.contains(name) || x.actor.valid())
        return "I55";
      ++under_way;
    }
    if (x.care.idle == idle_reason::none)
      continue;
    ++counted.at(static_cast<std::size_t>(x.care.idle));
    const auto& queue = x.care.idle == idle_reason::no_host ? unplaced_ : timers_;
    const bool kept_for_a_reason = x.care.idle == idle_reason::quarantine
                                     ? x.lost_starts >= max_lost_starts
                                     : is_wanted(x) != (x.care.idle == idle_reason::dormant);
    if (!supervises_ || x.host.valid() || x.actor.valid() || x.care.origin.valid()
        || !x.watchers.empty() || !queue.contains({x.care.due, name}) || !kept_for_a_reason)
      return "I68";
  }
  for (const auto& [id, moves] : departures_) {
    const auto* from = sessions_.find_open(id);
    if (from == nullptr || (moves.failed > 0 ? !from->drained : moves.under_way.empty()))
      return "I55";
    under_way -= moves.under_way.size();
  }
  std::size_t idle = 0;
  for (auto some : counted)
    idle += some;
  if (counted != idle_counts_ || idle != count_idle())
    return "I68";
  return under_way == 0 ? nullptr : "I55";
}

} // namespace paxtor::registry
