#pragma once

/// \file
/// Values of entries. <paxtor/paxtor.hpp> includes this, unless PAXTOR_NO_JSON_INCLUDE is defined.

#include <nlohmann/json.hpp>

#include <paxtor/message_type.hpp>

namespace paxtor {

/// What `get`, `put` and `load` of a `cluster` answer.
struct document {
  nlohmann::json value;
  /// get, load: false if there is no such entry or state (`value` is null).
  bool found = true;
};

} // namespace paxtor

// Travels between actors of one process only, never over the wire.
PAXTOR_MESSAGE_TYPE(paxtor::document)
