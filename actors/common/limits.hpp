#pragma once

/// \file
/// What a process may have: known before anything is taken, for a node that runs out later hangs,
/// or ends without a word.

#include <cstddef>

#include <caf/error.hpp>

namespace paxtor::actors {

/// What a node starts beside its actor system: a voter with a directory has 16, and a guardian; the
/// others are for look-ups of names, and for the command of `paxtor lock`.
inline constexpr std::size_t node_threads = 20;

/// errc::cannot_open, with the number that is needed, if this process may open too few descriptors
/// or start fewer than `node_threads`. Starts them for a moment, since no limit tells (a control
/// group's counts, too).
[[nodiscard]] caf::error check_limits();

/// The same for a program that will start an actor system with `workers` threads in its scheduler,
/// and then one node. The `check_limits` of that node need not start threads again.
[[nodiscard]] caf::error check_program_limits(std::size_t workers);

/// The same for a command, whose threads have small stacks. It starts threads only if a limit is
/// near, or cannot be read.
[[nodiscard]] caf::error check_command_limits(std::size_t workers);

/// How many nodes this process may be linked with, and as many guardians, by its limit of
/// descriptors. The rest is for voters: clients must never keep them apart.
[[nodiscard]] std::size_t max_links();

/// The descriptors that this process may open beside those of `max_links` and their guardians.
[[nodiscard]] std::size_t descriptors_beside_links();

/// For a program that is a node and nothing else: lets it open as many descriptors as links can
/// need, if the system allows that. Shells and service managers give 1,024 at first.
void raise_descriptors();

} // namespace paxtor::actors
