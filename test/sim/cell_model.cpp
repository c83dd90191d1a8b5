#include "test/sim/cell_model.hpp"

#include <algorithm>

#include "test/sim/name_model.hpp"

namespace paxtor::sim {

namespace {

constexpr const char* fenced_state = "fenced state";
constexpr const char* handed_on = "state handed on";
constexpr const char* bounded_state = "bounded state";
constexpr const char* text_of_stop = "it is stopped, so its messages wait until a call starts it";

bool has_wake_time(const registry::cell& content) {
  return content.alarm_ms != 0 || content.tidy_ms != 0
         || (content.extension && content.extension->wake_ms != 0);
}

bool is_empty_cell(const registry::cell& content) {
  return content.parts.empty() && !has_wake_time(content);
}

std::uint64_t size_of_parts(const registry::cell& content) {
  std::uint64_t sum = 0;
  for (const auto& [name, bytes] : content.parts)
    sum += 128 + name.size() + bytes.size();
  return sum;
}

std::uint64_t size_in_quota(const term& key, const cell_model::kept& cell) {
  if (is_empty_cell(cell.content))
    return 0;
  return 256 + key.text().size() + cell.type.size() + cell.spec_bytes + size_of_parts(cell.content);
}

/// What the save adds to the inbox. These rows go when their senders have saved the answers.
std::uint64_t size_of_new_answers(const registry::save& command, const registry::cell& before) {
  std::uint64_t sum = 0;
  for (const auto& [name, bytes] : command.parts)
    if (name.starts_with("in:") && !bytes.empty() && !before.parts.contains(name))
      sum += 128 + name.size() + bytes.size();
  return sum;
}

bool is_marked_by_stop(const registry::cell& content) {
  return content.extension && content.extension->stuck == text_of_stop;
}

std::string encoded_to_wake(registry::singleton_spec spec) {
  if (spec.activate == registry::activation::always)
    spec.activate = registry::activation::usual;
  return registry::encode(spec);
}

cell_model::kept after_save(cell_model::kept cell, index at, const registry::save& command,
                            const registry::singleton_spec& spec) {
  auto parts = command.replace ? registry::cell_parts{} : std::move(cell.content.parts);
  for (const auto& [name, bytes] : command.parts)
    parts[name] = bytes;
  std::erase_if(parts, [](const auto& part) { return part.second.empty(); });
  cell.content = {
    at, command.schema, command.alarm_ms, command.tidy_ms, std::move(parts), command.extension};
  if (command.grant.valid()) {
    cell.type = spec.type;
    cell.spec_bytes = has_wake_time(cell.content) ? encoded_to_wake(spec).size() : 0;
  }
  if (command.by_operator) {
    cell.type = command.type.empty() ? cell.type : command.type;
    cell.spec_bytes = command.spec.empty() ? cell.spec_bytes : command.spec.size();
    cell.spec_bytes = has_wake_time(cell.content) ? cell.spec_bytes : 0;
  }
  return is_empty_cell(cell.content) ? cell_model::kept{} : cell;
}

registry::cell content_of(const stored_state& report) {
  const auto in_ms = [](const std::optional<wall_time>& time) {
    return static_cast<std::uint64_t>(time.value_or(wall_time{}).time_since_epoch().count());
  };
  registry::cell content{index{report.version}, report.schema, in_ms(report.alarm),
                         in_ms(report.tidy_at)};
  for (const auto& [name, bytes] : report.parts)
    content.parts[name] = blob{bytes};
  if (report.extended)
    content.extension = {in_ms(report.wake_at), report.tag, report.stuck};
  return content;
}

std::string outline_of(const registry::cell& content) {
  return "version " + to_string(content.version) + " with " + std::to_string(content.parts.size())
         + " parts and the alarm " + std::to_string(content.alarm_ms)
         + (is_marked_by_stop(content) ? ", marked by a stop" : "");
}

verdict check_answer(const char* rule, index at, const cell_key& key, registry::status answered,
                     registry::status expected) {
  if (answered == expected)
    return {};
  return wrong(rule, "the save of " + name_of_cell(key) + " in entry " + to_string(at)
                       + " is answered with status " + std::to_string(static_cast<int>(answered))
                       + ", not " + std::to_string(static_cast<int>(expected)));
}

} // namespace

std::string name_of_cell(const cell_key& key) {
  return (key.first == state_kind::lock ? "lock " : "singleton ") + key.second.text();
}

auto cell_model::find(const cell_key& key) const -> kept {
  const auto found = all_.find(key);
  return found != all_.end() ? found->second : kept{};
}

std::uint64_t cell_model::bytes() const {
  std::uint64_t sum = 0;
  for (const auto& [key, cell] : all_)
    sum += size_in_quota(key.second, cell);
  return sum;
}

registry::status cell_model::expected(const registry::save& command, const kept& before,
                                      const kept& after) const {
  if (command.if_version && *command.if_version != before.content.version.value)
    return registry::status::conflict;
  if (size_of_parts(after.content) > std::uint64_t{command.extension ? 72U : 1U} << 20U)
    return registry::status::invalid;
  const auto old_size = size_in_quota(command.key, before);
  const auto new_size = size_in_quota(command.key, after);
  const auto credit = command.credit;
  if (new_size <= old_size + credit)
    return registry::status::ok;
  if (command.room == disk_room::none || (command.room == disk_room::low && old_size == 0))
    return registry::status::full;
  const bool is_new = old_size == 0 && !command.by_operator;
  const auto most = credit != 0 ? quota_ + quota_ / 20 : is_new ? quota_ - quota_ / 20 : quota_;
  return bytes() - old_size + new_size > most ? registry::status::full : registry::status::ok;
}

verdict cell_model::saved(index at, const registry::save& command, const ownership& owner,
                          const registry::answer& reply) {
  using registry::status;
  const cell_key key{command.kind, command.key};
  touched_.insert(key);
  if (command.by_operator && (owner.has_owner || (!owner.certain && reply.code == status::busy)))
    return check_answer(fenced_state, at, key, reply.code, status::busy);
  // A singleton without a host, such as one that is held, may have another type than an import.
  if (!command.type.empty() && command.type != find(key).type
      && reply.code == status::type_mismatch)
    return {};
  if (!command.by_operator && !owner.writer_owns)
    return check_answer(fenced_state, at, key, reply.code, status::not_owner);

  const bool replaces = command.actor.valid() && command.replace && !command.if_version;
  auto& newest = replaced_[{command.from.session, command.key}];
  if (replaces && command.from.number < newest)
    return check_answer(fenced_state, at, key, reply.code, status::ok);

  const auto before = find(key);
  const auto after = after_save(before, at, command, owner.spec);
  if (const auto answers = size_of_new_answers(command, before.content);
      reply.code == status::full && answers != 0
      && size_in_quota(command.key, after) <= size_in_quota(command.key, before) + answers)
    return wrong("a backlog drains",
                 "the save of " + name_of_cell(key) + " in entry " + to_string(at)
                   + " grows only by its answers to messages, and is refused for room");
  const auto code = expected(command, before, after);
  if (code != status::ok || reply.code != status::ok)
    return check_answer(bounded_state, at, key, reply.code, code);
  if (reply.grant.value != after.content.version.value)
    return wrong(fenced_state, "the save of " + name_of_cell(key) + " in entry " + to_string(at)
                                 + " is answered with the version " + to_string(reply.grant));
  if (replaces)
    newest = command.from.number;
  if (is_empty_cell(after.content))
    all_.erase(key);
  else
    all_[key] = after;
  const auto value = after.content.parts.find("value");
  changes_.push_back({at, key, value != after.content.parts.end() ? value->second : blob{},
                      after.content.alarm_ms, command.by_operator, command.grant, 0, command.parts,
                      after.content, after.type, command.by_operator && !command.replace});
  return {};
}

void cell_model::ordered(const registry::control& order) {
  if (order.if_version && !to_erase_.contains(order.name))
    exact_erases_.insert(order.name);
  else if (!order.if_version && order.action == registry::control_action::erase)
    exact_erases_.erase(order.name);
  if (order.action == registry::control_action::erase)
    to_erase_.insert(order.name);
  else if (order.action == registry::control_action::stop)
    to_stop_.insert(order.name);
  else
    return;
  stopped_.insert(order.name);
}

verdict cell_model::started(const registry::open_session& host,
                            const registry::start_singleton& order, bool held_back) {
  if (!held_back)
    stopped_.erase(order.name);
  const cell_key key{state_kind::singleton, order.name};
  // R10: one entry can erase the state of an always-on singleton and start it again.
  if (!held_back) {
    erase_if_ordered(index{order.grant.value}, key);
    stop_if_ordered(key);
    shown_as_stopped_.erase(order.name);
  }
  if (order.state.tidy_ms == 0)
    expire_if_due(index{order.grant.value}, key);
  auto cell = find(key);
  const auto about = name_of_cell(key) + " is started on " + host.name;
  if (all_.contains(key) && cell.type != order.spec.type)
    return wrong(handed_on, about + " as " + order.spec.type + ", with state of " + cell.type);
  if (!can_host(host, order.spec, cell.content.schema))
    return wrong(handed_on,
                 about + ", which does not read the schema " + std::to_string(cell.content.schema));
  if (order.bytes_to_fetch == size_of_parts(cell.content))
    cell.content.parts.clear();
  if (order.state != cell.content || (order.bytes_to_fetch != 0 && !cell.content.parts.empty()))
    return wrong(handed_on,
                 about + " with " + outline_of(order.state) + ", not " + outline_of(cell.content));
  return {};
}

void cell_model::runs(const term& name) {
  if (const cell_key key{state_kind::singleton, name}; find(key).spec_bytes != 0)
    touched_.insert(key);
}

void cell_model::reaped(index at, std::uint64_t cluster_ms) {
  reaped_at_ = at;
  reaped_ms_ = cluster_ms;
  if (cluster_ms != 0)
    for (const auto& [key, cell] : all_)
      touched_.insert(key);
}

void cell_model::expire_if_due(index at, const cell_key& key) {
  auto cell = find(key);
  if (at != reaped_at_ || cell.content.tidy_ms == 0 || cell.content.tidy_ms > reaped_ms_)
    return;
  std::erase_if(cell.content.parts,
                [](const auto& part) { return part.first.starts_with("once:"); });
  cell.content.tidy_ms = 0;
  cell.content.version = at;
  cell.spec_bytes = has_wake_time(cell.content) ? cell.spec_bytes : 0;
  if (is_empty_cell(cell.content))
    all_.erase(key);
  else
    all_[key] = cell;
  changes_.push_back({.at = at,
                      .key = key,
                      .expired_ms = reaped_ms_,
                      .content = find(key).content,
                      .type = cell.type});
}

void cell_model::erase_if_ordered(index at, const cell_key& key) {
  if (to_erase_.erase(key.second) == 0)
    return;
  all_.erase(key);
  changes_.push_back({at, key, {}, 0, true});
  changes_.back().keeps_answers = exact_erases_.erase(key.second) != 0;
}

void cell_model::stop_if_ordered(const cell_key& key) {
  if (to_stop_.erase(key.second) == 0)
    return;
  const auto found = all_.find(key);
  if (found == all_.end() || shown_as_stopped_.contains(key.second))
    return;
  auto& content = found->second.content;
  const auto is_message = [](const auto& part) { return part.first.starts_with("out:"); };
  if (content.extension && std::ranges::any_of(content.parts, is_message))
    content.extension->stuck = text_of_stop;
}

std::set<cell_key> cell_model::take_touched() {
  for (const auto* names : {&to_erase_, &to_stop_, &shown_as_stopped_})
    for (const auto& name : *names)
      touched_.emplace(state_kind::singleton, name);
  return std::exchange(touched_, {});
}

verdict cell_model::look_at(index at, const cell_key& key, const std::optional<stored_state>& says,
                            const ownership& owner) {
  // While it is not certain that the instance has ended, the registry may take its time.
  const bool due = !owner.has_owner && (owner.certain || (!says && all_.contains(key)));
  if (key.first == state_kind::singleton && due)
    erase_if_ordered(at, key);
  if (!owner.has_owner && !(says && says->tidy_at))
    expire_if_due(at, key);
  const auto told = says ? content_of(*says) : registry::cell{};
  if (key.first == state_kind::singleton && !owner.has_owner
      && (owner.certain || (is_marked_by_stop(told) && !is_marked_by_stop(find(key).content))))
    stop_if_ordered(key);
  if (key.first == state_kind::singleton && says && says->stopped)
    shown_as_stopped_.insert(key.second);
  else if (key.first == state_kind::singleton)
    shown_as_stopped_.erase(key.second);
  // An instance with other settings leaves these for its alarms, even if it never saves.
  if (owner.has_owner && says && all_.contains(key) && says->spec == encoded_to_wake(owner.spec))
    all_[key].spec_bytes = says->spec.size();
  const auto cell = find(key);
  if (told != cell.content || says.has_value() != all_.contains(key))
    return wrong(fenced_state, "after entry " + to_string(at) + " " + name_of_cell(key) + " has "
                                 + outline_of(told) + ", not " + outline_of(cell.content));
  return {};
}

verdict cell_model::look_at(const cluster_counts& says) const {
  if (says.states == all_.size() && says.state_bytes == bytes() && says.state_quota == quota_)
    return {};
  return wrong(bounded_state, "the registry counts " + std::to_string(says.states) + " cells with "
                                + std::to_string(says.state_bytes) + " bytes, but there are "
                                + std::to_string(all_.size()) + " with " + std::to_string(bytes()));
}

} // namespace paxtor::sim
