#include "actors/common/slow_log.hpp"

#include <algorithm>
#include <utility>

namespace paxtor::actors {

void slow_log::add(slow_request record) {
  const auto rank = [](const slow_request& slow) {
    return std::pair{slow.is_cause(), slow.total_ms()};
  };
  auto& records = open_.records;
  if (const auto same = std::ranges::find(records, record.key, &slow_request::key);
      same != records.end()) {
    record.count = same->count += record.count;
    if (rank(record) >= rank(*same))
      *same = std::move(record);
    return;
  }
  records.push_back(std::move(record));
  if (records.size() <= max_per_period)
    return;
  const auto least = std::ranges::min_element(records, {}, rank);
  open_.left_out += least->count;
  records.erase(least);
}

slow_log::period slow_log::end_period(std::uint64_t now_ms) {
  std::erase_if(kept_, [&](const slow_request& old) { return old.at_ms + kept_for_ms <= now_ms; });
  std::ranges::sort(open_.records, {}, &slow_request::at_ms);
  for (const auto& record : open_.records) {
    make_room_for(record.key);
    kept_.push_back(record);
  }
  return std::exchange(open_, {});
}

void slow_log::make_room_for(const std::string& key) {
  const bool is_key_full =
    std::cmp_greater_equal(std::ranges::count(kept_, key, &slow_request::key), max_per_key);
  if (!is_key_full && kept_.size() < max_kept)
    return;
  // Only the older half competes, or old causes would leave no room for today's slow saves.
  const auto end = is_key_full ? kept_.end() : kept_.begin() + max_kept / 2;
  kept_.erase(std::ranges::min_element(kept_.begin(), end, {}, [&](const slow_request& old) {
    return std::pair{is_key_full && old.key != key, old.is_cause()};
  }));
}

} // namespace paxtor::actors
