#pragma once

/// \file
/// D7 in a real process: a voter that finds damage leaves a note and ends. At its next start it
/// sets its saved state aside, and copies it from the others.

#include <exception>
#include <memory>
#include <string>

#include "actors/roles/store_access.hpp"
#include "libpaxtor/paxos/output.hpp"
#include "libpaxtor/registry/durable/cell_store.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor::actors {

/// Opens the cell store, begins a repair if it needs one, and sets `state.snapshot_lost`.
/// Throws cell_store_error if the voter cannot start.
[[nodiscard]] registry::cell_storage open_cells(store_access& store, paxos::recovered& state,
                                                const registry::cell_limits& limits,
                                                const net::logger& log);

/// Logs the progress of a long check every few seconds.
[[nodiscard]] storage::check_progress log_progress(net::logger log);

/// As net::die, for an actor that uses the cell store.
[[noreturn]] void die_with_cells(const std::string& who, const std::exception_ptr& problem,
                                 const std::weak_ptr<registry::cell_store>& cells);

} // namespace paxtor::actors
