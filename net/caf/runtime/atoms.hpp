#pragma once

/// \file
/// The messages that all of Paxtor's own actors understand.

#include <paxtor/message_type.hpp>

namespace paxtor::net {

/// Tells the actor to end.
using stop_atom = detail::atom<"pxStop">;
/// (frame_atom, bytes): a frame from another node, or from another role of this node.
using frame_atom = detail::atom<"pxFrame">;
/// (forget_key_atom, a hint of session::drawn_keys), to a durable singleton: these requests will
/// not be sent again. It starts no singleton, and nobody counts its loss.
using forget_key_atom = detail::atom<"pxForgetKy">;

} // namespace paxtor::net
