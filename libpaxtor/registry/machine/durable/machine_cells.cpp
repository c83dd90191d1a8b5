// Who may change a cell (C1), and who can read it (C2).

#include <algorithm>
#include <string>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/key_id.hpp"
#include "libpaxtor/registry/machine/machine_impl.hpp"
#include "libpaxtor/registry/old_levels.hpp"
#include "libpaxtor/registry/one_id.hpp"

namespace paxtor::registry {

namespace {

/// With schema 0: whether any node hosts the type.
bool any_host_reads(const sessions& hosts, const std::string& type, cell_format format) {
  const singleton_spec spec{type, {}, {}};
  return std::ranges::any_of(hosts.all(), [&](const auto& entry) {
    const auto& host = entry.second;
    return host.open && host.hosts_type(type) && reads_schema(host, {spec, format});
  });
}

} // namespace

stored_state machine::impl::outline_of(state_kind kind, const term& key,
                                       const kept_cell& kept) const {
  auto report = cells::report_of(kind, key, kept);
  if (kind != state_kind::singleton)
    return report;
  if (const auto entry = singletons.records().find(key); entry && !(*entry)->second.host().valid())
    report.problem = (*entry)->second.problem();
  if (any_host_reads(who, kept.type, kept.format()))
    return report;
  if (report.schema == unfinished_import_schema)
    report.problem = "its import has not finished";
  else if (any_host_reads(who, kept.type, {report.schema}))
    report.problem = "it needs a host with Paxtor 0.3.0";
  else
    report.problem = any_host_reads(who, kept.type, {})
                       ? "no host reads schema " + std::to_string(report.schema)
                       : "no node hosts its type";
  return report;
}

void machine::impl::count_unreadable_states(cluster_counts& counts) const {
  for (const auto& [format, count] : states.formats()) {
    if (format.second == unfinished_import_schema) {
      counts.unfinished_imports += count;
    } else if (!any_host_reads(who, format.first, {format.second})
               && any_host_reads(who, format.first, {})) {
      counts.unreadable_states += count;
      counts.unreadable_type = format.first;
    }
  }
}

refusal machine::impl::check_lock_writer(const session& from, const registry::save& cmd) const {
  const auto* lock = held.find(cmd.key);
  const auto* owner = lock != nullptr && !held.is_free(*lock) ? &lock->who->first : nullptr;
  if (lock != nullptr && owner == nullptr && !held.holders_of(*lock).empty())
    return {cmd.by_operator ? status::busy : status::not_owner,
            "the lock has shared holders, and only an exclusive holder can change its state"};
  if (cmd.by_operator) {
    if (owner == nullptr)
      return {};
    return {status::busy, "the lock is held, so only its holder can change its state"};
  }
  // F5: a strict holder may hold the lock in an earlier session of its process.
  const auto* holding = owner != nullptr ? who.find(owner->session) : nullptr;
  if ((holding != nullptr && holding->node == from.node && owner->actor == cmd.actor)
      || canary("ANYBODY_SAVES"))
    return {};
  return {status::not_owner, "only the actor that holds the lock can save its state"};
}

std::optional<term> machine::impl::other_key_of_state(state_kind kind, const term& key) const {
  const auto has_state = [&](const term& spelling) {
    return states.find(kind, spelling) != nullptr;
  };
  if (kind != state_kind::lock || level < one_id_level || has_state(key)
      || canary("SPELLINGS_HAVE_TWO_STATES"))
    return std::nullopt;
  const auto twin = find_other_spelling(key, has_state, [&](const std::string& prefix) {
    return states.cache().may_have_prefix(kind, prefix);
  });
  return twin ? twin : findable_spelling(key);
}

void machine::impl::run(index at, session& from, const registry::save& cmd, answer& reply,
                        effect_list& out) {
  // An import keeps its spelling, because a backup may have a pair from below `one_id_level`.
  const bool is_import = cmd.by_operator && !cmd.parts.empty();
  auto other_key = is_import ? std::nullopt : other_key_of_state(cmd.kind, cmd.key);
  if (!other_key)
    return apply_save(at, from, cmd, reply, out);
  auto respelled = cmd;
  respelled.key = std::move(*other_key);
  apply_save(at, from, respelled, reply, out);
}

void machine::impl::apply_save(index at, session& from, const registry::save& cmd, answer& reply,
                               effect_list& out) {
  const bool of_lock = cmd.kind == state_kind::lock;
  cell_source source;
  auto refused =
    of_lock ? check_lock_writer(from, cmd) : singletons.check_writer(from, cmd, source);
  // R1: the log may have two saves of one holder in the wrong order. The first one then counts as
  // made just before the second, which has replaced it.
  const bool overtaken = of_lock && cmd.repeatable()
                         && from.saved.ended_after(cmd.key, cmd.from.number)
                         && !canary("SAVES_SWAP");
  const auto* before = states.find(cmd.kind, cmd.key);
  const auto woke_at = before != nullptr ? before->wake_ms() : 0;
  const auto alarm_ms = wake_time(cmd.alarm_ms, cmd.extension ? cmd.extension->wake_ms : 0);
  // Receipts may expire before the alarm that the singleton was started for.
  const bool alarm_moves =
    level >= receipt_expiry_level && before != nullptr && before->first_alarm_ms() != alarm_ms;
  const bool ends_import = before != nullptr && before->content.schema == unfinished_import_schema
                           && cmd.schema != unfinished_import_schema;
  if (refused.code == status::ok && !overtaken)
    refused = states.write(at, events.now(), cmd, source);
  if (refused.code != status::ok)
    return refuse_with(reply, refused.code, std::move(refused.detail));

  if (of_lock && cmd.repeatable() && from.applied.first_gap() < cmd.from.number)
    from.saved.add(cmd.key, cmd.from.number);
  if (!of_lock && woke_at != 0 && (alarm_moves || woke_at != wake_time(alarm_ms, cmd.tidy_ms)))
    singletons.wake_time_moved(at, cmd.key, out);
  if (ends_import)
    singletons.on_imported();
  // The window remembers a token for each command, so a repeat is told the same version.
  if (const auto* after = states.find(cmd.kind, cmd.key))
    reply.grant = token{after->content.version.value};
  repeat(cmd, from, reply);
}

void machine::impl::repeat(const registry::save& /*cmd*/, const session& /*from*/, answer& reply) {
  if (reply.code == status::ok)
    accept_with(reply, save_report{reply.grant.value});
}

void machine::impl::run(index /*at*/, session& from, const set_quota& cmd, answer& reply,
                        effect_list& /*out*/) {
  states.set_quota(cmd.bytes);
  repeat(cmd, from, reply);
}

void machine::impl::repeat(const set_quota& /*cmd*/, const session& /*from*/, answer& reply) const {
  accept_with(reply, ask(query_counts{}, {}));
}

void machine::impl::run(index /*at*/, session& from, const record_backup& cmd, answer& reply,
                        effect_list& /*out*/) {
  last_backup_ms = events.now();
  repeat(cmd, from, reply);
}

void machine::impl::repeat(const record_backup& /*cmd*/, const session& /*from*/,
                           answer& reply) const {
  accept_with(reply, ask(query_counts{}, {}));
}

void machine::impl::run(index /*at*/, session& from, const record_order& cmd, answer& reply,
                        effect_list& /*out*/) {
  events.ordered(cmd, from.id);
  repeat(cmd, from, reply);
}

void machine::impl::repeat(const record_order& /*cmd*/, const session& /*from*/, answer& reply) {
  accept_with(reply, control_report{});
}

} // namespace paxtor::registry
