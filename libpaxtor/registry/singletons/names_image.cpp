// The records in the image. An image has no variant: it has every field of every state, with the
// value zero where the state lacks it. Fields that no state has together are refused.
//
// Every image has the list of records. From image 9 on a second list follows, in the same order,
// with what feature level 1 added. Images 10 and 13 each add two fields to its entries.

#include <utility>
#include <vector>

#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/interface_codes.hpp"
#include "libpaxtor/registry/singletons/names.hpp"

namespace paxtor::registry {

namespace {

/// The fields of a state, as an image has them.
struct stored_lifecycle {
  // In the first list.
  session_id host;
  local_actor_id actor;
  index asked_at;
  session_id next;
  // In the second list.
  std::uint64_t unhosted_why = 0;
  std::uint64_t due = 0;
  /// `none` for a drain.
  stop_reason intent = stop_reason::none;
  /// With `stop_reason::restart`, it stands for a hold.
  bool erases = false;
  session_id origin;
  std::vector<session_id> failed_on;
  /// Only with `stop_reason::move`.
  move_cause cause = move_cause::operator_order;

  bool operator==(const stored_lifecycle&) const = default;
};

stored_lifecycle flatten(const singleton& record) {
  stored_lifecycle stored;
  stored.host = record.host();
  stored.actor = record.actor();
  stored.asked_at = record.asked_at();
  stored.next = record.next_host();
  if (const auto order = record.order()) {
    const bool holds = order == stop_order::hold;
    stored.intent =
      holds || order == stop_order::restart ? stop_reason::restart : stop_reason::stop;
    stored.erases = holds || order == stop_order::erase;
  }
  if (const auto* starting = record.as<lifecycle::starting>()) {
    stored.origin = starting->origin;
    stored.failed_on = starting->failed_on;
  } else if (const auto* move = record.move()) {
    stored.intent = move->cause == move_cause::drain ? stop_reason::none : stop_reason::move;
    if (move->cause != move_cause::drain)
      stored.cause = move->cause;
  } else if (const auto* unhosted = record.as<lifecycle::unhosted>()) {
    stored.unhosted_why = static_cast<std::uint64_t>(unhosted->why);
    stored.due = unhosted->due;
  }
  return stored;
}

/// Drops the fields that the state lacks, so the caller compares the result with `stored`.
lifecycle::state unflatten(const stored_lifecycle& stored, const std::string& problem) {
  if (stored.unhosted_why != 0)
    return lifecycle::unhosted{static_cast<unhosted_reason>(stored.unhosted_why), stored.due,
                               problem};
  if (!stored.host.valid())
    return lifecycle::placing{};
  std::optional<stop_order> order;
  if (stored.intent == stop_reason::restart)
    order = stored.erases ? stop_order::hold : stop_order::restart;
  else if (stored.intent == stop_reason::stop)
    order = stored.erases ? stop_order::erase : stop_order::stop;
  if (!stored.actor.valid())
    return lifecycle::starting{stored.host, stored.origin, stored.failed_on, order};
  if (!stored.asked_at.valid())
    return lifecycle::running{stored.host, stored.actor, order};
  if (order)
    return lifecycle::ending{stored.host, stored.actor, stored.asked_at, *order};
  const auto cause = stored.intent == stop_reason::move ? stored.cause : move_cause::drain;
  return lifecycle::ending{stored.host, stored.actor, stored.asked_at,
                           move_order{cause, stored.next}};
}

template <class Enum>
void save_enum(image_writer& out, Enum value) {
  out.number(static_cast<std::uint64_t>(value));
}

template <class Enum>
Enum load_enum(image_reader& in, Enum last) {
  return static_cast<Enum>(in.number_upto(static_cast<std::uint64_t>(last)));
}

void save_sessions(image_writer& out, const std::vector<session_id>& ids) {
  out.number(ids.size());
  for (auto id : ids)
    out.id(id);
}

std::vector<session_id> load_sessions(image_reader& in) {
  std::vector<session_id> ids(in.count());
  for (auto& id : ids)
    id = in.id<session_id>();
  return ids;
}

void save_definition(image_writer& out, const singleton_spec& spec) {
  out.text(spec.type);
  out.text(spec.args.view());
  out.number(spec.labels.size());
  for (const auto& [key, value] : spec.labels) {
    out.text(key);
    out.text(value);
  }
  save_enum(out, spec.where);
  save_enum(out, spec.restart);
  if (out.has(level_2_image))
    out.text(spec.interface);
}

singleton_spec load_definition(image_reader& in) {
  singleton_spec spec;
  spec.type = in.text(max_text_bytes);
  spec.args = blob::copy_of(in.text(max_value_bytes));
  for (auto left = in.count(); left > 0 && in.ok(); --left) {
    std::string key{in.text(max_text_bytes)};
    std::string value{in.text(max_text_bytes)};
    if (!spec.labels.emplace(std::move(key), std::move(value)).second)
      in.fail();
  }
  spec.where = load_enum(in, placement::fewest);
  spec.restart = load_enum(in, reserved_restart_policy);
  if (in.has(level_2_image))
    spec.interface = in.text(max_interface_bytes);
  return spec;
}

} // namespace

void names::save_records(image_writer& out) const {
  out.number(all_.size());
  for (auto entry = all_.begin(); entry != all_.end(); ++entry) {
    const auto& [name, record] = *entry;
    out.text(name.text());
    save_definition(out, record.spec);
    out.id(record.host());
    out.id(record.grant);
    out.number(record.at);
    out.text(record.spec.note);
    out.id(record.actor());
    out.number(record.failures.deaths);
    out.id(record.asked_at());
    out.id(record.next_host());
    out.number(record.watchers.size());
    for (auto id : record.watchers) {
      out.id(id);
      out.id(sessions_.find(id)->watching.at(entry));
    }
  }
}

bool names::load_records(image_reader& in) {
  const auto size = in.count();
  for (std::size_t loaded = 0; loaded < size; ++loaded) {
    const auto entry = insert(term::from_canonical(std::string{in.text(max_term_bytes)}));
    if (all_.size() == loaded) // The name is there twice.
      return false;
    auto& record = edit(entry);
    auto spec = load_definition(in);
    stored_lifecycle stored;
    stored.host = in.id<session_id>();
    set_grant(entry, in.id<token>());
    record.at = in.number_since(level_0_image);
    if (in.has(level_0_image))
      spec.note = in.text(max_note_bytes);
    stored.actor = in.id<local_actor_id>();
    record.failures.deaths = in.number();
    stored.asked_at = index{in.number_since(legacy_image)};
    stored.next = session_id{in.number_since(legacy_image)};
    set_spec(entry, std::move(spec));
    // A record without a host is `placing` until the second list. The audit refuses what stays so.
    set_state(entry, unflatten(stored, {}));
    for (auto left = in.count(); left > 0 && in.ok(); --left) {
      auto* watcher = sessions_.find_open(in.id<session_id>());
      if (watcher == nullptr || record.watchers.contains(watcher->id))
        return false;
      watch(*watcher, entry, in.id<seq>());
    }
    if (!in.ok() || flatten(record) != stored)
      return false;
  }
  return in.ok();
}

void names::save_supervision(image_writer& out) const {
  for (const auto& [name, record] : all_) {
    const auto stored = flatten(record);
    save_enum(out, record.spec.activate);
    save_enum(out, record.spec.provisional);
    out.number(stored.unhosted_why);
    out.number(stored.due);
    out.number(record.failures.probation_from_ms);
    save_enum(out, record.failures.proven);
    save_enum(out, record.failures.death_counted);
    out.id(record.failures.silent_node);
    out.number(record.failures.retries);
    save_enum(out, stored.intent);
    out.id(stored.origin);
    save_sessions(out, stored.failed_on);
    save_sessions(out, record.failures.avoid);
    out.text(record.problem());
    out.id(record.reported.number);
    save_enum(out, record.reported.waits);
    out.number(record.reported.failures);
    save_enum(out, record.woken);
    save_enum(out, stored.erases);
    if (out.has(level_2_image)) {
      save_enum(out, record.failures.crash_reported);
      out.number(record.failures.deaths_expire_ms);
    }
    if (out.has(level_5_image)) {
      save_enum(out, stored.cause);
      out.id(record.pinned_to);
    }
    if (out.has(level_7_image))
      out.id(record.declined_at);
  }
}

bool names::load_supervision(image_reader& in) {
  for (auto entry = all_.begin(); entry != all_.end(); ++entry) {
    auto& record = entry->second;
    auto stored = flatten(record);
    record.spec.activate = load_enum(in, activation::always);
    record.spec.provisional = load_enum(in, true);
    stored.unhosted_why = in.number_upto(static_cast<std::uint64_t>(
      in.has(level_4_image) ? unhosted_reason::held : unhosted_reason::dormant));
    stored.due = in.number_upto(max_clock_ms);
    record.failures.probation_from_ms = in.number_upto(max_clock_ms);
    record.failures.proven = load_enum(in, true);
    record.failures.death_counted = load_enum(in, true);
    record.failures.silent_node = in.id<node_id>();
    record.failures.retries = in.number();
    stored.intent = load_enum(in, stop_reason::stop);
    stored.origin = in.id<session_id>();
    stored.failed_on = load_sessions(in);
    record.failures.avoid = load_sessions(in);
    const std::string problem{in.text(max_text_bytes)};
    record.reported.number = in.id<seq>();
    record.reported.waits = load_enum(in, true);
    record.reported.failures = in.number();
    record.woken = load_enum(in, true);
    stored.erases = load_enum(in, true);
    if (in.has(level_2_image)) {
      record.failures.crash_reported = load_enum(in, true);
      record.failures.deaths_expire_ms = in.number_upto(max_clock_ms);
    }
    if (in.has(level_5_image)) {
      stored.cause = load_enum(in, in.has(level_7_image)   ? move_cause::offered_rebalance
                                   : in.has(level_6_image) ? move_cause::offer
                                                           : move_cause::automatic_rebalance);
      record.pinned_to = in.id<session_id>();
    }
    if (in.has(level_7_image))
      record.declined_at = in.id<index>();
    if (stored.unhosted_why == 0)
      record.reported.reason = problem;
    set_state(entry, unflatten(stored, problem));
    if (!in.ok() || flatten(record) != stored
        || (record.order() == stop_order::hold && !in.has(level_4_image)))
      return false;
  }
  return true;
}

} // namespace paxtor::registry
