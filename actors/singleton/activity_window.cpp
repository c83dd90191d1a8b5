#include "actors/singleton/activity_window.hpp"

#include <algorithm>
#include <functional>
#include <utility>

namespace paxtor::actors {

void activity_window::visit(const std::string& type, const std::string& key, std::uint64_t requests,
                            marks& seen) {
  // The difference is right also after a mark has wrapped around.
  const auto mark = static_cast<std::uint32_t>(requests);
  const std::uint64_t recent = mark - seen[(number_ - passes_.size()) % seen.size()];
  seen[number_ % seen.size()] = mark;
  if (recent == 0)
    return;
  auto& keys = busiest_[type];
  const auto place =
    std::ranges::upper_bound(keys, recent, std::greater{}, &key_activity::requests);
  if (static_cast<std::size_t>(place - keys.begin()) == max_busy_keys)
    return;
  keys.insert(place, key_activity{key, recent});
  if (keys.size() > max_busy_keys)
    keys.pop_back();
}

void activity_window::end_pass(time_point now, std::vector<type_activity> totals) {
  auto& first = passes_.front();
  pass ended{now, {}};
  for (auto& type : totals) {
    ended.totals[type.type] = type.counts;
    type.counts -= first.totals[type.type];
    type.busiest = std::move(busiest_[type.type]);
  }
  const auto window = std::chrono::duration_cast<std::chrono::milliseconds>(now - first.end);
  latest_ = {static_cast<std::uint64_t>(window.count()), std::move(totals)};
  busiest_.clear();
  ++number_;
  passes_.push_back(std::move(ended));
  while (passes_.size() > max_passes || now - passes_.front().end >= length)
    passes_.pop_front();
}

} // namespace paxtor::actors
