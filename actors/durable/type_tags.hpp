#pragma once

/// \file
/// A host lists the calls that it offers as tags among its types. The leader must report them there
/// for nodes of 0.3.0, which look for them. So the node that asks removes them before a user sees
/// the list. Entries such as `account@2` stay: the manual explains them, and scripts may read them.

#include <paxtor/reports.hpp>

namespace paxtor::actors {

[[nodiscard]] member_list without_type_tags(member_list nodes);

} // namespace paxtor::actors
