#pragma once

/// \file
/// The IETF draft of the header Idempotency-Key writes a key in quotes, as a string of RFC 8941.
/// Most clients leave them out. Both spellings are one key.

#include <optional>
#include <string>
#include <string_view>

namespace paxtor {

/// None: `text` is not such a string, so it is the key itself.
[[nodiscard]] std::optional<std::string> unquoted_key(std::string_view text);

/// The key with quotes if `text` has none, and without them if it has.
[[nodiscard]] std::string other_spelling_of_key(std::string_view text);

} // namespace paxtor
