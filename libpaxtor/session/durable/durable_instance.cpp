#include "libpaxtor/session/durable/durable_instance.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

namespace {

/// `size_of` is `part_size` or `wire_size`.
std::size_t sum_of_parts(const registry::cell_parts& parts, const auto& size_of) {
  std::size_t sum = 0;
  for (const auto& [name, bytes] : parts)
    sum += size_of(name, bytes.size());
  return sum;
}

std::size_t size_of_value(const blob& encoded) {
  return encoded.empty() ? 0 : registry::part_size(registry::value_part, encoded.size());
}

} // namespace

std::uint64_t schema_to_write(std::uint64_t schema, std::uint64_t wanted,
                              const registry::cell& stored) {
  const bool has_data = stored.parts.contains(registry::value_part) || stored.extension;
  return stored.schema > wanted && has_data && !canary("SCHEMA_GOES_BACK") ? schema : wanted;
}

durable_instance::durable_instance(term name, token grant, const registry::cell& stored,
                                   const durable_settings& settings, const after_refusal& refusal)
    : name_(std::move(name)),
      grant_(grant),
      settings_(settings),
      receipts_(stored),
      rows_(stored, settings, refusal.pause),
      version_(stored.version),
      schema_(settings.schema),
      saved_alarm_ms_(stored.alarm_ms),
      tidy_ms_(stored.tidy_ms),
      saved_extension_(stored.extension) {
  for (const auto& [part, bytes] : stored.parts) {
    if (part == registry::value_part)
      value_ = bytes;
    else if (!part.starts_with(registry::receipt_prefix) && !is_row_name(part))
      foreign_bytes_ += registry::part_size(part, bytes.size());
  }
  if (!value_.empty() || stored.extension)
    schema_ = std::max<std::uint64_t>(stored.schema, 1);
  end_turn();
}

void durable_instance::on_edit() {
  edited_ = true;
  gate_.on_change();
}

void durable_instance::end_turn() {
  if (rows_.end_turn())
    gate_.on_change();
  if (rows_.needs_proof())
    gate_.demand_proof();
  rows_.set_other_bytes(foreign_bytes_ + size_of_value(value_) + receipts_.bytes());
  edited_before_turn_ = edited_;
}

void durable_instance::undo_turn() {
  rows_.undo_turn();
  edited_ = edited_before_turn_;
}

// -- sizes ----------------------------------------------------------------------------------------

std::size_t durable_instance::bytes_beside_receipts(const blob& encoded) const {
  return foreign_bytes_ + rows_.table().bytes() + size_of_value(encoded);
}

std::string durable_instance::check_size(const blob& encoded) {
  const auto bytes = size_of_value(encoded);
  if (bytes <= registry::max_cell_bytes)
    return {};
  return "the state would have " + std::to_string(bytes) + " bytes, but the limit is "
         + std::to_string(registry::max_cell_bytes)
         + ": spread it over several singletons, or over the rows of a map";
}

std::optional<registry::cell_extension> durable_instance::extension() const {
  if (rows_.table().bytes() == 0
      && bytes_beside_receipts(value_) + receipts_.bytes() <= registry::max_cell_bytes)
    return std::nullopt;
  return rows_.extension();
}

// -- requests that count once ---------------------------------------------------------------------

void durable_instance::on_clocks_read(std::uint64_t now_ms, std::uint64_t cluster_ms) {
  if (cluster_ms == 0 || canary("HOSTS_CLOCK_DECIDES"))
    cluster_ms = now_ms;
  ahead_ms_ = now_ms - std::min(now_ms, cluster_ms);
  behind_ms_ = cluster_ms - std::min(now_ms, cluster_ms);
}

auto durable_instance::check_key(std::uint64_t now_ms, std::string_view key,
                                 std::uint64_t expires_ms, request_hash request) -> key_status {
  if (key.empty() || key.size() > max_idempotency_key_bytes)
    return key_status::invalid;
  receipts_.forget_expired(now_ms - ahead_ms_, gate_.next_save());
  const auto closed = closed_calls(name_, key);
  if (closed && !canary("ONLY_HINTS_FREE_KEYS"))
    receipts_.close(*closed, gate_.next_save());
  if (const auto* known = receipts_.find(key))
    return known->content.request.contradicts(request) ? key_status::reused : key_status::repeated;
  if ((expires_ms != 0 && now_ms - ahead_ms_ >= expires_ms) || receipts_.is_closed(key))
    return key_status::expired;
  // The last quarter of the room stays free, so that the value can grow.
  const auto limit = registry::max_singleton_bytes;
  // There is always some, because the request may be one that frees room.
  const auto room =
    std::max(limit - std::min(limit, bytes_beside_receipts(value_)), registry::max_cell_bytes);
  // Drawn keys are freed at once, so they get a little of it, and users' keys cannot block them.
  const auto reserve = room / 4 + registry::max_cell_bytes;
  const auto most = room / 4 * 3 + (closed ? reserve : 0);
  return receipts_.bytes() > most ? key_status::no_room : key_status::fresh;
}

void durable_instance::record(std::uint64_t now_ms, const std::string& key,
                              std::uint64_t expires_ms, std::optional<blob> reply,
                              request_hash request, std::uint64_t remember_ms) {
  const bool drawn = expires_ms != 0 && is_drawn(key);
  const auto kept_ms = remember_ms != 0 ? remember_ms : settings_.remember_ms;
  const auto until_ms = drawn ? expires_ms : std::max(now_ms + behind_ms_ + kept_ms, expires_ms);
  receipts_.add(key, {until_ms, std::move(reply), request}, gate_.next_save());
  gate_.on_change();
}

void durable_instance::forget(std::string_view hint) {
  receipts_.forget(hint, gate_.next_save());
  if (const auto closed = closed_calls(name_, hint))
    receipts_.close(*closed, gate_.next_save());
}

const std::optional<blob>& durable_instance::reply_of(std::string_view key) const {
  return receipts_.find(key)->content.reply;
}

// -- replies --------------------------------------------------------------------------------------

bool durable_instance::admit(reply_id reply, bool lease_valid) {
  end_turn();
  return gate_.admit(reply, lease_valid);
}

bool durable_instance::admit_repeat(reply_id reply, std::string_view key) {
  return gate_.admit_after(reply, receipts_.find(key)->save);
}

// -- time -----------------------------------------------------------------------------------------

void durable_instance::on_started(std::uint64_t now_ms, bool has_alarm_handler) {
  if (rows_.on_started(now_ms, has_alarm_handler))
    gate_.on_change();
  end_turn();
}

std::uint64_t durable_instance::next_wake_ms() const {
  // The next `on_saved` comes first.
  if (is_backlogged())
    return 0;
  return registry::wake_time(closing_ ? 0 : rows_.next_wake_ms(),
                             tidy_ms_ != 0 ? tidy_ms_ + ahead_ms_ : 0);
}

void durable_instance::tick(std::uint64_t now_ms) {
  end_turn();
  rows_.tick(now_ms, ahead_ms_);
  const bool can_wait = rows_.awaits_other_save() && !rows_.table().has_hidden() && !is_save_full();
  if (!closing_ && !can_wait && (rows_.table().has_changes() || extension() != saved_extension_))
    gate_.on_change();
  // Otherwise erased rows would stay in the cell, and in backups, until the singleton runs again.
  if (closing_ && rows_.table().has_hidden() && !canary("CLOSING_LEAVES_ERASED_ROWS"))
    gate_.on_change();
  if (tidy_ms_ == 0 || now_ms - ahead_ms_ < tidy_ms_)
    return;
  tidy_ms_ = 0;
  tidy_is_due_ = true;
  gate_.on_change();
}

// -- saves ----------------------------------------------------------------------------------------

bool durable_instance::changes_value(const blob& encoded) const {
  return edited_ && (encoded != value_ || schema_ != settings_.schema);
}

std::optional<std::vector<reply_id>> durable_instance::skip_save(const blob& encoded) {
  end_turn();
  if (receipts_.has_changes() || rows_.table().has_changes() || extension() != saved_extension_
      || rows_.alarm_ms() != saved_alarm_ms_ || tidy_is_due_ || changes_value(encoded)
      || (gate_.needs_proof() && !canary("PROOF_IS_SKIPPED")))
    return std::nullopt;
  edited_ = false;
  gate_.on_save_sent();
  auto replies = gate_.on_saved();
  tell_progress();
  return replies;
}

void durable_instance::tell_progress() {
  rows_.on_progress(progress());
  end_turn();
}

bool durable_instance::is_save_full() const {
  return rows_.table().changed_bytes() + receipts_.added_bytes() >= settings_.full_save_bytes;
}

result<registry::save> durable_instance::take_save(std::uint64_t now_ms, const blob& encoded) {
  queue_save(now_ms, encoded);
  if (auto command = take_queued())
    return std::move(*command);
  return problem{check_size(changes_value(encoded) ? encoded : value_)};
}

void durable_instance::queue_save(std::uint64_t now_ms, const blob& encoded) {
  end_turn();
  const bool writes_value = changes_value(encoded);
  receipts_.forget_expired(now_ms - ahead_ms_, gate_.next_save());
  if (!check_size(writes_value ? encoded : value_).empty())
    return;
  registry::save command;
  command.key = name_;
  command.grant = grant_;
  if (!writes_value || !canary("RECEIPT_SAVED_APART"))
    command.parts = receipts_.take_changes();
  if (writes_value) {
    // A value that nobody edits keeps its schema, so older code can still host it.
    schema_ = settings_.schema;
    value_ = encoded;
    command.parts.emplace(registry::value_part, encoded);
  }
  if (!writes_value || !canary("ALARM_SAVED_APART"))
    saved_alarm_ms_ = rows_.alarm_ms();
  if (!writes_value || !canary("ROWS_SAVED_APART"))
    command.parts.merge(rows_.take_changes());
  rows_.tick(now_ms, ahead_ms_);
  saved_extension_ = extension();
  // Only an extended save may erase so much. The next one then removes the extension.
  if (!saved_extension_
      && sum_of_parts(command.parts, registry::part_size) > registry::max_cell_bytes)
    saved_extension_.emplace();
  command.extension = saved_extension_;
  command.credit = rows_.take_credit();
  tidy_ms_ = receipts_.last_expiry_ms();
  command.schema = schema_;
  command.alarm_ms = saved_alarm_ms_;
  command.tidy_ms = tidy_ms_;
  edited_ = tidy_is_due_ = false;
  gate_.on_save_sent();
  // Only the canaries leave something behind.
  if (receipts_.has_changes() || saved_alarm_ms_ != rows_.alarm_ms())
    gate_.on_change();
  tell_progress();
  queued_bytes_ += sum_of_parts(command.parts, registry::wire_size);
  queued_.push_back(std::move(command));
}

std::optional<registry::save> durable_instance::take_queued() {
  if (queued_.empty() || has_open_save_)
    return std::nullopt;
  auto command = std::move(queued_.front());
  queued_.pop_front();
  queued_bytes_ -= sum_of_parts(command.parts, registry::wire_size);
  command.if_version = version_.value;
  has_open_save_ = true;
  return command;
}

std::vector<reply_id> durable_instance::on_saved(index version) {
  version_ = version;
  has_open_save_ = false;
  auto replies = gate_.on_saved();
  tell_progress();
  return replies;
}

after_refusal durable_instance::pause_after_refusal(std::uint64_t now_ms, errc code) const {
  return {rows_.pause_after(now_ms, code_for_callers(code) != errc::outcome_unknown)};
}

errc durable_instance::code_for_callers(errc code) {
  // These two say that nothing was changed, and that the next instance would be refused too.
  return code == errc::full || code == errc::invalid ? code : errc::outcome_unknown;
}

// -- the end --------------------------------------------------------------------------------------

void durable_instance::close() {
  closing_ = true;
  // Otherwise the receipts that are forgotten would stay in the cell until they expire.
  if (receipts_.has_changes())
    gate_.on_change();
  // Otherwise the cluster would start the singleton again, only to tidy up.
  if (canary("CLOSING_LEAVES_MESSAGES_RESTING"))
    return;
  if (rows_.awaits_other_save())
    gate_.on_change();
  rows_.stop_deferring();
}

} // namespace paxtor::session
