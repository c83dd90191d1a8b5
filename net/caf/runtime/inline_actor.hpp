#pragma once

/// \file
/// An actor that spares its thread: what is little work is done where it arises.

#include <cstddef>
#include <utility>

#include <caf/fwd.hpp>

#include "net/caf/runtime/own_actor.hpp"
#include "net/caf/runtime/parking_unit.hpp"
#include "net/transport/transport.hpp"

namespace paxtor::net {

/// The longest frame, in bytes, that counts as little work: a few requests, or a slot's votes.
inline constexpr std::size_t small_frame = 1024;

/// Has a thread of its own (spawn_own_thread), so no user's actor can starve it (F6). But a thread
/// costs a wake-up each time it has slept, and for one lock a dozen of them are on the way. So when
/// the transport's thread brings a frame and the actor is idle, that thread runs the actor at once,
/// if the frame `is_little_work`, and what the actor sends on goes the same way. So does a thread
/// that was lent, as that of the disk: it knows first that a write is durable. All that comes from
/// other threads (ticks, users' requests), that comes while the actor is busy, or that is much
/// work, runs on the actor's own thread: the loop goes on reading meanwhile, and a burst is
/// gathered.
///
/// The mailbox decides, as in CAF's scheduler, who runs the actor: never two threads at once, and
/// in the order of arrival. A handler must not block, for then all links of the node stand still.
/// No thread that runs users' actors may be lent (F6).
class inline_actor : public own_actor {
public:
  explicit inline_actor(caf::actor_config& cfg);
  ~inline_actor() override;

  /// From now on the calling thread, too, does the little work that it causes.
  static void lend_this_thread();

protected:
  void post(caf::mailbox_element_ptr what, executor* unit) override;

  /// Whether another thread may carry out `what`: a small frame, unless the actor says
  /// otherwise. Asked on that thread while the actor may run on its own, so it reads nothing that
  /// the actor changes, but for atomics.
  [[nodiscard]] virtual bool is_little_work(const content& what) const {
    return is_small_frame(what);
  }

  /// Whether a thread that is not the actor's own runs this handler.
  [[nodiscard]] static bool is_away();

  /// For a handler that is away and finds much work: the actor's own thread takes the
  /// next message. True at the first call: then the handler sends itself one, to go on with.
  [[nodiscard]] bool go_home() { return !std::exchange(wants_home_, true); }

  /// A (frame_atom, bytes) of at most small_frame bytes.
  [[nodiscard]] static bool is_small_frame(const content& what);

private:
  /// Messages that another thread handles before it gives the rest to the actor's own.
  static constexpr std::size_t max_messages = 16;

  void run_here();

  bool wants_home_ = false;
  parking_unit here_; ///< never parks
};

} // namespace paxtor::net
