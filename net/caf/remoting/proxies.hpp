#pragma once

/// \file
/// The proxies of our broker, and how the brokers tell theirs from the other's.

#include <atomic>
#include <cstddef>
#include <map>
#include <mutex>

#include <caf/actor.hpp>
#include <caf/forwarding_actor_proxy.hpp>

#include "libpaxtor/session/wire/route_table.hpp"
#include "net/caf/runtime/backlog.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

class wire_proxy final : public caf::forwarding_actor_proxy {
public:
  wire_proxy(caf::actor_config& cfg, const caf::actor& broker, const session::node_key& peer);

  /// Unlike CAF's proxy, it counts what waits for the broker, and refuses what has no room.
  enqueued enqueue(caf::mailbox_element_ptr message, executor* context) override;

  /// Null if `actor` is something else.
  [[nodiscard]] static wire_proxy* of(const caf::strong_actor_ptr& actor);

  /// Returns a handle that reaches the same member's actor, but does not keep it alive. Any other
  /// handle is returned as it is. Any thread.
  [[nodiscard]] static caf::strong_actor_ptr without_hold(const caf::strong_actor_ptr& actor);

  /// Whether only the broker's table and the caller refer to it. An address, a monitor and a link
  /// count as references, because they would not work with a later proxy of the same actor.
  [[nodiscard]] bool is_unused();

  /// The peer whose message was being read when this was made.
  [[nodiscard]] const session::node_key& first_peer() const { return first_peer_; }
  [[nodiscard]] bool is_inside() const { return is_inside_; }
  void set_inside() { is_inside_ = true; }

  /// Call it before the proxy ends, unless it is only unused.
  void end_stand_in();

private:
  session::node_key first_peer_;
  caf::actor_addr own_broker_;
  backlog::share queue_{new backlog};
  std::atomic<bool> is_inside_ = false;
  std::mutex stand_in_mutex_;
  caf::strong_actor_ptr stand_in_;
};

/// Knows which of the added proxies still exist, also after their end. An inspector sees only the
/// ids of a handle inside a user's value, and both brokers may have a proxy with those. Any thread.
class proxy_census {
public:
  void add(const caf::strong_actor_ptr& proxy);
  [[nodiscard]] bool contains(const session::actor_key& actor) const;

private:
  mutable std::mutex mutex_;
  std::multimap<session::actor_key, caf::weak_actor_ptr> proxies_;
  std::size_t size_after_pruning_ = 0;
};

} // namespace paxtor::net
