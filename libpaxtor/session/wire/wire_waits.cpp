#include "libpaxtor/session/wire/wire_waits.hpp"

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

void wire_barriers::on_arrived(std::uint64_t serial) {
  if (serial != 0)
    std::erase_if(open_, [serial](const auto& open) { return open.second == serial; });
  else if (++unnamed_answers_ >= (canary("BARRIER_COUNTS_TWICE") ? open_.size() : sent_))
    open_.clear();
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
