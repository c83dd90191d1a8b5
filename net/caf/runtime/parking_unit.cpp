#include "net/caf/runtime/parking_unit.hpp"

#include <optional>
#include <utility>
#include <vector>

#include <caf/abstract_actor.hpp>
#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/resumable.hpp>
#if CAF_VERSION_MAJOR < 1
#include <caf/scheduler/abstract_coordinator.hpp>
#endif

namespace paxtor::net {

namespace {

/// What this thread has made and not yet let run, while it is parking.
thread_local std::optional<std::vector<caf::resumable*>> parked;

/// In CAF 0.17 only what is made by name; in 1.x also what its constructor has spawned.
bool is_fresh(const caf::resumable* what) {
  const auto* who = dynamic_cast<const caf::abstract_actor*>(what);
  if (who == nullptr || who->getf(caf::abstract_actor::is_initialized_flag))
    return false;
#if CAF_VERSION_MAJOR < 1
  return who->getf(made_by_name_flag);
#else
  return true;
#endif
}

} // namespace

void parking_unit::put(caf::resumable* what) {
  // A constructor may send messages: whoever gets them must not wait for its end.
  if (parked && is_fresh(what))
    parked->push_back(what);
  else
    run(what);
}

void parking_unit::run(caf::resumable* what) {
#if CAF_VERSION_MAJOR < 1
  caf::scoped_execution_unit::exec_later(what);
#else
  sys_->scheduler().schedule(what);
#endif
}

void parking_unit::park() {
  if (!parked)
    parked.emplace();
}

void parking_unit::initialize(caf::scheduled_actor* actor, std::function<void()> on_initialized) {
  actor->home_system().spawn<caf::hidden>(
    [this, actor, done = std::move(on_initialized)](caf::event_based_actor* self) {
      // As a worker of the scheduler does it, but the actor may handle no message yet.
      const auto result = actor->resume(self->context(), 0);
      done();
      if (result == caf::resumable::resume_later)
        run(actor);
      else
        intrusive_ptr_release(actor->ctrl());
    });
}

std::shared_ptr<void> parking_unit::stop_parking(caf::abstract_actor* actor,
                                                 std::function<void()> on_initialized) {
  if (!parked)
    return nullptr;
  auto* scheduled = dynamic_cast<caf::scheduled_actor*>(actor);
  const bool is_parked = std::erase(*parked, scheduled) > 0;
  return {nullptr, [this, scheduled, is_parked, done = std::move(on_initialized),
                    others = *std::exchange(parked, std::nullopt)](void*) {
            for (auto* what : others)
              run(what);
            if (is_parked)
              initialize(scheduled, done);
            else
              done();
          }};
}

} // namespace paxtor::net
