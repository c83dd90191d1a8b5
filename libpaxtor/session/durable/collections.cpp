#include "libpaxtor/session/durable/collections.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"

namespace paxtor::session {

namespace {

/// The most that a `stored_row` takes beside its content.
constexpr std::size_t row_wrapping_bytes = 24;

} // namespace

collections::collections(const registry::cell& stored, const durable_settings& settings,
                         retry_pause pause)
    : settings_(settings),
      rows_(stored.parts, settings.sweep_bytes),
      outbox_(settings.nonce, settings.messages),
      inbox_(stored.version, settings.nonce, settings.max_forgotten),
      pause_(pause) {
  on_progress({.version = stored.version});
  for (const auto& [name, row] : rows_.all())
    follow(name, 0);
}

void collections::follow(const std::string& name, std::uint64_t save) {
  alarms_.on_changed(rows_, name);
  outbox_.on_changed(rows_, name, save);
}

// -- during a turn --------------------------------------------------------------------------------

std::size_t collections::room() const {
  return registry::max_singleton_bytes
         - std::min(registry::max_singleton_bytes, rows_.bytes() + other_bytes_);
}

row_refusal collections::check_turn(const std::string& name, std::size_t bytes) const {
  if (rows_.turn_bytes() + registry::wire_size(name, bytes) <= max_turn_bytes)
    return {};
  return {"one handler may change 2 MiB of rows at most: spread the work over several messages"};
}

row_refusal collections::put(const std::string& name, blob content, std::uint64_t schema) {
  const auto part_bytes = content.size() + row_wrapping_bytes;
  const auto counted = registry::part_size(name, part_bytes);
  if (counted > registry::max_cell_bytes)
    return {"a row would have " + std::to_string(counted) + " bytes, but the limit is "
            + std::to_string(registry::max_cell_bytes) + ": spread it over several rows"};
  const auto* known = rows_.find(name);
  if (known != nullptr ? content.size() > known->content.size() + room() : counted > room())
    return {
      "the singleton has reached its limit of 64 MiB: erase rows, or spread them over several "
      "singletons",
      errc::full};
  auto refusal = check_turn(name, part_bytes);
  if (refusal.why.empty())
    rows_.put(name, std::move(content), schema);
  return refusal;
}

row_refusal collections::erase(const std::string& name) {
  auto refusal = check_turn(name, 0);
  if (refusal.why.empty())
    rows_.erase(name);
  return refusal;
}

void collections::erase_user_data() {
  rows_.clear(registry::map_prefix);
  rows_.erase(std::string{tag_row});
}

row_refusal collections::set_alarm(std::uint64_t now_ms, const named_alarm& alarm) {
  const auto name = name_of_alarm(alarm.kind, alarm.id);
  if (!name)
    return {name.why()};
  if (alarm.due_ms == 0)
    return erase(*name);
  if (!started_ && alarm.due_ms > now_ms && rows_.find(*name) != nullptr
      && alarms_.set_after_ringing(*name, now_ms + settings_.clock_tolerance_ms, alarm.due_ms))
    return {};
  return put(*name, content_of_alarm(alarm.due_ms));
}

std::uint64_t collections::alarm_ms(const std::string& kind, const std::string& id) const {
  const auto name = name_of_alarm(kind, id);
  return name ? read_alarm(rows_, *name).value_or(named_alarm{}).due_ms : 0;
}

row_refusal collections::set_tag(const std::string& text) {
  if (text.size() > registry::max_tag_bytes || !is_utf8(text) || has_control_character(text))
    return {"a tag is at most 64 bytes of UTF-8 without control characters"};
  // It needs no room, so that a full singleton can say so.
  if (text.empty())
    rows_.erase(std::string{tag_row});
  else
    rows_.put(std::string{tag_row}, blob{text});
  return {};
}

std::string collections::tag() const {
  const auto* known = rows_.find(tag_row);
  return std::string{known != nullptr ? known->content.view() : ""};
}

row_refusal collections::send(outgoing_message message) {
  auto [name, content] = outbox_.make_row(std::move(message));
  return put(name, std::move(content));
}

// -- turns that nobody has requested --------------------------------------------------------------

bool collections::has_due_alarm(std::uint64_t now_ms) const {
  return alarms_.next_run_ms() != 0 && std::max(alarms_.next_run_ms(), pause_.until_ms) <= now_ms;
}

std::optional<named_alarm> collections::take_due_alarm(std::uint64_t now_ms) {
  if (!has_due_alarm(now_ms))
    return std::nullopt;
  unrequested_save_ = progress_.next;
  return alarms_.take_due(rows_, now_ms);
}

void collections::on_alarm_failed(std::uint64_t now_ms) {
  alarms_.pause_next(now_ms, settings_);
}

std::optional<outbox::attempt> collections::take_try(std::uint64_t now_ms, bool with_jobs) {
  return now_ms < pause_.until_ms ? std::nullopt : outbox_.take_try(now_ms, with_jobs);
}

void collections::on_reply(std::uint64_t now_ms, const std::string& lane,
                           const delivery_reply& reply, const outbox::answer_handler& run) {
  outbox_.on_reply(rows_, now_ms, lane, reply, run);
  if (!reply.answers.empty())
    unrequested_save_ = progress_.next;
}

delivery_reply collections::receive(std::uint64_t now_ms, const delivery& arrived,
                                    const inbox::handler& run) {
  return inbox_.receive(rows_, arrived, [&](const blob& body) -> result<blob> {
    if (now_ms < pause_.until_ms)
      return problem{"its receiver's last save was refused: see paxtor status"};
    auto answer = run(body);
    unrequested_save_ = progress_.next;
    return answer;
  });
}

// -- for the durable_instance ---------------------------------------------------------------------

bool collections::end_turn() {
  const auto changed = rows_.end_turn();
  for (const auto& name : changed)
    follow(name, progress_.next);
  return !changed.empty();
}

void collections::on_progress(const save_progress& progress) {
  progress_ = progress;
  outbox_.on_progress(progress);
  inbox_.on_saved(progress.version);
  if (unrequested_save_ != 0 && unrequested_save_ <= progress.committed)
    pause_ = {};
}

void collections::tick(std::uint64_t now_ms, std::uint64_t ahead_ms) {
  // The clock may have been set back since the pause began.
  pause_.until_ms = std::min(pause_.until_ms, now_ms + pause_.length_ms);
  alarms_.tick(now_ms);
  outbox_.tick(now_ms, ahead_ms);
  sweep_ms_ = rows_.has_hidden() ? now_ms - ahead_ms + settings_.messages.wake_every_ms : 0;
}

std::uint64_t collections::next_wake_ms() const {
  const auto work_ms = registry::wake_time(alarms_.next_run_ms(), outbox_.next_try_ms());
  return registry::wake_time(work_ms != 0 ? std::max(work_ms, pause_.until_ms) : 0,
                             outbox_.next_tick_ms());
}

registry::cell_extension collections::extension() const {
  const auto upkeep_ms = registry::wake_time(outbox_.wake_ms(), sweep_ms_);
  return {registry::wake_time(alarms_.first_due_ms(), upkeep_ms), tag(), outbox_.stuck()};
}

retry_pause collections::pause_after(std::uint64_t now_ms, bool refused) const {
  if (!refused || unrequested_save_ <= progress_.committed)
    return pause_;
  const auto length_ms =
    std::min(settings_.pause_after(pause_.length_ms), settings_.messages.longest_pause_ms);
  return {length_ms, now_ms + length_ms};
}

} // namespace paxtor::session
