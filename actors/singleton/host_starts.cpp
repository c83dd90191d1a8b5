// The host has singletons made: why that is not done on its own thread is said in host_actor.hpp.

#include <algorithm>
#include <exception>
#include <future>
#include <system_error>
#include <utility>
#include <variant>

#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/send.hpp>

#include <paxtor/error.hpp>

#include "actors/common/adoptions.hpp"
#include "actors/common/boot_clock.hpp"
#include "actors/common/mistakes.hpp"
#include "actors/singleton/host_actor.hpp"
#include "net/caf/bytes/parameters.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::actors {

namespace {

/// While nothing was made for so long and orders wait, one more starter works.
constexpr std::chrono::milliseconds look_every{20};

/// Constructors that may wait at once; with more, new orders wait until one returns.
constexpr std::size_t max_starters = 128;

/// A start that takes longer is named in the log and in the status.
constexpr std::chrono::seconds slow_start{1};

/// The host adopts so many instances in one turn, and then looks at its mailbox.
constexpr std::size_t adopted_at_once = 32;

/// To a starter: the start_queue has orders.
using work_atom = detail::atom<"pxStarts">;

/// The numbers come from another node, so they are cut to what a clock can count.
session::singleton_times times_of(const net::packed_times& packed) {
  const auto time = [](std::uint64_t ms) {
    constexpr std::uint64_t most = std::chrono::milliseconds{std::chrono::years{1}}.count();
    return std::chrono::milliseconds{static_cast<std::int64_t>(std::min(ms, most))};
  };
  return {time(packed.min_ms), time(packed.max_ms), time(packed.idle_ms)};
}

/// Detached. Mailbox: work_atom, and quit_atom when the host has ended.
class starter : public net::own_actor {
public:
  starter(caf::actor_config& cfg, net::parking_unit* unit, caf::actor_addr host,
          std::shared_ptr<start_queue> starts, std::shared_ptr<const detail::lease_view> lease,
          durable_start durable);

  caf::behavior make_behavior() override;
  const char* name() const override { return "paxtor.starter"; }

private:
  void work();
  [[nodiscard]] made_singleton carry_out(registry::start_singleton& order);
  [[nodiscard]] caf::error make(const registry::singleton_spec& spec, made_singleton& out);

  net::parking_unit* unit_;
  const caf::actor_addr host_;
  const std::shared_ptr<start_queue> starts_;
  const std::shared_ptr<const detail::lease_view> lease_;
  const durable_start durable_;
};

starter::starter(caf::actor_config& cfg, net::parking_unit* unit, caf::actor_addr host,
                 std::shared_ptr<start_queue> starts,
                 std::shared_ptr<const detail::lease_view> lease, durable_start durable)
    : net::own_actor(cfg),
      unit_(unit),
      host_(std::move(host)),
      starts_(std::move(starts)),
      lease_(std::move(lease)),
      durable_(std::move(durable)) {}

caf::behavior starter::make_behavior() {
  set_error_handler([](caf::error&) {});
  return {
    [this](work_atom) { work(); },
    [this](quit_atom) { end(); },
  };
}

void starter::work() {
  auto next = starts_->next_step(id());
  while (auto* order = std::get_if<registry::start_singleton>(&next)) {
    if (starts_->finish(id(), carry_out(*order)))
      if (const auto host = caf::actor_cast<caf::actor>(host_))
        caf::anon_send(host, made_atom::value);
    next = starts_->next_step(id());
  }
  if (std::holds_alternative<start_queue::leave>(next))
    end();
}

made_singleton starter::carry_out(registry::start_singleton& order) {
  made_singleton out{order.name, order.grant, order.spec.type, order.spec.activate};
  out.state =
    std::make_shared<detail::instance_state>(order.name.text(), order.grant.value, lease_, host_);
  out.state->set_woken(order.is_woken);
  auto start = std::make_unique<durable_start>(durable_);
  start->type = order.spec.type;
  start->state = std::move(order.state);
  out.state->set_durable_start(std::move(start));
  instance_in_making making{system(), out.state};
  unit_->park();
  out.problem = make(order.spec, out);
  out.state->set_durable_start(nullptr);
  if (out.actor) {
    making.made(out.actor);
    report_mistakes(out.actor, {net::logger{durable_.node}, order.name.text(), order.spec.type});
  }
  const auto tell_host = [host = host_, id = out.actor ? out.actor->id() : 0] {
    if (const auto alive = caf::actor_cast<caf::actor>(host))
      caf::anon_send(alive, initialized_atom::value, id);
  };
  out.parked = unit_->stop_parking(out.actor ? out.actor->get() : nullptr, tell_host);
  if (!out.actor && out.state->group() != 0) {
    // F9: the constructor has adopted children and thrown. They must run to be killed, and the next
    // host must not try before they have ended.
    out.parked.reset();
    const auto ended = std::make_shared<std::promise<void>>();
    const auto has_ended = ended->get_future();
    after_children(system(), out.state->group(), [ended] { ended->set_value(); });
    has_ended.wait();
  }
  return out;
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
    return make_error(errc::start_failed, "actor type '" + spec.type + "' "
                                            + net::argument_mismatch(system(), spec.type, args)
                                            + ": give caf::make_message exactly those types");
  return {};
}

} // namespace

void host_actor::employ(registry::start_singleton order) {
  if (const auto resting = starts_->push(std::move(order)))
    caf::anon_send(resting, work_atom::value);
  else if (starts_->count().starters == 0)
    hire();
  if (!std::exchange(looking_, true))
    delayed_send(this, look_every, look_atom::value);
}

void host_actor::hire() {
  // Each try in vain costs memory: CAF never frees an actor that gets no thread.
  if (clock::now() < no_thread_until_)
    return;
  try {
    const auto hired =
      net::spawn_own_thread<starter>(system(), unit_, address(), starts_, lease_, durable_start_);
    starts_->add_starter(hired);
    caf::anon_send(hired, work_atom::value);
  } catch (const std::system_error& problem) {
    no_thread_.log(net::level::warn,
                   "singletons are waiting for a thread to run their constructors",
                   {{"why", problem.what()}});
    no_thread_until_ = clock::now() + std::chrono::seconds{1};
  }
}

void host_actor::give_up_starts(const std::string& why) {
  for (const auto& order : starts_->take_orders())
    host_.on_spawn_failed(boot_now(), order.name, order.grant, why);
}

void host_actor::adopt_made() {
  const auto made = starts_->take_made(adopted_at_once);
  for (const auto& what : made)
    adopt(what);
  // F1: one that was stopped meanwhile must be killed before the end of `made` lets it run.
  flush();
  if (made.size() == adopted_at_once)
    send(this, made_atom::value);
}

void host_actor::adopt(const made_singleton& what) {
  if (what.was_slow)
    log_.info("the singleton's constructor has returned",
              {{"name", what.name.text()}, {"type", what.type}});
  if (what.problem) {
    const auto why = describe(what.problem);
    log_.warn("singleton could not be started",
              {{"name", what.name.text()}, {"type", what.type}, {"why", why}});
    host_.on_spawn_failed(boot_now(), what.name, what.grant, why);
    return;
  }
  const local_actor_id id{what.actor->id()};
  auto& added =
    instances_.emplace(id, instance{what.actor, what.interface, what.state}).first->second;
  auto packed = what.times;
  if (const auto type = durable_types_.find(what.type); type != durable_types_.end()) {
    added.durable = true;
    if (packed.idle_ms == 0 && what.activate != registry::activation::always)
      packed.idle_ms = static_cast<std::uint64_t>(type->second.idle_ms.value_or(0));
  }
  if (const auto type = type_options_.find(what.type);
      type != type_options_.end() && type->second.quits_when_ready)
    what.state->set_quits_when_ready();
  count_start(added, what.type);
  monitor_group(address(), what.actor);
  host_.on_spawned(boot_now(), what.name, what.grant, id, times_of(packed), true);
  if (what.state->adopt(id.value))
    host_.on_retire(boot_now(), id);
}

void host_actor::look_at_starters() {
  const auto before = starts_->count();
  const auto stuck = std::exchange(made_before_, before.made) == before.made;
  if (stuck && before.waiting > 0 && before.starters < max_starters)
    hire();
  // R8: no constructor will return and free a thread.
  if (starts_->count().starters == 0)
    give_up_starts("its node cannot start a thread: raise its process limit (ulimit -u, pids.max, "
                   "TasksMax=) or memory limit (ulimit -v)");
  slow_starts slow;
  for (const auto& start : starts_->mark_slow(clock::now() - slow_start)) {
    slow.names.push_back(start.name.text());
    if (!start.is_slow)
      log_.warn("a singleton's constructor is slow; if the node loses its lease meanwhile, the "
                "process exits: move slow work into message handlers",
                {{"name", start.name.text()}, {"type", start.type}});
  }
  send(agent_, std::move(slow));
  if (before.waiting + before.working > 0 && !std::exchange(looking_, true))
    delayed_send(this, look_every, look_atom::value);
}

} // namespace paxtor::actors
