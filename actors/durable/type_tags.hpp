#pragma once

/// \file
/// A host lists tags among its types: its schemas, calls and interfaces, and whether it reads
/// extended cells. The leader must report the calls there, because nodes of 0.3.0 look for them.
/// So the node that asks removes the tags before a user sees the list.

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include <caf/actor_system.hpp>
#include <caf/expected.hpp>

#include <paxtor/cluster.hpp>

namespace paxtor::actors {

/// The highest schema that a host reads, by durable type.
using type_schemas = std::map<std::string, std::uint64_t>;

/// REQUIRES: the node still has its tags.
[[nodiscard]] type_schemas schemas_read_by(const node_report& host);

/// Leaves only actor types in the `types` of each node.
[[nodiscard]] member_list without_type_tags(member_list nodes);

/// As cluster::members, but it keeps the tags, and blocks. It is defined beside that function's
/// class, in actors/api/cluster.cpp.
[[nodiscard]] caf::expected<member_list> members_with_type_tags(caf::actor_system& sys,
                                                                const cluster& asker,
                                                                std::chrono::milliseconds deadline);

} // namespace paxtor::actors
