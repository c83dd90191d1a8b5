#pragma once

/// \file
/// What an `answer` means to the caller of a command: a report, an error code, or "send it again".

#include <optional>

#include <paxtor/errc.hpp>

#include "libpaxtor/registry/commands.hpp"
#include "libpaxtor/registry/effects.hpp"
#include "libpaxtor/registry/reports.hpp"

namespace paxtor::registry {

/// The `reply` of `cmd`. Returns nullopt if `result` carries something else: a peer may say
/// anything. REQUIRES: `result.code` is `ok`.
[[nodiscard]] std::optional<report> reply_of(const command& cmd, const answer& result);

/// True if the answer to a repeat could not be read from the state any more. The command must then
/// be sent under a new number.
[[nodiscard]] bool must_send_again(const command& cmd, const answer& result);

/// The error that callers get for a refusal. A status that is no refusal gives `invalid`.
[[nodiscard]] errc errc_of(status code);

} // namespace paxtor::registry
