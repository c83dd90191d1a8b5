#pragma once

/// \file
/// Tells an instance's failure from an ordinary end.

#include <caf/error.hpp>
#include <caf/exit_reason.hpp>

namespace paxtor::actors {

/// An end that the singleton chose itself, or was asked for, is no failure.
[[nodiscard]] inline bool is_failure(const caf::error& reason) {
  return reason && reason != caf::exit_reason::normal && reason != caf::exit_reason::user_shutdown
         && reason != caf::exit_reason::unreachable;
}

} // namespace paxtor::actors
