#pragma once

/// \file
/// The steps of `cluster::follow`, for commands that ask the agent themselves.

#include "actors/client/call.hpp"

namespace paxtor::detail {

/// An actor sends it once for each page, and gets a `session::followed`.
[[nodiscard]] call follow_call(const follow_options& options, bool hides_other_types = false);
/// Decodes the answer to that call.
[[nodiscard]] change_list list_for(const session::followed& news, const call& follow);
[[nodiscard]] change_list list_for_error(const caf::error& error);

} // namespace paxtor::detail
