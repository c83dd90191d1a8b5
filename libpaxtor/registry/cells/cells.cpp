#include "libpaxtor/registry/cells/cells.hpp"

#include <algorithm>
#include <string_view>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/history/event_recorder.hpp"
#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/level.hpp"

namespace paxtor::registry {

namespace {

/// What a cell counts towards the quota.
std::size_t quota_size(const term& key, const kept_cell& kept) {
  return cell_overhead + key.text().size() + kept.type.size() + kept.spec.size() + kept.part_bytes;
}

bool sleeps_with_alarm(const kept_cell& kept) {
  return kept.content.alarm_ms != 0 && !kept.awake && !kept.stopped;
}

bool sleeps_with_receipts(const kept_cell& kept) {
  return kept.content.tidy_ms != 0 && !kept.awake && !kept.stopped;
}

bool can_ring(const kept_cell& kept) {
  return kept.content.alarm_ms != 0 && !kept.stopped;
}

void count_part(kept_cell& kept, std::string_view name, std::size_t bytes) {
  kept.part_bytes += part_size(name, bytes);
  kept.receipts += name.starts_with(receipt_prefix) ? 1 : 0;
}

/// The spec with which an alarm starts a singleton that sleeps.
blob spec_to_wake(singleton_spec spec) {
  if (spec.activate == activation::always)
    spec.activate = activation::usual;
  return blob{encode(spec)};
}

/// The cell after a save, without its parts.
kept_cell outline_after(const kept_cell& before, const save& cmd, const cell_source& source) {
  kept_cell after;
  after.content = {{}, cmd.schema, cmd.alarm_ms, cmd.tidy_ms};
  after.awake = source.awake;
  after.stopped = cmd.stopped ? *cmd.stopped && !source.awake : before.stopped;
  const auto& given_type = source.spec != nullptr ? source.spec->type : cmd.type;
  after.type = given_type.empty() ? before.type : given_type;
  if (after.wake_ms() != 0) {
    after.spec = cmd.spec.empty() ? before.spec : cmd.spec;
    // Once in each life of the singleton is enough.
    if (source.spec != nullptr
        && (after.spec.empty() || before.content.version.value < source.grant.value))
      after.spec = spec_to_wake(*source.spec);
  }
  if (!cmd.replace) {
    after.part_bytes = before.part_bytes;
    after.receipts = before.receipts;
  }
  for (const auto& [name, bytes] : cmd.parts) {
    if (!bytes.empty())
      count_part(after, name, bytes.size());
    const auto old = before.content.parts.find(name);
    if (!cmd.replace && old != before.content.parts.end()) {
      after.part_bytes -= part_size(name, old->second.size());
      after.receipts -= name.starts_with(receipt_prefix) ? 1 : 0;
    }
  }
  return after;
}

bool can_be_woken(const kept_cell& kept) {
  singleton_spec spec;
  return decode(kept.spec.view(), spec) && spec.type == kept.type
         && spec.activate != activation::always;
}

bool is_well_formed(state_kind kind, const kept_cell& kept) {
  if (kind == state_kind::lock)
    return kept.type.empty() && kept.content.schema == 0 && kept.wake_ms() == 0 && kept.spec.empty()
           && !kept.awake && !kept.stopped;
  return !kept.type.empty() && kept.content.schema != 0
         && (kept.wake_ms() == 0 ? kept.spec.empty() : can_be_woken(kept));
}

void save_cell(image_writer& out, const kept_cell& kept) {
  out.id(kept.content.version);
  for (const auto number : {kept.content.schema, kept.content.alarm_ms, kept.content.tidy_ms,
                            kept.at, std::uint64_t{kept.awake}, std::uint64_t{kept.stopped}})
    out.number(number);
  out.text(kept.type);
  out.text(kept.spec.view());
  out.number(kept.content.parts.size());
  for (const auto& [name, bytes] : kept.content.parts) {
    out.text(name);
    out.text(bytes.view());
  }
}

kept_cell load_cell(image_reader& in) {
  kept_cell kept;
  kept.content.version = in.id<index>();
  kept.content.schema = in.number_upto(max_schema);
  kept.content.alarm_ms = in.number_upto(latest_alarm_ms);
  kept.content.tidy_ms = in.number_upto(latest_alarm_ms);
  kept.at = in.number();
  kept.awake = in.number_upto(1) == 1;
  kept.stopped = in.number_upto(1) == 1;
  kept.type = in.text(max_text_bytes);
  kept.spec = in.bytes(max_cell_bytes);
  auto& parts = kept.content.parts;
  for (auto left = in.count(); left > 0 && in.ok(); --left) {
    const auto name = in.text(max_text_bytes);
    const auto bytes = in.bytes(max_cell_bytes);
    // One state has one image, so the names must rise.
    if (bytes.empty() || (!parts.empty() && parts.rbegin()->first >= name))
      in.fail();
    parts.emplace_hint(parts.end(), name, bytes);
    count_part(kept, name, bytes.size());
  }
  return kept;
}

} // namespace

const cells::cell_map& cells::all(state_kind kind) const {
  return kind == state_kind::lock ? all_.back() : all_.front();
}

cells::cell_map& cells::map_of(state_kind kind) {
  return kind == state_kind::lock ? all_.back() : all_.front();
}

const kept_cell* cells::find(state_kind kind, const term& key) const {
  const auto found = all(kind).find(key);
  return found != all(kind).end() ? &found->second : nullptr;
}

void cells::take_out(const cell_map::value_type& entry) {
  const auto& [key, kept] = entry;
  bytes_ -= quota_size(key, kept);
  if (const auto format = formats_.find({kept.type, kept.content.schema}); --format->second == 0)
    formats_.erase(format);
  if (sleeps_with_alarm(kept))
    sleepers_by_alarm_.erase({kept.content.alarm_ms, key});
  if (sleeps_with_receipts(kept))
    sleepers_by_expiry_.erase({kept.content.tidy_ms, key});
  if (can_ring(kept))
    alarms_.erase(alarms_.find(kept.content.alarm_ms));
}

void cells::put_in(const cell_map::value_type& entry) {
  const auto& [key, kept] = entry;
  bytes_ += quota_size(key, kept);
  ++formats_[{kept.type, kept.content.schema}];
  if (sleeps_with_alarm(kept))
    sleepers_by_alarm_.emplace(kept.content.alarm_ms, key);
  if (sleeps_with_receipts(kept))
    sleepers_by_expiry_.emplace(kept.content.tidy_ms, key);
  if (can_ring(kept))
    alarms_.insert(kept.content.alarm_ms);
}

refusal cells::write(index at, std::uint64_t now_ms, const registry::save& cmd,
                     const cell_source& source) {
  const kept_cell none;
  auto& of_kind = map_of(cmd.kind);
  auto pos = of_kind.lower_bound(cmd.key);
  const bool exists = pos != of_kind.end() && pos->first == cmd.key;
  const auto& before = exists ? pos->second : none;
  if (cmd.if_version && *cmd.if_version != before.content.version.value)
    return {status::conflict, exists ? "the key's state has the version "
                                         + std::to_string(before.content.version.value)
                                     : "the key has no state"};

  auto after = outline_after(before, cmd, source);
  if (after.part_bytes == 0 && after.wake_ms() == 0) {
    erase(cmd.kind, cmd.key);
    return {};
  }
  if (after.part_bytes > max_cell_bytes)
    return {status::invalid, "the state of one key is over 1 MiB; spread it over several keys"};
  if (cmd.by_operator && !is_well_formed(cmd.kind, after))
    return {status::invalid, "a singleton's state needs its type and schema, and for an alarm the "
                             "spec of that type; take them from paxtor state export"};
  const auto size_before = exists ? quota_size(cmd.key, before) : 0;
  const auto size_after = quota_size(cmd.key, after);
  if (bytes_ - size_before + size_after > quota_
      && (size_after > size_before || canary("FULL_REFUSES_ALL")))
    return {status::full, "the saved state has reached its quota of " + std::to_string(quota_)
                            + " bytes; see paxtor state list, erase and quota"};

  if (exists)
    take_out(*pos);
  else
    pos = of_kind.try_emplace(pos, cmd.key);
  auto& parts = after.content.parts;
  if (!cmd.replace)
    parts = std::move(pos->second.content.parts);
  for (const auto& [name, bytes] : cmd.parts) {
    if (bytes.empty())
      parts.erase(name);
    else
      parts.insert_or_assign(name, bytes);
  }
  after.content.version = at;
  after.at = now_ms;
  pos->second = std::move(after);
  put_in(*pos);
  return {};
}

void cells::erase(state_kind kind, const term& key) {
  auto& of_kind = map_of(kind);
  if (const auto found = of_kind.find(key); found != of_kind.end()) {
    take_out(*found);
    of_kind.erase(found);
  }
}

std::optional<singleton_spec> cells::spec_of(const term& name) const {
  const auto* kept = find(state_kind::singleton, name);
  singleton_spec spec;
  if (kept == nullptr || kept->spec.empty() || !decode(kept->spec.view(), spec))
    return std::nullopt;
  return spec;
}

void cells::on_started(const term& name, const singleton_spec& spec) {
  const auto stored = level_ >= redefinition_level ? spec_of(name) : std::nullopt;
  if (!stored || !stored->starts_unlike(spec))
    return;
  auto& entry = *map_of(state_kind::singleton).find(name);
  take_out(entry);
  entry.second.spec = spec_to_wake(spec);
  put_in(entry);
}

void cells::set_flag(const term& name, bool kept_cell::*flag, bool value) {
  auto& singletons = map_of(state_kind::singleton);
  const auto found = singletons.find(name);
  if (found == singletons.end() || found->second.*flag == value)
    return;
  take_out(*found);
  found->second.*flag = value;
  put_in(*found);
}

void cells::set_awake(const term& name, bool awake) {
  set_flag(name, &kept_cell::awake, awake);
}

void cells::set_stopped(const term& name, bool stopped) {
  set_flag(name, &kept_cell::stopped, stopped);
}

auto cells::first_to_wake() const -> const sleeper_queue::value_type* {
  const auto* alarm = sleepers_by_alarm_.empty() ? nullptr : &*sleepers_by_alarm_.begin();
  if (sleepers_by_expiry_.empty()
      || (level_ >= receipt_expiry_level && !canary("EXPIRY_STARTS_SINGLETON")))
    return alarm;
  const auto* expiry = &*sleepers_by_expiry_.begin();
  return alarm != nullptr && *alarm < *expiry ? alarm : expiry;
}

std::uint64_t cells::next_wake_ms() const {
  const auto* first = first_to_wake();
  return first != nullptr ? first->first : 0;
}

std::uint64_t cells::next_receipt_expiry_ms() const {
  return level_ < receipt_expiry_level || sleepers_by_expiry_.empty()
           ? 0
           : sleepers_by_expiry_.begin()->first;
}

void cells::expire_receipts(index at, std::uint64_t now_ms, std::uint64_t most) {
  constexpr std::size_t receipts_per_step = 16;
  while (most > 0 && next_receipt_expiry_ms() != 0 && next_receipt_expiry_ms() <= now_ms) {
    registry::save cmd;
    cmd.key = sleepers_by_expiry_.begin()->second;
    const auto& kept = *find(cmd.kind, cmd.key);
    most -= std::min<std::uint64_t>(most, 1 + kept.receipts / receipts_per_step);
    cmd.replace = true;
    cmd.schema = kept.content.schema;
    cmd.alarm_ms = kept.content.alarm_ms;
    for (const auto& part : kept.content.parts)
      if (!part.first.starts_with(receipt_prefix))
        cmd.parts.insert(part);
    if (write(at, kept.at, cmd, {}).code != status::ok)
      return; // Only a canary refuses a cell that shrinks.
  }
}

void cells::complete(start_singleton& order, std::size_t& budget) const {
  const auto* kept = find(state_kind::singleton, order.name);
  if (kept == nullptr || canary("STARTS_WITHOUT_STATE"))
    return;
  const auto& content = kept->content;
  if (kept->part_bytes > std::min(budget, max_cell_in_order)) {
    order.state = {content.version, content.schema, content.alarm_ms, content.tidy_ms};
    order.bytes_to_fetch = kept->part_bytes;
    return;
  }
  order.state = content;
  budget -= kept->part_bytes;
}

stored_state cells::report_of(state_kind kind, const term& key, const kept_cell& kept,
                              bool with_parts) {
  stored_state report;
  report.kind = kind;
  report.key = key.text();
  report.version = kept.content.version.value;
  report.at = wall_time_of(kept.at);
  report.bytes = quota_size(key, kept);
  report.type = kept.type;
  report.schema = kept.content.schema;
  report.alarm = wall_time_of(kept.content.alarm_ms);
  report.tidy_at = wall_time_of(kept.content.tidy_ms);
  report.stopped = kept.stopped;
  report.receipts = kept.receipts;
  if (with_parts) {
    report.spec = kept.spec.view();
    for (const auto& [name, bytes] : kept.content.parts)
      report.parts.emplace_hint(report.parts.end(), name, bytes.view());
  }
  return report;
}

void cells::count(cluster_counts& counts) const {
  counts.states = all_.front().size() + all_.back().size();
  counts.state_bytes = bytes_;
  counts.state_quota = quota_;
  counts.alarms = alarms_.size();
  counts.next_alarm = wall_time_of(alarms_.empty() ? 0 : *alarms_.begin());
}

std::uint64_t cells::effort(const registry::save& cmd, std::uint64_t /*batch_limit*/) {
  std::size_t bytes = 0;
  for (const auto& [name, part] : cmd.parts)
    bytes += part_size(name, part.size());
  return bytes / 4096;
}

const char* cells::audit() const {
  std::uint64_t bytes = 0;
  std::size_t sleeping = 0;
  std::size_t alarms = 0;
  for (const auto kind : {state_kind::singleton, state_kind::lock}) {
    for (const auto& [key, kept] : all(kind)) {
      kept_cell counted;
      for (const auto& [name, part] : kept.content.parts)
        count_part(counted, name, part.size());
      if (counted.part_bytes != kept.part_bytes || counted.receipts != kept.receipts
          || kept.part_bytes > max_cell_bytes || (kept.part_bytes == 0 && kept.wake_ms() == 0)
          || !kept.content.version.valid() || !is_well_formed(kind, kept)
          || (sleeps_with_alarm(kept) && !sleepers_by_alarm_.contains({kept.content.alarm_ms, key}))
          || (sleeps_with_receipts(kept)
              && !sleepers_by_expiry_.contains({kept.content.tidy_ms, key}))
          || (can_ring(kept) && !alarms_.contains(kept.content.alarm_ms)))
        return "I69";
      bytes += quota_size(key, kept);
      sleeping += (sleeps_with_alarm(kept) ? 1 : 0) + (sleeps_with_receipts(kept) ? 1 : 0);
      alarms += can_ring(kept) ? 1 : 0;
    }
  }
  const auto queued = sleepers_by_alarm_.size() + sleepers_by_expiry_.size();
  return bytes == bytes_ && sleeping == queued && alarms == alarms_.size() ? nullptr : "I69";
}

void cells::save(image_writer& out) const {
  if (!out.has(level_1_image))
    return;
  // The quota counts more than is written. Pages that stay unused cost no memory, and the image is
  // not copied while it grows.
  out.reserve(bytes_);
  out.number(quota_);
  for (const auto& of_kind : all_) {
    out.number(of_kind.size());
    for (const auto& [key, kept] : of_kind) {
      out.text(key.text());
      save_cell(out, kept);
    }
  }
}

bool cells::load(image_reader& in) {
  if (!in.has(level_1_image))
    return true;
  quota_ = in.number_upto(max_quota);
  for (auto& of_kind : all_) {
    for (auto left = in.count(); left > 0 && in.ok(); --left) {
      auto key = term::from_canonical(std::string{in.text(max_term_bytes)});
      if (!of_kind.empty() && !(of_kind.rbegin()->first < key))
        return false;
      put_in(*of_kind.emplace_hint(of_kind.end(), std::move(key), load_cell(in)));
    }
  }
  return in.ok();
}

} // namespace paxtor::registry
