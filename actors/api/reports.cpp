// Reports as JSON: what `--json` prints. Shapes: docs/reference/cli.md. Includes no CAF, so that
// tests of the pure floors can use it.

#include <paxtor/reports.hpp>

#include <cstddef>
#include <cstdio>
#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

#include "libpaxtor/base/cbor.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/registry/cells/stuck_text.hpp"
#include "libpaxtor/registry/durable/cell.hpp"

namespace paxtor {

namespace {

using nlohmann::json;

/// A text of a user or a peer: with a replacement for bytes that are not UTF-8, which no JSON can
/// be printed with.
json shown(const std::string& text) {
  return is_utf8(text) ? json(text) : json::parse(json_text(text));
}

json shown_or_null(const std::string& text) {
  return text.empty() ? json(nullptr) : shown(text);
}

/// A key, name or value; one that was cut, or that a peer made up, as a text.
json term_of(const std::string& text) {
  auto result = json::parse(text, nullptr, false);
  return result.is_discarded() ? shown(text) : result;
}

/// Random 64-bit ids are texts: many readers of JSON have no integers of that size.
json id_of(std::uint64_t id) {
  return id != 0 ? json(std::to_string(id)) : json(nullptr);
}

json value_of(const std::optional<std::uint64_t>& x) {
  return x ? json(*x) : json(nullptr);
}

json value_of(const std::optional<std::chrono::milliseconds>& x) {
  return x ? json(x->count()) : json(nullptr);
}

json value_of(const std::optional<wall_time>& x) {
  return x ? json(to_string(*x)) : json(nullptr);
}

json value_of(const node_end& x) {
  return {{"session", x.session},        {"node", shown(x.node)},
          {"node_id", id_of(x.node_id)}, {"reason", to_string(x.reason)},
          {"detail", shown(x.detail)},   {"index", x.index}};
}

json value_of(const owner_info& x) {
  return {{"session", x.session},
          {"actor", x.actor},
          {"node", shown_or_null(x.node)},
          {"node_id", id_of(x.node_id)},
          {"note", shown_or_null(x.note)}};
}

json value_of(const lock_holder& x) {
  json result = value_of(static_cast<const owner_info&>(x));
  result["token"] = x.token;
  result["at"] = value_of(x.at);
  result["ownership"] = x.kind == ownership::strict ? "strict" : "bounded";
  result["session_open"] = x.session_open;
  result["silent_ms"] = value_of(x.silent);
  result["release_due_in_ms"] = value_of(x.release_due_in);
  result["taken_from"] = x.taken_from ? value_of(*x.taken_from) : json(nullptr);
  if (x.unreachable)
    result["unreachable"] = true;
  if (x.max_holders > 1) {
    result["slot"] = x.slot;
    result["max_holders"] = x.max_holders;
  }
  return result;
}

json value_of(const lock_waiter& x) {
  json result = value_of(static_cast<const owner_info&>(x));
  result["position"] = x.position;
  result["since"] = x.since;
  if (x.max_holders > 1)
    result["max_holders"] = x.max_holders;
  result["at"] = value_of(x.at);
  return result;
}

json value_of(const stored_entry& x) {
  return {{"key", term_of(x.key)},
          {"value", term_of(x.value)},
          {"since", x.since},
          {"owner", x.owned_by ? value_of(*x.owned_by) : json(nullptr)}};
}

json value_of(const bucket_report& bucket) {
  return {{"name", shown(bucket.name)}, {"entries", bucket.entries}, {"bytes", bucket.bytes}};
}

json value_of(const node_report& x) {
  json labels = json::object();
  for (const auto& [name, value] : x.labels)
    labels[shown(name).get<std::string>()] = shown(value);
  json types = json::array();
  for (const auto& type : x.types)
    types.push_back(shown(type));
  return {{"session", x.session},
          {"node", shown(x.node)},
          {"node_id", id_of(x.node_id)},
          {"endpoint", shown(x.endpoint)},
          {"open", x.open},
          {"types", std::move(types)},
          {"labels", std::move(labels)},
          {"capacity", x.capacity},
          {"locks", x.locks},
          {"waits", x.waits},
          {"singletons", x.singletons},
          {"drained", x.drained},
          {"ttl_ms", value_of(x.ttl)},
          {"clock_offset_ms", value_of(x.clock_offset)},
          {"silent_ms", value_of(x.silent)},
          {"release_due_in_ms", value_of(x.release_due_in)}};
}

json value_of(const voter_status& x) {
  return {{"node", shown(x.node)},
          {"address", shown(x.address)},
          {"voter", std::to_string(x.voter)},
          {"leads", x.leads},
          {"alive", x.alive},
          {"silent_ms", value_of(x.silent)},
          {"behind", value_of(x.behind)},
          {"stored_upto", value_of(x.stored_upto)},
          {"room", to_string(x.room)},
          {"disk_free", value_of(x.disk_free)},
          {"keys_copied", value_of(x.keys_copied)},
          {"keys_to_copy", value_of(x.keys_to_copy)}};
}

json value_of(const drained_singleton& x) {
  return {{"name", term_of(x.name)},
          {"type", shown(x.type)},
          {"state", to_string(x.state)},
          {"to", shown_or_null(x.to)},
          {"stays", x.stays}};
}

json value_of(const failed_move& x) {
  return {{"name", term_of(x.name)}, {"node", shown(x.node)}, {"error", shown(x.error)}};
}

json value_of(const singleton_settings& x) {
  json labels = json::object();
  for (const auto& [name, value] : x.labels)
    labels[shown(name).get<std::string>()] = shown(value);
  return {{"labels", std::move(labels)},
          {"fewest", x.fewest},
          {"restart_on_failure", x.restart_on_failure},
          {"always_on", x.always_on},
          {"start_on_demand", x.start_on_demand},
          {"provisional", x.provisional},
          {"arguments_hash", id_of(x.arguments_hash)}};
}

template <class T>
json list_of(const std::vector<T>& all) {
  auto result = json::array();
  for (const auto& x : all)
    result.push_back(value_of(x));
  return result;
}

/// Compilers write a number in its place if the enum has no such value.
template <auto Value>
constexpr bool is_enumerator() {
  return std::string_view{__PRETTY_FUNCTION__}.find("= (") == std::string_view::npos;
}

/// `names`: of all values, in their order. `later`: what a later version's value is called.
template <class Enum, std::size_t Size>
std::string name_of(Enum what, const char* const (&names)[Size], const char* later = "unknown") {
  static_assert(is_enumerator<static_cast<Enum>(Size - 1)>(), "more names than values");
  static_assert(!is_enumerator<static_cast<Enum>(Size)>(), "the new value has no name");
  const auto i = static_cast<std::size_t>(what);
  return i < Size ? names[i] : later;
}

} // namespace

std::string to_string(end_reason what) {
  return name_of(what, {"exited", "left", "expired", "process_died", "store_reopened", "forced"},
                 "ended");
}

std::string to_string(lock_state what) {
  return name_of(what, {"free", "held", "reserved"});
}

std::string to_string(singleton_state what) {
  return name_of(
    what, {"starting", "running", "moving", "stopping", "backing_off", "waiting", "quarantined"});
}

std::string to_string(state_kind kind) {
  return name_of(kind, {"singleton", "lock"});
}

std::string to_string(disk_room room) {
  return name_of(room, {"enough", "low", "none"});
}

std::string to_string(node_role what) {
  return name_of(what, {"client", "standby", "voter"});
}

std::string to_string(change_state what) {
  return name_of(what, {"done", "waiting", "refused"});
}

std::string to_string(event_kind what) {
  return name_of(what, {"lock_granted", "lock_freed", "singleton_started", "singleton_ended",
                        "node_joined", "node_ended", "leader_elected", "voters_changed",
                        "singleton_start_failed", "singleton_quarantined", "operator_call",
                        "operator_call_refused", "message_order"});
}

std::string to_string(wall_time when) {
  const auto day = std::chrono::floor<std::chrono::days>(when);
  const std::chrono::year_month_day date{day};
  const std::chrono::hh_mm_ss time{when - day};
  char result[40];
  std::snprintf(result, sizeof(result), "%04d-%02u-%02uT%02d:%02d:%02d.%03dZ",
                static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                static_cast<unsigned>(date.day()), static_cast<int>(time.hours().count()),
                static_cast<int>(time.minutes().count()), static_cast<int>(time.seconds().count()),
                static_cast<int>(time.subseconds().count()));
  return result;
}

void to_json(json& out, const singleton_report& what) {
  auto watchers = json::array();
  for (const auto& node : what.watchers)
    watchers.push_back(shown(node));
  const auto if_placed = [&what](json value) { return what.session != 0 ? value : json(nullptr); };
  out = {{"name", term_of(what.name)},
         {"state", to_string(what.state)},
         {"type", shown(what.type)},
         {"note", shown_or_null(what.note)},
         {"at", value_of(what.at)},
         {"node", if_placed(shown(what.node))},
         {"node_id", if_placed(id_of(what.node_id))},
         {"endpoint", if_placed(shown(what.endpoint))},
         {"session", if_placed(what.session)},
         {"actor", what.actor != 0 ? json(what.actor) : json(nullptr)},
         {"token", what.token},
         {"taken_from", what.taken_from ? value_of(*what.taken_from) : json(nullptr)},
         {"restarts", what.failures ? what.failures->in_a_row : 0},
         {"watchers", std::move(watchers)},
         {"watcher_count", what.watcher_count},
         {"settings", what.settings ? value_of(*what.settings) : json(nullptr)},
         {"problem", shown_or_null(what.problem)},
         {"retry_in_ms", value_of(what.retry_in)}};
  if (const auto& told = what.failures) {
    out["restart_in_ms"] = value_of(told->restart_in);
    out["failed_with"] = told->in_a_row > 0 ? shown(told->last) : json(nullptr);
    if (const auto& handlers = told->handlers)
      out["failed_handlers"] = {{"count", handlers->count},
                                {"last", shown(handlers->last)},
                                {"at", value_of(handlers->at)}};
  }
  if (!what.unreachable.empty())
    out["unreachable"] = shown(what.unreachable);
}

void to_json(json& out, const lock_report& what) {
  out = {{"key", term_of(what.key)},
         {"state", to_string(what.state)},
         {"holder", what.holder ? value_of(*what.holder) : json(nullptr)},
         {"waiting", list_of(what.waiting)},
         {"waiting_count", what.waiting_count},
         {"cycle", nullptr}, // I15: what would close one is refused.
         {"singleton", what.singleton ? json(*what.singleton) : json(nullptr)},
         {"saved", what.saved}};
  if (what.shared_count > 0) {
    out["shared_by"] = list_of(what.shared_by);
    out["shared_count"] = what.shared_count;
  }
  if (what.delayed_count > 0) {
    out["delayed_count"] = what.delayed_count;
    out["delay_left_ms"] = value_of(what.delay_left);
  }
}

void to_json(json& out, const holder_report& report) {
  out = {{"key", term_of(report.key)},
         {"holders", list_of(report.holders)},
         {"current", report.current},
         {"problem", shown_or_null(report.problem)}};
}

void to_json(json& out, const lock_list& what) {
  out = {{"locks", what.locks}, {"next", shown_or_null(what.next)}};
}

void to_json(json& out, const name_list& what) {
  out = {{"names", what.names}, {"next", shown_or_null(what.next)}};
}

void to_json(json& out, const member_list& what) {
  out = {{"members", list_of(what.members)}, {"more", what.more}, {"ended", list_of(what.ended)}};
}

void to_json(json& out, const entry_list& what) {
  out = {{"bucket", shown(what.bucket)},
         {"entries", list_of(what.entries)},
         {"next", shown_or_null(what.next)}};
}

void to_json(json& out, const bucket_list& page) {
  out = {{"buckets", list_of(page.buckets)}, {"next", shown_or_null(page.next)}};
}

void to_json(json& out, const erase_report& report) {
  out = {{"erased", report.erased}};
}

void to_json(json& out, const stored_state& state) {
  out = {{"kind", to_string(state.kind)},
         {"key", term_of(state.key)},
         {"version", state.version},
         {"at", value_of(state.at)},
         {"bytes", state.bytes},
         {"type", shown_or_null(state.type)},
         {"schema", state.schema != 0 ? json(state.schema) : json(nullptr)},
         {"alarm", value_of(state.alarm)},
         {"tidy_at", value_of(state.tidy_at)},
         {"stopped", state.stopped},
         {"receipts", state.receipts},
         {"extended", state.extended},
         {"tag", shown_or_null(state.tag)},
         {"wake_at", value_of(registry::shown_wake_time(state.wake_at))},
         {"stuck", shown_or_null(state.stuck)},
         {"stuck_causes", registry::causes_in(state.stuck)},
         {"near_limit", state.near_limit},
         {"problem", shown_or_null(state.problem)}};
  if (const auto part = state.parts.find(std::string{registry::value_part});
      part != state.parts.end())
    if (const auto value = decode_cbor(part->second))
      out["value"] = to_plain_json(*value);
  if (!state.value.empty())
    out["value"] = term_of(state.value);
}

std::string to_string(change_kind kind) {
  switch (kind) {
    case change_kind::reset:
      return "reset";
    case change_kind::singleton:
      return "singleton";
    case change_kind::erase:
      return "erase";
    case change_kind::row:
      return "row";
    case change_kind::erase_row:
      return "erase_row";
    case change_kind::clear:
      return "clear";
    case change_kind::message:
      return "message";
    case change_kind::erase_message:
      return "erase_message";
  }
  return "unknown";
}

void to_json(json& out, const state_change& change) {
  const auto kind = change.kind;
  out = {{"kind", to_string(kind)}};
  if (kind != change_kind::reset)
    out["key"] = term_of(change.key);
  if (kind == change_kind::reset || kind == change_kind::erase)
    return;
  out["type"] = shown(change.type);
  out["tag"] = shown_or_null(change.tag);
  out["version"] = change.version;
  if (!change.value.empty())
    out["value"] = term_of(change.value);
  if (kind == change_kind::singleton || kind == change_kind::row)
    out["schema"] = change.schema != 0 ? json(change.schema) : json(nullptr);
  if (kind == change_kind::singleton)
    out["replaces_rows"] = change.replaces_rows;
  else if (kind == change_kind::message || kind == change_kind::erase_message)
    out["id"] = shown(change.row);
  else
    out["map"] = shown_or_null(change.map);
  if (kind == change_kind::row || kind == change_kind::erase_row)
    out["row"] = term_of(change.row);
}

void to_json(json& out, const change_list& page) {
  if (page.error != errc::none)
    out = {{"error", shown(page.problem)}, {"ended", page.ended}};
  else
    out = {{"changes", page.changes},
           {"cursor", page.cursor},
           {"current", page.current},
           {"index", page.current ? json(page.index) : json(nullptr)},
           {"behind", page.behind}};
}

void to_json(json& out, const state_list& page) {
  out = {{"states", page.states}, {"next", shown_or_null(page.next)}};
}

void to_json(json& out, const save_report& report) {
  out = {{"version", report.version}};
}

void to_json(json& out, const cluster_counts& what) {
  out = {{"sessions", what.sessions},
         {"expired_with_strict_locks", what.expired_with_strict_locks},
         {"locks", what.locks},
         {"owners", what.owners},
         {"waiters", what.waiters},
         {"names", what.names},
         {"quarantined", what.quarantined},
         {"waiting_for_host", what.waiting_for_host},
         {"kv", what.entries},
         {"states", what.states},
         {"state_bytes", what.state_bytes},
         {"state_quota", what.state_quota},
         {"alarms", what.alarms},
         {"next_alarm", value_of(what.next_alarm)},
         {"unreadable_states", what.unreadable_states},
         {"unfinished_imports", what.unfinished_imports},
         {"states_near_limit", what.states_near_limit},
         {"stuck_outboxes", what.stuck_outboxes},
         {"last_backup", value_of(what.last_backup)},
         {"last_index", what.last_index},
         {"level", what.level},
         {"granting", what.granting},
         {"epoch", std::to_string(what.round) + "." + std::to_string(what.leader)}};
  for (const auto& [field, text] : {std::pair{"next_alarm_key", &what.next_alarm_key},
                                    {"quarantined_key", &what.quarantined_key},
                                    {"waiting_key", &what.waiting_key}})
    if (!text->empty())
      out[field] = term_of(*text);
  if (!what.unreadable_type.empty())
    out["unreadable_type"] = shown(what.unreadable_type);
  if (!what.imbalance.empty())
    out["imbalance"] = shown(what.imbalance);
  if (!what.rebalance.empty())
    out["rebalance"] = shown(what.rebalance);
  for (const auto& warning : what.host_warnings)
    out["host_warnings"].push_back(shown(warning));
}

void to_json(json& out, const node_status& what) {
  out = {{"node", shown(what.node)},
         {"node_id", id_of(what.node_id)},
         {"role", to_string(what.role)},
         {"endpoint", shown_or_null(what.endpoint)},
         {"http", shown_or_null(what.http)},
         {"store", shown_or_null(what.store)},
         {"joined", what.joined},
         {"cluster_id", id_of(what.cluster_id)},
         {"leader", shown_or_null(what.leader)},
         {"voters", what.voters},
         {"has_lease", what.lease.valid},
         {"problem", shown_or_null(what.problem)},
         {"cluster_replaced", what.cluster_replaced},
         {"lease_left_ms", what.lease.left.count()},
         {"lease_left_least_ms", what.lease.left_least.count()},
         {"fences", what.lease.fences},
         {"requests_waiting", what.requests_waiting},
         {"dropped_messages", what.dropped_messages},
         {"lost_messages", what.lost_messages},
         {"certificate_left_ms",
          what.certificate_left ? json(what.certificate_left->count()) : json(nullptr)},
         {"guardian_pid", what.guardian_pid ? json(*what.guardian_pid) : json(nullptr)}};
  auto& slow = out["slow_starts"] = json::array();
  for (const auto& name : what.slow_starts)
    slow.push_back(json::parse(name, nullptr, false));
  out["warnings"] = what.warnings;
}

void to_json(json& out, const voter_set& what) {
  out = {{"state", to_string(what.state)},    {"why", shown(what.why)},
         {"voters", list_of(what.voters)},    {"standbys", list_of(what.standbys)},
         {"decided_upto", what.decided_upto}, {"since", what.since},
         {"stored_by", what.stored_by},       {"changing_to", shown_or_null(what.changing_to)}};
  out["min_ttl_ms"] = value_of(what.min_ttl);
  out["max_ttl_ms"] = value_of(what.max_ttl);
  out["needs_token_floor_above"] = value_of(what.needs_token_floor_above);
}

void to_json(json& out, const drain_report& what) {
  out = {{"node", shown(what.node)}, {"node_id", id_of(what.node_id)}, {"session", what.session},
         {"drained", what.drained},  {"singletons", what.singletons},  {"moving", what.moving},
         {"staying", what.staying},  {"left", list_of(what.left)},     {"more", what.more}};
  out["failed"] = what.failed;
  out["failures"] = list_of(what.failures);
  out["lost"] = what.lost;
  out["losses"] = list_of(what.losses);
}

void to_json(json& out, const control_report& what) {
  out = {{"singleton", what.singleton ? json(*what.singleton) : json(nullptr)}};
}

void to_json(json& out, const rebalance_report& what) {
  json hosts = json::object();
  for (const auto& [node, singletons] : what.hosts)
    hosts[shown(node).get<std::string>()] = singletons;
  out = {{"begun", what.begun},
         {"moving", what.moving},
         {"pass_complete", what.pass_complete},
         {"next", shown_or_null(what.next)},
         {"failed", what.failed},
         {"last_failure", what.failed > 0 ? value_of(what.last_failure) : json(nullptr)},
         {"hosts", std::move(hosts)},
         {"declined", what.declined}};
}

void to_json(json& out, const release_report& what) {
  out = {{"closed", what.closed}, {"holder", value_of(what.holder)}};
}

void to_json(json& out, const event& what) {
  const bool ends = what.kind == event_kind::lock_freed || what.kind == event_kind::singleton_ended
                    || what.kind == event_kind::node_ended;
  out = value_of(what.who);
  out["id"] = std::to_string(what.index) + "." + std::to_string(what.part);
  out["event"] = to_string(what.kind);
  out["at"] = value_of(what.at);
  out["key"] = what.key.empty() ? json(nullptr) : term_of(what.key);
  out["token"] = what.token != 0 ? json(what.token) : json(nullptr);
  out["reason"] = ends ? json(to_string(what.reason)) : json(nullptr);
  out["detail"] = shown_or_null(what.detail);
  out["waited_ms"] = value_of(what.waited);
  out["lasted_ms"] = value_of(what.lasted);
}

void to_json(json& out, const event_list& what) {
  out = {{"events", what.events},
         {"next", std::to_string(what.next_index) + "." + std::to_string(what.next_part)},
         {"missed", what.missed}};
}

void to_json(json& out, const key_history& what) {
  auto owners = json::array();
  for (const auto& x : what.owners) {
    json one = value_of(static_cast<const owner_info&>(x));
    one["token"] = x.token;
    one["as"] = x.kind == event_kind::singleton_started ? "singleton" : "lock";
    one["from"] = value_of(x.from);
    one["to"] = value_of(x.to);
    one["waited_ms"] = value_of(x.waited);
    one["reason"] = x.to ? json(to_string(x.reason)) : json(nullptr);
    one["detail"] = shown_or_null(x.detail);
    owners.push_back(std::move(one));
  }
  out = {{"key", term_of(what.key)},
         {"owners", std::move(owners)},
         {"orders", what.orders},
         {"more", what.more},
         {"known_since", value_of(what.known_since)}};
}

} // namespace paxtor
