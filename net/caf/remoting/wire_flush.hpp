#pragma once

/// \file
/// Asks peers to confirm that they have read what this node has sent on its wires.

#include <chrono>
#include <future>
#include <memory>

#include <caf/fwd.hpp>

#include <paxtor/message_type.hpp>

namespace paxtor::net {

/// To our broker, with a proxy: make that node send something on its wire.
using probe_wire_atom = detail::atom<"pxProbe">;

/// To our broker.
struct flush_order {
  std::shared_ptr<std::promise<bool>> is_confirmed;
};

/// For a node that leaves. It waits until the peers have read all messages so far, and frees the
/// actors that only lost wires have kept. False: time ran out, or a wire ended before its answer.
[[nodiscard]] bool flush_wires(caf::actor_system& sys, std::chrono::steady_clock::time_point until);

} // namespace paxtor::net

PAXTOR_MESSAGE_TYPE(paxtor::net::flush_order)
