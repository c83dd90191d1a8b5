#pragma once

/// \file
/// A host lists the calls that it offers as tags among its types. The leader reports them there,
/// for the nodes that serve HTTP. So the node that asks removes them before a user sees the list.
/// Entries such as `account@2` stay: the manual explains them, and scripts may read them.

#include <paxtor/reports.hpp>

namespace paxtor::actors {

[[nodiscard]] member_list without_type_tags(member_list nodes);

} // namespace paxtor::actors
