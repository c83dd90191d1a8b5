#include "libpaxtor/session/durable/erasure.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

namespace {

constexpr std::chrono::milliseconds erasure_pause{20};

/// Asks for the rows with this prefix behind `page`. None: there are no more.
std::optional<registry::query> rows_behind(const std::optional<stored_state>& page,
                                           std::string_view prefix) {
  // The pages share a link with the node's lease renewals.
  constexpr std::uint64_t page_bytes = std::uint64_t{64} << 10U;
  if (!page || page->next_part.empty())
    return std::nullopt;
  const auto from = std::max(page->next_part, std::string{prefix});
  if (!from.starts_with(prefix))
    return std::nullopt;
  return registry::query_state{state_kind::singleton, term::from_canonical(page->key), from,
                               page_bytes};
}

registry::query smallest_page(term name, std::string_view from = {}) {
  return registry::query_state{state_kind::singleton, std::move(name), std::string{from}, 1};
}

} // namespace

auto erasure::ask(phase next, decltype(step::request) request, duration delay) -> step {
  phase_ = next;
  if (next == phase::erasing || next == phase::last_erase || next == phase::releasing)
    return {std::move(request)};
  return {std::move(request),
          std::clamp<duration>(limits_.until - now_, erasure_pause, limits_.patience), delay};
}

auto erasure::begin(time_point now) -> step {
  now_ = now;
  delivers_until_ = now + std::min<duration>(limits_.patience, limits_.instance_until - now) / 2;
  return begin_pass();
}

auto erasure::begin_pass() -> step {
  // Callers wait now, so a sender that has failed in the last pass gets little time.
  const bool has_failed = !std::exchange(risk_, {}).empty();
  limits_.patience =
    has_failed ? std::max<duration>(limits_.patience / 5, erasure_pause) : limits_.patience;
  pass_until_ = std::min(limits_.until, now_ + limits_.patience);
  answers_.clear();
  // This page has no value, which may be large, and most singletons have no rows.
  return ask(phase::outline, smallest_page(name_, registry::inbox_prefix));
}

auto erasure::on_reply(time_point now, const registry::report& reply) -> step {
  using page = std::optional<stored_state>;
  now_ = now;
  switch (phase_) {
    case phase::outline: {
      const auto& outline = std::get<page>(reply);
      version_ = outline ? outline->version : 0;
      if (!outline || !outline->extended)
        return end_pass();
      const bool may_lose = limits_.forces || canary("ERASE_LOSES_MESSAGES");
      return ask(may_lose ? phase::answers : phase::outbox, smallest_page(name_));
    }
    case phase::outbox:
      return on_outbox(std::get<page>(reply));
    case phase::answers:
      return on_answers(std::get<page>(reply));
    case phase::sender:
      return on_sender(std::get<page>(reply));
    case phase::saving:
    case phase::ordering:
      return next_sender();
    case phase::holding:
      stopped_ = std::get<control_report>(reply).singleton;
      if (stopped_ && stopped_->session == 0)
        stopped_.reset();
      return await_end(stopped_);
    case phase::ending:
      return await_end(std::get<std::optional<singleton_report>>(reply));
    case phase::last_erase:
    case phase::erasing:
    case phase::releasing:
      break;
  }
  return {};
}

auto erasure::on_error(time_point now, errc code, const std::string& why) -> step {
  now_ = now;
  const bool has_changed = code == errc::busy || code == errc::conflict;
  switch (phase_) {
    case phase::outline:
    case phase::outbox:
    case phase::answers:
    case phase::holding:
    case phase::ending:
      // Only the erase itself can have an unknown outcome.
      return give_up(why, code == errc::outcome_unknown ? errc::timed_out : code);
    case phase::saving:
      // A sender that runs has mostly saved the answer by itself after one pause.
      if (code == errc::busy && std::exchange(was_busy_, true))
        return ask(phase::ordering,
                   sender_order{term::from_canonical(sender_.key), sender_.type,
                                order_to_keep(answers_.begin()->second, messages_)});
      [[fallthrough]];
    case phase::sender:
    case phase::ordering:
      if (code == errc::forbidden)
        return give_up(why, code);
      if (now < pass_until_
          && (has_changed || code == errc::not_delivered || code == errc::outcome_unknown
              || code == errc::overloaded))
        return read_sender(erasure_pause);
      risk_ = "its sender " + registry::brief(answers_.begin()->first)
              + " has not taken the answer: " + why;
      return now < pass_until_ ? next_sender() : end_pass();
    case phase::erasing:
      if (!has_changed || (code == errc::busy && !stops()))
        break;
      if (now >= limits_.until)
        return give_up(why);
      return stops() ? hold() : begin_pass();
    case phase::last_erase:
    case phase::releasing:
      break;
  }
  return {};
}

auto erasure::on_outbox(const std::optional<stored_state>& page) -> step {
  for (const auto& [row, message] : page ? messages_of(*page) : decltype(messages_){}) {
    // Like its alarms, its jobs and its messages to itself end with the singleton.
    if (!message.is_waiting() || message.is_job() || message.receiver == name_.text())
      continue;
    if (!message.is_refused && stops() && !has_held_) {
      if (now_ >= delivers_until_)
        return hold();
      auto again = begin_pass();
      again.delay = 5 * erasure_pause;
      return again;
    }
    would_lose_message_ = true;
    return give_up("its durable message to " + registry::brief(message.receiver)
                   + (message.is_refused ? " was refused" : " still waits"));
  }
  if (auto more = rows_behind(page, registry::outbox_prefix))
    return ask(phase::outbox, std::move(*more));
  return ask(phase::answers, smallest_page(name_));
}

auto erasure::on_answers(const std::optional<stored_state>& page) -> step {
  if (page)
    collect_answers(*page, answers_);
  if (auto more = rows_behind(page, registry::inbox_prefix))
    return ask(phase::answers, std::move(*more));
  answers_.erase(name_.text());
  return read_sender();
}

auto erasure::read_sender(duration delay) -> step {
  if (answers_.empty())
    return end_pass();
  if (now_ >= limits_.until)
    return give_up("its senders have not taken their answers in time");
  sender_ = {};
  messages_.clear();
  return ask(phase::sender, smallest_page(term::from_canonical(answers_.begin()->first)), delay);
}

auto erasure::on_sender(const std::optional<stored_state>& page) -> step {
  if (!page)
    return next_sender();
  // The version of the first page makes the save fail if a later one has another.
  if (sender_.version == 0)
    sender_ = *page;
  const auto& answers = answers_.begin()->second;
  for (auto& [row, message] : messages_of(*page))
    if (answers.contains(message.id))
      messages_.emplace(row, std::move(message));
  if (auto more = rows_behind(page, registry::outbox_prefix))
    return ask(phase::sender, std::move(*more));
  const auto order = order_to_keep(answers, messages_);
  if (order.ids.empty())
    return next_sender();
  // A save needs no host, and starts no singleton.
  return ask(phase::saving, registry::command{save_of_order(sender_, messages_, order)});
}

auto erasure::next_sender() -> step {
  answers_.erase(answers_.begin());
  was_busy_ = false;
  return read_sender();
}

auto erasure::end_pass() -> step {
  // The instance may be about to answer other senders than the one that has failed.
  if (!risk_.empty())
    return stops() && !has_held_ && now_ < limits_.instance_until ? hold() : give_up(risk_);
  auto exact = erase_;
  auto& if_version = stops() ? std::get<registry::control>(exact).if_version
                             : std::get<registry::save>(exact).if_version;
  if (if_version)
    return ask(phase::last_erase, erase_);
  if_version = version_;
  return ask(phase::erasing, std::move(exact));
}

auto erasure::hold() -> step {
  const auto delay = std::exchange(has_held_, true) ? duration{erasure_pause} : duration{};
  return ask(phase::holding,
             registry::command{registry::control{{}, name_, registry::control_action::hold, {}}},
             delay);
}

auto erasure::await_end(const std::optional<singleton_report>& singleton) -> step {
  if (!singleton || singleton->state != singleton_state::stopping)
    return begin_pass();
  if (now_ >= limits_.instance_until)
    return give_up("its instance was still at work");
  return ask(phase::ending, registry::query{registry::query_name{name_}}, erasure_pause);
}

auto erasure::give_up(const std::string& why, errc code) -> step {
  if (risk_.empty())
    risk_ = why.empty() ? "a request has failed" : why;
  if (limits_.forces)
    return ask(phase::last_erase, erase_);
  refusal_ = code;
  if (!has_held_)
    return {};
  return ask(phase::releasing, registry::command{registry::control{
                                 {}, name_, registry::control_action::release, {}}});
}

} // namespace paxtor::session
