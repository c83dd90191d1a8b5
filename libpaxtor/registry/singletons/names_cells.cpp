// Where singletons meet their cells: who may write (C1), which hosts can read, and which singletons
// an alarm starts (C5).

#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/singletons/names.hpp"
#include "libpaxtor/registry/singletons/placement.hpp"

namespace paxtor::registry {

namespace {

/// Alarms start nothing more on a host that has not answered so many start orders.
constexpr std::size_t max_open_starts = 1000;

bool is_busy_starting(const session& host) {
  return host.hosted.size() - host.of_hosted.started >= max_open_starts;
}

} // namespace

host_needs names::needs_of(name_it what) const {
  const auto* kept = cells_.find(state_kind::singleton, what->first);
  return {what->second.spec, kept != nullptr ? kept->content.schema : 0};
}

refusal names::check_writer(const session& from, const registry::save& cmd,
                            cell_source& source) const {
  const auto* running = find(cmd.key);
  source.awake = running != nullptr;
  if (cmd.by_operator) {
    if (running != nullptr && running->care.idle == idle_reason::none)
      return {status::busy, "the singleton runs, so only it can change its state; run paxtor "
                            "singleton stop first"};
    if (running != nullptr && !cmd.type.empty() && cmd.type != running->spec.type)
      return {status::type_mismatch,
              "the singleton has the type " + running->spec.type + ", not " + cmd.type};
    return {};
  }
  if (running == nullptr
      || ((running->host != from.id || running->grant != cmd.grant) && !canary("ANYBODY_SAVES")))
    return {status::not_owner, "this instance is not the singleton any more"};
  source.spec = &running->spec;
  source.grant = running->grant;
  return {};
}

refusal names::check_cell_type(const registry::resolve& cmd) const {
  const auto* kept = cells_.find(state_kind::singleton, cmd.name);
  if (kept == nullptr || kept->type == cmd.spec.type)
    return {};
  return {status::type_mismatch, "its saved state belongs to the type " + kept->type + ", not "
                                   + cmd.spec.type
                                   + "; use another name or that type, or run paxtor state erase"};
}

void names::wake_time_moved(const term& name, effect_list& out) {
  const auto what = all_.find(name);
  if (what == all_.end() || !std::exchange(what->second.care.woken, false))
    return;
  const auto idle = what->second.care.idle;
  if ((idle == idle_reason::no_host || idle == idle_reason::back_off) && !is_wanted(what->second)) {
    end_idle(what);
    set_aside(what, false, {}, out);
  }
}

void names::wake_due(index at, std::uint64_t unix_ms, std::uint64_t most, effect_list& out) {
  const auto is_due = [&] {
    return cells_.next_wake_ms() != 0 && cells_.next_wake_ms() <= unix_ms;
  };
  if (!is_due())
    return;
  std::vector<session_id> busy;
  for (const auto& [id, host] : sessions_.all())
    if (host.open && is_busy_starting(host))
      busy.push_back(id);
  for (; most > 0 && is_due() && all_.size() < max_names && bytes_ < max_names_bytes; --most) {
    const auto name = cells_.next_to_wake();
    singleton_spec spec;
    const bool readable = decode(cells_.find(state_kind::singleton, name)->spec.view(), spec);
    PAXTOR_CHECK("I69", readable);
    const auto what = define(name, std::move(spec));
    what->second.care.woken = !canary("WAKE_ONLY_ONCE");
    if (canary("WAKE_ONLY_ONCE"))
      cells_.set_stopped(name, true);
    if (auto* host = choose_host(sessions_, name, needs_of(what), {busy, {}}))
      start_at(at, what, *host, out);
    else if (choose_host(sessions_, name, needs_of(what)) != nullptr && what->second.care.woken)
      make_idle(what, idle_reason::back_off, first_retry_ms,
                "its hosts are busy with other starts");
    else
      set_aside(what, false, {}, out);
  }
}

void names::finish_stop(name_it what, bool failed, const std::string& reason, effect_list& out) {
  stop_cell(what->first, what->second.care.erases);
  gone(what, failed, reason, out);
}

void names::stop_cell(const term& name, bool erase) {
  if (erase)
    cells_.erase(state_kind::singleton, name);
  else
    cells_.set_stopped(name, true);
}

const char* names::audit_cells() const {
  for (const auto& [name, kept] : cells_.all(state_kind::singleton)) {
    const auto* running = find(name);
    if (kept.awake != (running != nullptr) || (kept.awake && running->spec.type != kept.type))
      return "I69";
  }
  return nullptr;
}

} // namespace paxtor::registry
