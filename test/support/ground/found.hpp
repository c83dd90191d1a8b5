#pragma once

#include <cstdint>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/registry/machine/machine.hpp"

namespace paxtor::ground {

/// The ttl of the sessions that name none, after `found`.
inline constexpr std::uint64_t usual_ttl_ms = 3000;

/// Applies the entries with which the first leader of a new cluster begins: its epoch, the feature
/// level and `begin`. Returns the index of the last one. REQUIRES: `state` is blank.
inline index found(registry::machine& state, ballot epoch,
                   std::uint64_t level = registry::newest_level) {
  registry::outcome nobody_listens;
  state.begin_epoch(index{1}, epoch, nobody_listens);
  state.apply(index{2}, registry::set_level{level, epoch, false, usual_ttl_ms}, nobody_listens);
  state.begin_granting(index{3}, nobody_listens);
  return index{3};
}

} // namespace paxtor::ground
