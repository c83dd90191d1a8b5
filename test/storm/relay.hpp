#pragma once

/// \file
/// The slow network: what a relayed machine sends over connections that it opened, and what it gets
/// there, runs through here and can be made late. The relay's own connections start from the same
/// machine, so that cuts and loss hit them as if there were none.

#include <memory>

#include "test/storm/plan.hpp"
#include "test/support/processes/tcp_relay.hpp"

namespace paxtor::storm {

/// Listens in the machine's network namespace. Throws std::system_error.
[[nodiscard]] std::unique_ptr<tools::tcp_relay> start_relay(const machine& host);

} // namespace paxtor::storm
