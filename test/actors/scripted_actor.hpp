#pragma once

/// \file
/// A real durable singleton whose handlers run the scripts of durable_model.hpp.

#include <algorithm>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <paxtor/durable.hpp>

#include "libpaxtor/base/cbor.hpp"
#include "test/actors/durable_model.hpp"
#include "test/actors/nodes.hpp"

namespace test::scripted {

/// The test and all instances share it. `->` holds its mutex until the end of the expression.
class blackboard {
public:
  struct content {
    /// A message has an index into these. The first one is empty, so it only reads.
    std::vector<script> scripts{script{}};
    script alarm_script;
    /// The alarm's handler throws after its script, and neither quits nor retires.
    bool alarm_throws = false;

    std::vector<int> published;
    /// The argument of the alarm's latest handler.
    std::optional<paxtor::wall_time> last_due;
    /// The numbers of the steps that have stalled.
    std::set<int> stalled;
    /// Steps that must end their instance, which has not ended yet.
    int pending_exits = 0;
  };

  struct access {
    std::unique_lock<std::mutex> guard;
    content* locked;
    content* operator->() const { return locked; }
  };

  access operator->() const { return {std::unique_lock{*mutex_}, content_.get()}; }

private:
  std::shared_ptr<std::mutex> mutex_ = std::make_shared<std::mutex>();
  std::shared_ptr<content> content_ = std::make_shared<content>();
};

inline bool calls_quit(const step& next) {
  return next.action == verb::quit && next.number % 2 == 0;
}

inline void perform(paxtor::durable<journal>* self, const blackboard& board, const step& next) {
  const int number = next.number;
  const auto append = [self, number] { self->edit().entries.push_back(number); };
  const auto stall = [self, board, number] {
    const bool first = board->stalled.insert(number).second;
    while (first && self->singleton().valid())
      std::this_thread::sleep_for(1ms);
  };
  const auto expect_exit = [&] {
    ++board->pending_exits;
    self->attach_functor([board] { --board->pending_exits; });
  };
  switch (next.action) {
    case verb::append:
      return append();
    case verb::edit_nothing:
      self->edit();
      return;
    case verb::grow:
      self->edit().ballast.append(ballast_bytes, 'x');
      return;
    case verb::erase:
      return self->erase();
    case verb::set_alarm:
      return self->set_alarm(next.due);
    case verb::cancel_alarm:
      return self->cancel_alarm();
    case verb::publish:
      return self->after_save([board, number] { board->published.push_back(number); });
    case verb::append_after_save:
      return self->after_save(append);
    case verb::append_in_then:
      paxtor::cluster::of(self->system())
        .counts(self)
        .then([append](const paxtor::cluster_counts&) { append(); });
      return;
    case verb::stall:
      return stall();
    case verb::stall_after_save:
      return self->after_save(stall);
    case verb::quit:
      expect_exit();
      if (calls_quit(next))
        self->quit();
      else if (number % 4 == 1)
        caf::anon_send(caf::actor_cast<caf::actor>(self),
                       caf::make_error(caf::sec::invalid_argument));
      else
        caf::anon_send_exit(caf::actor_cast<caf::actor>(self), caf::exit_reason::user_shutdown);
      return;
    case verb::retire:
      expect_exit();
      return self->singleton().retire();
    case verb::return_error:
      return;
    case verb::throw_exception:
      throw std::runtime_error{"as scripted"};
    case verb::throw_after_save:
      return self->after_save([append] {
        append();
        throw std::runtime_error{"as scripted"};
      });
    case verb::nest:
      for (std::size_t depth = 0; depth < paxtor::max_state_depth; ++depth)
        self->edit().nested = nlohmann::json::array({self->state().nested});
      return;
  }
}

inline caf::behavior scripted_actor(paxtor::durable<journal>* self, const blackboard& board) {
  self->on_alarm([self, board](paxtor::wall_time due) {
    const bool throws = board->alarm_throws;
    const auto steps = board->alarm_script;
    for (const auto& next : steps)
      if (!throws || (next.action != verb::quit && next.action != verb::retire))
        perform(self, board, next);
    board->last_due = due;
    if (throws)
      throw std::runtime_error{"as scripted"};
  });
  const auto has_quit = std::make_shared<bool>();
  const auto handle = [self, board, has_quit](std::uint64_t index) -> caf::result<std::string> {
    const auto steps = board->scripts.at(index);
    if (*has_quit)
      return std::string{"a handler ran after quit"};
    *has_quit = std::any_of(steps.begin(), steps.end(), calls_quit);
    for (const auto& next : steps)
      perform(self, board, next);
    if (has(steps, verb::return_error))
      return caf::make_error(caf::sec::invalid_argument);
    return text_of(self->state(), self->alarm());
  };
  return {
    [handle](std::uint64_t index) { return handle(index); },
    [handle](const paxtor::once&, std::uint64_t index) { return handle(index); },
  };
}

} // namespace test::scripted
