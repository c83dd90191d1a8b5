#pragma once

#include <string>

#include <caf/error.hpp>

namespace paxtor::net {

/// An exit reason that `describe` turns into exactly `note`. The history keeps that text for the
/// locks of an owner that quits with it.
[[nodiscard]] caf::error exit_note(std::string note);

} // namespace paxtor::net
