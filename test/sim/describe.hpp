#pragma once

#include <string>

#include "libpaxtor/session/client/agent.hpp"
#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::sim {

/// One line for the story of a run.
/// As class versions names what is asked about.
[[nodiscard]] std::string describe(const registry::query& what);
[[nodiscard]] std::string describe(const session::frame& what);

/// An answer; of those that the models know, the line that they have for it.
[[nodiscard]] std::string describe(const registry::report& what);

[[nodiscard]] std::string describe(const registry::command& what);

[[nodiscard]] std::string describe(errc code);

} // namespace paxtor::sim
