#pragma once

/// \file
/// The durable type "mailbox", whose messages and jobs get stuck on purpose. It needs feature
/// level 3. A mailbox accepts a *note* unless its text says otherwise:
///
///   "bad..."     the handler throws "no such product"
///   "for old"    the handler throws unless the host's release is "old"
///   "unwanted"   the handler refuses it with an app error, until the first add
///   "private"    it is accepted, but its sender's handler throws while the sender's count is 0
///   "crash"      the handler aborts its process
///
/// Only the release "new" has a handler for a *parcel*. The job "print" always throws.

#include <functional>
#include <string>

#include <caf/actor_system_config.hpp>
#include <nlohmann/json.hpp>

#include "tools/cli/client.hpp"

namespace paxtor::tools {

/// Hosts of different releases count as different builds.
void add_mailbox(caf::actor_system_config& config, const std::string& release);

/// Carries out an order of `demo-node`, and answers {"id":1,"value":STATE} or {"id":1,"error":..}.
/// STATE has `count`, the texts `received`, the `outcomes` of its requests as [TEXT, OUTCOME], and
/// the `tries` of all bad notes in its host's process.
///
///   {"op":"mailbox","id":1,"key":"a"}            only reads
///   {.., "add":1}                                adds to `count`
///   {.., "note":TEXT,"to":"b","labels":{..}}     a durable request; the labels may be left out
///   {.., "parcel":TEXT,"to":"b"}
///   {.., "print":TEXT}                           a job
void take_mailbox_order(client& node, const nlohmann::json& order,
                        const std::function<void(const nlohmann::json&)>& say);

} // namespace paxtor::tools
