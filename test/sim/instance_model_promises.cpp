// The requests that an instance_model answers by a response promise, or lets another actor answer.

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "test/sim/instance_model.hpp"
#include "test/sim/process.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

/// It may outlive its instance.
class instance_model::delivered_promise final : public session::promised_reply {
public:
  delivered_promise(sim_context& all, state_checker::place where, std::shared_ptr<promise> kept)
      : all_(all), where_(std::move(where)), promise_(std::move(kept)) {}

  void send(fate outcome) override {
    if (outcome == fate::stands && promise_->state && !promise_->is_void)
      all_.judge.hear(all_.states.answered(where_, *promise_->state, promise_->asked));
    ++(outcome == fate::stands ? all_.counts.promises_kept : all_.counts.promises_broken);
    promise_->tell(outcome == fate::stands ? errc::none : errc::outcome_unknown);
  }

private:
  sim_context& all_;
  state_checker::place where_;
  std::shared_ptr<promise> promise_;
};

auto instance_model::draw_promise(const state_call& call, const durable_model::reply& answer)
  -> std::shared_ptr<promise> {
  if (!all_.how.promises || call.one_way || call.is_json || call.wait.ticket != 0
      || !call.key.empty() || !random_.chance(50))
    return nullptr;
  std::erase_if(promises_, [](const auto& earlier) { return !earlier->answer; });
  return promises_.emplace_back(std::make_shared<promise>(promise{answer, call.asked}));
}

bool instance_model::use_promise(const std::shared_ptr<promise>& made) {
  if (random_.chance(30)) {
    request_something(made);
    return false;
  }
  made->state = memory_.state;
  auto deliver = [&all = all_, where = where_, replies = promised_, made](bool is_of_turn) {
    auto reply = std::make_unique<delivered_promise>(all, where, made);
    for (const auto& leaving : replies->add(std::move(reply), is_of_turn))
      leaving.send();
  };
  if (random_.chance(50)) {
    deliver(true);
    return false;
  }
  // The delegate tells what this handler has seen, and goes on when the instance has ended.
  const auto takes = draw(random_, 0us, random_.chance(50) ? 300us : all_.how.delay_max * 8);
  owner_.home_.later(takes, [deliver = std::move(deliver), &owner = owner_, id = id_] {
    deliver(false);
    owner.run(id, [](instance_model&) {});
  });
  return true;
}

void instance_model::hold_promised_replies() {
  if (must_end_ || promised_->empty())
    return;
  for (auto& promised : promised_->take()) {
    if (const auto held = turns_.hold_reply())
      held_promises_.emplace(*held, std::move(promised));
    else
      promised.send();
  }
  settle_after(draw(random_, 0us, 300us));
}

void instance_model::end_promises() {
  if (promises_.empty())
    return;
  for (const auto& [number, held] : std::exchange(held_promises_, {}))
    held.reply->send(session::promised_reply::fate::unsaved);
  const bool has_failed = must_end_ && must_end_->failed;
  for (const auto& last : promised_->end(!has_failed && !turns_.hold_reply()))
    last.send();
  // The model of a host has no answers after the end. Those of delegates still reach the checker.
  for (const auto& open : promises_)
    open->tell(errc::outcome_unknown);
}

} // namespace paxtor::sim
