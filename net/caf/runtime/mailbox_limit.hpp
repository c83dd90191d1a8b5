#pragma once

/// \file
/// Bounds what handles put into the mailbox of a singleton's instance.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include <caf/actor_control_block.hpp>
#include <caf/fwd.hpp>
#include <caf/mailbox_element.hpp>

#include "libpaxtor/base/time.hpp"
#include "libpaxtor/session/singleton/late_calls.hpp"
#include "net/caf/runtime/types.hpp"

namespace paxtor::net {

/// The clock of deadlines. CAF measures a caller's timeout by it.
[[nodiscard]] time_point deadline_now();

/// True if its sender would not hear of its loss. A request gets an error.
[[nodiscard]] bool is_lost_silently(const caf::mailbox_element& message);

/// The limits, as multiples of the option `handle_buffer`: after a move, the handles of several
/// nodes empty into one mailbox. Nobody sends a one-way message again, so those get far more.
inline constexpr std::uint64_t buffers_for_requests = 4;
inline constexpr std::uint64_t buffers_for_one_way = 64;

/// What a waiting message takes beside its content.
inline constexpr std::size_t waiting_message_bytes = 256;

/// The same for all instances of a node.
struct mailbox_settings {
  std::uint64_t handle_buffer_bytes = 0;
  /// One-way messages to this key were dropped. Any thread calls it.
  std::function<void(const std::string& key, std::uint64_t count, const std::string& why)>
    on_dropped;
};

/// What is known of a message that comes to an instance.
struct arrival {
  /// The size of its content. nullopt: nobody has measured it.
  std::optional<std::size_t> bytes{};
  time_point deadline = session::no_deadline;
};

/// One for each instance. A message counts from `admit` until the instance has handled it, also
/// while `.await` or `skip` puts it aside. Requests and one-way messages count apart, so a request
/// can follow a long burst of the others. Any thread may call it, while it keeps the actor alive.
class mailbox_limit : public std::enable_shared_from_this<mailbox_limit> {
public:
  mailbox_limit(const caf::strong_actor_ptr& instance, std::string key,
                std::shared_ptr<const mailbox_settings> settings);

  /// True: enqueue `message`, which may be a new element now. False: it is refused, and its sender
  /// or the log has been told. It runs no code of the user.
  [[nodiscard]] bool admit(caf::mailbox_element_ptr& message, const arrival& known,
                           executor* context);

  /// True if so much waits that a sender should measure its next message.
  [[nodiscard]] bool wants_sizes() const {
    return waiting_bytes() >= sample_every * waiting_message_bytes;
  }

  /// True if a counted message is not handled yet, also one that the instance has skipped.
  [[nodiscard]] bool has_unhandled() const { return waiting_bytes() > 0; }

  /// Call it when the instance has ended. Reports the one-way messages that have ended with it as
  /// dropped, and returns their number. Those that come later are reported at once.
  std::uint64_t report_lost();

private:
  class ticket;
  class counted_element;
  class counted_elements;

  /// While nothing waits, only one of so many local requests is counted, which saves the others an
  /// allocation. If that one has to wait, all behind it are counted.
  static constexpr std::uint32_t sample_every = 16;

  [[nodiscard]] std::uint64_t waiting_bytes() const {
    return request_bytes_.load(std::memory_order_relaxed)
           + one_way_bytes_.load(std::memory_order_relaxed);
  }
  void count_lost();
  void turn_away(caf::mailbox_element& message, executor* context) const;

  std::string key_;
  std::shared_ptr<const mailbox_settings> settings_;
  /// Null for a blocking actor.
  caf::scheduled_actor* actor_;
#if CAF_VERSION_MAJOR < 1
  caf::blocking_actor* blocking_ = nullptr;
#else
  /// The actor's mailbox owns it. Null if that is not one of ours.
  counted_elements* elements_ = nullptr;
#endif
  std::atomic<std::uint64_t> request_bytes_ = 0;
  std::atomic<std::uint64_t> one_way_bytes_ = 0;
  std::atomic<std::uint64_t> lost_ = 0;
  std::atomic<bool> has_reported_ = false;
  std::atomic<std::uint32_t> uncounted_ = 0;
  /// Only the actor's thread uses it.
  session::late_calls late_;
};

} // namespace paxtor::net
