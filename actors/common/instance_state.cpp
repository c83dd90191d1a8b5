#include "actors/common/instance_state.hpp"

#include <algorithm>
#include <condition_variable>
#include <limits>
#include <map>
#include <mutex>
#include <thread>

#include <caf/abstract_actor.hpp>
#include <caf/actor.hpp>
#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/send.hpp>

#include "actors/common/adoptions.hpp"
#include "libpaxtor/session/singleton/early_events.hpp"
#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/running_actor.hpp"

namespace paxtor::detail {

void instance_state::note_failed_handler(std::string text, wall_time at) {
  const std::lock_guard guard{mutex_};
  const auto before = failures_ ? failures_->count : 0;
  failures_ = std::make_unique<handler_failures>(handler_failures{before + 1, std::move(text), at});
}

std::optional<handler_failures> instance_state::failed_handlers() const {
  const std::lock_guard guard{mutex_};
  return failures_ ? std::optional{*failures_} : std::nullopt;
}

void instance_state::add_returning_reader(time_point now, reader_id reader) {
  if (!keeps_events(now))
    return;
  const std::lock_guard guard{mutex_};
  if (!returning_readers_)
    returning_readers_ = std::make_unique<std::set<reader_id>>();
  returning_readers_->insert(std::move(reader));
}

bool instance_state::keeps_events(time_point now) const {
  const std::lock_guard guard{mutex_};
  return now - session::early_events_last(returning_readers_ != nullptr) < initialized_at_.load();
}

bool instance_state::is_returning_reader(const reader_id& reader) const {
  const std::lock_guard guard{mutex_};
  return returning_readers_ && returning_readers_->contains(reader);
}

bool instance_state::is_over() const {
  const auto why = reason();
  // I21: the node has no later session while this instance lives, so any valid lease is its own.
  return !lease_ || ended_ || why == stop_reason::lease_lost || why == stop_reason::leave;
}

std::chrono::nanoseconds instance_state::time_left() const {
  return std::chrono::nanoseconds{is_over() ? 0 : lease_->left_ns()};
}

void instance_state::retire() {
  if (retires_.exchange(true) || ended_)
    return;
  // Either this sees the id, or `adopt` sees the wish.
  const caf::actor_id id = adopted_as_;
  if (const auto host = caf::actor_cast<caf::actor>(host_); host && id != 0)
    caf::anon_send(host, actors::retire_instance_atom::value, id);
}

bool instance_state::adopt(caf::actor_id id) {
  adopted_as_ = id;
  return retires_;
}

} // namespace paxtor::detail

namespace paxtor::actors {

namespace {

/// An actor that may be an instance waits at most so long for the constructors that run.
constexpr std::chrono::seconds registration_patience{10};

/// The instances of all actor systems of this process.
struct instance_directory {
  using actor_key = std::pair<const caf::actor_system*, caf::actor_id>;

  std::mutex mutex;
  std::condition_variable making_ended;
  std::map<actor_key, std::shared_ptr<detail::instance_state>> running;
  std::map<std::thread::id, const instance_in_making*> making;
  std::map<std::thread::id, std::shared_ptr<detail::instance_state>> jobs;
};

/// Never destroyed: a program's actor system may be a global that ends after this would.
instance_directory& directory_of_instances() {
  static auto& directory = *new instance_directory;
  return directory;
}

} // namespace

instance_in_making::instance_in_making(caf::actor_system& system,
                                       std::shared_ptr<detail::instance_state> state)
    : system_(&system), id_before_(system.latest_actor_id()), state_(std::move(state)) {
  auto& directory = directory_of_instances();
  const std::lock_guard guard{directory.mutex};
  directory.making[std::this_thread::get_id()] = this;
}

instance_in_making::~instance_in_making() {
  if (state_)
    state_->set_ended();
  auto& directory = directory_of_instances();
  const std::lock_guard guard{directory.mutex};
  directory.making.erase(std::this_thread::get_id());
  directory.making_ended.notify_all();
}

void instance_in_making::made(const caf::strong_actor_ptr& actor) {
  auto& directory = directory_of_instances();
  const instance_directory::actor_key key{system_, actor->id()};
  {
    const std::lock_guard guard{directory.mutex};
    directory.running.emplace(key, std::move(state_));
  }
  // Both versions of CAF destroy what is attached to an actor after its `on_exit`.
  const std::shared_ptr<void> entry{nullptr, [&directory, key](void*) {
                                      const std::lock_guard guard{directory.mutex};
                                      directory.running.extract(key).mapped()->set_ended();
                                    }};
  actor->get()->attach_functor([entry] {});
}

working_for::working_for(std::shared_ptr<detail::instance_state> state) {
  auto& directory = directory_of_instances();
  const std::lock_guard guard{directory.mutex};
  directory.jobs[std::this_thread::get_id()] = std::move(state);
}

working_for::~working_for() {
  auto& directory = directory_of_instances();
  const std::lock_guard guard{directory.mutex};
  directory.jobs.erase(std::this_thread::get_id());
}

std::shared_ptr<detail::instance_state> find_instance(caf::actor_control_block* actor) {
  if (actor == nullptr || !net::is_instance(*actor))
    return nullptr;
  auto& directory = directory_of_instances();
  const instance_directory::actor_key key{actor->home_system, actor->id()};
  const auto may_be_making_it = [&key](const auto& making) {
    return making.second->system_ == key.first
           && making.second->id_before_ < net::spawn_number(key.second);
  };
  std::unique_lock guard{directory.mutex};
  if (const auto here = directory.making.find(std::this_thread::get_id());
      here != directory.making.end() && may_be_making_it(*here) && !directory.running.contains(key))
    return here->second->state_;
  // An actor with a thread of its own runs before its starter has its handle. Others are parked.
  if (net::has_own_thread(*actor->get()))
    directory.making_ended.wait_for(guard, registration_patience, [&] {
      return directory.running.contains(key)
             || std::ranges::none_of(directory.making, may_be_making_it);
    });
  const auto found = directory.running.find(key);
  return found != directory.running.end() ? found->second : nullptr;
}

std::shared_ptr<detail::instance_state> instance_around(const caf::actor_system& system,
                                                        caf::actor_id actor) {
  if (actor == 0)
    return nullptr;
  auto& directory = directory_of_instances();
  const std::lock_guard guard{directory.mutex};
  const auto found = directory.running.find({&system, actor});
  return found != directory.running.end() ? found->second : instance_above(system, actor);
}

running_instance instance_of_this_thread() {
  const auto actor = net::actor_of_this_thread();
  auto& directory = directory_of_instances();
  std::unique_lock guard{directory.mutex};
  if (const auto here = directory.making.find(std::this_thread::get_id());
      here != directory.making.end())
    return {here->second->system_, here->second->state_};
  // One step for each actor system with instances.
  constexpr auto last_id = std::numeric_limits<caf::actor_id>::max();
  for (auto next = directory.running.begin(); actor.id != 0 && next != directory.running.end();
       next = directory.running.upper_bound({next->first.first, last_id})) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): no actor system is a constant.
    auto& system = const_cast<caf::actor_system&>(*next->first.first);
    if (!actor.belongs_to(system))
      continue;
    guard.unlock();
    if (auto state = instance_around(system, actor.id))
      return {&system, std::move(state)};
    break;
  }
  return {};
}

std::shared_ptr<detail::instance_state> find_crashed_instance(const caf::actor_system& system,
                                                              std::thread::id thread,
                                                              caf::actor_id actor) {
  auto& directory = directory_of_instances();
  const instance_directory::actor_key key{&system, actor};
  std::unique_lock guard{directory.mutex};
  if (const auto making = directory.making.find(thread); making != directory.making.end())
    return making->second->state_;
  if (const auto job = directory.jobs.find(thread); job != directory.jobs.end())
    return job->second;
  if (auto adopter = instance_above(system, actor))
    return adopter;
  // An actor with a thread of its own can crash before its starter has entered it.
  directory.making_ended.wait_for(guard, registration_patience, [&] {
    return directory.running.contains(key) || directory.making.empty();
  });
  const auto found = directory.running.find(key);
  return found != directory.running.end() ? found->second : nullptr;
}

} // namespace paxtor::actors
