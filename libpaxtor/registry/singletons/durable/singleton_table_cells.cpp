// Where singletons meet their cells: who may write (C1), and which singletons an alarm starts (C5).

#include <string>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/interface_codes.hpp"
#include "libpaxtor/registry/old_levels.hpp"
#include "libpaxtor/registry/one_id.hpp"
#include "libpaxtor/registry/singletons/singleton_table.hpp"

namespace paxtor::registry {

namespace {

/// Alarms start nothing more on a host that has not answered so many start orders.
constexpr std::size_t max_open_starts = 1000;

bool is_busy_starting(const session& host) {
  return host.hosted.size() - host.of_hosted.started >= max_open_starts;
}

} // namespace

refusal singleton_table::check_writer(const session& from, const registry::save& cmd,
                                      cell_source& source) const {
  const auto entry = names_.find(cmd.key);
  const auto* record = entry ? &(*entry)->second : nullptr;
  source.awake = record != nullptr;
  source.is_stand_in = record != nullptr && record->is_unhosted(unhosted_reason::held)
                       && record->spec.provisional && !record->is_wanted();
  if (cmd.by_operator) {
    if (record != nullptr && record->host().valid())
      return {status::busy, "the singleton runs, so only it can change its state; run paxtor "
                            "singleton stop first"};
    if (record != nullptr && !cmd.type.empty() && cmd.type != record->spec.type)
      return {status::type_mismatch,
              "the singleton has the type " + record->spec.type + ", not " + cmd.type};
    return {};
  }
  if (record == nullptr
      || ((record->host() != from.id || record->grant != cmd.grant) && !canary("ANYBODY_SAVES")))
    return {status::not_owner, "this instance is not the singleton any more"};
  source.spec = &record->spec;
  source.grant = record->grant;
  return {};
}

refusal singleton_table::check_cell_type(const resolve& cmd) const {
  const auto* kept = cells_.find(state_kind::singleton, cmd.name);
  if (kept == nullptr) {
    const auto twin = twin_of(cmd.name, cmd.spec.type);
    if (!twin || canary("TWIN_SINGLETON_STARTS"))
      return {};
    return {status::type_mismatch,
            describe_twin(cmd.name, term::from_canonical(twin->name), twin->type)};
  }
  if (kept->type == cmd.spec.type)
    return {};
  return {status::type_mismatch, "its saved state belongs to the type " + kept->type + ", not "
                                   + cmd.spec.type
                                   + "; use another name or that type, or run paxtor state erase"};
}

std::optional<singleton_report> singleton_table::twin_of(const term& name,
                                                         const std::string& type) const {
  const auto has_type = [&](const term& spelling) {
    const auto found = type_of(spelling);
    return !found.empty() && (type.empty() || found == type);
  };
  if (level_ < one_id_level || !has_other_spellings(name) || has_type(name))
    return std::nullopt;
  const auto may_have_prefix = [this](const std::string& prefix) {
    const auto next = names_.all().lower_bound(term::from_canonical(prefix));
    return (next != names_.all().end() && next->first.text().starts_with(prefix))
           || cells_.cache().may_have_prefix(state_kind::singleton, prefix);
  };
  const auto twin = find_other_spelling(name, has_type, may_have_prefix);
  const auto key = twin ? twin : findable_spelling(name);
  if (!key)
    return std::nullopt;
  singleton_report report;
  report.name = key->text();
  report.type = twin ? type_of(*twin) : std::string{};
  return report;
}

void singleton_table::wake_time_moved(index at, const term& name, effect_list& out) {
  const auto entry = names_.find(name);
  if (!entry || !(*entry)->second.woken)
    return;
  names_.set_woken(*entry, false);
  handle(at, *entry, trigger::alarm_moved{}, out);
}

void singleton_table::wake_due(index at, std::uint64_t unix_ms, std::uint64_t most,
                               effect_list& out) {
  if (!cells_.next_to_wake(unix_ms))
    return;
  std::vector<session_id> busy;
  for (const auto& [id, host] : sessions_.all())
    if (host.open && is_busy_starting(host))
      busy.push_back(id);
  for (; most > 0 && names_.all().size() < max_names && names_.bytes() < max_names_bytes; --most) {
    const auto due = cells_.next_to_wake(unix_ms);
    if (!due)
      return;
    const auto& name = *due;
    auto spec = cells_.spec_of(name);
    PAXTOR_CHECK("I69", spec.has_value());
    const auto entry = names_.define(name, std::move(*spec));
    names_.set_woken(entry, !canary("WAKE_ONLY_ONCE"));
    if (canary("WAKE_ONLY_ONCE"))
      cells_.set_stopped(name, true);
    handle(at, entry, trigger::alarm_due{busy}, out);
  }
}

void singleton_table::stop_cell(const term& name, stop_order order) {
  if (order == stop_order::erase)
    cells_.erase(state_kind::singleton, name);
  else
    cells_.set_stopped(name, true);
}

next_step::any singleton_table::complete_stop(name_it entry, stop_order order, gone_notice notice) {
  stop_cell(entry->first, order);
  if (order != stop_order::erase || entry->second.spec.activate != activation::always
      || level_ < erase_keeps_on_level || canary("ERASE_TURNS_OFF"))
    return next_step::forget{std::move(notice)};
  names_.set_woken(entry, false);
  names_.set_failures(entry, {});
  return next_step::pause{unhosted_reason::backing_off, 0, "an operator has erased its state",
                          std::move(notice)};
}

} // namespace paxtor::registry
