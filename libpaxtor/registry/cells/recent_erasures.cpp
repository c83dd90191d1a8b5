#include "libpaxtor/registry/cells/recent_erasures.hpp"

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/registry/durable/cell_row.hpp"

namespace paxtor::registry {

namespace {

std::uint64_t erasure_hash(std::string_view key, std::string_view type) {
  return checksum_term(key, index{checksum_term(type, {})});
}

} // namespace

void recent_erasures::add(index entry, std::string_view key, std::string_view type) {
  const auto hash = erasure_hash(key, type);
  latest_[hash] = entry;
  in_order_.emplace_back(hash, entry);
  if (in_order_.size() <= max_remembered_erasures)
    return;
  const auto [oldest, its_entry] = in_order_.front();
  in_order_.pop_front();
  known_after_ = its_entry;
  if (const auto known = latest_.find(oldest); known != latest_.end() && known->second == its_entry)
    latest_.erase(known);
}

bool recent_erasures::may_have(std::string_view key, std::string_view type, index since) const {
  if (!knows_all_after(since) && !canary("FEED_TRUSTS_MEMORY"))
    return true;
  const auto known = latest_.find(erasure_hash(key, type));
  return known != latest_.end() && known->second > since;
}

} // namespace paxtor::registry
