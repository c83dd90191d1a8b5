#pragma once

/// \file
/// D9: judges what readers of the feed get, by the cells of `cell_model`. It shares no code with
/// the feed.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include <paxtor/reports.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/durable/feed_messages.hpp"
#include "test/sim/cell_model.hpp"
#include "test/sim/finding.hpp"

namespace paxtor::sim {

/// One singleton as a reader sees it. Values are JSON text.
struct followed_cell {
  std::string type{};
  std::string tag{};
  std::uint64_t version = 0;
  std::uint64_t schema = 0;
  std::string value{};
  /// The schema and the value, by map and key.
  std::map<std::pair<std::string, std::string>, std::pair<std::uint64_t, std::string>> rows{};
  std::map<std::string, std::string> messages{};

  bool operator==(const followed_cell&) const = default;
};

/// All that a reader stores.
struct feed_replica {
  /// Does what `change_kind` tells a reader to do.
  void apply(const state_change& change);

  std::map<std::string, followed_cell> cells;
  /// The last version that it has heard of each key since its last reset.
  std::map<std::string, std::uint64_t> versions;
  std::string cursor;
};

/// - A value, row or message in a page is what its singleton had at that version.
/// - The versions of a key do not go back between two resets.
/// - With a current page, the reader has exactly the singletons of its filter after that entry.
/// - That entry is not before one that anybody had heard of when the reader asked.
class feed_checker {
public:
  /// REQUIRES: the changes of a cluster come in the order of its log.
  void saved(cluster_id cluster, const cell_change& change);
  /// A save with this version was acknowledged.
  void acknowledged(cluster_id cluster, index version);
  /// A query that begins now must reflect this entry.
  [[nodiscard]] index heard_of(cluster_id cluster) { return heard_of_[cluster]; }

  /// Applies the page to `replica`. `oldest` is what `heard_of` said before the query.
  [[nodiscard]] verdict received(cluster_id cluster, const registry::feed_filter& filter,
                                 const change_list& page, index oldest, feed_replica& replica);
  /// Empty if `replica` has the state after this entry.
  [[nodiscard]] std::string difference(cluster_id cluster, const registry::feed_filter& filter,
                                       index entry, const feed_replica& replica);

private:
  /// A singleton after each entry that has changed it. Null: it has no cell.
  using cell_past = std::map<index, std::unique_ptr<const followed_cell>>;

  [[nodiscard]] static const followed_cell* after(const cell_past& past, index entry);
  [[nodiscard]] bool was_saved(cluster_id cluster, const state_change& change);

  std::map<cluster_id, std::map<std::string, cell_past>> pasts_;
  std::map<cluster_id, index> heard_of_;
};

} // namespace paxtor::sim
