// What an instance_model does with rows: a map, named alarms, messages and jobs.

#include <chrono>
#include <memory>
#include <utility>

#include "libpaxtor/session/durable/row_names.hpp"
#include "test/sim/instance_model.hpp"
#include "test/sim/process.hpp"
#include "test/sim/script.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

namespace {

using deed_kind = row_checker::deed::kind;

const std::string simulated_map = session::prefix_of_map("m");

} // namespace

bool instance_model::uses_rows() {
  return all_.how.rows_percent != 0 && !all_.calm
         && owner_.node_.get_agent().level() >= registry::extended_cells_level
         && random_.chance(all_.how.rows_percent);
}

deed_id instance_model::record(row_checker::deed done) {
  auto& rows = turns_.rows();
  if (const auto* last = rows.table().find(deed_row))
    done.parent = turn_of_value(last->content.view());
  const auto id = all_.rows.did(done);
  all_.note(id, owner_.home_.name() + " " + name_of_cell(where_.key) + " deed " + std::to_string(id)
                  + " of kind " + std::to_string(static_cast<int>(done.what)) + " about "
                  + std::to_string(done.about));
  (void)rows.put(deed_row, value_of_turn(id, 0));
  return id;
}

// -- the map --------------------------------------------------------------------------------------

void instance_model::spoil_rows() {
  turns_.rows().clear(simulated_map);
  (void)turns_.rows().put(simulated_map + "undone", blob{"x"});
}

void instance_model::check_map() {
  row_checker::map_content found;
  for (const auto& [name, row] : turns_.rows().table().all())
    if (name.starts_with(simulated_map))
      found.emplace(name, row.content.view());
  wrong_if(found != all_.rows.map_after(memory_.state), "state is kept",
           "begins with another map than that of turn " + std::to_string(memory_.state));
}

void instance_model::change_rows(turn_id before) {
  auto& rows = turns_.rows();
  auto& expected = all_.rows.map_after(memory_.state) = all_.rows.map_after(before);
  const bool changes = !memory_.erased && uses_rows();
  if (changes)
    turns_.use_rows();
  if (memory_.erased || (changes && random_.chance(10))) {
    rows.clear(simulated_map);
    expected.clear();
  }
  const auto now_ms = owner_.home_.wall_ms();
  for (auto left = changes ? random_.between(1, 4) : 0; left > 0; --left) {
    const auto name = simulated_map + std::to_string(random_.below(8));
    const auto pick = random_.below(100);
    if (pick < 40) {
      // Two large ones do not fit into the cell's own row.
      const auto content = value_of_turn(memory_.state, random_.chance(30) ? 4000 : 0);
      (void)rows.put(name, content);
      expected[name] = content.view();
    } else if (pick < 50) {
      (void)rows.erase(name);
      expected.erase(name);
    } else if (pick < 62) {
      const auto id = record({deed_kind::alarm_set});
      (void)rows.set_alarm({"ring", std::to_string(id), draw_alarm()});
    } else if (pick < 68) {
      // For the checker, the result of a job is like an alarm: it takes effect once.
      const auto id = record({deed_kind::alarm_set});
      (void)rows.send({"work", {}, value_of_turn(id, 0), "work", {}, now_ms});
    } else {
      const auto receiver = singleton_name(random_.below(all_.how.names)).text();
      auto& last = last_sent_[receiver];
      last = record({deed_kind::sent, last});
      (void)rows.send({receiver,
                       blob{"spec"},
                       value_of_turn(last, 0),
                       random_.chance(70) ? "told" : "",
                       {},
                       now_ms});
    }
  }
}

// -- receiving ------------------------------------------------------------------------------------

void instance_model::open_inbox() {
  all_.inboxes[where_].emplace_back(
    [this, alive = std::weak_ptr{alive_}](const session::delivery& arrived,
                                          const delivery_answer& answer) {
      if (alive.expired())
        return false;
      later(0us, [arrived, answer](instance_model& self) { self.receive(arrived, answer); });
      return true;
    });
}

void instance_model::receive(const session::delivery& arrived, const delivery_answer& answer) {
  if (all_.calm)
    return;
  const auto asked = all_.states.now();
  const auto [outcome, number] = turns_.on_delivery(arrived);
  if (const auto* reply = std::get_if<session::delivery_reply>(&outcome)) {
    held_reply held{[answer, answers = *reply](errc code) {
                      if (code == errc::none)
                        answer(answers);
                    },
                    memory_.state, asked};
    if (number)
      held_.emplace(*number, std::move(held));
    else
      release(held);
  }
  settle_after(draw(random_, 0us, 300us));
}

auto instance_model::run_message(const session::delivery::message& message)
  -> std::variant<session::message_answer, session::turn_failure> {
  begin_handler();
  last_message_ = message;
  const auto done = record({deed_kind::received, turn_of_value(message.body.view())});
  if (auto failure = end_handler())
    return std::move(*failure);
  if (random_.chance(5))
    return session::message_answer{problem{"it is too large"}};
  return session::message_answer{value_of_turn(done, 0)};
}

result<blob> instance_model::pack_refusal(const session::turn_failure& /*limit*/) {
  wrong_if(last_message_.answer != session::answer_use::wanted, "exactly once",
           "drops a message whose sender does not hear of it");
  // A refusal takes the message's place, so the checker sees if the message runs as well.
  return value_of_turn(record({deed_kind::received, turn_of_value(last_message_.body.view())}), 0);
}

// -- sending --------------------------------------------------------------------------------------

std::optional<problem> instance_model::send_try(const session::outbox::attempt& next) {
  // The first call ends the try.
  const auto end =
    [this, alive = std::weak_ptr{alive_}, lane = next.lane,
     open = std::make_shared<bool>(true)](const std::optional<session::delivery_reply>& outcome) {
      if (alive.expired() || !std::exchange(*open, false))
        return;
      later(draw(random_, 0us, all_.how.delay_max), [lane, outcome](instance_model& self) {
        (void)self.turns_.on_try_ended(lane, outcome ? result<session::delivery_reply>{*outcome}
                                                     : problem{"no reply"});
        self.settle_after(draw(self.random_, 0us, 300us));
      });
    };
  const auto* messages = std::get_if<session::outbox::message_try>(&next.what);
  if (messages == nullptr) {
    const bool throws = std::holds_alternative<session::outbox::job_try>(next.what) && !all_.calm
                        && random_.chance(20);
    end(throws ? std::nullopt : std::optional{session::delivery_reply{{blob{}}}});
    return std::nullopt;
  }
  // A delivery starts no singleton here. So that the run can end, the outboxes are then emptied.
  if (all_.calm) {
    end(session::delivery_reply{std::vector<blob>(messages->content.messages.size())});
    return std::nullopt;
  }
  all_.events.after(draw(random_, 1ms, all_.how.ttl / 2), [end] { end(std::nullopt); });
  const state_checker::place to{where_.cluster,
                                {state_kind::singleton, term::from_canonical(messages->receiver)}};
  // Each instance of the receiver gets it, also one that has been replaced.
  const auto arrive = [&all = all_, to, content = messages->content, end] {
    std::erase_if(all.inboxes[to], [&](const auto& inbox) { return !inbox(content, end); });
  };
  all_.events.after(draw(random_, 0us, all_.how.delay_max), arrive);
  if (random_.chance(50))
    all_.events.after(draw(random_, 0us, all_.how.ttl * 2), arrive);
  return std::nullopt;
}

session::turn_result instance_model::run_answer(const session::outgoing_message& message,
                                                const blob& answer) {
  begin_handler();
  const auto about = turn_of_value(message.body.view());
  if (message.is_job())
    (void)record({deed_kind::rang, about});
  else if (!answer.empty())
    (void)record({deed_kind::answered, about, turn_of_value(answer.view())});
  return end_handler();
}

} // namespace paxtor::sim
