#pragma once

/// \file
/// D9: turns the stored bytes in a page of the feed into what users read. The reader's node does
/// that, so the leader only copies bytes.

#include <string>
#include <string_view>
#include <vector>

#include <paxtor/reports.hpp>

#include "libpaxtor/registry/durable/feed_messages.hpp"

namespace paxtor::session {

/// Begins the tag of a state that an import has hidden, and will write again as a whole. Readers
/// can skip such a state, because that save brings them all its rows.
inline constexpr std::string_view unseen_import_tag = "importing ";

/// It leaves out named alarms, and rows that a `clear` hides (C12). It is safe for any bytes.
[[nodiscard]] std::vector<state_change> changes_of(const registry::feed_page& page);

/// A saved value as JSON text. No bytes give `null`, and bytes that are no CBOR {"$bytes":HEX}.
[[nodiscard]] std::string plain_value_text(std::string_view cbor);

} // namespace paxtor::session
