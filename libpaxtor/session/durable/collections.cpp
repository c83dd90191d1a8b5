#include "libpaxtor/session/durable/collections.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::session {

namespace {

/// The most that a `stored_row` takes beside its content.
constexpr std::size_t row_wrapping_bytes = 24;

/// C18: a message frees its body and its row's overhead. Its handler may use the body and half of
/// the overhead, and the handler of its answer the other half. A new message costs more than that,
/// so a chain of messages cannot grow without end.
constexpr std::size_t share_of_message_row = registry::part_overhead / 2;

/// With less room, a receiver wants to forget its answers at once.
constexpr std::size_t room_for_answers = registry::max_singleton_bytes / 8;

/// C18: the outbox of a full singleton takes so many messages of this size.
constexpr std::size_t reserved_messages = 16;
constexpr std::size_t max_reserved_message_bytes = std::size_t{4} << 10U;

} // namespace

collections::collections(const registry::cell& stored, const durable_settings& settings,
                         back_off pause)
    : settings_(settings),
      rows_(stored.parts, settings.sweep_bytes),
      alarm_ms_(stored.alarm_ms),
      outbox_(settings.nonce, settings.messages),
      inbox_(stored.version, settings.nonce, settings.max_forgotten),
      pause_(pause) {
  on_progress({.version = stored.version});
  for (const auto& [name, row] : rows_.all())
    follow(name, 0);
  alarms_.set({}, alarm_ms_);
}

void collections::follow(const std::string& name, std::uint64_t save) {
  if (name.starts_with(outbox_prefix))
    outbox_.on_changed(rows_, name, save);
  else if (name.starts_with(registry::map_prefix))
    alarms_.set(name, due_ms_of(name));
}

// -- during a turn --------------------------------------------------------------------------------

std::size_t collections::room() const {
  // The next saves erase what was cleared. Until then, the cell has room for one turn beside it.
  const auto cleared = canary("CLEAR_FREES_NO_ROOM") ? 0 : rows_.hidden_bytes();
  const auto limit =
    registry::max_singleton_bytes + room_of_message_ + std::min(cleared, max_turn_bytes);
  return limit - std::min(limit, rows_.bytes() + other_bytes_);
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

std::vector<std::pair<std::string, blob>> collections::requests_without_handlers() const {
  std::vector<std::pair<std::string, blob>> changed;
  const auto& all = rows_.all();
  for (auto row = all.lower_bound(outbox_prefix);
       row != all.end() && row->first.starts_with(outbox_prefix); ++row)
    if (auto message = read_message(rows_, row->first); message && !message->answer_handler.empty())
      changed.emplace_back(row->first, content_of_message(as_one_way(std::move(*message))));
  return changed;
}

row_refusal collections::check_erase() const {
  std::size_t bytes = 0;
  for (const auto& [name, content] : requests_without_handlers())
    bytes += registry::wire_size(name, content.size() + row_wrapping_bytes);
  if (bytes == 0 || check_turn({}, bytes).why.empty())
    return {};
  return {
    "over 2 MiB of its durable requests and jobs have had no answer: erase it when they have"};
}

void collections::erase_user_data() {
  for (const auto& [name, content] : requests_without_handlers())
    rows_.put(name, content);
  has_erased_in_turn_ = true;
  set_alarm(0);
  rows_.clear(registry::map_prefix);
  rows_.erase(std::string{tag_row});
  if (!started_)
    for (const auto& name : rows_.changed_in_turn())
      forget_if_cancelled(name);
}

void collections::forget_if_cancelled(const std::string& name) {
  if (!started_ && rows_.find(name) == nullptr)
    alarms_.set(name, 0);
}

void collections::set_alarm(std::uint64_t due_ms) {
  is_ringing_ = false;
  const auto before_ms = std::exchange(alarm_ms_, std::min(due_ms, registry::latest_alarm_ms));
  if (before_ms != alarm_ms_ && !alarm_before_turn_ms_)
    alarm_before_turn_ms_ = before_ms;
}

row_refusal collections::set_alarm(const named_alarm& alarm) {
  const auto name = name_of_alarm(alarm.kind, alarm.id);
  if (!name)
    return {name.why()};
  auto refusal = alarm.due_ms == 0 ? erase(*name) : put(*name, content_of_alarm(alarm.due_ms));
  forget_if_cancelled(*name);
  return refusal;
}

std::uint64_t collections::alarm_ms(const std::string& kind, const std::string& id) const {
  const auto name = name_of_alarm(kind, id);
  return name ? due_ms_of(*name) : 0;
}

std::uint64_t collections::due_ms_of(const std::string& name) const {
  return name.empty() ? alarm_ms_ : read_alarm(rows_, name).value_or(named_alarm{}).due_ms;
}

void collections::write_alarm(const std::string& name, std::uint64_t due_ms) {
  if (name.empty())
    set_alarm(due_ms);
  else if (due_ms == 0)
    rows_.erase(name);
  else
    rows_.put(name, content_of_alarm(due_ms));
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
  auto refusal = put(name, content);
  if (refusal.code != errc::full || !has_reserve_for(content))
    return refusal;
  refusal = check_turn(name, content.size() + row_wrapping_bytes);
  if (refusal.why.empty())
    rows_.put(name, std::move(content));
  return refusal;
}

std::optional<std::string> collections::keep_refused(const outgoing_message& message,
                                                     const std::string& error) {
  if (message.withdrawn != withdrawal::none || canary("REFUSED_MESSAGE_IS_DELETED"))
    return std::nullopt;
  auto kept = message;
  kept.is_refused = true;
  kept.is_imported = false;
  kept.answer.reset();
  // The errors of a full outbox must not take the room that the cell keeps for receipts.
  const bool has_room = rows_.bytes() <= registry::max_singleton_bytes + registry::max_cell_bytes;
  kept.error = has_room ? registry::brief("its receiver refused it: " + error) : "refused";
  const auto [name, content] = outbox_.make_row(std::move(kept));
  const auto before = rows_.bytes();
  rows_.put(name, content);
  // The old row loses its body in the same turn.
  credit_ += rows_.bytes() - before - message.body.size();
  return outbox_.latest_id();
}

bool collections::has_reserve_for(const blob& content) const {
  std::size_t messages = 0;
  const auto& all = rows_.all();
  for (auto row = all.lower_bound(outbox_prefix);
       row != all.end() && row->first.starts_with(outbox_prefix) && messages < reserved_messages;
       ++row)
    ++messages;
  return messages < reserved_messages && content.size() <= max_reserved_message_bytes;
}

std::size_t collections::cancel(const std::string& handler, const std::string& id) {
  const auto names = outbox_.find_requests(rows_, handler, id);
  for (const auto& name : names)
    if (auto message = read_message(rows_, name))
      rows_.put(name, content_of_message(as_withdrawn(std::move(*message), withdrawal::cancelled)));
  return names.size();
}

row_refusal collections::check_cancel(const std::string& handler, const std::string& id) const {
  std::size_t bytes = 0;
  for (const auto& name : outbox_.find_requests(rows_, handler, id))
    if (auto message = read_message(rows_, name)) {
      const auto content = content_of_message(as_withdrawn(*message, withdrawal::cancelled));
      bytes += registry::wire_size(name, content.size() + row_wrapping_bytes);
    }
  return check_turn({}, bytes);
}

// -- turns that nobody has requested --------------------------------------------------------------

template <class Handler>
auto collections::with_room_of_message(std::size_t bytes, const Handler& handler) {
  room_of_message_ = canary("FULL_SINGLETON_BLOCKS_MESSAGES") ? 0 : bytes;
  auto outcome = handler();
  room_of_message_ = 0;
  return outcome;
}

void collections::rewrite(const std::function<void()>& change) {
  const auto before = rows_.bytes();
  change();
  credit_ += rows_.bytes() - std::min(rows_.bytes(), before);
}

std::optional<std::string> collections::due_alarm(std::uint64_t now_ms) const {
  if (alarms_.next_run_ms() == 0 || std::max(alarms_.next_run_ms(), pause_.until_ms()) > now_ms)
    return std::nullopt;
  return alarms_.next_name();
}

named_alarm collections::take_due_alarm() {
  const auto& name = alarms_.next_name();
  auto alarm = read_alarm(rows_, name).value_or(named_alarm{{}, {}, alarm_ms_});
  write_alarm(name, alarms_.find(name)->afterwards_ms);
  is_ringing_ = name.empty();
  unrequested_save_ = progress_.next;
  return alarm;
}

void collections::on_alarm_failed(std::uint64_t now_ms) {
  alarms_.pause_next(now_ms, settings_.alarm_pauses);
}

std::optional<outbox::attempt> collections::take_try(std::uint64_t now_ms, bool with_jobs) {
  // A message whose deadline has passed must be withdrawn first.
  if (now_ms < pause_.until_ms() || (must_give_up(now_ms) && !canary("OVERDUE_MESSAGE_IS_SENT")))
    return std::nullopt;
  return outbox_.take_try(now_ms, with_jobs);
}

bool collections::must_give_up(std::uint64_t now_ms) const {
  const auto due_ms = outbox_.next_give_up_ms();
  return due_ms != 0 && std::max(due_ms, pause_.until_ms()) <= now_ms;
}

outbox::outcome_handler collections::with_credit(const outbox::outcome_handler& tell) {
  return
    [this, &tell](const outgoing_message& message, message_outcome outcome, const blob& answer) {
      // The handler of the answer before this one may have erased the key.
      auto failure = with_room_of_message(message.body.size() + share_of_message_row, [&] {
        return has_erased_in_turn_ ? tell(as_one_way(message), outcome, answer)
                                   : tell(message, outcome, answer);
      });
      // Without a handler nothing grows, and the save that carries the mark must gain nothing by
      // it.
      if (!message.answer_handler.empty() || outcome != message_outcome::answer
          || canary("MARK_GIVES_CREDIT")) {
        credit_ += failure ? 0 : share_of_message_row;
        unrequested_save_ = progress_.next;
      }
      return failure;
    };
}

void collections::give_up_next(std::uint64_t now_ms, const outbox::job_recaller& recall,
                               const outbox::outcome_handler& tell) {
  outbox_.give_up_next(rows_, now_ms, recall, with_credit(tell));
}

bool collections::save_next_error() {
  bool has_written = false;
  rewrite([&] { has_written = outbox_.save_next_error(rows_); });
  return has_written;
}

bool collections::obey(std::uint64_t now_ms, const message_order& order, const std::string& name) {
  auto message = read_message(rows_, name);
  if (!message || (message->id != order.ids.at(name) && !canary("ORDER_HITS_ANY_MESSAGE")))
    return false;
  outbox_.retry_now(now_ms, name);
  deferred_.end();
  // The reply tells the operator that the row is saved as it is now, also if its mark was deferred.
  owes_save_ = owes_save_ || rows_.has_change(name);
  // C19: the operator has seen it as waiting only because its mark was not saved yet.
  if (order.action == message_order::kind::drop && message->answered && message->error.empty())
    return false;
  if (const auto changed = after_order(order, std::move(*message)))
    rewrite([&] { rows_.put(name, content_of_message(*changed)); });
  else
    rows_.erase(name);
  return true;
}

bool collections::on_reply(std::uint64_t now_ms, const std::string& lane,
                           const delivery_reply& reply, const outbox::outcome_handler& tell) {
  return outbox_.on_reply(rows_, deferred_, now_ms, lane, reply, with_credit(tell));
}

delivery_reply collections::receive(std::uint64_t now_ms, const delivery& arrived,
                                    const inbox::handler& run) {
  // C19: the reply may confirm an ack only behind the save that erases its answer.
  const bool can_wait = arrived.can_wait && arrived.messages.empty();
  bool is_pending = false;
  for (const auto& id : arrived.answered) {
    const auto name = inbox::name_of_answer(id);
    const bool has_answer = rows_.find(name) != nullptr;
    if (!has_answer && !rows_.has_change(name))
      continue;
    (can_wait ? is_pending : owes_save_) = true;
    if (can_wait && has_answer)
      deferred_.defer(name, now_ms + settings_.messages.tidies_after_ms);
  }
  const auto run_with_room = [&](const delivery::message& message) -> result<blob> {
    if (now_ms < pause_.until_ms() && !message.withdrawn)
      return problem{"its receiver's last save was refused: see paxtor status"};
    const auto freed = message.body.size() + share_of_message_row;
    auto answer = message.withdrawn ? blob{std::string{withdrawn_answer}}
                                    : with_room_of_message(freed, [&] { return run(message); });
    unrequested_save_ = progress_.next;
    // The row of its answer goes again too.
    if (answer)
      credit_ += freed + inbox_prefix.size() + arrived.sender.size()
                 + registry::part_size(message.id, answer->size() + row_wrapping_bytes);
    return answer;
  };
  auto reply = inbox_.receive(rows_, now_ms, arrived, run_with_room);
  reply.is_pending = is_pending;
  reply.wants_ack_now = room() < room_for_answers && !canary("RECEIVER_NEVER_HURRIES");
  return reply;
}

// -- for an instance that its wake time has started -----------------------------------------------

std::uint64_t collections::function_due_ms(std::uint64_t woken_for_ms) const {
  const auto first_alarm_ms = alarms_.next_run_ms();
  // The leader's clock may be far ahead of the host's, which must not pass the alarm back to it.
  const bool is_woken_for_alarm = first_alarm_ms != 0 && first_alarm_ms <= woken_for_ms;
  return is_woken_for_alarm || outbox_.needs_handlers() || canary("TIDYING_RUNS_FUNCTION")
           ? 1
           : first_alarm_ms;
}

// -- for the durable_instance ---------------------------------------------------------------------

bool collections::on_started(std::uint64_t now_ms, bool has_alarm_handler) {
  started_ = true;
  auto names = rows_.changed_in_turn();
  // Without a handler, the single alarm only wakes the singleton, whose function sets the next one.
  if (has_alarm_handler)
    names.emplace_back();
  std::vector<std::pair<std::string, std::uint64_t>> postponed;
  for (const auto& name : names) {
    const auto* saved = alarms_.find(name);
    if (saved != nullptr && saved->due_ms <= now_ms + settings_.clock_tolerance_ms
        && due_ms_of(name) > std::max(now_ms, saved->due_ms) && !canary("START_POSTPONES_ALARM")) {
      postponed.emplace_back(name, due_ms_of(name));
      write_alarm(name, saved->due_ms);
    }
  }
  const bool has_changed = end_turn();
  for (const auto& [name, afterwards_ms] : postponed)
    alarms_.set(name, due_ms_of(name), afterwards_ms);
  return has_changed;
}

bool collections::end_turn() {
  is_ringing_ = has_erased_in_turn_ = false;
  bool needs_save = std::exchange(owes_save_, false);
  for (const auto& name : rows_.end_turn()) {
    follow(name, progress_.next);
    needs_save = !deferred_.take(name) || needs_save;
  }
  if (!std::exchange(alarm_before_turn_ms_, std::nullopt))
    return needs_save;
  alarms_.set({}, alarm_ms_);
  return true;
}

void collections::undo_turn() {
  is_ringing_ = has_erased_in_turn_ = false;
  rows_.undo_turn();
  if (!canary("FAILED_TURN_KEEPS_ALARM"))
    alarm_ms_ = std::exchange(alarm_before_turn_ms_, std::nullopt).value_or(alarm_ms_);
}

void collections::on_progress(const save_progress& progress) {
  if (progress.next != progress_.next)
    deferred_.end();
  progress_ = progress;
  outbox_.on_progress(progress);
  inbox_.on_saved(progress.version);
  if (unrequested_save_ != 0 && unrequested_save_ <= progress.committed)
    pause_ = {};
}

void collections::stop_deferring() {
  deferred_.close();
  outbox_.stop_delaying_acks();
}

void collections::tick(std::uint64_t now_ms, std::uint64_t ahead_ms) {
  pause_.follow_clock(now_ms);
  alarms_.follow_clock(now_ms);
  deferred_.tick(now_ms, settings_.messages.tidies_after_ms);
  outbox_.tick(now_ms, ahead_ms);
  inbox_.tick(now_ms, settings_.challenge_patience_ms);
  sweep_ms_ = rows_.has_hidden() ? now_ms - ahead_ms + settings_.messages.wake_every_ms : 0;
}

std::uint64_t collections::next_wake_ms() const {
  const auto work_ms = registry::wake_time(
    alarms_.next_run_ms(), registry::wake_time(outbox_.next_try_ms(), outbox_.next_give_up_ms()));
  const auto tidy_ms = registry::wake_time(
    canary("TIDYING_HAS_NO_TIMER") ? 0 : deferred_.due_ms(),
    awaits_sender() ? inbox_.challenged_ms() + settings_.challenge_patience_ms : 0);
  return registry::wake_time(work_ms != 0 ? std::max(work_ms, pause_.until_ms()) : 0,
                             registry::wake_time(outbox_.next_tick_ms(), tidy_ms));
}

registry::cell_extension collections::extension() const {
  const auto upkeep_ms = registry::wake_time(outbox_.wake_ms(), sweep_ms_);
  return {registry::wake_time(alarms_.first_named_ms(), upkeep_ms), tag(), outbox_.stuck()};
}

back_off collections::pause_after(std::uint64_t now_ms, bool refused) const {
  return pause_after_turn(now_ms, refused && unrequested_save_ > progress_.committed);
}

back_off collections::pause_after_turn(std::uint64_t now_ms, bool comes_again) const {
  auto next = pause_;
  if (comes_again)
    next.on_failure(now_ms, settings_.refusal_pauses);
  return next;
}

} // namespace paxtor::session
