#include "test/sim/durable_model.hpp"

#include <chrono>
#include <utility>

#include "test/sim/instance_model.hpp"
#include "test/sim/process.hpp"

namespace paxtor::sim {

using namespace std::chrono_literals;

durable_model::durable_model(sim_context& all, process& home, node_side& node, host_side& host,
                             generator random)
    : all_(all), home_(home), node_(node), host_(host), random_(random) {}

// -- the agent's side -----------------------------------------------------------------------------

void durable_model::load(const term& name, token grant, std::uint64_t bytes) {
  ++all_.counts.states_loaded;
  host_.tell_agent([this, name, grant, bytes](session::agent&, time_point now) {
    node_.core().saves().load(now, name, grant, bytes);
  });
}

void durable_model::on_result(const session::save_result& outcome) {
  home_.later(draw(random_, 0us, 300us), [this, outcome] {
    run(outcome.instance, [&outcome](instance_model& self) { self.on_save_result(outcome); });
  });
}

void durable_model::on_result(const session::load_result& outcome) {
  home_.later(draw(random_, 0us, 300us), [this, outcome] { host_.loaded(outcome); });
}

bool durable_model::at_rest() const {
  return node_.core().saves().empty();
}

std::uint64_t durable_model::cluster_ms() const {
  const auto heard_ms = node_.get_agent().cluster_time().ms_at(node_.now());
  return heard_ms != 0 ? heard_ms : home_.wall_ms();
}

// -- the instances --------------------------------------------------------------------------------

void durable_model::run(local_actor_id id, const std::function<void(instance_model&)>& step) {
  const auto found = instances_.find(id);
  if (found == instances_.end())
    return;
  step(*found->second);
  found->second->after_message();
  found->second->hold_promised_replies();
  if (const auto ending = found->second->must_end())
    host_.end(id, ending->failed, ending->why);
}

void durable_model::begin(local_actor_id id, const registry::start_singleton& order) {
  instances_.emplace(id, std::make_shared<instance_model>(*this, id, order));
  run(id, [&order](instance_model& self) { self.start(order); });
}

void durable_model::handle(local_actor_id id, const state_call& call, const reply& answer,
                           const link_probe& has_left) {
  run(id, [&](instance_model& self) { self.handle(call, answer, has_left); });
}

void durable_model::end_wait(local_actor_id id, std::uint64_t ticket) {
  run(id, [ticket](instance_model& self) { self.end_wait(ticket); });
}

void durable_model::return_waiters(local_actor_id id) {
  if (has(id))
    instances_.at(id)->return_waiters();
}

bool durable_model::has_waiters(local_actor_id id) const {
  return has(id) && instances_.at(id)->has_waiters();
}

void durable_model::quit(local_actor_id id, const char* why) {
  run(id, [why](instance_model& self) { self.quit(why); });
}

void durable_model::ended(local_actor_id id) {
  if (const auto found = instances_.extract(id))
    found.mapped()->on_ended();
}

std::uint64_t durable_model::alarm_ms(local_actor_id id) const {
  return has(id) ? instances_.at(id)->alarm_ms() : 0;
}

bool durable_model::is_busy(local_actor_id id) const {
  return all_.how.mends && has(id) && instances_.at(id)->is_busy();
}

void durable_model::on_passivated(local_actor_id id) {
  if (has(id))
    instances_.at(id)->on_passivated();
}

} // namespace paxtor::sim
