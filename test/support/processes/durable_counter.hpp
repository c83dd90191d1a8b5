#pragma once

/// \file
/// The durable singleton of the demo and of benchmarks.

#include <functional>
#include <string>

#include <caf/actor_system_config.hpp>
#include <caf/event_based_actor.hpp>

#include <paxtor/message_type.hpp>

namespace paxtor::tools {

/// (pad_atom, bytes) adds one as inc_atom does, and makes the state so much larger than a count.
using pad_atom = paxtor::detail::atom<"padState">;
/// (add_structs_atom) adds 1 MB of small structs to the state, and answers true.
using add_structs_atom = paxtor::detail::atom<"addStructs">;
/// (add_rows_atom) adds 1 MiB of rows to a map, and answers true. (change_row_atom) changes one of
/// them, and answers as inc_atom does.
using add_rows_atom = paxtor::detail::atom<"addRows">;
using change_row_atom = paxtor::detail::atom<"changeRow">;

/// Registers a counter that answers inc_atom and get_atom as `counter` does, and keeps its count.
/// inc_atom may follow an idempotency key.
/// passivate_atom erases its state, and answers true. `on_start` is called with each instance.
void add_durable_counter(caf::actor_system_config& config, const std::string& type,
                         const std::string& node,
                         const std::function<void(caf::event_based_actor*)>& on_start = {});

} // namespace paxtor::tools
