// What image 9 adds for singletons. It follows their list, in the same order.

#include <utility>
#include <vector>

#include "libpaxtor/registry/image.hpp"
#include "libpaxtor/registry/singletons/names.hpp"

namespace paxtor::registry {

namespace {

/// No clock gets this far, and sums of such times do not overflow.
constexpr std::uint64_t max_clock_ms = std::uint64_t{1} << 62U;

template <class Enum>
void save_enum(image_writer& out, Enum value) {
  out.number(static_cast<std::uint64_t>(value));
}

template <class Enum>
Enum load_enum(image_reader& in, Enum last) {
  return static_cast<Enum>(in.number_upto(static_cast<std::uint64_t>(last)));
}

void save_sessions(image_writer& out, const std::vector<session_id>& ids) {
  out.number(ids.size());
  for (auto id : ids)
    out.id(id);
}

std::vector<session_id> load_sessions(image_reader& in) {
  std::vector<session_id> ids(in.count());
  for (auto& id : ids)
    id = in.id<session_id>();
  return ids;
}

void save_failure(image_writer& out, const failed_move& failure) {
  out.text(failure.name);
  out.text(failure.node);
  out.text(failure.error);
}

failed_move load_failure(image_reader& in) {
  failed_move failure;
  failure.name = in.text(max_text_bytes);
  failure.node = in.text(max_text_bytes);
  failure.error = in.text(max_text_bytes);
  return failure;
}

void save_care(image_writer& out, const singleton& x) {
  const auto& care = x.care;
  save_enum(out, x.spec.activate);
  save_enum(out, x.spec.provisional);
  save_enum(out, care.idle);
  out.number(care.due);
  out.number(care.since);
  save_enum(out, care.proven);
  save_enum(out, care.accused);
  out.id(care.silent_node);
  out.number(care.retries);
  save_enum(out, care.intent);
  out.id(care.origin);
  save_sessions(out, care.failed_on);
  save_sessions(out, care.avoid);
  out.text(care.problem);
  out.id(care.reported);
  save_enum(out, care.backs_off);
  out.number(care.failures);
  save_enum(out, care.woken);
  save_enum(out, care.erases);
}

void load_care(image_reader& in, singleton& x) {
  auto& care = x.care;
  x.spec.activate = load_enum(in, activation::always);
  x.spec.provisional = load_enum(in, true);
  care.idle = load_enum(in, idle_reason::dormant);
  care.due = in.number_upto(max_clock_ms);
  care.since = in.number_upto(max_clock_ms);
  care.proven = load_enum(in, true);
  care.accused = load_enum(in, true);
  care.silent_node = in.id<node_id>();
  care.retries = in.number();
  care.intent = load_enum(in, stop_reason::stop);
  care.origin = in.id<session_id>();
  care.failed_on = load_sessions(in);
  care.avoid = load_sessions(in);
  care.problem = in.text(max_text_bytes);
  care.reported = in.id<seq>();
  care.backs_off = load_enum(in, true);
  care.failures = in.number();
  care.woken = load_enum(in, true);
  care.erases = load_enum(in, true);
}

} // namespace

void names::save_supervision(image_writer& out) const {
  for (auto number : {clock_ms_, ttl_ms_, last_since_, round_, failed_moves_})
    out.number(number);
  save_failure(out, last_failed_move_);
  for (const auto& [name, x] : all_)
    save_care(out, x);
  out.number(departures_.size());
  for (const auto& [id, moves] : departures_) {
    out.id(id);
    out.number(moves.failed);
    out.number(moves.failures.size());
    for (const auto& failure : moves.failures)
      save_failure(out, failure);
  }
}

bool names::load_supervision(image_reader& in) {
  for (auto* number : {&clock_ms_, &ttl_ms_, &last_since_, &round_, &failed_moves_})
    *number = in.number_upto(max_clock_ms);
  last_failed_move_ = load_failure(in);
  for (auto pos = all_.begin(); pos != all_.end() && in.ok(); ++pos) {
    load_care(in, pos->second);
    const auto& care = pos->second.care;
    if (care.origin.valid())
      departures_[care.origin].under_way.insert(pos);
    if (care.idle != idle_reason::none) {
      queue_of(care.idle).emplace(std::pair{care.due, pos->first}, pos);
      ++idle_counts_.at(static_cast<std::size_t>(care.idle));
    }
  }
  for (auto left = in.count(); left > 0 && in.ok(); --left) {
    auto& moves = departures_[in.id<session_id>()];
    moves.failed = in.number();
    moves.failures.resize(in.number_upto(max_failed_moves_listed));
    for (auto& failure : moves.failures)
      failure = load_failure(in);
  }
  return in.ok();
}

} // namespace paxtor::registry
