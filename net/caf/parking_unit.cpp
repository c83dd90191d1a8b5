#include "net/caf/parking_unit.hpp"

#include <optional>
#include <utility>
#include <vector>

#include <caf/abstract_actor.hpp>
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

std::shared_ptr<void> parking_unit::stop_parking() {
  if (!parked)
    return nullptr;
  return {nullptr, [this, all = *std::exchange(parked, std::nullopt)](void*) {
            for (auto* what : all)
              run(what);
          }};
}

} // namespace paxtor::net
