#include "libpaxtor/session/durable/reply_gate.hpp"

#include <utility>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/check.hpp"

namespace paxtor::session {

bool reply_gate::admit(reply_id reply, bool lease_valid) {
  // Another instance may have saved since. The open save proves nothing, because it may have been
  // committed long ago. Only one that is sent after this handler shows who owns the key.
  if (!lease_valid && !canary("READ_WITHOUT_LEASE"))
    changed_ = needs_proof_ = true;
  return admit_after(reply, changed_ ? next_save() : sent_);
}

bool reply_gate::admit_after(reply_id reply, std::uint64_t save) {
  if (save <= saved_ || canary("ANSWER_BEFORE_SAVE"))
    return true;
  (save == sent_ ? after_open_ : after_next_).push_back(reply);
  return false;
}

void reply_gate::on_save_sent() {
  PAXTOR_CHECK("I170", wants_save() && after_open_.empty());
  changed_ = needs_proof_ = false;
  ++sent_;
  after_open_.swap(after_next_);
}

std::vector<reply_id> reply_gate::on_saved() {
  PAXTOR_CHECK("I170", saved_ + 1 == sent_);
  saved_ = sent_;
  return std::exchange(after_open_, {});
}

std::vector<reply_id> reply_gate::abandon() {
  auto all = std::exchange(after_open_, {});
  all.insert(all.end(), after_next_.begin(), after_next_.end());
  after_next_.clear();
  return all;
}

} // namespace paxtor::session
