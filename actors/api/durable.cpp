#include <paxtor/durable.hpp>

#include <algorithm>
#include <stdexcept>

#include <caf/actor_config.hpp>

#include <paxtor/config.hpp>

#include "actors/common/instance_state.hpp"
#include "actors/durable/durable_core.hpp"
#include "actors/durable/durable_types.hpp"
#include "net/caf/actor_types.hpp"
#include "net/caf/user_content.hpp"

namespace paxtor {

durable_actor::durable_actor(caf::actor_config& cfg, detail::durable_setup setup)
    : caf::event_based_actor(cfg) {
  auto instance = actors::find_instance(ctrl());
  const auto start = instance ? instance->take_durable_start() : nullptr;
  if (!start)
    throw std::logic_error{"only the cluster starts a durable actor: reach it with cluster::name"};
  core_ =
    std::make_unique<detail::durable_core>(*this, std::move(setup), std::move(instance), *start);
}

durable_actor::~durable_actor() = default;

void durable_actor::load_value() {
  core_->load_value();
}

caf::behavior durable_actor::make_behavior() {
  return core_->make_behavior();
}

void durable_actor::on_exit() {
  core_->on_exit();
}

std::set<std::string> durable_actor::message_types() const {
  return core_->interface();
}

void durable_actor::note_edit() {
  core_->note_edit();
}

void durable_actor::erase() {
  core_->erase();
}

void durable_actor::after_save(std::function<void()> action) {
  core_->after_save(std::move(action));
}

void durable_actor::on_alarm(std::function<void(wall_time due)> handler) {
  core_->on_alarm(std::move(handler));
}

void durable_actor::set_alarm_to(wall_time due) {
  // 0 would mean that there is none.
  core_->set_alarm(
    static_cast<std::uint64_t>(std::max<std::int64_t>(due.time_since_epoch().count(), 1)));
}

void durable_actor::cancel_alarm() {
  core_->set_alarm(0);
}

std::optional<wall_time> durable_actor::alarm() const {
  if (core_->alarm_ms() == 0)
    return std::nullopt;
  return wall_time{std::chrono::milliseconds{core_->alarm_ms()}};
}

wall_time durable_actor::now() const {
  return wall_time{std::chrono::milliseconds{core_->now_ms()}};
}

const singleton_context& durable_actor::singleton() const {
  return core_->context();
}

void durable_actor::quit(caf::error reason) {
  core_->quit(std::move(reason));
}

void detail::register_durable_type(caf::actor_system_config& cfg, const std::string& name,
                                   durable_options options, durable_spawner spawner) {
  actors::durable_type type{
    static_cast<std::int64_t>(options.schema), options.remember.count(),
    static_cast<std::int64_t>(options.write_schema.value_or(options.schema)),
    options.upgrade != nullptr, options.downgrade != nullptr};
  if (options.idle)
    type.idle_ms = options.idle->count();
  actors::note_durable_type(cfg, name, type);
  net::add_factory(cfg, name,
                   [shared = std::make_shared<const durable_options>(std::move(options)),
                    spawn = std::move(spawner)](caf::actor_system& sys, caf::actor_config& config,
                                                caf::message& args) {
                     auto instance = spawn(sys, config, args, {shared, {}});
                     if (!instance && shared->upgrade_arguments) {
                       auto upgraded = shared->upgrade_arguments(args);
                       instance = spawn(sys, config, upgraded, {shared, {}});
                     }
                     if (!instance)
                       throw actors::unreadable_state{
                         "its function does not take these arguments (" + net::names_of(sys, args)
                         + "): correct the caller, or convert those of another release with "
                           "durable_options::upgrade_arguments"};
                     return instance;
                   });
}

} // namespace paxtor
