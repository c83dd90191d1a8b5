#include "test/sim/state_keeper.hpp"

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "test/sim/process.hpp"
#include "test/sim/state_call.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

void state_keeper::keep(local_actor_id id, const term& key, bool holds, generator own,
                        std::function<void()> done) {
  job work{{home_.cluster(), {state_kind::lock, key}}, own.fork(), std::move(done)};
  // Who was not told of a grant may get one yet, after its load.
  work.names_version = !holds || own.chance(25);
  work.saves_left = static_cast<unsigned>(own.between(1, 4));
  work.open = 1;
  jobs_.emplace(id, std::move(work));
  load(id);
}

void state_keeper::load(local_actor_id id) {
  const auto found = jobs_.find(id);
  if (found == jobs_.end())
    return;
  const auto key = found->second.where.key.second;
  (void)node_.request("load by a" + to_string(id), [&](session::node_core& node, time_point now) {
    const auto request =
      node.get_agent().ask(now, registry::query_state{state_kind::lock, key}, {}, id);
    requests_[request] = {id, 0, all_.states.now()};
    return request;
  });
}

void state_keeper::save_later(local_actor_id id, job& work) {
  --work.saves_left;
  ++work.open;
  const duration mean = work.random.chance(70) ? duration{200us} : all_.how.hold / 4;
  home_.later(draw_around(work.random, mean), [this, id] { save(id); });
}

void state_keeper::save(local_actor_id id) {
  const auto found = jobs_.find(id);
  if (found == jobs_.end())
    return;
  auto& work = found->second;
  work.state = all_.states.ran(work.where.key, {work.state});
  all_.note(work.state, home_.name() + " a" + to_string(id) + " saves turn "
                          + std::to_string(work.state) + " of " + name_of_cell(work.where.key));
  registry::save command;
  command.kind = state_kind::lock;
  command.key = work.where.key.second;
  command.own_by(id);
  command.replace = true;
  command.parts.emplace("value", value_of_turn(work.state, draw_padding(work.random, all_.how)));
  if (work.names_version)
    command.if_version = work.version;
  else if (work.saves_left > 0 && work.random.chance(60))
    save_later(id, work);
  std::optional<time_point> deadline;
  if (work.random.chance(all_.how.deadline_percent))
    deadline = node_.now() + draw(work.random, 0us, all_.how.ttl);
  const open_request asked{id, work.state, all_.states.now()};
  (void)node_.request("save by a" + to_string(id), [&](session::node_core& node, time_point now) {
    const auto request = node.submit(now, command, deadline, id);
    requests_[request] = asked;
    return request;
  });
}

void state_keeper::completed(session::request_id request, const session::completion& outcome) {
  const auto ours = requests_.extract(request);
  const auto found = ours ? jobs_.find(ours.mapped().actor) : jobs_.end();
  if (found == jobs_.end())
    return;
  auto& work = found->second;
  judge(work, ours.mapped(), outcome);
  if (--work.open > 0)
    return;
  if (work.saves_left > 0)
    save_later(found->first, work);
  else
    home_.later(0us, std::move(work.done));
}

void state_keeper::judge(job& work, const open_request& request,
                         const session::completion& outcome) {
  if (const auto* bad = std::get_if<session::failed>(&outcome)) {
    if (request.state == 0 || work.names_version)
      work.saves_left = 0;
    // A later save of the holder has this turn too.
    const bool is_last =
      request.state != 0 && request.state == work.state && work.saves_left == 0 && work.open == 1;
    if (is_last && bad->code != errc::outcome_unknown)
      all_.judge.hear(all_.states.refused(work.where, request.state));
    if (is_last && bad->code == errc::outcome_unknown) {
      work.unknown = std::exchange(work.state, 0);
      ++work.open;
      home_.later(0us, [this, id = request.actor] { load(id); });
    }
    return;
  }
  if (work.unknown != 0)
    all_.states.settled(work.where, work.unknown);
  const auto& report = *std::get<session::replied>(outcome).what;
  if (request.state != 0) {
    work.version = std::get<save_report>(report).version;
  } else if (const auto& stored = std::get<std::optional<stored_state>>(report)) {
    work.version = stored->version;
    work.state = turn_of_value(stored->parts.at("value"));
  }
  all_.judge.hear(all_.states.answered(work.where, request.state != 0 ? request.state : work.state,
                                       request.asked));
}

} // namespace paxtor::sim
