#pragma once

/// \file
/// D9: a reader of the feed that is faster than the writes becomes current. That holds if the pages
/// between two current ones have no more bytes than the saves have changed, times a constant. This
/// checks it for values and rows of more than 1 KiB. It shares no code with the feed.

#include <cstddef>
#include <map>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/durable/feed_messages.hpp"
#include "test/sim/cell_model.hpp"
#include "test/sim/finding.hpp"

namespace paxtor::sim {

class feed_cost_checker {
public:
  /// What one reader has got since it was current. The default is not judged until it is again.
  struct account {
    index since{};
    std::size_t bytes = 0;
  };

  /// REQUIRES: the changes of a cluster come in the order of its log.
  void saved(cluster_id cluster, const cell_change& change);
  [[nodiscard]] verdict received(cluster_id cluster, const registry::feed_filter& filter,
                                 const registry::feed_page& page, account& reader);

private:
  struct log_costs {
    /// The size of each save.
    std::map<index, std::size_t> saves;
    std::map<term, cell_change> latest;
  };

  std::map<cluster_id, log_costs> clusters_;
};

} // namespace paxtor::sim
