#pragma once

/// \file
/// A host lists the calls that it offers as tags among its types. The leader must report them there
/// for nodes of 0.3.0, which look for them. So the node that asks removes them before a user sees
/// the list. Entries such as `account@2` stay: the manual explains them, and scripts may read them.

#include <chrono>

#include <caf/actor_system.hpp>
#include <caf/expected.hpp>

#include <paxtor/cluster.hpp>

namespace paxtor::actors {

[[nodiscard]] member_list without_type_tags(member_list nodes);

/// As cluster::members, but it keeps the tags, and blocks. It is defined beside that function's
/// class, in actors/api/cluster.cpp.
[[nodiscard]] caf::expected<member_list> members_with_type_tags(caf::actor_system& sys,
                                                                const cluster& asker,
                                                                std::chrono::milliseconds deadline);

} // namespace paxtor::actors
