#pragma once

/// \file
/// How a sender makes a receiver forget its answers while that receiver does not run (C19).

#include <optional>
#include <string>
#include <vector>

#include <paxtor/reports.hpp>

#include "libpaxtor/registry/commands.hpp"

namespace paxtor::session {

/// The save that erases the answers with these ids, and changes nothing else. The registry refuses
/// it if the receiver runs, or has saved since. Its new version keeps old copies from running
/// (C15). `first_page` is of the receiver's state. None: that has none of these answers.
[[nodiscard]] std::optional<registry::save> save_that_forgets(const stored_state& first_page,
                                                              const std::vector<std::string>& ids);

} // namespace paxtor::session
