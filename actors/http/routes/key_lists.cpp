#include "actors/http/routes/key_lists.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>

namespace paxtor::http {

lock_list merge_key_pages(const lock_list& locks, const name_list& names,
                          const std::vector<state_list>& saved, std::size_t limit) {
  lock_list merged;
  // The merged page ends where the first list does. A later key might miss a part from that list.
  const auto end_at = [&merged](const std::string& next) {
    if (!next.empty() && (merged.next.empty() || next < merged.next))
      merged.next = next;
  };
  std::map<std::string, lock_report> by_key;
  for (const auto& lock : locks.locks)
    by_key[lock.key] = lock;
  end_at(locks.next);
  for (const auto& singleton : names.names)
    by_key[singleton.name].singleton = singleton;
  end_at(names.next);
  for (const auto& page : saved) {
    for (const auto& state : page.states)
      by_key[state.key].saved.push_back(state);
    end_at(page.next);
  }
  for (auto& [key, report] : by_key) {
    if (!merged.next.empty() && key > merged.next)
      break;
    if (merged.locks.size() == limit) {
      merged.next = merged.locks.back().key;
      break;
    }
    report.key = key;
    merged.locks.push_back(std::move(report));
  }
  return merged;
}

void keep_largest(std::vector<stored_state>& largest, const state_list& page, std::size_t limit) {
  for (const auto& state : page.states) {
    if (largest.size() == limit && state.bytes <= largest.back().bytes)
      continue;
    largest.insert(
      std::ranges::upper_bound(largest, state.bytes, std::greater{}, &stored_state::bytes), state);
    largest.resize(std::min(largest.size(), limit));
  }
}

} // namespace paxtor::http
