#include "net/caf/remoting/hidden_actors.hpp"

#include <cstddef>
#include <utility>

#include <caf/actor_registry.hpp>
#include <caf/actor_system.hpp>
#include <caf/exit_reason.hpp>
#include <caf/make_actor.hpp>

#include "libpaxtor/base/canary.hpp"
#include "net/caf/remoting/sent_actors.hpp"
#include "net/caf/runtime/actor_types.hpp"
#include "net/caf/runtime/open_request.hpp"
#include "net/caf/runtime/own_actor.hpp"
#include "net/caf/runtime/passive_actor.hpp"

namespace paxtor::net {

namespace {

/// Has the id of another actor, and has ended. So CAF's registry drops it at once.
class ended_twin final : public passive_actor {
public:
  using passive_actor::passive_actor;

  static caf::strong_actor_ptr of(const caf::strong_actor_ptr& actor) {
    caf::actor_config cfg;
    auto twin = caf::make_actor<ended_twin, caf::strong_actor_ptr>(actor->id(), actor->node(),
                                                                   actor->home_system, cfg);
    static_cast<ended_twin*>(twin->get())->cleanup(caf::exit_reason::normal, nullptr);
    return twin;
  }

  void take(caf::mailbox_element_ptr /*element*/, executor* /*context*/) override {}
  [[nodiscard]] const char* name() const override { return "paxtor.twin"; }
};

bool must_be_hidden(const caf::strong_actor_ptr& actor) {
  // With the second canary CAF reads our wires, and it knows only its registry.
  if (canary("PROGRAM_PORT_SERVES_ALL") || canary("MIDDLEMAN_HAS_WORKERS"))
    return false;
  return is_instance(*actor) || is_front(actor) || is_own_actor(actor);
}

} // namespace

void hidden_actors::add(const caf::strong_actor_ptr& actor) {
  if (!must_be_hidden(actor)) {
    sent_actors::claim(*sys_, actor->id());
    return sys_->registry().put(actor->id(), actor);
  }
  std::unique_lock guard{table_->mutex};
  if (!table_->actors.try_emplace(actor->id(), actor).second)
    return;
  guard.unlock();
  actor->get()->attach_functor([from = table_, id = actor->id()] {
    std::unique_lock erasing{from->mutex};
    const auto ended = from->actors.extract(id);
    erasing.unlock();
  });
}

caf::strong_actor_ptr hidden_actors::find(caf::actor_id id) const {
  std::unique_lock guard{table_->mutex};
  if (const auto found = table_->actors.find(id); found != table_->actors.end())
    return found->second;
  guard.unlock();
  return sys_->registry().get(id);
}

bool hidden_actors::has_instance(caf::actor_id id) const {
  const std::lock_guard guard{table_->mutex};
  const auto found = table_->actors.find(id);
  return found != table_->actors.end() && (is_instance(*found->second) || is_front(found->second));
}

caf::message hidden_actors::hide_handles_in(caf::message content) {
  for (std::size_t i = 0; i < content.size(); ++i) {
    if (!content.match_element<caf::strong_actor_ptr>(i))
      continue;
    auto& actor = content.get_mutable_as<caf::strong_actor_ptr>(i);
    if (actor && must_be_hidden(actor)) {
      add(actor);
      actor = ended_twin::of(actor);
    }
  }
  return content;
}

void hidden_actors::reveal(const caf::strong_actor_ptr& actor) const {
  if (actor->node() == sys_->node() && !is_own_actor(actor))
    sys_->registry().put(actor->id(), actor);
}

void hidden_actors::clear() {
  std::unique_lock guard{table_->mutex};
  const auto dropped = std::exchange(table_->actors, {});
  guard.unlock();
}

} // namespace paxtor::net
