#pragma once

/// \file
/// The part of the calls about saved state that `paxtor state import` also needs.

#include <paxtor/reports.hpp>

#include "libpaxtor/base/result.hpp"
#include "libpaxtor/registry/commands.hpp"

namespace paxtor::actors {

/// The operator's save that restores `state`, without a condition on the version.
/// ERRORS: all that the registry would refuse in any cluster.
[[nodiscard]] result<registry::save> import_command(const stored_state& state);

} // namespace paxtor::actors
