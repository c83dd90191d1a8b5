#include <paxtor/durable.hpp>

#include <algorithm>
#include <stdexcept>

#include <caf/actor_config.hpp>

#include <paxtor/config.hpp>
#include <paxtor/error.hpp>

#include "actors/common/instance_state.hpp"
#include "actors/durable/durable_core.hpp"
#include "actors/durable/durable_types.hpp"
#include "actors/durable/job_pool.hpp"
#include "actors/singleton/singleton_proxy.hpp"
#include "net/caf/bytes/parameters.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/type_facts.hpp"

namespace paxtor {

namespace {

/// Never 0, which would mean that there is no alarm.
std::uint64_t ms_of_alarm(wall_time due) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(due.time_since_epoch().count(), 1));
}

std::optional<wall_time> time_of_alarm(std::uint64_t due_ms) {
  if (due_ms == 0)
    return std::nullopt;
  return wall_time{std::chrono::milliseconds{due_ms}};
}

} // namespace

durable_actor::durable_actor(caf::actor_config& cfg, detail::durable_setup setup)
    : callback_actor(cfg) {
  auto instance = actors::find_instance(ctrl());
  const auto start = instance ? instance->take_durable_start() : nullptr;
  if (!start)
    throw std::logic_error{"only the cluster starts a durable actor: reach it with cluster::name"};
  core_ =
    std::make_unique<detail::durable_core>(*this, std::move(setup), std::move(instance), *start);
}

durable_actor::~durable_actor() = default;

void durable_actor::load_value(void* state, const detail::direct_codec* codec,
                               detail::image_walker walk) {
  core_->load_value(state, codec, walk);
}

caf::behavior durable_actor::make_behavior() {
  return core_->make_behavior();
}

void durable_actor::after_callback() {
  core_->after_callback();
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

caf::error durable_actor::not_yet() {
  return core_->not_yet();
}

#if CAF_VERSION_MAJOR >= 1
caf::strong_actor_ptr& durable_actor::current_sender() {
  return core_->current_sender();
}
#endif

void durable_actor::set_fallback(caf::behavior handlers) {
  core_->set_fallback(std::move(handlers));
}

void durable_actor::on_alarm(std::function<void(wall_time due)> handler) {
  core_->on_alarm(std::move(handler));
}

void durable_actor::set_alarm_to(wall_time due) {
  core_->set_alarm(ms_of_alarm(due));
}

void durable_actor::cancel_alarm() {
  core_->set_alarm(0);
}

std::optional<wall_time> durable_actor::alarm() const {
  return time_of_alarm(core_->rows().alarm_ms());
}

void durable_actor::on_alarm(const std::string& kind,
                             std::function<void(const std::string&, wall_time)> handler) {
  core_->on_alarm(kind, std::move(handler));
}

void durable_actor::set_alarm_to(const std::string& kind, const std::string& id, wall_time due) {
  detail::require(core_->edit_rows().set_alarm({kind, id, ms_of_alarm(due)}));
}

void durable_actor::cancel_alarm(const std::string& kind, const std::string& id) {
  detail::require(core_->edit_rows().set_alarm({kind, id, 0}));
}

std::optional<wall_time> durable_actor::alarm(const std::string& kind,
                                              const std::string& id) const {
  return time_of_alarm(core_->rows().alarm_ms(kind, id));
}

state_room durable_actor::room() const {
  return core_->room();
}

void durable_actor::set_tag(const std::string& text) {
  detail::require(core_->edit_rows().set_tag(text));
}

std::string durable_actor::tag() const {
  return core_->rows().tag();
}

void durable_actor::queue_message(const answer_to* answer, const caf::strong_actor_ptr& receiver,
                                  const caf::message& body) {
  const auto* handle =
    receiver ? dynamic_cast<const actors::singleton_proxy*>(receiver->get()) : nullptr;
  if (handle == nullptr)
    throw state_error{errc::invalid,
                      "a durable message needs a handle from this node's cluster::name"};
  const auto& proxy = *handle->proxy();
  if (const auto error = proxy.closed(); code_of(error) == errc::invalid)
    detail::require({describe(error)});
  core_->messages().queue({proxy.name().text(), blob{registry::encode(proxy.spec())}}, answer,
                          body);
}

void durable_actor::queue_job(const answer_to& job, const caf::message& args) {
  core_->messages().queue_job(job, args);
}

bool durable_actor::cancel_request(const answer_to& answer) {
  // A message without an answer has no handler's name either.
  if (answer.handler.empty())
    return false;
  detail::require(core_->rows().check_cancel(answer.handler, answer.id));
  return core_->edit_rows().cancel(answer.handler, answer.id) > 0;
}

void durable_actor::set_answer_handlers(const std::string& name,
                                        std::function<bool(caf::message&)> on_value,
                                        std::function<void(const caf::error&)> on_error) {
  core_->messages().on_answer(name, {std::move(on_value), std::move(on_error)});
}

const std::string& durable_actor::answer_id() const {
  return core_->messages().answer_id();
}

bool durable_actor::call_with(caf::behavior handler, caf::message& values) {
  return !values.empty() && net::handler_call{values}.invoke(handler);
}

void durable_actor::keep_until_exit(std::shared_ptr<void> object) {
  core_->keep_until_exit(std::move(object));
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

void on_span(caf::actor_system_config& cfg, std::function<void(const trace_span&)> handler) {
  net::add_type_fact(
    cfg, {}, handler ? std::make_shared<const actors::span_handler>(std::move(handler)) : nullptr);
}

void detail::register_durable_type(caf::actor_system_config& cfg, const std::string& name,
                                   durable_options options, durable_spawner spawner) {
  actors::durable_type type{
    static_cast<std::int64_t>(options.schema),
    options.remember.count(),
    static_cast<std::int64_t>(options.write_schema.value_or(options.schema)),
    options.upgrade || options.upgrade_row,
    options.downgrade || options.downgrade_row,
    static_cast<std::int64_t>(options.job_threads)};
  const auto jobs = std::make_shared<job_pool>(options.job_threads);
  if (options.idle)
    type.idle_ms = options.idle->count();
  for (const auto& [call, offer] : options.calls)
    type.calls[call] = example_argument(offer);
  for (const auto& [job_name, job] : options.jobs)
    if (const auto pause = job.first_pause())
      type.first_job_pauses_ms[job_name] = pause->count();
  type.call_key_prefix = options.call_key_prefix;
  actors::note_durable_type(cfg, name, type);
  net::add_factory(cfg, name,
                   [name, jobs,
                    shared = std::make_shared<const durable_options>(std::move(options)),
                    spawn = std::move(spawner)](caf::actor_system& sys, caf::actor_config& config,
                                                caf::message& args) {
                     auto instance = spawn(sys, config, args, {shared, {}, {}, jobs});
                     if (!instance && shared->upgrade_arguments) {
                       auto upgraded = shared->upgrade_arguments(args);
                       instance = spawn(sys, config, upgraded, {shared, {}, {}, jobs});
                     }
                     if (!instance)
                       throw actors::unreadable_state{
                         "its function " + net::argument_mismatch(sys, name, args)
                         + ": correct the caller, or convert those of another release with "
                           "durable_options::upgrade_arguments"};
                     return instance;
                   });
}

} // namespace paxtor
