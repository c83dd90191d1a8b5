#pragma once

#include <string_view>

#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::session {

/// F7: true for an encoded frame that leases depend on, and that overtakes all others on a link.
[[nodiscard]] bool is_urgent(std::string_view bytes);

/// F7: true if the sender of this hello reads long frames in pieces. Paxtor 0.2.0 does not.
[[nodiscard]] bool reads_pieces(const hello_frame& hello);

} // namespace paxtor::session
