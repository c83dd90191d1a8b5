#pragma once

/// \file
/// Names the singleton in the error and the log line for a mistake of its program.

#include <exception>
#include <string>

#include <caf/actor_control_block.hpp>
#include <caf/error.hpp>
#include <caf/sec.hpp>

#include "net/telemetry/log.hpp"

namespace paxtor::actors {

/// Its `what()`, cut to a length that an error can carry.
[[nodiscard]] std::string
text_of_exception(const std::exception_ptr& thrown = std::current_exception());

struct mistake_reporter {
  net::logger log;
  std::string key;
  std::string type;

  /// Logs the mistake, and returns it as an error. `mistake` continues the words "the singleton".
  [[nodiscard]] caf::error report(caf::sec code, const std::string& mistake) const;
};

/// Makes the instance report exceptions and unexpected messages, with CAF's error codes. Handlers
/// that it sets itself, before or after this call, take precedence. An actor with a thread of its
/// own runs already, and stays as it is. REQUIRES: any other instance is parked.
void report_mistakes(const caf::strong_actor_ptr& instance, mistake_reporter reporter);

} // namespace paxtor::actors
