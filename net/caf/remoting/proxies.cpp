#include "net/caf/remoting/proxies.hpp"

#include <algorithm>
#include <typeinfo>
#include <utility>

#include <caf/exit_reason.hpp>
#include <caf/make_actor.hpp>

#include "net/caf/remoting/broker.hpp"
#include "net/caf/remoting/full_link.hpp"
#include "net/caf/remoting/wire_frames.hpp"
#include "net/caf/runtime/error_marks.hpp"
#include "net/caf/runtime/passive_actor.hpp"
#include "net/caf/runtime/version.hpp"

namespace paxtor::net {

namespace {

/// Has the ids of a remote actor, which is all that the broker needs for a message to it.
class proxy_stand_in final : public passive_actor {
public:
  using passive_actor::passive_actor;

  void take(caf::mailbox_element_ptr element, executor* context) override {
    if (const auto broker = broker_of(home_system()))
      send_request(broker, ctrl(), std::move(element), context);
  }

  [[nodiscard]] const char* name() const override { return "paxtor.stand-in"; }
};

} // namespace

wire_proxy::wire_proxy(caf::actor_config& cfg, const caf::actor& broker,
                       const session::node_key& peer)
    : forwarding_actor_proxy(cfg, broker), first_peer_(peer), own_broker_(broker.address()) {}

enqueued wire_proxy::enqueue(caf::mailbox_element_ptr message, executor* context) {
  const auto broker = caf::actor_cast<caf::actor>(own_broker_);
  // CAF's proxy must see an exit message, which ends a link.
  if (!broker || has_ended(ctrl()) || message->content().match_elements<caf::exit_msg>())
    return forwarding_actor_proxy::enqueue(std::move(message), context);
  correct_reply(message->sender, message->mid, message->content());
  if (auto queued = admit_for_link(*queue_.get(), *message, ctrl(), context); queued.get())
    send_request(broker, ctrl(), std::move(message), context, std::move(queued));
  return enqueued(true);
}

wire_proxy* wire_proxy::of(const caf::strong_actor_ptr& actor) {
  auto* const found = actor ? actor->get() : nullptr;
  return found != nullptr && typeid(*found) == typeid(wire_proxy) ? static_cast<wire_proxy*>(found)
                                                                  : nullptr;
}

caf::strong_actor_ptr wire_proxy::without_hold(const caf::strong_actor_ptr& actor) {
  auto* const proxy = actor->node() != actor->home_system->node() ? of(actor) : nullptr;
  if (proxy == nullptr || !proxy->is_inside())
    return actor;
  const std::lock_guard guard{proxy->stand_in_mutex_};
  caf::actor_config cfg;
  if (!proxy->stand_in_)
    proxy->stand_in_ = caf::make_actor<proxy_stand_in, caf::strong_actor_ptr>(
      actor->id(), actor->node(), actor->home_system, cfg);
  return proxy->stand_in_;
}

bool wire_proxy::is_unused() {
  // Another thread may turn an address into a handle between two of these reads.
  const auto has_no_handle = [this] { return ctrl()->strong_refs == 2; };
  return has_no_handle() && ctrl()->weak_refs == 1 && has_no_handle()
         && exclusive_critical_section([this] { return attachables_head_ == nullptr; });
}

void wire_proxy::end_stand_in() {
  const std::lock_guard guard{stand_in_mutex_};
  if (stand_in_)
    static_cast<proxy_stand_in*>(stand_in_->get())->cleanup(caf::exit_reason::normal, nullptr);
}

void proxy_census::add(const caf::strong_actor_ptr& proxy) {
  const std::lock_guard guard{mutex_};
  if (proxies_.size() > 2 * size_after_pruning_) {
    std::erase_if(proxies_, [](const auto& known) { return known.second.get()->strong_refs == 0; });
    size_after_pruning_ = proxies_.size();
  }
  proxies_.emplace(route_key(*proxy), caf::weak_actor_ptr{proxy.get()});
}

bool proxy_census::contains(const session::actor_key& actor) const {
  const std::lock_guard guard{mutex_};
  const auto [first, last] = proxies_.equal_range(actor);
  return std::any_of(first, last,
                     [](const auto& known) { return known.second.get()->strong_refs > 0; });
}

} // namespace paxtor::net
