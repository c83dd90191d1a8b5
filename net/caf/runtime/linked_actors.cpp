#include "net/caf/runtime/linked_actors.hpp"

#include <memory>
#include <utility>
#include <vector>

#include <caf/actor_cast.hpp>
#include <caf/attachable.hpp>
#include <caf/default_attachable.hpp>
#include <caf/scheduled_actor.hpp>

#include "net/caf/runtime/actor_ids.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/mailbox_mark.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::net {

namespace {

const caf::actor_addr& observer_of(const caf::default_attachable& attached);

/// The member is private, and only an explicit instantiation may name it.
template <auto Observer>
struct observer_access {
  friend const caf::actor_addr& observer_of(const caf::default_attachable& attached) {
    return attached.*Observer;
  }
};
template struct observer_access<&caf::default_attachable::observer_>;

/// Null unless `attached` is a link with an actor that still exists.
caf::strong_actor_ptr other_end_of(caf::attachable& attached) {
  const auto* observed = dynamic_cast<caf::default_attachable*>(&attached);
  if (observed == nullptr)
    return nullptr;
  const caf::default_attachable::observe_token link{observer_of(*observed),
                                                    caf::default_attachable::link};
  return attached.matches(link) ? caf::actor_cast<caf::strong_actor_ptr>(link.observer) : nullptr;
}

bool may_be_worker_of(const caf::actor_control_block& parent, caf::actor_control_block& other) {
  return other.home_system == parent.home_system
         && dynamic_cast<caf::scheduled_actor*>(other.get()) != nullptr && !is_instance(other)
         && spawn_number(other.id()) > spawn_number(parent.id());
}

/// CAF tells what is attached from the newest to the oldest, and then destroys it.
class worker_finder final : public caf::attachable {
public:
  worker_finder(caf::actor_control_block& parent, linked_worker_handler on_worker)
      : parent_(&parent), on_worker_(std::move(on_worker)) {}

  ~worker_finder() override {
    for (const auto& [worker, on_survived] : watched_) {
      auto* self = static_cast<caf::scheduled_actor*>(worker->get());
      put_mark(*self, [self, report = on_survived] {
        if (!self->getf(caf::abstract_actor::is_shutting_down_flag))
          report();
      });
    }
  }

  void actor_exited(const caf::error& reason, executor* /*context*/) override {
    for (auto* older = next.get(); older != nullptr; older = older->next.get())
      if (auto other = other_end_of(*older); other && may_be_worker_of(*parent_, *other))
        if (auto on_survived = on_worker_(*parent_, reason, other))
          watched_.emplace_back(std::move(other), std::move(on_survived));
  }

private:
  /// It owns this object.
  caf::actor_control_block* parent_;
  linked_worker_handler on_worker_;
  std::vector<std::pair<caf::strong_actor_ptr, std::function<void()>>> watched_;
};

} // namespace

void find_workers_at_exit(const caf::strong_actor_ptr& parent, caf::message_priority priority,
                          const linked_worker_handler& on_worker) {
  const auto attach = [actor = parent.get(), on_worker] {
    actor->get()->attach(std::make_unique<worker_finder>(*actor, on_worker));
  };
  attach();
  // Again for the links of the handlers that run before the exit message.
  if (auto* scheduled = dynamic_cast<caf::scheduled_actor*>(parent->get()))
    put_mark(*scheduled, attach, priority);
  if (priority == caf::message_priority::high)
    look_past_await(parent, [attach](caf::scheduled_actor&) { attach(); });
}

} // namespace paxtor::net
