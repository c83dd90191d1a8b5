#include "libpaxtor/session/durable/reply_gate.hpp"

#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"

namespace paxtor::session {

bool reply_gate::admit(reply_id reply, bool lease_valid) {
  // Another instance may have saved since. The open save proves nothing, because it may have been
  // committed long ago. Only one that is sent after this handler shows who owns the key.
  if (!lease_valid && !canary("READ_WITHOUT_LEASE"))
    demand_proof();
  return admit_after(reply, awaited_save());
}

bool reply_gate::admit_after(reply_id reply, std::uint64_t save) {
  if (save <= saved_ || canary("ANSWER_BEFORE_SAVE"))
    return true;
  waiting_[save].push_back(reply);
  return false;
}

void reply_gate::on_save_sent() {
  changed_ = needs_proof_ = false;
  ++sent_;
}

std::vector<reply_id> reply_gate::on_saved() {
  PAXTOR_CHECK("I170", saved_ < sent_);
  auto released = waiting_.extract(++saved_);
  return released ? std::move(released.mapped()) : std::vector<reply_id>{};
}

} // namespace paxtor::session
