#pragma once

/// \file
/// A reader of an archive must not wait for a pager. Its transaction would keep the writer from
/// starting, or from emptying its log. Nor can it pause that transaction, because its moments
/// might be pruned meanwhile.

#include <functional>

namespace paxtor::tools {

/// Returns `command()`. If stdout takes nothing for a second, `std::cout` goes to a temporary file,
/// which is printed when `command` has ended. That file takes at most half of its disk's free room.
/// Beyond that, the output fails if stdout takes nothing for a minute.
int with_spooled_output(const std::function<int()>& command);

} // namespace paxtor::tools
