#pragma once

/// \file
/// Keeps the durable messages that a singleton has run from running again after an operator has
/// erased it (C17).

#include <memory>
#include <optional>

#include <caf/actor.hpp>

#include "actors/client/call.hpp"
#include "actors/singleton/name_table.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

/// The agent delegates the caller's request to the errand as this.
using erase_atom = detail::atom<"pxErase">;

/// This actor drives a session::erasure of `*erase.erases`, and ends with the reply to the erase.
/// `patience` is for all steps together. None: the call waits for ever.
[[nodiscard]] caf::actor spawn_erase_errand(const caf::actor& agent,
                                            std::shared_ptr<name_table> names,
                                            const net::logger& log, const detail::call_body& erase,
                                            std::optional<duration> patience);

} // namespace paxtor::actors
