#include "libpaxtor/session/client/command_queue.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/paxos/loss_probe.hpp"

namespace paxtor::session {

namespace {

/// Two ttls, in intervals between renewals.
constexpr int overtaken_wait_renewals = 12;

/// Among so many of the latest commands, a start looks for one to join.
constexpr std::size_t starts_looked_for = 128;

} // namespace

seq command_queue::done_below() const {
  return open_.empty() ? next_ : open_.begin()->first;
}

void command_queue::push(std::shared_ptr<registry::command> what, request_id request) {
  backlog_.push_back({std::move(what), request, false, true, {}, 0});
  if (request.valid())
    wanted_.insert(wanted_.end(), request);
  else
    ++reports_;
}

void command_queue::push_start(registry::started::instance start, bool can_wait) {
  // Of this instance's own commands it overtakes only saves, which count before and after it.
  const auto recent = static_cast<std::ptrdiff_t>(std::min(backlog_.size(), starts_looked_for));
  for (auto earlier = backlog_.rbegin(); earlier != backlog_.rbegin() + recent; ++earlier) {
    auto* report = std::get_if<registry::started>(earlier->what.get());
    if (report != nullptr && report->more.size() + 1 < registry::max_bundled_reports) {
      report->more.push_back(std::move(start));
      earlier->can_wait = earlier->can_wait && can_wait;
      return;
    }
  }
  push(registry::started{{}, std::move(start.name), start.grant, start.actor});
  backlog_.back().can_wait = can_wait;
}

std::vector<command_queue::outgoing>
command_queue::take(time_point now, session_id session,
                    const std::function<bool(const item&)>& first, voter_id to) {
  std::vector<outgoing> result;
  result.reserve(std::min(waiting(), registry::max_window - open_.size()));
  while (!backlog_.empty() && next_.value - done_below().value < registry::max_window) {
    if (!is_wanted(backlog_.front())) {
      backlog_.pop_front();
      continue;
    }
    PAXTOR_CHECK("I20", open_.empty() || open_.rbegin()->first < next_);
    const auto i = open_.emplace_hint(open_.end(), next_, std::move(backlog_.front()));
    backlog_.pop_front();
    if (i->second.request.valid()) {
      by_request_.insert_or_assign(by_request_.end(), i->second.request, next_);
      wanted_.erase(i->second.request);
    } else {
      --reports_;
    }
    next_ = next_.next();
  }
  PAXTOR_CHECK("I160", !backlog_.empty() || waiting() == 0);
  for (auto i = open_.lower_bound(look_from_); i != open_.end(); ++i) {
    auto& [number, x] = *i;
    if (!x.to_send)
      continue;
    const bool patient = !x.ever_sent && (first(x) || x.can_wait);
    // done_below is of this moment, so it is set anew each time.
    if (auto* from = registry::origin_of(*x.what))
      *from = {session, number, done_below()};
    result.push_back({encode(*x.what), patient});
    x.bytes = result.back().bytes.size();
    x.to_send = false;
    x.ever_sent = true;
    x.sent_at = now;
    x.sent_to = to;
    x.overtaken = false;
    ++x.tries;
  }
  look_from_ = next_;
  if (!last_look_)
    last_look_ = now;
  return result;
}

void command_queue::send_again() {
  look_from_ = seq{1};
  for (auto& [number, x] : open_)
    x.to_send = true;
}

bool command_queue::send_again_if_due(time_point now, duration quick, duration slow,
                                      time_point lost_before) {
  if (open_.empty() || (last_look_ && now < *last_look_ + quick))
    return false;
  last_look_ = now;
  std::size_t bytes = 0;
  for (const auto& [number, x] : open_)
    bytes += x.bytes;
  const bool bulk = bytes > paxos::max_repeated_bytes && !canary("COMMANDS_REPEATED_BY_TIME");
  const auto may_be_lost = [&, wait = overtaken_wait_renewals * slow](const item& x,
                                                                      time_point at) {
    return !x.overtaken || overtaken_rule_.due(at, x.sent_at, x.tries, wait, wait);
  };
  bool needs_probe = false;
  for (auto& [number, x] : open_) {
    if (x.to_send || !rule_.due(now, x.sent_at, x.tries, quick, slow))
      continue;
    if (bulk && (x.sent_at >= lost_before || !may_be_lost(x, lost_before))) {
      needs_probe = needs_probe || may_be_lost(x, now);
    } else {
      x.to_send = true;
      look_from_ = std::min(look_from_, number);
    }
  }
  return needs_probe;
}

void command_queue::on_probe_sent(voter_id voter) {
  for (auto& [number, x] : open_)
    if (x.sent_to.valid() && x.sent_to != voter)
      x.overtaken = true;
}

void command_queue::on_link_down(voter_id voter) {
  for (auto& [number, x] : open_) {
    if (x.sent_to == voter) {
      x.sent_to = {};
      x.overtaken = false;
    }
  }
}

const command_queue::item* command_queue::find(seq number) const {
  auto i = open_.find(number);
  return i == open_.end() ? nullptr : &i->second;
}

std::optional<seq> command_queue::number_of(request_id request) const {
  auto i = by_request_.find(request);
  return i == by_request_.end() ? std::nullopt : std::optional{i->second};
}

std::optional<command_queue::item> command_queue::done(time_point now, seq number) {
  auto i = open_.find(number);
  if (i == open_.end())
    return std::nullopt;
  auto result = std::move(i->second);
  rule_.answered(now, result.sent_at);
  if (result.overtaken)
    overtaken_rule_.answered(now, result.sent_at);
  open_.erase(i);
  by_request_.erase(result.request);
  return result;
}

void command_queue::drop(request_id request) {
  if (auto i = by_request_.find(request); i != by_request_.end()) {
    open_.erase(i->second);
    by_request_.erase(i);
  } else if (wanted_.erase(request) != 0 && backlog_.size() > 2 * waiting() + 64) {
    std::erase_if(backlog_, [this](const item& x) { return !is_wanted(x); });
  }
}

void command_queue::keep_if(const std::function<bool(const registry::command&)>& wanted) {
  std::erase_if(backlog_, [&](const item& x) {
    if (is_wanted(x) && wanted(*x.what))
      return false;
    if (x.request.valid())
      wanted_.erase(x.request);
    else
      --reports_;
    return true;
  });
  std::erase_if(open_, [&](const auto& x) {
    if (wanted(*x.second.what))
      return false;
    by_request_.erase(x.second.request);
    return true;
  });
}

std::vector<command_queue::item> command_queue::start_over() {
  std::vector<item> result;
  for (auto& [number, x] : open_)
    result.push_back(std::move(x));
  std::copy_if(std::make_move_iterator(backlog_.begin()), std::make_move_iterator(backlog_.end()),
               std::back_inserter(result), [this](const item& x) { return is_wanted(x); });
  backlog_.clear();
  wanted_.clear();
  reports_ = 0;
  open_.clear();
  by_request_.clear();
  next_ = seq{1};
  look_from_ = seq{1};
  last_look_.reset();
  return result;
}

std::optional<time_point> command_queue::next_wake(duration quick) const {
  if (open_.empty() || !last_look_)
    return std::nullopt;
  return *last_look_ + quick;
}

} // namespace paxtor::session
