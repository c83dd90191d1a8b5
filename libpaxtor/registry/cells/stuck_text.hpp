#pragma once

/// \file
/// The text in which a sender tells operators of its stuck messages (`cell_extension::stuck`).
/// Cells of every release have it, so reports read the causes back from the text.

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace paxtor::registry {

/// The error without what differs from one message to the next: keys in double quotes, and numbers.
[[nodiscard]] std::string cause_of(std::string_view error);

/// `oldest` describes the oldest message, and ends with "in the outbox)". The text names its
/// `error`, and then as many other `causes` as fit.
[[nodiscard]] std::string stuck_text(const std::string& oldest, const std::string& error,
                                     const std::set<std::string>& causes);

/// The causes that such a text names. Any other text is its own cause, unless it is empty.
[[nodiscard]] std::vector<std::string> causes_in(std::string_view stuck);

} // namespace paxtor::registry
