#pragma once

/// \file
/// The records of slow requests, as `paxtor top` and `paxtor why` print them.

#include <cstddef>
#include <vector>

#include "actors/node/cluster_activity.hpp"
#include "tools/cli/text.hpp"

namespace paxtor::tools {

/// Has the first `most` records.
[[nodiscard]] table slow_table(const std::vector<actors::hosted_slow_request>& records,
                               std::size_t most);

} // namespace paxtor::tools
