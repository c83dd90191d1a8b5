// How an outbox follows its rows, and when each lane is due.

#include "libpaxtor/session/durable/outbox.hpp"

#include <algorithm>
#include <charconv>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

std::pair<std::string, blob> outbox::make_row(outgoing_message message) {
  ++last_number_;
  message.id = sixteen_hex_digits(nonce_) + '-' + std::to_string(last_number_);
  return {name_of_message(last_number_), content_of_message(message)};
}

bool outbox::on_changed(const row_table& rows, const std::string& name, std::uint64_t save) {
  auto message = read_message(rows, name);
  auto found = entries_.find(name);
  if (found == entries_.end() && !message)
    return true;
  if (found == entries_.end()) {
    std::uint64_t number = 0;
    std::from_chars(name.data() + outbox_prefix.size(), name.data() + name.size(), number, 16);
    last_number_ = std::max(last_number_, number);
    found = entries_.try_emplace(name).first;
    found->second.may_have_run = save == 0 && !canary("RESTART_FORGETS_TRIES");
  } else {
    unlink(name, found->second);
  }
  auto& known = found->second;
  const bool needs_save = !std::exchange(known.change_can_wait, false);
  const auto lane_name = lane_of(message ? *message : known.message, name);
  if (message) {
    known.message = std::move(*message);
    known.save = save;
    link(name, known);
  } else {
    const bool could_return = !known.message.answered || known.save > progress_.committed;
    if (could_return && !canary("LANE_PASSES_UNSAVED_DROP"))
      lanes_.at(lane_name).erasing_save = save;
    unsaved_errors_.erase(name);
    entries_.erase(found);
  }
  schedule(lane_name);
  return needs_save;
}

void outbox::link(const std::string& name, entry& known) {
  const auto& message = known.message;
  auto& into = lanes_.try_emplace(lane_of(message, name), lane{message.is_job()}).first->second;
  into.names_like(known).insert(name);
  plan_give_up(name, known);
}

void outbox::unlink(const std::string& name, entry& known) {
  lanes_.at(lane_of(known.message, name)).names_like(known).erase(name);
  if (known.due_ms != 0)
    (known.message.is_waiting() ? deadlines_ : withdrawn_).erase({known.due_ms, name});
  known.due_ms = 0;
}

void outbox::on_progress(const save_progress& progress) {
  if (progress.next != progress_.next)
    tidy_save_ms_ = 0;
  if (std::exchange(progress_, progress).committed != progress.committed)
    for (const auto& lane_name : std::exchange(lanes_awaiting_save_, {}))
      schedule(lane_name);
}

void outbox::schedule(const std::string& lane_name) {
  const auto found = lanes_.find(lane_name);
  if (found == lanes_.end() || !found->second.sent.empty())
    return;
  auto& known = found->second;
  auto& ready = queue_of(known).ready;
  const auto ready_ms = known.empty() ? 0 : known.retry_ms();
  if (known.ready_ms != 0 && known.ready_ms != ready_ms)
    ready.erase({known.ready_ms, lane_name});
  if (ready_ms == 0)
    lanes_.erase(found);
  else if (std::exchange(known.ready_ms, ready_ms) != ready_ms)
    ready.emplace(ready_ms, lane_name);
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
  known.tidy_ms = 0;
  tidy_save_ms_ = std::min(tidy_save_ms_, now_ms);
  closed_at_ms_ = std::max(closed_at_ms_, now_ms);
  schedule(lane_name);
}

void outbox::follow_clock(std::uint64_t now_ms) {
  if (now_ms >= closed_at_ms_ || canary("LANE_PAUSE_KEEPS_OLD_CLOCK"))
    return;
  closed_at_ms_ = now_ms;
  tidy_save_ms_ = std::min(tidy_save_ms_, now_ms + limits_.tidies_after_ms);
  for (auto& [lane_name, known] : lanes_) {
    known.pause.follow_clock(now_ms);
    known.tidy_ms = std::min(known.tidy_ms, now_ms + limits_.tidies_after_ms);
  }
  reorder_lanes();
  for (const auto& [due_ms, name] : std::set{withdrawn_}) {
    auto& known = entries_.at(name);
    known.pause.follow_clock(now_ms);
    known.unknown_at_ms = std::min(known.unknown_at_ms, now_ms + limits_.withdrawal_ms);
    plan_give_up(name, known);
  }
}

} // namespace paxtor::session
