#include "libpaxtor/registry/history/event_recorder.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/image.hpp"

namespace paxtor::registry {

namespace {

/// Clocks of leaders differ, and what comes later should not seem earlier. But one that was years
/// ahead must not stop the time until they have passed.
constexpr std::uint64_t believed_ms = 60'000;

/// The last millisecond of the year 9999: no clock shows more.
constexpr std::uint64_t last_ms = 253'402'300'799'999;

std::optional<std::chrono::milliseconds> duration_of(std::uint64_t ms) {
  return std::chrono::milliseconds{ms};
}

} // namespace

std::optional<wall_time> wall_time_of(std::uint64_t unix_ms) {
  if (unix_ms == 0)
    return std::nullopt;
  return wall_time{std::chrono::milliseconds{unix_ms}};
}

void event_recorder::time_is(std::uint64_t unix_ms) {
  if (unix_ms == 0 || unix_ms > last_ms)
    return;
  now_ = unix_ms + believed_ms < now_ ? unix_ms : std::max(now_, unix_ms);
  grants_ = std::min(most_grants, grants_ + grants_per_stamp);
  lasting_ = std::min(most_lasting, lasting_ + lasting_per_stamp);
}

event* event_recorder::make(event_kind kind) {
  told_event told{{}, number_, told_at_.value, told_part_, std::exchange(dropped_, 0) - 1, {}};
  told_at_ = at_;
  told_part_ = part_ - 1;
  if (!telling_)
    return nullptr;
  auto& made = out_.emplace_back(std::move(told)).what;
  made.index = at_.value;
  made.part = told_part_;
  made.kind = kind;
  made.at = wall_time_of(now_);
  return &made;
}

event* event_recorder::add(event_kind kind) {
  if (now_ == 0)
    return nullptr;
  count();
  return take_lasting() ? make(kind) : nullptr;
}

void event_recorder::end(event& what, std::uint64_t since) const {
  what.reason = reason_;
  what.detail = detail_;
  if (since != 0)
    what.lasted = duration_of(now_ - std::min(since, now_));
}

owner_info event_recorder::describe(owner_id who, std::string_view note) const {
  if (canary("EVENTS_LIE"))
    who.actor = {};
  owner_info result{{}, 0, who.session.value, who.actor.value, std::string{note}};
  if (const auto* of = who_.find(who.session)) {
    result.node = of->name;
    result.node_id = of->node.value;
  }
  return result;
}

void event_recorder::tell_granted(const std::string& key, owner_id who, std::string_view note,
                                  std::uint64_t asked) {
  auto* made = make(event_kind::lock_granted);
  if (made == nullptr)
    return;
  made->key = key;
  made->who = describe(who, note);
  made->token = at_.value;
  if (asked != 0)
    made->waited = duration_of(now_ - std::min(asked, now_));
}

void event_recorder::tell_freed(const std::string& key, owner_id who, std::string_view note,
                                std::uint64_t grant, std::uint64_t since) {
  auto* made = make(event_kind::lock_freed);
  if (made == nullptr)
    return;
  made->key = key;
  made->who = describe(who, note);
  made->token = grant;
  end(*made, since);
}

void event_recorder::add(event_kind kind, const term& name, const singleton& what,
                         std::string_view detail) {
  auto* made = add(kind);
  if (made == nullptr)
    return;
  made->key = name.text();
  made->who = describe({what.host(), what.actor()}, what.spec.note);
  made->token = what.grant.value;
  made->detail = detail;
  if (kind == event_kind::singleton_ended)
    end(*made, what.at);
}

void event_recorder::add(event_kind kind, const session& who) {
  auto* made = add(kind);
  if (made == nullptr)
    return;
  made->who = describe({who.id, {}}, {});
  if (kind == event_kind::node_ended)
    end(*made, who.at);
}

void event_recorder::elected(ballot by) {
  if (add(event_kind::leader_elected) != nullptr)
    out_.back().voter = by.voter;
}

void event_recorder::voters_are(std::string names) {
  if (auto* made = add(event_kind::voters_changed))
    made->detail = std::move(names);
}

void event_recorder::called(const record_call& call, session_id caller) {
  if (now_ == 0)
    return;
  count();
  const bool refused = call.operator_name.empty();
  // Anybody can cause a refusal. An admitted call is recorded even when the budget is spent.
  if (refused && !take_lasting())
    return;
  if (auto* made = make(refused ? event_kind::operator_call_refused : event_kind::operator_call)) {
    made->who = describe({caller, {}}, refused ? call.certificate_name : call.operator_name);
    made->who.node_id = call.node.value;
    made->detail = call.summary;
  }
}

void event_recorder::ordered(const record_order& order, session_id caller) {
  if (now_ == 0)
    return;
  count();
  if (auto* made = make(event_kind::message_order)) {
    made->key = order.key.text();
    made->who = describe({caller, {}}, {});
    made->detail = order.order;
  }
}

void event_recorder::save(image_writer& out) const {
  out.number(now_);
  out.number(number_);
  out.number(dropped_);
  out.id(told_at_);
  out.number(told_part_);
  out.number(grants_);
  out.number(lasting_);
}

void event_recorder::load(image_reader& in) {
  now_ = in.number_upto(last_ms);
  number_ = in.number();
  dropped_ = in.number_upto(number_);
  told_at_ = in.id<index>();
  told_part_ = in.number();
  grants_ = in.number_upto(most_grants);
  lasting_ = in.number_upto(most_lasting);
}

} // namespace paxtor::registry
