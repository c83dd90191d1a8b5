// What the durable singletons of the simulator do with rows: a map, named alarms and messages.

#include <chrono>
#include <memory>
#include <utility>

#include "libpaxtor/session/durable/row_names.hpp"
#include "test/sim/durable_model.hpp"
#include "test/sim/process.hpp"
#include "test/sim/script.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

namespace {

using deed_kind = row_checker::deed::kind;

const std::string simulated_map = session::prefix_of_map("m");

} // namespace

bool durable_model::uses_rows() {
  return all_.how.rows_percent != 0 && !all_.calm
         && node_.get_agent().level() >= registry::extended_cells_level
         && random_.chance(all_.how.rows_percent);
}

deed_id durable_model::record(instance& self, row_checker::deed done) {
  auto& rows = self.rules.rows();
  if (const auto* last = rows.table().find(deed_row))
    done.parent = turn_of_value(last->content.view());
  const auto id = all_.rows.did(done);
  all_.note(id, home_.name() + " " + name_of_cell(self.where.key) + " deed " + std::to_string(id)
                  + " of kind " + std::to_string(static_cast<int>(done.what)) + " about "
                  + std::to_string(done.about));
  (void)rows.put(deed_row, value_of_turn(id, 0));
  return id;
}

bool durable_model::fails_turn(instance& self) {
  if (all_.calm || !random_.chance(10))
    return false;
  self.rules.rows().clear(simulated_map);
  (void)self.rules.rows().put(simulated_map + "undone", blob{"x"});
  self.rules.undo_turn();
  return true;
}

// -- the map --------------------------------------------------------------------------------------

void durable_model::check_map(const instance& self) {
  row_checker::map_content found;
  for (const auto& [name, row] : self.rules.rows().table().all())
    if (name.starts_with(simulated_map))
      found.emplace(name, row.content.view());
  if (found != all_.rows.map_after(self.state))
    all_.judge.hear(wrong("state is kept", name_of_cell(self.where.key)
                                             + " begins with another map than that of turn "
                                             + std::to_string(self.state)));
}

void durable_model::change_rows(instance& self, turn_id before, std::uint64_t now_ms) {
  auto& rows = self.rules.rows();
  auto& expected = all_.rows.map_after(self.state) = all_.rows.map_after(before);
  const bool changes = !self.erased && uses_rows();
  if (self.erased || (changes && random_.chance(10))) {
    rows.clear(simulated_map);
    expected.clear();
  }
  for (auto left = changes ? random_.between(1, 4) : 0; left > 0; --left) {
    const auto name = simulated_map + std::to_string(random_.below(8));
    const auto pick = random_.below(100);
    if (pick < 40) {
      // Two large ones do not fit into the cell's own row.
      const auto content = value_of_turn(self.state, random_.chance(30) ? 4000 : 0);
      (void)rows.put(name, content);
      expected[name] = content.view();
    } else if (pick < 50) {
      (void)rows.erase(name);
      expected.erase(name);
    } else if (pick < 65) {
      const auto id = record(self, {deed_kind::alarm_set});
      (void)rows.set_alarm(now_ms, {"ring", std::to_string(id), draw_alarm(now_ms)});
    } else {
      const auto receiver = singleton_name(random_.below(all_.how.names)).text();
      auto& last = self.last_sent[receiver];
      last = record(self, {deed_kind::sent, last});
      (void)rows.send({receiver, blob{"spec"}, value_of_turn(last, 0), {}, {}, now_ms});
    }
  }
}

// -- named alarms ---------------------------------------------------------------------------------

void durable_model::run_named_alarms(instance& self) {
  auto& rows = self.rules.rows();
  const auto now_ms = read_clock(self);
  for (; !self.rules.closing() && rows.has_due_alarm(now_ms); self.rules.end_turn()) {
    begin_turn(self);
    const auto alarm = rows.take_due_alarm(now_ms).value();
    if (alarm.due_ms > now_ms)
      all_.judge.hear(
        wrong("alarms", "a named alarm of " + name_of_cell(self.where.key) + " is early"));
    (void)record(self, {deed_kind::rang, std::stoull(alarm.id)});
    if (fails_turn(self))
      rows.on_alarm_failed(now_ms);
  }
}

// -- messages -------------------------------------------------------------------------------------

void durable_model::open_inbox(const instance& self) {
  all_.inboxes[self.where].emplace_back(
    [this, alive = std::weak_ptr{self.alive}, id = self.id](const session::delivery& arrived,
                                                            const delivery_answer& answer) {
      if (alive.expired())
        return false;
      home_.later(0us, [this, id, arrived, answer] { receive(id, arrived, answer); });
      return true;
    });
}

void durable_model::receive(local_actor_id id, const session::delivery& arrived,
                            const delivery_answer& answer) {
  const auto found = instances_.find(id);
  if (found == instances_.end() || found->second.rules.closing() || all_.calm)
    return;
  auto& self = found->second;
  const auto outcome =
    self.rules.rows().receive(read_clock(self), arrived, [&](const blob& body) -> result<blob> {
      begin_turn(self);
      const auto done = record(self, {deed_kind::received, turn_of_value(body.view())});
      if (fails_turn(self))
        return problem{"its handler throws"};
      return value_of_turn(done, 0);
    });
  // The reply passes the gate as that of a read does.
  handle(id, {.asked = all_.states.now()}, [answer, outcome](errc code) {
    if (code == errc::none)
      answer(outcome);
  });
}

void durable_model::send_messages(instance& self) {
  while (const auto next = self.rules.rows().take_try(read_clock(self))) {
    // The first call ends the try.
    const auto end =
      [this, alive = std::weak_ptr{self.alive}, id = self.id, lane = next->lane,
       open = std::make_shared<bool>(true)](const std::optional<session::delivery_reply>& outcome) {
        if (!alive.expired() && std::exchange(*open, false))
          home_.later(draw(random_, 0us, all_.how.delay_max),
                      [this, id, lane, outcome] { end_try(id, lane, outcome); });
      };
    // A delivery starts no singleton here. So that the run can end, the outboxes are then emptied.
    if (all_.calm) {
      end(session::delivery_reply{std::vector<blob>(next->content.messages.size())});
      continue;
    }
    all_.events.after(draw(random_, 1ms, all_.how.ttl / 2), [end] { end(std::nullopt); });
    const state_checker::place to{self.where.cluster,
                                  {state_kind::singleton, term::from_canonical(next->receiver)}};
    // Each instance of the receiver gets it, also one that has been replaced.
    const auto arrive = [&all = all_, to, content = next->content, end] {
      std::erase_if(all.inboxes[to], [&](const auto& inbox) { return !inbox(content, end); });
    };
    all_.events.after(draw(random_, 0us, all_.how.delay_max), arrive);
    if (random_.chance(50))
      all_.events.after(draw(random_, 0us, all_.how.ttl * 2), arrive);
  }
}

void durable_model::end_try(local_actor_id id, const std::string& lane,
                            const std::optional<session::delivery_reply>& outcome) {
  const auto found = instances_.find(id);
  if (found == instances_.end())
    return;
  auto& self = found->second;
  const auto run = [&](const session::outgoing_message& message, const blob& answer) {
    begin_turn(self);
    if (!answer.empty())
      (void)record(self, {deed_kind::answered, turn_of_value(message.body.view()),
                          turn_of_value(answer.view())});
    return fails_turn(self) ? "its handler throws" : "";
  };
  if (outcome)
    self.rules.rows().on_reply(read_clock(self), lane, *outcome, run);
  else
    self.rules.rows().on_try_failed(read_clock(self), lane, "no reply");
  wake(id, draw(random_, 0us, 300us));
}

} // namespace paxtor::sim
