#include "libpaxtor/registry/singletons/names.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/old_levels.hpp"

namespace paxtor::registry {

namespace {

std::size_t bytes_of(const name_map::value_type& x) {
  const auto& [name, one] = x;
  auto result =
    name.text().size() + one.spec.type.size() + one.spec.args.size() + one.spec.note.size();
  result += one.spec.interface.size();
  for (const auto& [key, value] : one.spec.labels)
    result += key.size() + value.size();
  return result;
}

std::uint64_t checksum_of(const name_map::value_type& entry) {
  return checksum_term(entry.first.text(), index{entry.second.grant.value});
}

/// What the record adds to `session::rebalanced_load` of its host.
std::uint64_t rebalanced_load_of(const singleton& record, const session& host) {
  return !record.asked_at().valid() && allows_rebalance(host, record.spec.type) ? 1 : 0;
}

} // namespace

hand_over hand_over_of(const term& name, const singleton& record) {
  if (const auto* move = record.move())
    return {name, record.grant,
            move->cause == move_cause::drain ? stop_reason::drain : stop_reason::move,
            record.is_offered() ? record.asked_at() : index{}};
  return {name, record.grant, record.is_stopped() ? stop_reason::stop : stop_reason::restart};
}

// -- records --------------------------------------------------------------------------------------

std::optional<name_it> names::find(const term& name) const {
  const auto entry = all_.find(name);
  if (entry == all_.end() || entry->second.is_unhosted(unhosted_reason::dormant))
    return std::nullopt;
  return entry;
}

const session* names::host_of(const singleton& record) const {
  return sessions_.find_open(record.host());
}

bool names::can_be_told(const singleton& record) const {
  return record.as<lifecycle::running>() != nullptr && host_of(record) != nullptr;
}

bool names::can_be_moved(const singleton& record) const {
  return can_be_told(record) || (record.is_offered() && host_of(record) != nullptr);
}

std::vector<location> names::leaves(const term& name, const singleton& record) const {
  if (!record.actor().valid() || host_of(record) == nullptr)
    return {};
  return {where(name, record)};
}

location names::where(const term& name, const singleton& record) const {
  const auto* host = host_of(record);
  PAXTOR_CHECK("I13", host != nullptr);
  return {name,           record.grant,   host->id,         host->node,  host->name,
          host->endpoint, record.actor(), record.spec.type, host->ttl_ms};
}

host_needs names::needs_of(name_it entry) const {
  const auto* kept = cells_.find(state_kind::singleton, entry->first);
  return {entry->second.spec, kept != nullptr ? kept->format() : cell_format{}};
}

name_it names::insert(const term& name) {
  const auto [entry, fresh] = all_.try_emplace(name);
  if (fresh) {
    shuffled_.insert(entry);
    bytes_ += bytes_of(*entry);
    checksum_ += checksum_of(*entry);
  }
  return entry;
}

void names::set_grant(name_it entry, token grant) {
  checksum_ -= checksum_of(*entry);
  edit(entry).grant = grant;
  checksum_ += checksum_of(*entry);
}

void names::set_spec(name_it entry, singleton_spec spec) {
  bytes_ -= bytes_of(*entry);
  edit(entry).spec = std::move(spec);
  bytes_ += bytes_of(*entry);
}

void names::set_failures(name_it entry, failure_record failures) {
  timers_.note_failures(failures);
  edit(entry).failures = std::move(failures);
  if (remembers_failures(entry->second.failures))
    if (auto* host = sessions_.find(entry->second.host()); host && host->hosted.contains(entry))
      host->with_failures.insert(entry);
}

void names::set_woken(name_it entry, bool woken) {
  edit(entry).woken = woken;
}

void names::set_report(name_it entry, host_report report) {
  if (report.number >= entry->second.reported.number)
    edit(entry).reported = std::move(report);
}

void names::advance_clock(std::uint64_t elapsed_ms, std::uint64_t ttl_ms) {
  timers_.advance(elapsed_ms, ttl_ms);
}

// -- watchers -------------------------------------------------------------------------------------

void names::watch(session& watcher, name_it entry, seq request) {
  edit(entry).watchers.insert(watcher.id);
  auto& known = watcher.watching[entry];
  known = std::max(known, request);
}

void names::unwatch(session& watcher, const term& name, seq request) {
  const auto watched = watcher.watching.find(name);
  // R1: an old forget does not undo a newer resolve.
  if (watched == watcher.watching.end() || watched->second > request)
    return;
  edit(watched->first).watchers.erase(watcher.id);
  watcher.watching.erase(watched);
}

void names::tell_located(name_it entry, effect_list& out) const {
  for (auto id : entry->second.watchers)
    out.add(id, name_located{where(entry->first, entry->second)});
}

void names::tell_gone(name_it entry, bool failed, const std::string& reason, effect_list& out) {
  for (auto id : std::exchange(edit(entry).watchers, {})) {
    auto* watcher = sessions_.find(id);
    PAXTOR_CHECK("I13", watcher != nullptr);
    watcher->watching.erase(entry);
    out.add(id, name_gone{entry->first, entry->second.grant, failed, reason});
  }
}

// -- transitions ----------------------------------------------------------------------------------

name_it names::define(const term& name, singleton_spec spec) {
  const auto entry = insert(name);
  if (entry->second.spec.type != spec.type)
    edit(entry).failures.deaths = 0;
  set_spec(entry, std::move(spec));
  set_state(entry, lifecycle::placing{});
  cells_.set_awake(name, true);
  return entry;
}

void names::vacate(name_it entry) {
  if (auto* next = sessions_.find(entry->second.next_host()))
    next->incoming.erase(entry);
  if (auto* host = sessions_.find(entry->second.host())) {
    host->hosted.erase(entry);
    host->with_failures.erase(entry);
    if (host->hosted.empty())
      to_reap_.erase(host->id);
  }
}

void names::start(index at, name_it entry, lifecycle::starting state, effect_list& out) {
  vacate(entry);
  set_state(entry, std::move(state));
  set_grant(entry, token{at.value});
  auto& record = edit(entry);
  record.at = events_.now();
  record.reported = {};
  if (record.pinned_to != record.host())
    record.pinned_to = {};
  start_singleton order{entry->first, record.grant, record.spec, {}, 0, record.is_only_woken()};
  const auto* origin = sessions_.find_open(record.origin());
  order.can_return = origin != nullptr && !origin->drained && origin->id != record.host()
                     && sessions_.level() >= offer_level;
  out.add(record.host(), std::move(order));
}

void names::run(index at, name_it entry, local_actor_id actor, effect_list& out) {
  const auto deferred = entry->second.order();
  set_state(entry, lifecycle::running{entry->second.host(), actor});
  if (deferred)
    stop(at, entry, *deferred, out);
}

void names::move(index at, name_it entry, move_cause cause, const session& next, effect_list& out) {
  const auto& record = entry->second;
  PAXTOR_CHECK("I55", can_be_moved(record) && next.id != record.host() && !next.drained);
  set_state(entry,
            lifecycle::ending{record.host(), record.actor(), at, move_order{cause, next.id}});
  out.add(record.host(), hand_over_of(entry->first, record));
}

void names::stay(name_it entry) {
  PAXTOR_CHECK("I55", entry->second.is_offered());
  set_state(entry, lifecycle::running{entry->second.host(), entry->second.actor()});
}

void names::stop(index at, name_it entry, stop_order order, effect_list& out) {
  auto& record = edit(entry);
  PAXTOR_CHECK("I55", record.host().valid());
  if (auto* starting = std::get_if<lifecycle::starting>(&record.state)) {
    starting->deferred = order;
  } else if (const auto asked_at = record.asked_at(); asked_at.valid() && !can_be_moved(record)) {
    // Its host ends it already. Only what follows changes.
    set_state(entry, lifecycle::ending{record.host(), record.actor(), asked_at, order});
  } else if (host_of(record) == nullptr) {
    std::get<lifecycle::running>(record.state).deferred = order;
  } else {
    set_state(entry, lifecycle::ending{record.host(), record.actor(), at, order});
    out.add(record.host(), hand_over_of(entry->first, record));
  }
}

void names::pause(name_it entry, unhosted_reason why, std::uint64_t duration_ms,
                  std::string problem) {
  PAXTOR_CHECK("I68", entry->second.watchers.empty());
  vacate(entry);
  set_state(entry,
            lifecycle::unhosted{why, timers_.due_after(why, duration_ms), std::move(problem)});
  edit(entry).reported.reason.clear();
  if (why == unhosted_reason::dormant) {
    set_woken(entry, false);
    cells_.set_awake(entry->first, false);
  }
}

void names::hold(index at, name_it entry, effect_list& out) {
  if (!entry->second.is_unhosted(unhosted_reason::held)) {
    tell_gone(entry, false, "an operator changes its state", out);
    // Nodes wait only for a token whose end they have not heard of.
    set_grant(entry, token{at.value});
  }
  vacate(entry);
  set_state(entry, lifecycle::unhosted{unhosted_reason::held,
                                       timers_.due_after(unhosted_reason::held, hold_ms),
                                       std::string{held_problem}});
  edit(entry).reported.reason.clear();
  set_woken(entry, false); // Its cell wakes it again afterwards.
}

void names::erase(name_it entry) {
  PAXTOR_CHECK("I13", entry->second.watchers.empty());
  vacate(entry);
  unlink(entry);
  cells_.set_awake(entry->first, false);
  bytes_ -= bytes_of(*entry);
  checksum_ -= checksum_of(*entry);
  shuffled_.erase(entry);
  all_.erase(entry);
}

void names::turn_away(session& target) {
  for (auto entry : std::exchange(target.incoming, {}))
    std::get<move_order>(std::get<lifecycle::ending>(edit(entry).state).reason).next = {};
}

void names::end_session(session& ended) {
  for (const auto& [entry, request] : std::exchange(ended.watching, {}))
    edit(entry).watchers.erase(ended.id);
  turn_away(ended);
  for (auto entry : std::exchange(ended.outgoing, {}))
    std::get<lifecycle::starting>(edit(entry).state).origin = {};
  if (!ended.hosted.empty())
    to_reap_.insert(ended.id);
}

void names::set_state(name_it entry, lifecycle::state next) {
  unlink(entry);
  edit(entry).state = std::move(next);
  link(entry);
}

void names::link(name_it entry) {
  const auto& record = entry->second;
  if (auto* host = sessions_.find(record.host())) {
    host->hosted.insert(entry);
    if (remembers_failures(record.failures))
      host->with_failures.insert(entry);
    host->of_hosted.started += record.actor().valid() ? 1 : 0;
    host->of_hosted.moving += record.asked_at().valid() ? 1 : 0;
    if (rebalanced_load_of(record, *host) != 0) {
      ++host->rebalanced_load;
      ++host->rebalanced_by_type[record.spec.type];
    }
    if (!host->open)
      to_reap_.insert(host->id);
  }
  if (auto* next = sessions_.find(record.next_host()))
    next->incoming.insert(entry);
  if (auto* origin = sessions_.find(record.origin()))
    origin->outgoing.insert(entry);
  if (const auto* unhosted = record.as<lifecycle::unhosted>())
    timers_.add(entry, *unhosted);
}

void names::unlink(name_it entry) {
  const auto& record = entry->second;
  if (auto* host = sessions_.find(record.host())) {
    host->of_hosted.started -= record.actor().valid() ? 1 : 0;
    host->of_hosted.moving -= record.asked_at().valid() ? 1 : 0;
    if (rebalanced_load_of(record, *host) != 0) {
      --host->rebalanced_load;
      --host->rebalanced_by_type[record.spec.type];
    }
  }
  if (auto* next = sessions_.find(record.next_host()))
    next->incoming.erase(entry);
  if (auto* origin = sessions_.find(record.origin()))
    origin->outgoing.erase(entry);
  if (const auto* unhosted = record.as<lifecycle::unhosted>())
    timers_.remove(entry, *unhosted);
}

// -- audit ----------------------------------------------------------------------------------------

const char* names::audit_record(name_it entry) const {
  const auto& record = entry->second;
  for (auto id : record.watchers) {
    const auto* watcher = sessions_.find_open(id);
    if (watcher == nullptr || !watcher->watching.contains(entry))
      return "I13";
  }
  if (record.as<lifecycle::unhosted>() != nullptr)
    return record.watchers.empty() || record.is_unhosted(unhosted_reason::held) ? nullptr : "I68";
  const auto* host = sessions_.find(record.host());
  if (host == nullptr || !host->hosted.contains(entry) || !record.grant.valid())
    return "I13";
  if (host->open == to_reap_.contains(host->id))
    return "I65";
  if ((record.asked_at().valid() && record.asked_at().value <= record.grant.value)
      || (can_be_told(record) && record.order()))
    return "I55";
  if (record.next_host().valid()) {
    const auto* next = sessions_.find_open(record.next_host());
    if (next == nullptr || next->drained || next == host || !next->incoming.contains(entry))
      return "I55";
  }
  if (record.origin().valid()) {
    const auto* origin = sessions_.find_open(record.origin());
    if (origin == nullptr || !origin->outgoing.contains(entry))
      return "I55";
  }
  return nullptr;
}

const char* names::audit() const {
  // Each reference from a record has its counterpart in a session. Equal sums prove the reverse.
  std::size_t references = 0;
  std::size_t moves = 0;
  std::size_t bytes = 0;
  std::uint64_t checksum = 0;
  for (auto entry = all_.begin(); entry != all_.end(); ++entry) {
    if (const char* broken = audit_record(entry))
      return broken;
    const auto& record = entry->second;
    references += (record.host().valid() ? 1 : 0) + record.watchers.size();
    moves += record.next_host().valid() || record.origin().valid() ? 1 : 0;
    bytes += bytes_of(*entry);
    checksum += checksum_of(*entry);
  }
  for (const auto& [id, who] : sessions_.all()) {
    references -= who.hosted.size() + who.watching.size();
    moves -= who.incoming.size() + who.outgoing.size();
    session::tally counted;
    std::uint64_t rebalanced_load = 0;
    auto uncounted = who.rebalanced_by_type;
    auto strays = who.with_failures.size();
    for (auto entry : who.hosted) {
      if (who.with_failures.contains(entry))
        --strays;
      else if (remembers_failures(entry->second.failures))
        return "I13";
      counted.started += entry->second.actor().valid() ? 1 : 0;
      counted.moving += entry->second.asked_at().valid() ? 1 : 0;
      rebalanced_load += rebalanced_load_of(entry->second, who);
      uncounted[entry->second.spec.type] -= rebalanced_load_of(entry->second, who);
    }
    if (who.open && std::ranges::any_of(uncounted, [](const auto& x) { return x.second != 0; }))
      return "I55";
    if (strays != 0)
      return "I13";
    if (counted != who.of_hosted || (who.open && rebalanced_load != who.rebalanced_load))
      return "I55";
  }
  for (auto id : to_reap_) {
    const auto* who = sessions_.find(id);
    if (who == nullptr || who->hosted.empty())
      return "I65";
  }
  if (references != 0 || bytes != bytes_ || checksum != checksum_)
    return "I13";
  if (moves != 0)
    return "I55";
  bool cells_agree = true;
  cells_.cache().for_each_in_memory(
    state_kind::singleton, [&](const term& name, const kept_cell& kept) {
      const auto entry = find(name);
      cells_agree = cells_agree && kept.awake == entry.has_value()
                    && (!entry || (*entry)->second.spec.type == kept.type);
    });
  if (!cells_agree)
    return "I69";
  return timers_.agrees_with(all_) ? nullptr : "I68";
}

} // namespace paxtor::registry
