#pragma once

/// \file
/// Actor handles in the bytes of a message. CAF 1.x has no hook for writing or reading a handle,
/// and a handle can be anywhere inside a user's struct. So these functions work on CAF's bytes.
///
/// A named handle travels with its definition, in the message's trailer. The reader puts its own
/// handle of that singleton in its place. Releases before 0.5.0 ignore the definition.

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

struct written_handle {
  std::size_t offset;
  caf::node_id node;
  caf::actor_id id;
};

/// Other bytes can look like a handle, so use only those whose actor you know.
[[nodiscard]] std::vector<written_handle> handles_in(std::string_view bytes);

/// The start of the trailer for a message that CAF has just written. Usually it is empty.
[[nodiscard]] std::string named_handles_trailer(caf::actor_system& sys, std::string_view message);

/// Makes the bytes of the named handles in `message` the same on all nodes.
void blank_named_handles(caf::actor_system& sys, byte_buffer& message);

[[nodiscard]] bool ends_with_named_handles(std::string_view bytes);

/// Writes this node's handles into `message`, whose first `size` bytes end with that trailer.
/// ERRORS: invalid: the trailer is damaged, or this node has not joined a cluster.
[[nodiscard]] caf::error resolve_named_handles(caf::actor_system& sys, std::string& message,
                                               std::size_t size);

} // namespace paxtor::net
