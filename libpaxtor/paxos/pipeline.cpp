#include "libpaxtor/paxos/pipeline.hpp"

#include <algorithm>
#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/paxos/bounds.hpp"
#include "libpaxtor/paxos/loss_probe.hpp"

namespace paxtor::paxos {

pipeline::pipeline(ballot at, const limits& bounds, slot decided_upto,
                   std::map<slot, recovered_value> recovered, std::uint64_t unix_ms)
    : window_(std::clamp<std::size_t>(bounds.slots_in_flight, 1, max_slots_ahead)),
      recovery_window_(std::clamp<std::size_t>(bounds.slots_recovering, 1, max_slots_ahead)),
      recovery_bytes_(bounds.batch_bytes),
      first_(decided_upto.next()),
      next_(first_),
      recovered_(std::move(recovered)),
      queue_(bounds) {
  recovered_.erase(recovered_.begin(), recovered_.upper_bound(decided_upto));
  keep_long_runs(bounds);
  epoch_slot_ = recovered_.empty() ? first_ : recovered_.rbegin()->first.next();
  // S2: the barrier of this epoch, before anything that a client proposes.
  [[maybe_unused]] const bool taken = queue_.add(entry{entry_kind::epoch, encode(at), unix_ms});
}

void pipeline::keep_long_runs(const limits& bounds) {
  for (auto i = recovered_.begin(); i != recovered_.end();) {
    const auto first = i;
    std::size_t length = 0;
    std::size_t bytes = 0;
    auto expected = i->first;
    while (i != recovered_.end() && i->second.decided && i->first == expected) {
      expected = expected.next();
      ++length;
      bytes += i->second.value.size();
      ++i;
    }
    if (length == 0)
      ++i;
    else if (length < bounds.slots_known_decided && bytes < bounds.batch_bytes)
      std::for_each(first, i, [](auto& known) { known.second.decided = false; });
  }
}

bool pipeline::next_is_decided() const {
  return !recovered_.empty() && recovered_.begin()->first == next_
         && recovered_.begin()->second.decided;
}

slot pipeline::bound() const {
  return slot{std::max(epoch_slot_, next_).value + queue_.batches() - 1};
}

bool pipeline::idle() const {
  return in_flight_.empty() && recovered_.empty() && queue_.empty();
}

bool pipeline::has_room() const {
  // L6: by a majority of the slot's voters, and those are known when all before it is decided.
  if (next_is_decided() && !in_flight_.empty() && !in_flight_.back().decided
      && !canary("DECIDED_BEFORE_ITS_PAST"))
    return false;
  return (in_flight_.size() < window_ && bytes_in_flight_ < max_bytes_in_flight)
         || (next_ < epoch_slot_ && in_flight_.size() < recovery_window_
             && bytes_in_flight_ < recovery_bytes_);
}

bool pipeline::gathers(time_point now) const {
  return entries_in_flight_ >= busy_entries && now < quick_until_ && queue_.batches() == 1;
}

bool pipeline::next_value(batch& value, std::optional<configuration>& changes,
                          std::size_t& entries) {
  if (next_ < epoch_slot_) {
    auto pos = recovered_.find(next_);
    if (pos == recovered_.end()) {
      // No majority accepted anything here below our ballot, so nothing can be decided here but
      // what we propose.
      value = make_batch({entry{}});
      return true;
    }
    value = std::move(pos->second.value);
    changes = std::move(pos->second.changes);
    recovered_.erase(pos);
    return true;
  }
  if (queue_.empty())
    return false;
  auto ready = queue_.take();
  value = std::move(ready.value);
  changes = std::move(ready.changes);
  entries = ready.entries;
  return true;
}

std::vector<pipeline::proposal> pipeline::cut(time_point now) {
  std::vector<proposal> result;
  while (has_room() && !gathers(now)) {
    // I7, L6: nothing beyond a configure until that is decided.
    if (changing_ && !canary("PROPOSES_BEYOND_CONFIGURE"))
      break;
    const bool decided = next_is_decided();
    batch value;
    std::optional<configuration> changes;
    std::size_t entries = 0;
    if (!next_value(value, changes, entries))
      break;
    // I5: each slot is proposed in once in a ballot. I6: only where phase 1 has asked.
    PAXTOR_CHECK("I5", in_flight_.empty() || in_flight_.back().where < next_);
    PAXTOR_CHECK("I6", next_ >= first_);
    in_flight_.push_back(flying{next_, value, now, {}, decided, {}, entries});
    entries_in_flight_ += entries;
    bytes_in_flight_ += value.size();
    if (decided)
      already_decided_.values.emplace_hint(already_decided_.values.end(), next_, std::move(value));
    else
      result.push_back(proposal{next_, std::move(value)});
    if (changes) {
      changing_ = std::move(changes);
      changing_slot_ = next_;
    }
    next_ = next_.next();
  }
  return result;
}

std::vector<pipeline::proposal> pipeline::overdue(time_point now, duration patience, duration most,
                                                  time_point lost_before) {
  std::vector<proposal> result;
  const bool bulk = bytes_in_flight_ > max_repeated_bytes && !canary("ACCEPTS_REPEATED_BY_TIME");
  needs_probe_ = false;
  for (auto& open : in_flight_) {
    if (open.patience == duration{})
      open.patience = patience;
    if (open.decided || now - std::max(open.sent_at, decided_at_) < open.patience)
      continue;
    if (bulk) {
      if (open.sent_at >= lost_before) {
        needs_probe_ = true;
        continue;
      }
      // Votes go to the learner, which may still be counting those that came before the probe.
      open.lost_at = open.lost_at.value_or(now);
      if (now - *open.lost_at < patience)
        continue;
    }
    result.push_back({open.where, open.value, bulk ? std::optional{open.sent_at} : std::nullopt});
    open.sent_at = now;
    open.is_repeated = true;
    open.lost_at.reset();
    open.patience = std::min(2 * open.patience, most);
  }
  return result;
}

void pipeline::decided(time_point now, slot upto) {
  decided_at_ = now;
  while (!in_flight_.empty() && in_flight_.front().where <= upto) {
    const auto& oldest = in_flight_.front();
    // A slot that was sent again may have been decided by the votes for its first copy.
    if (oldest.entries > 0 && !oldest.is_repeated && now - oldest.sent_at < quick_commit)
      quick_until_ = now + quick_for;
    entries_in_flight_ -= oldest.entries;
    bytes_in_flight_ -= oldest.value.size();
    in_flight_.pop_front();
  }
  PAXTOR_CHECK("I160", !in_flight_.empty() || (bytes_in_flight_ == 0 && entries_in_flight_ == 0));
  if (changing_ && changing_slot_ <= upto)
    changing_.reset();
  // Late votes of our own older epoch can decide recovered slots before they are proposed again.
  if (next_ <= upto && upto < epoch_slot_) {
    next_ = upto.next();
    recovered_.erase(recovered_.begin(), recovered_.lower_bound(next_));
  }
}

} // namespace paxtor::paxos
