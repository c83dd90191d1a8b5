#include "libpaxtor/session/client/used_names.hpp"

#include <algorithm>
#include <iterator>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/interface_codes.hpp"
#include "libpaxtor/registry/replies.hpp"

namespace paxtor::session {

namespace {

/// A full host passivates idle instances within about two seconds. With pauses that double, so many
/// tries take about four.
constexpr unsigned max_tries_for_room = 6;

/// A node that has forgotten the end of a host leaves the rest of its singletons to `reap`.
constexpr std::size_t max_ended_hosts = 64;

const registry::singleton_spec& wanted_by(const request* what) {
  return std::get<resolve_request>(*what).spec;
}

} // namespace

used_names::used_names(agent_io& io, const session_state& session, request_table& requests,
                       const lease_options& options, std::vector<std::string> idle_types)
    : io_(io),
      session_(session),
      requests_(requests),
      options_(options),
      idle_types_(std::move(idle_types)) {}

// -- what concerns all names ----------------------------------------------------------------------

auto used_names::find(const term& name) -> use* {
  const auto i = all_.find(name);
  if (i == all_.end())
    return nullptr;
  refresh(name, i->second);
  return &i->second;
}

bool used_names::refresh(const term& name, use& one) {
  if (std::exchange(one.losses, losses_) != losses_) {
    one.watched = false;
    one.asked = false;
    one.starts = {};
    one.stale = one.where.has_value();
    look_no_more(name, one);
  }
  if (one.stale && session_.up()) {
    // The next message asks anew.
    one.stale = false;
    one.suspect = false;
    one.where.reset();
    look_no_more(name, one);
    io_.tell(name_moved{name, std::nullopt, std::nullopt, "this node has a new session"});
    one.syncs = syncs_;
    return true;
  }
  if (std::exchange(one.syncs, syncs_) == syncs_)
    return false;
  // R4: a sync holds all names that this session resolved; the others are gone. What
  // was started after the sync was made may be missing in it.
  const bool older = !one.where || one.where->grant.value <= synced_upto_.value;
  if (!one.watched || !older || (!one.where && !one.asked) || listed_.count(name) != 0)
    return false;
  // No proof that this life has ended: the sync may have been overtaken by the answer to a resolve
  // that it is older than.
  is_nowhere(name, one, std::nullopt, false, "it is no longer running");
  return true;
}

void used_names::session_lost() {
  ++losses_;
  ahead_of_log_.clear();
  // The next session resolves every name anew.
  to_forget_.clear();
  forget_at_.reset();
  ended_hosts_.clear();
  to_remind_.clear();
  open_reminders_.clear();
}

void used_names::synced(std::set<term> listed, index upto) {
  ++syncs_;
  listed_ = std::move(listed);
  synced_upto_ = upto;
  sweep(term::from_canonical({}));
}

void used_names::sweep(const term& from) {
  auto i = all_.lower_bound(from);
  for (std::size_t n = 0; n < options_.names_at_once && i != all_.end(); ++n, ++i)
    refresh(i->first, i->second);
  sweep_from_ = i != all_.end() ? std::optional{i->first} : std::nullopt;
  if (!sweep_from_)
    listed_.clear();
}

// -- from the node --------------------------------------------------------------------------------

void used_names::resolve(const resolve_request& what) {
  if (const auto [i, first] = all_.try_emplace(what.name); first) {
    i->second.losses = losses_;
    i->second.syncs = syncs_;
  }
  auto& one = *find(what.name);
  if (one.where && !one.suspect && session_.usable(io_.now)) {
    serve(one); // No round trip: the registry tells every move.
    return;
  }
  if (one.asked)
    return;
  one.spec = what.spec;
  ask(what.name, one);
}

void used_names::ask(const term& name, use& one) {
  // It would come after this resolve, and end the news.
  if (!canary("LATE_FORGET_ENDS_NEWS") && to_forget_.erase(name) != 0)
    one.may_be_watched = true;
  one.asked = true;
  one.syncs_when_asked = syncs_;
  io_.commands.push(registry::resolve{{}, name, one.spec});
}

bool used_names::is_wanted(const term& name, const use& one) const {
  return one.suspect || requests_.is_awaited(name);
}

void used_names::serve(use& one) {
  const auto where = *one.where;
  for (const auto id : requests_.of_name(where.name)) {
    auto wanted = wanted_by(requests_.find(id));
    // Typed and untyped handles of one name must not cost a log entry by turns.
    if (!registry::interface_grows(one.spec.interface, wanted.interface))
      wanted.interface = one.spec.interface;
    wanted.for_message = one.spec.for_message;
    const auto type = wanted.type;
    // Only the registry knows whether other settings replace those in force, or are ignored.
    if (type == where.type && wanted != one.spec && !one.asked
        && (!one.warned || wanted.activate == registry::activation::always)) {
      one.spec = wanted;
      ask(where.name, one);
    }
    if (type == where.type)
      requests_.complete(id, session::located{id, where});
    else
      requests_.fail(id, errc::type_mismatch,
                     where.name.text() + " runs as type " + where.type + ", not " + type);
  }
}

bool used_names::forget(const term& name) {
  if (requests_.is_awaited(name))
    return false;
  auto* one = find(name);
  if (one == nullptr)
    return true;
  const bool known_there = one->watched || one->asked || one->may_be_watched;
  look_no_more(name, *one);
  ahead_of_log_.erase(name);
  all_.erase(name);
  if (!known_there)
    return true;
  to_forget_.insert(name);
  if (!session_.up() || to_forget_.size() == registry::max_bundled_reports)
    send_forgets();
  else if (!forget_at_)
    forget_at_ = io_.now + forget_delay;
  return true;
}

void used_names::send_forgets() {
  forget_at_.reset();
  const auto names = std::exchange(to_forget_, {});
  if (!names.empty() && session_.at != session_phase::leaving && session_.at != session_phase::left)
    io_.commands.push(
      registry::forget{{}, *names.begin(), {std::next(names.begin()), names.end()}});
}

void used_names::suspect(const term& name, token over) {
  auto* known = find(name);
  if (known == nullptr || !known->where)
    return; // Unknown, or there will be news anyway.
  auto& one = *known;
  // R4: the end of a life is told, however busy its host and the log are.
  const bool told = one.sure && over == one.where->grant;
  if (std::exchange(one.suspect, true)) {
    if (told)
      look_no_more(name, one);
    return;
  }
  // Longer each time: the host may be dying, and the registry moves the name when its session ends.
  if (io_.now - one.suspected_at > 2 * options_.ttl)
    one.suspicions = 0;
  one.suspected_at = io_.now;
  if (!told)
    look_later(name, one);
}

bool used_names::runs_at(const registry::location& where) {
  auto* one = find(where.name);
  if (one == nullptr || !session_.usable(io_.now))
    return false;
  if (one->starts == where.grant || canary("HOST_OUTWEIGHS_LOG")) {
    located(where);
    ahead_of_log_.insert_or_assign(where.name, io_.now);
  }
  return one->where && one->where->grant == where.grant;
}

bool used_names::is_ahead_of_log(const term* name, time_point by) const {
  // A host that is cut off never reports, and an operator needs answers most then.
  const auto counts = [&](const auto& start) {
    return start.second <= by && io_.now - start.second < options_.ttl / 2;
  };
  if (name == nullptr)
    return std::ranges::any_of(ahead_of_log_, counts);
  const auto start = ahead_of_log_.find(*name);
  return start != ahead_of_log_.end() && counts(*start);
}

// -- from the cluster -----------------------------------------------------------------------------

void used_names::answered(const registry::resolve& was, const registry::answer& what) {
  open_reminders_.erase(was.name);
  auto* known = find(was.name);
  if (known == nullptr)
    return; // Forgotten meanwhile; the registry has been told.
  auto& one = *known;
  const bool current = std::exchange(one.asked, false) && one.syncs_when_asked == syncs_;
  one.sure = false;
  if (!what.value.empty() && !std::exchange(one.warned, true))
    io_.tell(settings_ignored{was.name, what.value});
  const auto found_full = std::exchange(one.found_full, 0);
  if (what.hosts_are_full && found_full < max_tries_for_room && requests_.is_awaited(was.name)) {
    one.found_full = found_full + 1;
    one.suspicions = found_full;
    look_later(was.name, one);
    return;
  }
  switch (what.code) {
    case registry::status::located:
      one.watched = true;
      if (what.where.empty())
        return;
      is_at(one, what.where.front());
      one.sure = current && one.where == what.where.front();
      return;
    case registry::status::starting:
      one.watched = true;
      // Unless the news has overtaken this answer, it follows.
      if (what.grant > one.gone) {
        one.asked = !one.where || one.suspect;
        // R4: a sync that overtook this answer may have covered the news, by not naming it. And a
        // part of one brings it before the watermark moves.
        const bool covered = what.grant.value <= session_.seen.watermark().value
                             || (one.where && one.where->grant >= what.grant);
        if (one.asked && !current && covered) {
          one.asked = false;
          look_later(was.name, one);
        } else if (one.asked && current && !what.where.empty()) {
          one.starts = what.grant;
          io_.tell(name_starts{what.where.front()});
        } else if (one.asked && !what.leaves.empty()) {
          io_.tell(name_leaves{what.leaves.front()});
        }
      } else if (is_wanted(was.name, one)) {
        ask(was.name, one);
      }
      return;
    case registry::status::no_host: {
      const bool here =
        std::find(idle_types_.begin(), idle_types_.end(), was.spec.type) != idle_types_.end();
      refused(was, errc::no_host,
              what.detail
                + (here ? " (this node has the type, but it does not listen or has a client's "
                          "certificate: to host singletons, set its listen option, and with TLS "
                          "give it a host's certificate)"
                        : ""));
      return;
    }
    case registry::status::ended:
      // The first answer was lost, and so is what it said.
      if (is_wanted(was.name, one))
        ask(was.name, one);
      return;
    default:
      refused(was, registry::errc_of(what.code), what.detail);
  }
}

void used_names::refused(const registry::resolve& was, errc code, const std::string& detail) {
  auto& one = all_.at(was.name);
  if (std::exchange(one.suspect, false)) {
    one.where.reset();
    look_no_more(was.name, one);
    io_.tell(name_moved{was.name, std::nullopt, code, detail});
  }
  for (const auto id : requests_.of_name(was.name))
    if (wanted_by(requests_.find(id)) == was.spec)
      requests_.fail(id, code, detail);
  const auto others = requests_.of_name(was.name);
  if (others.empty() || one.asked)
    return;
  // They want it made in another way.
  one.spec = wanted_by(requests_.find(*others.begin()));
  ask(was.name, one);
}

void used_names::is_at(use& one, const registry::location& where) {
  if (one.where && one.where->grant > where.grant)
    return; // Late news of an older life.
  if (where.grant <= one.gone) {
    // Its end has overtaken this answer.
    if (!one.asked && is_wanted(where.name, one))
      ask(where.name, one);
    return;
  }
  // The same place again is news for whoever suspected it: it may try again.
  const bool news = std::exchange(one.suspect, false) || one.where != where;
  ahead_of_log_.erase(where.name);
  one.where = where;
  one.starts = {};
  one.watched = true;
  one.asked = false;
  look_no_more(where.name, one);
  serve(one);
  // The news of its host's end has overtaken this answer.
  if (is_on_ended_host(one) && with_messages_.contains(where.name))
    to_remind_.push_back(where.name);
  if (news)
    io_.tell(name_moved{where.name, where});
}

void used_names::is_nowhere(const term& name, use& one, std::optional<token> ended, bool failed,
                            const std::string& reason) {
  if (ended && one.where && one.where->grant > *ended)
    return; // Late news of an older life.
  const bool news = std::exchange(one.suspect, false) || one.where || failed;
  if (ended)
    one.gone = std::max(one.gone, *ended);
  ahead_of_log_.erase(name);
  one.where.reset();
  one.starts = {};
  look_no_more(name, one);
  if (news)
    io_.tell(name_moved{name, std::nullopt,
                        failed ? std::optional{errc::start_failed} : std::nullopt, reason});
  if (failed)
    for (const auto id : requests_.of_name(name))
      requests_.fail(id, errc::start_failed, reason);
  one.asked = false;
  if (!requests_.is_awaited(name))
    return;
  // R10: an earlier caller's `always_on` must not undo a stop.
  if (one.spec.activate == registry::activation::always)
    one.spec = wanted_by(requests_.find(*requests_.of_name(name).begin()));
  ask(name, one);
}

void used_names::located(const registry::location& where) {
  if (auto* one = find(where.name)) {
    is_at(*one, where);
    one->sure = one->where == where;
  }
}

void used_names::gone(const registry::name_gone& what) {
  if (auto* one = find(what.name))
    is_nowhere(what.name, *one, what.grant, what.failed, what.reason);
}

void used_names::pending(const registry::name_pending& what) {
  on_host_ended(what.ended_host);
  const auto known = all_.find(what.name);
  if (known != all_.end() && !what.leaves.empty() && what.leaves.front().grant > known->second.gone)
    io_.tell(name_leaves{what.leaves.front()});
}

// -- names on a host that has ended (S5) ----------------------------------------------------------

void used_names::set_messages_wait(const term& name, bool wait) {
  if (!wait) {
    with_messages_.erase(name);
    return;
  }
  const auto known = all_.find(name);
  if (with_messages_.insert(name).second && known != all_.end()
      && is_on_ended_host(known->second)) {
    to_remind_.push_back(name);
    send_reminders();
  }
}

void used_names::on_host_ended(session_id host) {
  if (!host.valid() || std::ranges::count(ended_hosts_, host) != 0)
    return;
  if (ended_hosts_.size() == max_ended_hosts)
    ended_hosts_.pop_front();
  ended_hosts_.push_back(host);
  // `tick` sends them, after the other news of this entry.
  to_remind_.assign(with_messages_.begin(), with_messages_.end());
}

bool used_names::is_on_ended_host(const use& one) const {
  return one.where && std::ranges::count(ended_hosts_, one.where->session) != 0;
}

bool used_names::can_remind() const {
  return !to_remind_.empty() && open_reminders_.size() < max_open_reminders && session_.up();
}

void used_names::send_reminders() {
  for (std::size_t n = 0; n < options_.names_at_once && can_remind(); ++n) {
    const auto name = std::move(to_remind_.front());
    to_remind_.pop_front();
    auto* one = with_messages_.contains(name) ? find(name) : nullptr;
    if (one == nullptr || canary("WATCHER_NEVER_REMINDS"))
      continue;
    // A node is not told where a singleton starts or moves to. That may be the ended host.
    const bool may_wait_for_reap =
      one->where ? (one->suspect || is_on_ended_host(*one)) && one->where->type == one->spec.type
                 : one->asked;
    if (may_wait_for_reap && open_reminders_.insert(name).second)
      ask(name, *one);
  }
}

// -- looking again --------------------------------------------------------------------------------

void used_names::look_later(const term& name, use& one) {
  look_no_more(name, one);
  // One that moves may take its time to end: less often each time.
  one.look_at =
    io_.now + std::min(io_.finder.quick() * (1 << std::min(one.suspicions, 6U)), options_.ttl / 2);
  ++one.suspicions;
  looks_.emplace(*one.look_at, name);
}

void used_names::look_no_more(const term& name, use& one) {
  if (one.look_at)
    looks_.erase({*one.look_at, name});
  one.look_at.reset();
}

void used_names::tick() {
  if (!session_.up())
    return; // The next session_up tells them all to ask anew.
  if (forget_at_ && *forget_at_ <= io_.now)
    send_forgets();
  if (sweep_from_)
    sweep(term{*sweep_from_});
  send_reminders();
  for (std::size_t n = 0; n < options_.names_at_once; ++n) {
    if (looks_.empty() || looks_.begin()->first > io_.now)
      return;
    const auto name = looks_.begin()->second;
    auto& one = all_.at(name);
    look_no_more(name, one);
    if (refresh(name, one) || one.asked)
      continue;
    if (one.sure && one.where && !requests_.is_awaited(name)) {
      // R4: had it moved, this session would have been told, or will be. To ask the log as well
      // would load it most when thousands move at once, and tell nothing else.
      one.suspect = false;
      io_.tell(name_moved{name, one.where});
    } else {
      ask(name, one);
    }
  }
}

std::optional<time_point> used_names::next_look() const {
  if (!session_.up())
    return std::nullopt;
  if (sweep_from_ || can_remind())
    return io_.now;
  if (looks_.empty())
    return forget_at_;
  return std::min(looks_.begin()->first, forget_at_.value_or(time_point::max()));
}

} // namespace paxtor::session
