#pragma once

#include <caf/actor_system_config.hpp>

namespace paxtor::net {

/// Makes an urgent message overtake all normal ones in the mailboxes of this config's event-based
/// actors. A kill (F1) and the agent's frames (F6) depend on that. CAF 0.17 does it by itself. CAF
/// 1.x takes new messages in batches, and sees an urgent one only when it has finished a batch.
void let_urgent_messages_overtake(caf::actor_system_config& cfg);

} // namespace paxtor::net
