#include "libpaxtor/session/wire/wire_waits.hpp"

namespace paxtor::session {

void wire_barriers::on_arrived(std::uint64_t serial) {
  std::erase_if(open_, [serial](const auto& open) { return open.second == serial; });
}

void last_probes::on_confirmed(const node_key& peer, std::uint64_t mark) {
  if (const auto open = awaited_.find(peer); open != awaited_.end() && mark >= open->second)
    awaited_.erase(open);
}

void last_probes::on_wire_lost(const node_key& peer) {
  if (awaited_.erase(peer) > 0)
    has_loss_ = true;
}

} // namespace paxtor::session
