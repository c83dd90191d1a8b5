// The host has singletons made: why that is not done on its own thread is said in host_actor.hpp.

#include <algorithm>
#include <exception>
#include <system_error>
#include <utility>

#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/send.hpp>

#include <paxtor/error.hpp>

#include "actors/common/boot_clock.hpp"
#include "actors/common/mistakes.hpp"
#include "actors/singleton/host_actor.hpp"
#include "net/caf/actor_types.hpp"
#include "net/caf/version.hpp"

namespace paxtor::actors {

namespace {

/// While nothing was made for so long and orders wait, one more starter works.
constexpr std::chrono::milliseconds look_every{20};

/// Constructors that may wait at once; with more, new orders wait until one returns.
constexpr std::size_t max_starters = 128;

/// A start that takes longer is named in the log and in the status.
constexpr std::chrono::seconds slow_start{1};

/// To a starter: it is not needed any more, though its host goes on.
using dismiss_atom = detail::atom<"pxDismiss">;

/// The numbers come from another node, so they are cut to what a clock can count.
session::singleton_times times_of(const net::packed_times& packed) {
  const auto time = [](std::uint64_t ms) {
    constexpr std::uint64_t most = std::chrono::milliseconds{std::chrono::years{1}}.count();
    return std::chrono::milliseconds{static_cast<std::int64_t>(std::min(ms, most))};
  };
  return {time(packed.min_ms), time(packed.max_ms), time(packed.idle_ms)};
}

/// Detached. Mailbox: start_singleton, one at a time, answered by made_singleton; dismiss_atom; and
/// quit_atom when the host has ended: then what was made last, and perhaps never reached the host,
/// is killed.
class starter : public net::own_actor {
public:
  starter(caf::actor_config& cfg, net::parking_unit* unit, caf::actor_addr host,
          std::shared_ptr<const detail::lease_view> lease, durable_start durable);

  caf::behavior make_behavior() override;
  const char* name() const override { return "paxtor.starter"; }

private:
  [[nodiscard]] caf::error make(const registry::singleton_spec& spec, made_singleton& out);

  net::parking_unit* unit_;
  const caf::actor_addr host_;
  const std::shared_ptr<const detail::lease_view> lease_;
  const durable_start durable_;
  caf::actor_addr last_;
};

starter::starter(caf::actor_config& cfg, net::parking_unit* unit, caf::actor_addr host,
                 std::shared_ptr<const detail::lease_view> lease, durable_start durable)
    : net::own_actor(cfg),
      unit_(unit),
      host_(std::move(host)),
      lease_(std::move(lease)),
      durable_(std::move(durable)) {}

caf::behavior starter::make_behavior() {
  set_error_handler([](caf::error&) {});
  return {
    [this](const registry::start_singleton& order) {
      made_singleton out{order.name, order.grant, nullptr, {}, {}, {}, {}};
      out.state = std::make_shared<detail::instance_state>(order.name.text(), order.grant.value,
                                                           lease_, host_);
      auto start = std::make_unique<durable_start>(durable_);
      start->type = order.spec.type;
      start->state = order.state;
      out.state->set_durable_start(std::move(start));
      instance_in_making making{system(), out.state};
      unit_->park();
      out.problem = make(order.spec, out);
      out.state->set_durable_start(nullptr);
      if (out.actor) {
        making.made(out.actor);
        report_mistakes(out.actor,
                        {net::logger{durable_.node}, order.name.text(), order.spec.type});
      }
      const auto tell_host = [host = host_, id = out.actor ? out.actor->id() : 0] {
        if (const auto alive = caf::actor_cast<caf::actor>(host))
          caf::anon_send(alive, initialized_atom::value, id);
      };
      out.parked = unit_->stop_parking(out.actor ? out.actor->get() : nullptr, tell_host);
      last_ = caf::actor_cast<caf::actor_addr>(out.actor);
      return out;
    },
    [this](dismiss_atom) { end(); },
    [this](quit_atom) {
      if (const auto made = caf::actor_cast<caf::strong_actor_ptr>(last_))
        caf::anon_send_exit(made, caf::exit_reason::kill);
      end();
    },
  };
}

caf::error starter::make(const registry::singleton_spec& spec, made_singleton& out) {
  if (!net::has_actor_type(system(), spec.type))
    return make_error(errc::start_failed, "this node has no actor type '" + spec.type
                                            + "': register it with add_actor_type");
  caf::message args;
  if (auto problem = net::unpack_arguments(system(), spec.args, args, &out.times))
    return make_error(errc::start_failed, "the arguments cannot be read: " + describe(problem));
  try {
    out.actor = net::make_by_name(system(), spec.type, args, unit_, out.interface);
  } catch (const unreadable_state& problem) {
    return make_error(errc::start_failed, problem.what());
  } catch (const std::exception& ex) {
    return make_error(errc::start_failed, "its constructor threw: " + std::string{ex.what()});
  } catch (...) {
    return make_error(errc::start_failed, "its constructor threw");
  }
  // It has not run yet (parked), so nobody else looks at its flags. A blocking actor has a thread
  // that runs already: it goes on to count, as all of CAF's.
  if (out.actor && !net::blocks(out.actor))
    out.actor->get()->unregister_from_system();
  if (!out.actor)
    return make_error(errc::start_failed,
                      "actor type '" + spec.type
                        + "' does not take these arguments: the function or class registered with "
                          "add_actor_type must take the same number and types of arguments, each "
                          "by value (CAF finds no match for a const T&)");
  return {};
}

} // namespace

void host_actor::employ(registry::start_singleton order) {
  auto idle =
    std::find_if(starters_.begin(), starters_.end(), [](const worker& one) { return !one.order; });
  if (starters_.empty() && hire())
    idle = starters_.begin();
  if (!std::exchange(looking_, true))
    delayed_send(this, look_every, look_atom::value);
  if (idle == starters_.end()) {
    orders_.push_back(std::move(order));
    return;
  }
  idle->order = std::move(order);
  idle->since = clock::now();
  idle->told = false;
  request(idle->who, caf::infinite, *idle->order)
    .then([this, who = idle->who](const made_singleton& what) { made(who, what); });
}

bool host_actor::hire() {
  // Each try in vain costs memory: CAF never frees an actor that gets no thread.
  if (clock::now() < no_thread_until_)
    return false;
  try {
    starters_.push_back(
      worker{net::spawn_own_thread<starter>(system(), unit_, address(), lease_, durable_start_)});
    return true;
  } catch (const std::system_error& problem) {
    no_thread_.log(net::level::warn,
                   "singletons are waiting for a thread to run their constructors",
                   {{"why", problem.what()}});
    no_thread_until_ = clock::now() + std::chrono::seconds{1};
    return false;
  }
}

void host_actor::give_up_starts(const std::string& why) {
  for (const auto& order : std::exchange(orders_, {}))
    host_.on_spawn_failed(boot_now(), order.name, order.grant, why);
}

void host_actor::made(const caf::actor& by, const made_singleton& what) {
  ++made_;
  const auto one = std::find_if(starters_.begin(), starters_.end(),
                                [&by](const worker& x) { return x.who == by; });
  const auto spec = one->order->spec;
  if (one->told)
    log_.info("the singleton's constructor has returned",
              {{"name", what.name.text()}, {"type", spec.type}});
  one->order.reset();
  adopt(what, spec);
  if (!orders_.empty()) {
    auto next = std::move(orders_.front());
    orders_.pop_front();
    employ(std::move(next));
  } else if (starters_.size() > 1) {
    caf::anon_send(one->who, dismiss_atom::value);
    starters_.erase(one);
  }
  flush();
}

void host_actor::adopt(const made_singleton& what, const registry::singleton_spec& spec) {
  if (what.problem) {
    const auto why = describe(what.problem);
    log_.warn("singleton could not be started",
              {{"name", what.name.text()}, {"type", spec.type}, {"why", why}});
    host_.on_spawn_failed(boot_now(), what.name, what.grant, why);
    return;
  }
  const local_actor_id id{what.actor->id()};
  auto& added =
    instances_.emplace(id, instance{what.actor, what.interface, what.state}).first->second;
  auto packed = what.times;
  if (const auto type = durable_types_.find(spec.type); type != durable_types_.end()) {
    added.durable = true;
    if (packed.idle_ms == 0 && spec.activate != registry::activation::always)
      packed.idle_ms = static_cast<std::uint64_t>(type->second.idle_ms.value_or(0));
  }
  count_start(added, spec.type);
  net::monitor_exit(address(), what.actor);
  host_.on_spawned(boot_now(), what.name, what.grant, id, times_of(packed), true);
  if (what.state->adopt(id.value))
    host_.on_retire(boot_now(), id);
}

void host_actor::look_at_starters() {
  const auto now = clock::now();
  const auto stuck = std::exchange(made_before_, made_) == made_;
  if (stuck && !orders_.empty() && starters_.size() < max_starters && hire()) {
    auto next = std::move(orders_.front());
    orders_.pop_front();
    employ(std::move(next));
  }
  // R8: no constructor will return and free a thread.
  if (starters_.empty())
    give_up_starts("its node cannot start a thread: raise its process limit (ulimit -u, pids.max, "
                   "TasksMax=) or memory limit (ulimit -v)");
  auto working = !orders_.empty();
  slow_starts slow;
  for (auto& one : starters_) {
    working = working || one.order;
    if (!one.order || now - one.since < slow_start)
      continue;
    slow.names.push_back(one.order->name.text());
    if (std::exchange(one.told, true))
      continue;
    log_.warn("a singleton's constructor is slow; if the node loses its lease meanwhile, the "
              "process exits: move slow work into message handlers",
              {{"name", one.order->name.text()}, {"type", one.order->spec.type}});
  }
  send(agent_, std::move(slow));
  if (working && !std::exchange(looking_, true))
    delayed_send(this, look_every, look_atom::value);
}

} // namespace paxtor::actors
