#include <paxtor/cluster.hpp>

#include <thread>
#include <utility>

#include <caf/actor_clock.hpp>
#include <caf/exit_reason.hpp>
#include <caf/scoped_actor.hpp>
#include <nlohmann/json.hpp>

#include "actors/api/module.hpp"
#include "actors/client/call.hpp"
#include "actors/common/limits.hpp"
#include "actors/durable/once_relay.hpp"
#include "actors/node/self_drain.hpp"
#include "actors/node/sigterm_watch.hpp"
#include "actors/singleton/singleton_proxy.hpp"
#include "net/caf/bytes/named_types.hpp"
#include "net/caf/runtime/types.hpp"
#include "net/caf/runtime/version.hpp"
#include "net/telemetry/log.hpp"

namespace paxtor {

namespace {

/// Answers everything with this error, until nobody has a handle to it.
caf::behavior closed_door(caf::event_based_actor* self, const caf::error& why) {
  self->set_default_handler([why](auto*, auto&) -> net::default_answer { return why; });
  return {[](detail::atom<"pxClosed">) {}};
}

/// The clock of CAF's test scheduler moves only when the test says so, and leases end in real time.
bool has_real_clock(caf::actor_system& sys) {
  const auto before = std::chrono::steady_clock::now();
  const auto now = sys.clock().now();
  return before <= now && now <= std::chrono::steady_clock::now();
}

} // namespace

namespace detail {

caf::error stopped() {
  return make_error(errc::ownership_lost, "the node lost its session, or left, before fn was run");
}

caf::error thrown(const char* what) {
  auto context = caf::make_message(std::string{what});
#if CAF_VERSION_MAJOR < 1
  return caf::error{static_cast<std::uint8_t>(caf::exit_reason::unhandled_exception),
                    caf::atom("exit"), std::move(context)};
#else
  return caf::error{caf::sec::runtime_error, std::move(context)};
#endif
}

caf::actor no_thread(caf::actor_system& sys) {
  net::thread_failed(sys);
  return sys.spawn<caf::hidden>(
    closed_door, make_error(errc::overloaded,
                            "cannot start a thread: with_lock needs one for each call, even while "
                            "it waits; raise the process limit, or make fewer concurrent calls"));
}

} // namespace detail

caf::actor cluster::agent(caf::actor_system& asking) const {
  auto result = impl_ ? impl_->agent() : caf::actor{};
  return result ? result
                : asking.spawn<caf::hidden>(closed_door, make_error(errc::not_joined,
                                                                    "this node has not joined the "
                                                                    "cluster, or has left it"));
}

caf::actor cluster::only_named(caf::actor_system& asking, caf::actor handle) {
  if (handle
      && dynamic_cast<actors::singleton_proxy*>(caf::actor_cast<caf::abstract_actor*>(handle)))
    return handle;
  return asking.spawn<caf::hidden>(
    closed_door, make_error(errc::invalid, "whereis takes only a handle from cluster::name"));
}

std::pair<caf::strong_actor_ptr, once> cluster::relay_to(caf::actor_system& asking,
                                                         caf::strong_actor_ptr singleton,
                                                         std::chrono::milliseconds timeout,
                                                         caf::actor_id keyless_caller) const {
  // So much may the host's clock be ahead of this node's.
  constexpr std::chrono::minutes clock_error{10};
  const auto relay = impl_ && singleton ? impl_->names().relay() : nullptr;
  if (!relay) {
    const auto why =
      impl_ && !impl_->leaving()
        ? make_error(errc::invalid, "the handle is null: get one from cluster::name")
        : make_error(errc::not_joined, "this node has not joined the cluster, or has left it");
    const auto door = asking.spawn<caf::hidden>(closed_door, why);
    return {caf::actor_cast<caf::strong_actor_ptr>(door), {}};
  }
  const auto valid_for = static_cast<std::uint64_t>((timeout + clock_error).count());
  // C8: this node's clock may be behind.
  const auto now_ms = std::max(impl_->clock().now_ms(), impl_->lease().cluster_ms());
  const auto* handle = dynamic_cast<const actors::singleton_proxy*>(singleton->get());
  auto key = static_cast<actors::once_relay*>(relay->get())
               ->expect(std::move(singleton), handle ? &handle->proxy()->name() : nullptr, timeout,
                        keyless_caller);
  return {relay, once{std::move(key), now_ms + valid_for}};
}

caf::actor_system* cluster::system() const {
  return impl_ ? impl_->system() : nullptr;
}

caf::strong_actor_ptr cluster::named(const key& k, const std::string& type, caf::message args,
                                     const name_options& options,
                                     detail::interface_source source) const {
  if (auto handle = impl_ ? impl_->named(k, type, args, options, source) : nullptr)
    return handle;
  // A handle that answers with an error would need an actor system.
  thread_local net::log_limiter mistakes;
  mistakes.log(net::level::error,
               "name() returns a null handle, because this node has not joined: call paxtor::join "
               "first, and use the cluster that it returns",
               {{"type", type}});
  if (mistakes.count() == 1) // The program may be about to end.
    net::flush_log(std::chrono::milliseconds{100});
  return nullptr;
}

std::string cluster::node_name() const {
  return impl_ ? impl_->name() : std::string{};
}

std::uint16_t cluster::port() const {
  return impl_ ? impl_->port() : std::uint16_t{0};
}

node_status cluster::status() const {
  return impl_ ? impl_->status() : node_status{};
}

nlohmann::json cluster::counters() const {
  return impl_ ? impl_->counters() : nlohmann::json::object();
}

void cluster::serve() const {
  constexpr std::chrono::milliseconds look_interval{100};
  actors::sigterm_watch::take_default_signals();
  while (impl_ && !impl_->leaving())
    std::this_thread::sleep_for(look_interval);
  leave(); // It waits for the thread that has begun to leave.
}

void cluster::leave() const {
  if (impl_)
    impl_->leave();
}

caf::error cluster::drain_and_leave(std::chrono::milliseconds grace) const {
  if (!impl_)
    return make_error(errc::not_joined, "this node has not joined the cluster");
  return actors::drain_and_leave(*impl_, grace);
}

cluster cluster::of(caf::actor_system& sys) {
  auto* home = actors::module::of(sys);
  return home != nullptr ? cluster{home->current()} : cluster{};
}

caf::expected<cluster> join(caf::actor_system& sys, const caf::actor_system_config& cfg) {
  auto options = options_of(cfg);
  if (!options)
    return std::move(options.error());
  actors::warn_of_ignored_variables(cfg, *options);
  return join(sys, *options);
}

caf::expected<cluster> join(caf::actor_system& sys, const node_options& options) {
  if (auto problem = actors::check_limits())
    return problem;
  if (auto problem = net::check_named_types())
    return problem;
  auto* home = actors::module::of(sys);
  if (home == nullptr)
    return make_error(errc::invalid, "Paxtor is not loaded in this actor system: call "
                                     "paxtor::load(*this) in your config's constructor");
  if (!has_real_clock(sys))
    return make_error(errc::invalid,
                      "a node cannot renew its lease under CAF's test scheduler: use an ordinary "
                      "actor system with the option paxtor.alone, or <paxtor/testing.hpp>");
  const auto plan = actors::make_plan(options);
  if (!plan)
    return plan.error();
  auto node = home->join(*plan);
  if (!node && plan->may_change_name && code_of(node.error()) == errc::name_taken) {
    auto renamed = options;
    renamed.name = actors::with_random_suffix(plan->options.name);
    net::logger{plan->options.name}.warn("the generated name is taken, so this node takes another",
                                         {{"name", renamed.name}});
    return join(sys, renamed);
  }
  if (!node)
    return std::move(node.error());
  return cluster{std::move(*node)};
}

} // namespace paxtor
