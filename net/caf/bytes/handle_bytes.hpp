#pragma once

/// \file
/// Actor handles in the bytes of a message. A handle can be anywhere inside a user's struct, so
/// inspectors find them (handle_spotter.hpp).
///
/// A named handle travels with its definition, in the message's trailer. The reader puts its own
/// handle of that singleton in its place.

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <caf/error.hpp>
#include <caf/node_id.hpp>

#include "net/caf/runtime/passive_actor.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// The actor behind a handle from `cluster::name`.
class named_handle : public passive_actor {
public:
  using passive_actor::passive_actor;

  /// What `links_module::named` takes. It is stored with arguments, so its format is frozen.
  [[nodiscard]] virtual std::string definition() const = 0;
};

/// A handle, or only a node id.
struct written_handle {
  /// The offset behind its last byte.
  std::size_t end = 0;
  caf::node_id node;
  /// 0 for a node id.
  caf::actor_id id = 0;
};

using written_handles = std::vector<written_handle>;

/// The parts of a message in CAF's protocol. `stage_list` has no bytes in CAF 1.x.
enum class payload_part { stage_list, message };

/// Reads one part, up to the first value that this program cannot read. It makes no proxy.
[[nodiscard]] written_handles read_handles(caf::actor_system& sys, std::string_view bytes,
                                           payload_part part);

/// Null unless it is a named handle of this node. REQUIRES: CAF has just written it.
[[nodiscard]] caf::strong_actor_ptr named_handle_at(caf::actor_system& sys,
                                                    const written_handle& written);

/// The start of the trailer for a message that CAF has just written. Usually it is empty.
/// `is_needed`: the message itself ends like a trailer.
[[nodiscard]] std::string named_handles_trailer(caf::actor_system& sys, std::string_view message,
                                                const written_handles& handles,
                                                bool is_needed = false);

/// Makes the bytes of the named handles in `message` the same on all nodes, for storing it. The
/// other local actors in it then stay registered until they end.
void blank_named_handles(caf::actor_system& sys, byte_buffer& message,
                         const written_handles& handles);

[[nodiscard]] bool ends_with_named_handles(std::string_view bytes);

/// Writes this node's handles into `message`, whose first `size` bytes end with that trailer.
/// Keep `handles` until the message is read.
/// ERRORS: invalid: the trailer is damaged, or this node has not joined a cluster.
[[nodiscard]] caf::error resolve_named_handles(caf::actor_system& sys, std::string& message,
                                               std::size_t size,
                                               std::vector<caf::strong_actor_ptr>& handles);

} // namespace paxtor::net
