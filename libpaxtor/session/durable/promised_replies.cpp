#include "libpaxtor/session/durable/promised_replies.hpp"

#include <utility>

#include "libpaxtor/base/canary.hpp"

namespace paxtor::session {

auto promised_replies::add(std::unique_ptr<promised_reply> reply, bool is_of_turn)
  -> std::vector<entry> {
  waiting_.push_back({std::move(reply), promised_reply::fate::stands, is_of_turn});
  if (phase_ != phase::running)
    return take_after_end();
  return canary("PROMISE_SKIPS_GATE") ? take() : std::vector<entry>{};
}

void promised_replies::begin_turn() {
  for (auto& earlier : waiting_)
    earlier.is_of_turn = false;
}

void promised_replies::undo_turn() {
  for (auto& waiting : waiting_)
    if (waiting.is_of_turn && !canary("FAILED_TURN_KEEPS_PROMISE"))
      waiting.outcome = promised_reply::fate::undone;
}

auto promised_replies::take() -> std::vector<entry> {
  return std::exchange(waiting_, {});
}

auto promised_replies::end(bool passes_gate) -> std::vector<entry> {
  phase_ = passes_gate || canary("DELEGATE_ANSWERS_FOR_UNSAVED") ? phase::ended_saved
                                                                 : phase::ended_unsaved;
  return take_after_end();
}

auto promised_replies::take_after_end() -> std::vector<entry> {
  if (phase_ == phase::ended_unsaved)
    for (auto& waiting : waiting_)
      waiting.outcome = promised_reply::fate::unsaved;
  return take();
}

} // namespace paxtor::session
