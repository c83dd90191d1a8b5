#pragma once

/// \file
/// The rules of `paxtor state repair`. These functions are pure.

#include <paxtor/reports.hpp>

#include "libpaxtor/base/result.hpp"
#include "libpaxtor/registry/commands.hpp"
#include "tools/state/difference.hpp"

namespace paxtor::tools {

/// The save that turns the cluster's state `before` into `after`, as an import has read it. It is
/// one save of the changed parts, so a command that dies leaves nothing half done, and messages
/// stay as their sender has written them. The registry refuses it if the key has changed since.
/// ERRORS: another key or type, an empty state, a new message, or more changes than one save takes.
[[nodiscard]] result<registry::save> repair_save(const stored_state& before,
                                                 const stored_state& after);

/// True if only answers to durable messages were erased. Senders do that while the receiver is held
/// (C19), and the save of a repair is as right afterwards.
[[nodiscard]] bool is_only_tidied(const state_difference& difference);

/// Tools such as `jq` write 1.0 as 1, and 1000000000000000000 as 1e+18. This gives each such number
/// in the value and the rows of `after` the form that it has at the same place in `before`.
void restore_number_forms(const stored_state& before, stored_state& after);

} // namespace paxtor::tools
