#pragma once

/// \file
/// From the session agent's notices to the answers of the public API.

#include <memory>
#include <optional>
#include <string>

#include <caf/error.hpp>
#include <caf/expected.hpp>

#include <paxtor/document.hpp>
#include <paxtor/error.hpp>
#include <paxtor/grant.hpp>

#include "libpaxtor/session/client/agent.hpp"

namespace paxtor::actors {

[[nodiscard]] caf::error error_for(const session::failed& what);

[[nodiscard]] grant grant_for(const session::granted& what, caf::actor_addr owner,
                              session_id session, std::shared_ptr<const detail::lease_view> lease);

[[nodiscard]] whereabouts whereabouts_for(const registry::location& what);

/// The value of an entry. ERRORS: invalid: a peer answered with something that is no JSON.
[[nodiscard]] caf::expected<document> document_for(const std::string& value);

/// The value of a lock's state. ERRORS: invalid: an operator has imported bytes that are no CBOR.
[[nodiscard]] caf::expected<document> document_for(const std::optional<stored_state>& state);

/// For list_options::values: each state gets its `value`, and loses its parts.
[[nodiscard]] state_list with_plain_values(state_list page);

} // namespace paxtor::actors
