#pragma once

/// \file
/// Makes a named handle the sender of what its singleton sends back. CAF programs tell replies
/// apart by `current_sender() == handle`.
///
/// Only an actor that has used the handle sees it as the sender. The singleton's own workers see
/// the instance, because their answers must not wait in a handle while the singleton moves.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>

#include <caf/actor_control_block.hpp>
#include <caf/mailbox_element.hpp>

#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// What a named handle forwards to. It outlives the handle while the name is in use.
class reply_source {
public:
  reply_source() = default;
  reply_source(const reply_source&) = delete;
  reply_source& operator=(const reply_source&) = delete;
  virtual ~reply_source();

  /// The handle that `name` would return now. Any thread.
  [[nodiscard]] virtual caf::strong_actor_ptr current_handle() = 0;

protected:
  /// `target` is a local instance or a remote front, and `self` is this object.
  /// REQUIRES: no thread is in `expect_reply`.
  void set_target(std::weak_ptr<reply_source> self, const caf::actor_control_block& target);

  /// Call it before `message` goes to that target. The process remembers about the latest 65,000
  /// pairs of a sender and an instance.
  void expect_reply(caf::mailbox_element& message, caf::actor_control_block& target);

private:
  std::weak_ptr<reply_source> self_;
  /// Tells sources apart, also one that has the address of an earlier one.
  std::uint64_t serial_ = 0;
  std::size_t target_node_hash_ = 0;
#if CAF_VERSION_MAJOR < 1
  std::once_flag makes_stage_;
  std::atomic<bool> has_stage_ = false;
  caf::strong_actor_ptr stage_;
#endif
};

/// Replaces `sender` by the named handle through which `receiver` has last sent to it, if there is
/// one. A request keeps its sender, because its answer is for that very instance.
void show_handle_as_sender(caf::strong_actor_ptr& sender, const caf::actor_control_block& receiver,
                           caf::message_id id);

} // namespace paxtor::net
