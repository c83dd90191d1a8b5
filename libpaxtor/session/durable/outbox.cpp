// How an outbox follows its rows, and when each lane is due.

#include "libpaxtor/session/durable/outbox.hpp"

#include <algorithm>
#include <charconv>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/characters.hpp"
#include "libpaxtor/registry/cells/stuck_text.hpp"

namespace paxtor::session {

std::pair<std::string, blob> outbox::make_row(outgoing_message message) {
  ++last_number_;
  message.id = latest_id();
  return {name_of_message(last_number_), content_of_message(message)};
}

std::string outbox::latest_id() const {
  return hex_text(nonce_) + '-' + std::to_string(last_number_);
}

void outbox::on_changed(const row_table& rows, const std::string& name, std::uint64_t save) {
  auto message = read_message(rows, name);
  auto found = entries_.find(name);
  const bool is_new = found == entries_.end();
  if (is_new) {
    follow_refusal(name, message);
    if (!message)
      return;
    std::uint64_t number = 0;
    std::from_chars(name.data() + outbox_prefix.size(), name.data() + name.size(), number, 16);
    last_number_ = std::max(last_number_, number);
    if (message->is_refused && !canary("REFUSED_MESSAGE_IS_SENT"))
      return;
    found = entries_.try_emplace(name).first;
    if ((save == 0 || message->is_imported) && !canary("RESTART_FORGETS_TRIES"))
      found->second.state = message_state::in_doubt;
  } else {
    unlink(name, found->second);
  }
  auto& known = found->second;
  const auto& latest = message ? *message : known.message;
  const auto lane_name = lane_of(latest, name);
  auto& its_lane = lanes_.try_emplace(lane_name, lane{latest.is_job()}).first->second;
  const auto before = known.state;
  if (!message) {
    const bool could_return = before != message_state::answered || known.save > progress_.committed;
    if (could_return && !canary("LANE_PASSES_UNSAVED_DROP"))
      its_lane.leaving_save = save;
    unsaved_errors_.erase(name);
    entries_.erase(found);
    return schedule(lane_name);
  }

  known.message = std::move(*message);
  known.save = save;
  if (known.message.answered) {
    known.state = message_state::answered;
    known.answer = {};
    known.handler_error.clear();
    if (before != known.state && !known.delays_ack)
      its_lane.has_urgent_ack = true;
  } else if (!known.message.is_waiting()) {
    known.state = state_after(before, message_event::given_up);
    if (is_waiting(before))
      known.last_failure = its_lane.last_error.empty() ? known.message.error : its_lane.last_error;
  } else if (is_new && its_lane.has_only_acks()) {
    // The acks have failed, and this message has not.
    its_lane.pause = {};
  }
  if (is_given_up(before) != is_given_up(known.state) && !canary("LANE_PASSES_UNSAVED_DROP"))
    its_lane.leaving_save = std::max(its_lane.leaving_save, save);
  link(name, known);
  if (const auto& answer = known.message.answer)
    hear(name, known, *answer);
  schedule(lane_name);
}

void outbox::follow_refusal(const std::string& name,
                            const std::optional<outgoing_message>& message) {
  if (const auto before = refused_.extract(name)) {
    has_new_refusals_ = true;
    if (const auto cause = registry::cause_of(before.mapped()); --refusal_causes_.at(cause) == 0)
      refusal_causes_.erase(cause);
  }
  if (!message || !message->is_refused)
    return;
  has_new_refusals_ = true;
  refused_.emplace(name, message->error);
  ++refusal_causes_[registry::cause_of(message->error)];
}

std::set<std::string>& outbox::lane::names_in(message_state state) {
  if (!is_given_up(state))
    return is_waiting(state) ? waiting : answered;
  return asks_receiver(state) && (!is_job || canary("WITHDRAWN_JOB_BEGINS")) ? asking : decided;
}

void outbox::link(const std::string& name, entry& known) {
  lanes_.at(lane_of(known.message, name)).names_in(known.state).insert(name);
  plan_give_up(name, known);
}

void outbox::unlink(const std::string& name, entry& known) {
  lanes_.at(lane_of(known.message, name)).names_in(known.state).erase(name);
  if (known.due_ms != 0)
    (is_waiting(known.state) ? deadlines_ : withdrawn_).erase({known.due_ms, name});
  known.due_ms = 0;
}

void outbox::apply(const std::string& name, entry& known, message_event event) {
  const auto next = state_after(known.state, event);
  // A message that goes on waiting keeps its places.
  if (is_waiting(known.state) && is_waiting(next)) {
    known.state = next;
    return;
  }
  unlink(name, known);
  known.state = next;
  link(name, known);
}

void outbox::on_progress(const save_progress& progress) {
  if (std::exchange(progress_, progress).committed != progress.committed)
    for (const auto& lane_name : std::exchange(lanes_awaiting_save_, {}))
      schedule(lane_name);
}

void outbox::schedule(const std::string& lane_name) {
  const auto found = lanes_.find(lane_name);
  if (found == lanes_.end() || !found->second.sent.empty())
    return;
  auto& known = found->second;
  if (known.answered.empty())
    known.has_urgent_ack = known.repeats_acks = false;
  auto& ready = queue_of(known).ready;
  const auto ready_ms = known.needs_try() ? known.retry_ms() : 0;
  if (known.ready_ms != ready_ms) {
    ready.erase({std::exchange(known.ready_ms, ready_ms), lane_name});
    if (ready_ms != 0)
      ready.emplace(ready_ms, lane_name);
  }
  if (!known.needs_try() && known.decided.empty())
    lanes_.erase(found);
}

void outbox::reorder_lanes() {
  // None of these is empty, so none is erased.
  for (const auto& [lane_name, known] : lanes_)
    if (known.ready_ms != 0)
      schedule(lane_name);
}

void outbox::retry_now(std::uint64_t now_ms, const std::string& name) {
  const auto found = entries_.find(name);
  if (found == entries_.end())
    return;
  found->second.pause = {};
  plan_give_up(name, found->second);
  const auto lane_name = lane_of(found->second.message, name);
  auto& known = lanes_.at(lane_name);
  known.pause.on_success(now_ms);
  known.ack_ms = 0;
  closed_at_ms_ = std::max(closed_at_ms_, now_ms);
  schedule(lane_name);
}

void outbox::follow_clock(std::uint64_t now_ms) {
  if (now_ms >= closed_at_ms_ || canary("LANE_PAUSE_KEEPS_OLD_CLOCK"))
    return;
  closed_at_ms_ = now_ms;
  for (auto& [lane_name, known] : lanes_) {
    known.pause.follow_clock(now_ms);
    known.ack_ms = std::min(known.ack_ms, now_ms + limits_.tidies_after_ms);
  }
  reorder_lanes();
  for (const auto& [due_ms, name] : std::set{withdrawn_}) {
    auto& known = entries_.at(name);
    known.pause.follow_clock(now_ms);
    known.overdue_ms = std::min(known.overdue_ms, now_ms + limits_.withdrawal_ms);
    plan_give_up(name, known);
  }
}

} // namespace paxtor::session
