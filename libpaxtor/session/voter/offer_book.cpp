#include "libpaxtor/session/voter/offer_book.hpp"

#include <algorithm>

namespace paxtor::session {

void offer_book::on_planned(time_point now, const registry::balance_view& view,
                            const std::vector<registry::balance_step::move>& moves) {
  for (const auto& move : moves) {
    const auto& host = *view.records.host_of(view.records.all().at(move.name));
    open_.push_back({move, host.id, now + is_slow_after});
  }
}

std::size_t offer_book::behind_backlog(time_point now, const registry::balance_view& view) const {
  return static_cast<std::size_t>(std::ranges::count_if(open_, [&](const open_offer& offer) {
    const auto entry = now >= offer.slow_from ? view.records.find(offer.move.name) : std::nullopt;
    return entry && (*entry)->second.is_offered();
  }));
}

bool offer_book::review(time_point now, const registry::balance_view& view) {
  bool has_setback = false;
  std::erase_if(open_, [&](const open_offer& offer) {
    const auto entry = view.records.find(offer.move.name);
    if (!entry)
      return true;
    const auto& record = (*entry)->second;
    if (view.records.host_of(record) != nullptr && !view.records.can_be_told(record))
      return false;
    if (record.grant == offer.move.grant)
      on_declined(now, offer);
    else
      hosts_.erase(offer.from);
    (record.host() == offer.move.target ? has_success_ : has_setback) = true;
    return true;
  });
  // This bounds the pauses by the singletons that run, at a constant cost for each offer.
  if (keys_.size() + hosts_.size() > 2 * size_after_forgetting_)
    forget_old(view);
  return has_setback;
}

void offer_book::on_declined(time_point now, const open_offer& offer) {
  auto& key = keys_[offer.move.name];
  if (key.grant != offer.move.grant)
    key = {offer.move.grant};
  key.pause.on_failure(now, wait_);
  if (auto& host = hosts_[offer.from]; ++host.declines == declines_for_host_pause) {
    host.declines = 0;
    host.pause.on_failure(now, wait_);
  }
}

void offer_book::forget_old(const registry::balance_view& view) {
  std::erase_if(keys_, [&](const auto& key) {
    const auto entry = view.records.find(key.first);
    return !entry || (*entry)->second.grant != key.second.grant;
  });
  std::erase_if(hosts_,
                [&](const auto& host) { return view.hosts.find_open(host.first) == nullptr; });
  size_after_forgetting_ = keys_.size() + hosts_.size();
}

bool offer_book::is_paused(time_point now, const term& name,
                           const registry::singleton& record) const {
  const auto key = keys_.find(name);
  const auto host = hosts_.find(record.host());
  return (key != keys_.end() && key->second.grant == record.grant && key->second.pause.lasts(now))
         || (host != hosts_.end() && host->second.pause.lasts(now));
}

} // namespace paxtor::session
