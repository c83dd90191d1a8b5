// The turns of a durable_core: what the user's code changes, and how one turn is undone.

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "actors/durable/durable_core.hpp"
#include "libpaxtor/session/durable/row_names.hpp"

namespace paxtor::detail {

namespace {

/// Then the messages in the mailbox get their turns.
constexpr int max_alarms_in_a_row = 64;

} // namespace

void require(const session::row_refusal& refusal) {
  if (!refusal.why.empty())
    throw state_error{refusal.code, refusal.why};
}

void durable_core::warn(const std::string& text, const std::string& why) const {
  mistakes_.log.warn(text, {{"name", instance_->key()}, {"why", why}});
}

// -- turns ----------------------------------------------------------------------------------------

void durable_core::begin_turn(bool keeps_copy) {
  rules_.end_turn();
  if (rules_.is_save_full()) {
    // A value that cannot be saved is refused when no save is open.
    if (const auto value = encode_value())
      rules_.queue_save(read_clocks(), *value);
    send_save(rules_.take_queued());
  }
  turn_ = {keeps_copy || uses_rows_ || checks_size(), rules_.edited(), erased_, actions_.size()};
}

void durable_core::note_change() {
  // CAF runs the handler of a `.then` without asking, so its first change begins its turn.
  const auto* element = instance_->awaits_replies() ? self_->current_mailbox_element() : nullptr;
  if (element != nullptr && element->mid.is_response() && element->mid != turn_.response) {
    begin_turn(false);
    turn_.response = element->mid;
  }
  answer_path_.set_has_changed(true);
  settle_soon();
}

void durable_core::check_turn_size() {
  if (!turn_.has_edited || !checks_size())
    return;
  (void)read_clocks();
  const auto value = encode_value();
  require({value ? rules_.check_size(*value) : value.why()});
  encoded_ = *value;
}

bool durable_core::undo_turn() {
  if (turn_.copy) {
    self_->state_from_json(turn_.copy->first);
    unknown_ = std::move(turn_.copy->second);
  } else if (turn_.has_edited) {
    if (turn_.had_edits)
      return false;
    self_->reset_state();
    unknown_ = {};
    load_value();
  }
  erased_ = turn_.was_erased;
  actions_.resize(turn_.actions);
  rules_.undo_turn();
  turn_ = {};
  return true;
}

std::string durable_core::finish_turn(const std::function<void()>& handler) {
  try {
    handler();
    check_turn_size();
    return {};
  } catch (...) {
    const auto why = actors::text_of_exception();
    undo_turn();
    return why.empty() ? "an exception without a text" : why;
  }
}

std::string durable_core::run_turn(const std::function<void()>& handler) {
  begin_turn(true);
  return rules_.is_backlogged() ? "too many of its saves are waiting" : finish_turn(handler);
}

void durable_core::run_action(const std::function<void()>& action) {
  begin_turn(false);
  action();
}

// -- what handlers call ---------------------------------------------------------------------------

void durable_core::note_edit() {
  note_change();
  if (!turn_.has_edited && turn_.had_edits && turn_.keeps_copy)
    turn_.copy.emplace(self_->state_to_json(), unknown_);
  turn_.has_edited = true;
  encoded_.reset();
  erased_ = false;
  rules_.on_edit();
}

session::collections& durable_core::edit_rows() {
  note_change();
  use_rows();
  return rows();
}

void durable_core::raise_schema() {
  if (rules_.schema() < write_schema_ && !rules_.edited())
    note_edit();
}

void durable_core::erase() {
  note_edit();
  self_->reset_state();
  erased_ = true;
  unknown_ = {};
  set_alarm(0);
  rows().erase_user_data();
}

state_room durable_core::room() const {
  const auto used = registry::part_size(registry::value_part, rules_.value().size());
  return {registry::max_cell_bytes - std::min(used, registry::max_cell_bytes),
          rules_.rows().room()};
}

void durable_core::after_save(std::function<void()> action) {
  if (!action)
    return;
  actions_.push_back(std::move(action));
  settle_soon();
}

// -- alarms ---------------------------------------------------------------------------------------

void durable_core::on_alarm(std::function<void(wall_time)> handler) {
  alarm_handler_ =
    handler ? std::make_shared<std::function<void(wall_time)>>(std::move(handler)) : nullptr;
}

void durable_core::on_alarm(const std::string& kind, named_alarm_handler handler) {
  require({session::check_short_name(kind)});
  use_rows();
  named_alarm_handlers_[kind] = std::make_shared<named_alarm_handler>(std::move(handler));
}

void durable_core::set_alarm(std::uint64_t due_ms) {
  note_change();
  rules_.set_alarm(due_ms);
}

void durable_core::run_alarm(std::uint64_t now) {
  if (rules_.alarm_ms() == 0 || rules_.alarm_ms() > now || rules_.is_backlogged())
    return;
  begin_turn(true);
  const auto due = rules_.take_due_alarm(now);
  if (!due)
    return;
  const auto handler = alarm_handler_;
  if (!handler) {
    mistakes_.log.warn(
      "a durable singleton's alarm is due, but it has no handler, so the alarm stays: call "
      "on_alarm or cancel_alarm",
      {{"name", instance_->key()}});
    rules_.on_alarm_failed(now, *due);
    return;
  }
  meter_->count_alarm(*due, now);
  const auto why = finish_turn([&] { (*handler)(wall_time{std::chrono::milliseconds{*due}}); });
  if (!why.empty()) {
    warn("a durable singleton's alarm handler threw: its changes are undone, and it will run again",
         why);
    rules_.on_alarm_failed(now, *due);
    return;
  }
  rules_.on_alarm_done();
  admit_actions();
}

void durable_core::run_named_alarms(std::uint64_t now) {
  for (int done = 0; done < max_alarms_in_a_row && rows().has_due_alarm(now) && !rules_.closing()
                     && !rules_.is_backlogged();
       ++done) {
    begin_turn(true);
    const auto alarm = rows().take_due_alarm(now);
    if (!alarm)
      return;
    meter_->count_alarm(alarm->due_ms, now);
    const auto why = finish_turn([&] {
      const auto known = named_alarm_handlers_.find(alarm->kind);
      if (known == named_alarm_handlers_.end())
        throw std::runtime_error{"the singleton's function has not called on_alarm for this kind"};
      const auto handler = known->second;
      (*handler)(alarm->id, wall_time{std::chrono::milliseconds{alarm->due_ms}});
    });
    if (!why.empty()) {
      warn("a durable singleton's named alarm has failed: its changes are undone, and it will run "
           "again",
           alarm->kind + " " + alarm->id + ": " + why);
      rows().on_alarm_failed(now);
    }
    admit_actions();
  }
}

} // namespace paxtor::detail
