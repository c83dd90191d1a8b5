#pragma once

/// \file
/// S9: where the frames of a link with a reader's certificate are screened. It happens on the link
/// itself, because the link may be gone when a role handles the frame.

#include <string>

#include "net/links/peer_table.hpp"

namespace paxtor::net {

/// True if the other side has a reader's certificate.
[[nodiscard]] bool is_readers_link(const connection& link);

/// Delivers what a reader may ask, and answers the rest. It drops all that is not for the proposer,
/// so a reader gets no connection for users' messages.
/// REQUIRES: `from` is admitted, and `may_come_from` holds for the frame.
void pass_readers_frame(const peer_table& peers, connection& from, mailbox to,
                        const std::string& bytes);

} // namespace paxtor::net
