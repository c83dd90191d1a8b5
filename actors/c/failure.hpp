#pragma once

/// \file
/// An error on its way to the caller of the C interface.

#include <stdexcept>
#include <string>

#include <caf/error.hpp>

#include <paxtor/paxtor.h>

#include "libpaxtor/session/client/agent.hpp"

namespace paxtor::c {

struct failure : std::runtime_error {
  failure(int code, const std::string& text) : std::runtime_error(text), status(code) {}
  explicit failure(const caf::error& error);
  /// Of a request for a lock.
  explicit failure(const session::failed& outcome);

  /// A status of <paxtor/paxtor.h>.
  int status;
};

} // namespace paxtor::c
