#pragma once

/// \file
/// The broker behind `publish` and `remote_actor`. CAF's own code reads and writes its messages,
/// with the program's options. It differs for nodes that are reached by our wires, for named
/// handles, and for values that would hang CAF's writer or abort a peer without Paxtor.

#include <caf/actor.hpp>
#include <caf/io/fwd.hpp>

namespace paxtor::net {

/// Call it before the middleman starts, and makes a broker itself. The result is a bridged_broker.
[[nodiscard]] caf::actor make_program_broker(caf::io::middleman& middleman);

} // namespace paxtor::net
