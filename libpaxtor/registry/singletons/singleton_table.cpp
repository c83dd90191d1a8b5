#include "libpaxtor/registry/singletons/singleton_table.hpp"

#include <cstddef>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/old_levels.hpp"
#include "libpaxtor/registry/singletons/suspects.hpp"

namespace paxtor::registry {

namespace {

/// R7: `why` names the ended host that a singleton was taken from, by the entry that placed it.
/// Images keep these entries for many ends, so a resolve adds its own only below this count.
constexpr std::size_t max_resolves_noted = 1000;

/// Makes the transition that a step asks for.
struct step_runner {
  names& records;
  index at;
  name_it entry;
  effect_list& out;

  void operator()(const next_step::stay&) const {}
  void operator()(const next_step::suspect&) const {}

  void operator()(next_step::start& step) const {
    if (step.notice)
      tell(*step.notice);
    records.start(at, entry, std::move(step.state), out);
  }

  void operator()(next_step::pause& step) const {
    tell(step.notice);
    records.pause(entry, step.why, step.duration_ms, std::move(step.problem));
  }

  void operator()(const next_step::forget& step) const {
    tell(step.notice);
    records.erase(entry);
  }

  void tell(const gone_notice& notice) const {
    records.tell_gone(entry, notice.failed, notice.reason, out);
  }
};

/// S5: whether an entry that may reap `most` singletons stops after its `starts`-th start order,
/// which went to `host`. A start that a caller waits for queues behind the host's open orders, so
/// they stay few: 125 with the usual `most`. Every entry may give 15 orders all the same, because a
/// host whose starts hang must not halt the fail-over.
bool has_started_enough(const session& host, std::uint64_t starts, std::uint64_t most) {
  return starts >= most / 32 && host.hosted.size() - host.of_hosted.started >= most / 4
         && !canary("REAP_FLOODS_HOST");
}

} // namespace

// -- from an event to a transition ----------------------------------------------------------------

next_step::any singleton_table::decide(name_it entry, const trigger::any& event) {
  const auto& [name, record] = *entry;
  const policy_context context{name, sessions_, names_.needs_of(entry).format,
                               names_.timers().now_ms()};
  auto decision = policy_of_level(level_)(record, event, context);
  names_.set_failures(entry, std::move(decision.failures));
  if (decision.history)
    events_.add(decision.history->kind, name, record, decision.history->detail);
  if (decision.move_error)
    mover_.fail_move(entry, *decision.move_error);
  return std::move(decision.step);
}

void singleton_table::carry_out(index at, name_it entry, next_step::any step, effect_list& out) {
  if (std::holds_alternative<next_step::forget>(step) && entry->second.order() == stop_order::hold)
    return names_.hold(at, entry, out);
  // C2: its instance could still save until now.
  if (const auto* last = std::get_if<next_step::forget>(&step); last && entry->second.is_stopped())
    step = complete_stop(entry, *entry->second.order(), last->notice);
  std::visit(step_runner{names_, at, entry, out}, step);
}

void singleton_table::handle(index at, name_it entry, const trigger::any& event, effect_list& out) {
  carry_out(at, entry, decide(entry, event), out);
}

void singleton_table::handle_end(index at, name_it entry, const trigger::any& event,
                                 effect_list& out) {
  names_.vacate(entry);
  auto step = decide(entry, event);
  PAXTOR_CHECK("I13", !std::holds_alternative<next_step::stay>(step)
                        && !std::holds_alternative<next_step::suspect>(step));
  carry_out(at, entry, std::move(step), out);
}

// -- sessions -------------------------------------------------------------------------------------

void singleton_table::open_session(index at, const session& opened, std::uint64_t most,
                                   effect_list& out) {
  for (const auto entry : names_.timers().quarantined_for(opened.node))
    handle(at, entry, trigger::silent_node_returned{}, out);
  mover_.on_host_changed(at, opened);
  mover_.resume_drain(opened);
  mover_.offer(opened);
  mover_.sweep(at, most, out);
}

void singleton_table::note_culprit(const session& host, std::uint64_t culprit_hash) {
  if (!host.open || culprit_hash == 0 || canary("GUARDIAN_NAMES_NOBODY"))
    return;
  for (const auto entry : host.hosted)
    if (culprit_hash_of(entry->first.text()) == culprit_hash)
      decide(entry, trigger::crash_reported{});
}

void singleton_table::judge_end(index at, const session& host, end_reason reason,
                                const std::string& detail) {
  mover_.on_host_ended(at, host, reason, detail);
  const trigger::host_ended event{classify_end(level_, reason, detail), names_.timers().ttl_ms()};
  std::vector<name_it> suspects;
  // Every caller waits for this entry, so it must not look at thousands in vain.
  const bool judges_all = level_ < crash_report_level || canary("ANY_DEATH_BLAMES");
  for (const auto entry : judges_all ? host.hosted : host.with_failures)
    if ((judges_all || remembers_failures(entry->second.failures))
        && std::holds_alternative<next_step::suspect>(decide(entry, event)))
      suspects.push_back(entry);
  count_deaths(names_, sessions_, std::move(suspects), host, reason, event.kind);
}

void singleton_table::end_session(session& ended) {
  names_.end_session(ended);
  mover_.end_session(ended.id);
}

std::uint64_t singleton_table::reap(index at, const session& ended, std::uint64_t most,
                                    effect_list& out) {
  std::uint64_t done = 0;
  std::uint64_t starts = 0;
  while (done < most && !ended.hosted.empty()) {
    const auto* next = reap_one(at, *ended.hosted.begin(), out);
    ++done;
    if (next != nullptr && level_ >= asked_first_level && has_started_enough(*next, ++starts, most))
      break;
  }
  return done;
}

const session* singleton_table::reap_one(index at, name_it entry, effect_list& out) {
  if (entry->second.actor().valid())
    events_.add(event_kind::singleton_ended, entry->first, entry->second);
  const auto name = entry->first; // The record may be erased.
  handle_end(at, entry, trigger::host_reaped{}, out);
  const auto placed = names_.find(name);
  return placed ? names_.host_of((*placed)->second) : nullptr;
}

void singleton_table::announce_end(const session& ended, effect_list& out) const {
  if (level_ < asked_first_level || ended.hosted.empty() || canary("HOST_ENDS_UNANNOUNCED"))
    return;
  for (const auto& [id, watcher] : sessions_.all())
    if (!watcher.watching.empty())
      out.add(id, name_pending{(*ended.hosted.begin())->first, ended.id});
}

session_id singleton_table::ended_host_of(const singleton& record) const {
  return level_ >= asked_first_level && names_.host_of(record) == nullptr ? record.host()
                                                                          : session_id{};
}

session_id singleton_table::reap_resolved(const resolve& cmd, const command_context& context) {
  if (names_.to_reap().empty() || context.from.forgotten.ended_after(cmd.name, cmd.from.number)
      || canary("RESOLVE_WAITS_FOR_REAP"))
    return {};
  const auto entry = names_.find(cmd.name);
  const auto host = entry ? ended_host_of((*entry)->second) : session_id{};
  if (!host.valid())
    return {};
  const auto* end = sessions_.end_of(host);
  if (end != nullptr)
    events_.because(end->reason, end->detail);
  reap_one(context.at, *entry, context.effects);
  if (end != nullptr && end->reaped.size() < max_resolves_noted)
    sessions_.note_reaped(host, context.at);
  return host;
}

void singleton_table::start_all(index at, effect_list& out) {
  for (auto next = names_.all().begin(); next != names_.all().end();) {
    const auto entry = next++;
    const auto& record = entry->second;
    if (record.as<lifecycle::starting>() != nullptr && names_.host_of(record) != nullptr)
      handle(at, entry, trigger::granting_began{}, out);
  }
}

// -- time -----------------------------------------------------------------------------------------

void singleton_table::advance_clock(std::uint64_t elapsed_ms, std::uint64_t ttl_ms) {
  names_.advance_clock(elapsed_ms, ttl_ms);
}

bool singleton_table::needs_clock() const {
  const auto& timers = names_.timers();
  return timers.size() > 0 || (!names_.all().empty() && timers.probation_may_run());
}

bool singleton_table::has_due() const {
  return mover_.to_sweep() > 0 || names_.timers().next_due();
}

void singleton_table::run_due(index at, std::uint64_t unix_ms, std::uint64_t most,
                              effect_list& out) {
  for (std::uint64_t done = 0; done < most; ++done) {
    const auto entry = names_.timers().next_due();
    if (!entry)
      break;
    handle(at, *entry, trigger::pause_over{}, out);
  }
  wake_due(at, unix_ms, most, out);
  mover_.sweep(at, most, out);
}

// -- audit and image ------------------------------------------------------------------------------

const char* singleton_table::audit() const {
  if (const char* broken = names_.audit())
    return broken;
  for (const auto& [name, record] : names_.all()) {
    const auto* state = record.as<lifecycle::unhosted>();
    if (state == nullptr || state->why == unhosted_reason::held)
      continue;
    const bool kept_for_a_reason =
      state->why == unhosted_reason::quarantined
        ? record.failures.deaths >= max_deaths
        : record.is_wanted() != (state->why == unhosted_reason::dormant);
    if (level_ == 0 || !kept_for_a_reason)
      return "I68";
  }
  return mover_.audit();
}

void singleton_table::save(image_writer& out) const {
  names_.save_records(out);
  if (!out.has(level_1_image))
    return;
  names_.save_clock(out);
  mover_.save_totals(out);
  names_.save_supervision(out);
  mover_.save_drains(out);
}

bool singleton_table::load(image_reader& in) {
  if (!names_.load_records(in))
    return false;
  if (!in.has(level_1_image))
    return true;
  names_.load_clock(in);
  mover_.load_totals(in);
  return names_.load_supervision(in) && mover_.load_drains(in);
}

} // namespace paxtor::registry
