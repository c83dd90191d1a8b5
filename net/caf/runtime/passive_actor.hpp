#pragma once

#include <atomic>
#include <utility>

#include <caf/actor_config.hpp>
#include <caf/mailbox_element.hpp>

#include "net/caf/runtime/types.hpp"

#if CAF_VERSION_MAJOR < 1
#include <caf/monitorable_actor.hpp>
#else
#include <caf/abstract_actor.hpp>
#endif

namespace paxtor::net {

#if CAF_VERSION_MAJOR < 1
using monitorable = caf::monitorable_actor;
#else
using monitorable = caf::abstract_actor;
#endif

/// An actor without a mailbox and without a thread: who sends to it handles the message. It ends by
/// `cleanup`, or when nobody has a handle any more.
class passive_actor : public monitorable {
public:
  explicit passive_actor(caf::actor_config& cfg) : monitorable(cfg) {}

  /// Any thread.
  virtual void take(caf::mailbox_element_ptr what, executor* context) = 0;

  using monitorable::enqueue;
  enqueued enqueue(caf::mailbox_element_ptr what, executor* context) final {
    take(std::move(what), context);
    return enqueued(true);
  }

  /// Nobody has held a handle for a moment. In CAF 1.x a weak one can still be locked then.
  [[nodiscard]] bool is_left() const { return left_; }

  /// For CAF 1.x.
  void setup_metrics() {}

private:
#if CAF_VERSION_MAJOR >= 1
  void force_close_mailbox() override {
    left_ = true;
  }
#endif
  std::atomic<bool> left_ = false;
};

} // namespace paxtor::net
