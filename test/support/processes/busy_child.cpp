#include "test/support/processes/busy_child.hpp"

#include <atomic>
#include <memory>
#include <thread>
#include <utility>

#include <caf/all.hpp>

#include <paxtor/adopt.hpp>

#include "tools/lock_runner/guard.hpp"

namespace paxtor::tools {

namespace {

constexpr int jobs_in_backlog = 25;
constexpr std::chrono::milliseconds time_of_job{4};

struct shared_work {
  std::atomic<int> running = 1;
  std::chrono::nanoseconds last_job{};
};

caf::behavior busy_child(caf::event_based_actor* self, const std::shared_ptr<shared_work>& work) {
  for (int i = 0; i < jobs_in_backlog; ++i)
    self->send(self, caf::tick_atom_v);
  return {[self, work](caf::tick_atom) {
    work->last_job = boot_now();
    std::this_thread::sleep_for(time_of_job);
    if (work->running == 2)
      self->send(self, caf::tick_atom_v);
  }};
}

} // namespace

void spawn_busy_child(caf::event_based_actor* self, child_kind kind,
                      std::function<void(std::chrono::nanoseconds)> on_end) {
  const auto work = std::make_shared<shared_work>();
  const auto on_exit = [work, on_end = std::move(on_end)] {
    if (--work->running == 0)
      on_end(work->last_job);
  };
  self->attach_functor(on_exit);
  if (kind == child_kind::none)
    return;
  ++work->running;
  const auto child = self->spawn<caf::detached + caf::linked>(busy_child, work);
  child->attach_functor(on_exit);
  if (kind == child_kind::adopted)
    adopt(self, child);
}

} // namespace paxtor::tools
