#include "libpaxtor/session/client/session_state.hpp"

#include <algorithm>
#include <iterator>
#include <variant>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"

namespace paxtor::session {

void session_lease::begin() {
  end();
  renewals_.clear();
}

void session_lease::end() {
  ends_at_.reset();
  renewed_at_.reset();
}

void session_lease::lose(time_point now) {
  note_left(now);
  renewals_.clear();
}

std::uint64_t session_lease::renew(time_point now) {
  renewals_.emplace(++last_renewal_, now);
  if (renewals_.size() > max_renewals)
    renewals_.erase(renewals_.begin());
  renewed_at_ = now;
  return last_renewal_;
}

std::optional<duration> session_lease::answered(time_point now, std::uint64_t number) {
  const auto i = renewals_.find(number);
  if (i == renewals_.end())
    return std::nullopt;
  const auto sent = i->second;
  renewals_.erase(renewals_.begin(), std::next(i));
  // S4, I19: bounded by the time of sending, however late the answer is.
  const auto end = (canary("LEASE_FROM_ARRIVAL") ? now : sent) + options_.ttl;
  PAXTOR_CHECK("I19", end <= now + options_.ttl);
  // Else it is too late to be of use; another renewal is on its way.
  if (ends_at_ || now < end - options_.margin()) {
    note_left(now);
    ends_at_ = ends_at_ ? std::max(*ends_at_, end) : end;
  }
  return now - sent;
}

void session_lease::follow_promise(time_point now) {
  if (options_.alone && ends_at_ && *ends_at_ - now < options_.ttl / 2)
    ends_at_ = std::max(*ends_at_, options_.alone->renewed_at(now) + options_.ttl);
}

void session_lease::waive_promise(time_point now) const {
  if (options_.alone)
    options_.alone->withdraw(now);
}

void session_lease::note_left(time_point now) {
  if (ends_at_)
    least_left_ = std::min(least_left_, *ends_at_ - now);
}

void effect_cursor::begin(session_id opened) {
  *this = {};
  watermark_ = index{opened.value};
}

auto effect_cursor::look_at(const registry::effects_for& what,
                            const std::function<bool(const term&)>& used) -> verdict {
  if (what.at <= watermark_)
    return verdict::old;
  // R4: only what follows on what was seen; a sync may reach back further.
  const bool follows = what.complete ? what.previous <= watermark_ : what.previous == watermark_;
  if (!follows)
    return verdict::gap;
  return what.complete ? look_at_part(what, used) : verdict::take;
}

auto effect_cursor::look_at_part(const registry::effects_for& what,
                                 const std::function<bool(const term&)>& used) -> verdict {
  const auto identity = std::pair{what.as_of, what.previous};
  const auto current = std::pair{as_of_, previous_};
  // A newer sync begins anew; one in a single part needs no other. A repeated part of this one, or
  // any of an older one, says nothing new.
  if (identity > current || what.parts <= 1) {
    as_of_ = what.as_of;
    previous_ = what.previous;
    parts_.clear();
    names_.clear();
  } else if (identity != current) {
    return verdict::old;
  }
  if (!parts_.insert(what.part).second)
    return verdict::old;
  for (const auto& x : what.effects)
    if (const auto* located = std::get_if<registry::name_located>(&x);
        located != nullptr && used(located->where.name))
      names_.insert(located->where.name);
    else if (const auto* pending = std::get_if<registry::name_pending>(&x);
             pending != nullptr && used(pending->name))
      names_.insert(pending->name);
  return verdict::take;
}

bool effect_cursor::is_new(const registry::start_singleton& what) {
  return what.grant.value > watermark_.value && starts_.insert({what.name, what.grant}).second;
}

std::optional<std::set<term>> effect_cursor::taken(const registry::effects_for& what) {
  // All up to `at` is known only with all parts.
  if (what.complete && parts_.size() < what.parts)
    return std::nullopt;
  watermark_ = what.at;
  // From here on the watermark tells.
  std::erase_if(starts_, [this](const auto& x) { return x.second.value <= watermark_.value; });
  if (!what.complete)
    return std::nullopt;
  return std::exchange(names_, {});
}

} // namespace paxtor::session
