#pragma once

/// \file
/// What the library does for programs of release 19d7842: see <paxtor/detail/legacy.hpp>.

#include <memory>

#include <paxtor/reports.hpp>

namespace paxtor::actors {

class node;

/// Sets `status.legacy_json`. `source` is the node that reported the status, or null. The status
/// does not keep the node alive.
void attach_legacy_json(node_status& status, const std::shared_ptr<node>& source);

/// Whether the process was started with --paxtor.standby=VALUE, as release 19d7842 required. CAF
/// takes an option either with a value or without one, so `load` must know before CAF parses.
[[nodiscard]] bool standby_is_given_a_value();

} // namespace paxtor::actors
