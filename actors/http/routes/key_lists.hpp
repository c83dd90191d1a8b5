#pragma once

/// \file
/// Makes one list out of the cluster's lists of locks, singletons and saved states. It is pure.

#include <cstddef>
#include <vector>

#include <paxtor/reports.hpp>

namespace paxtor::http {

/// Merges pages that were asked for with the same `prefix` and `after` into one page of at most
/// `limit` keys. Each key has its lock, its singleton and its saved states, as in `cluster::why`.
/// REQUIRES: `limit` is not 0.
[[nodiscard]] lock_list merge_key_pages(const lock_list& locks, const name_list& names,
                                        const std::vector<state_list>& saved, std::size_t limit);

/// Adds `page` to `largest`, and keeps the `limit` largest. Of equal ones the earlier stays.
/// REQUIRES: `limit` is not 0, and is the same in each call.
void keep_largest(std::vector<stored_state>& largest, const state_list& page, std::size_t limit);

} // namespace paxtor::http
