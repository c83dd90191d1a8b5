#pragma once

/// \file
/// The form in which calls, messages and replies cross a link, many in one message (R15).
///
/// A *call* is a request whose handler never sees the real sender: one of `request_once` or
/// `request_retrying`, a JSON call, or the delivery of a durable message.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace paxtor::session {

/// One item of a batch. Its bytes are its kind, its two numbers, the length of `content`, and that.
/// Numbers have their lowest byte first.
struct call_item {
  /// These numbers are on the wire. A reader skips a kind that it does not know.
  enum class kind : std::uint8_t {
    // To a host.
    call = 1,       ///< `content` is a message for the instance `target`.
    hint = 2,       ///< `content` frees a receipt of the instance `target` (C6).
    first_call = 3, ///< `content` is a message for the singleton that the next `question` names.
    question = 4,   ///< The actor `number` asks the host `target` for a handle.
    // From a host.
    reply = 5,    ///< `content` is the answer to the call.
    taken = 6,    ///< The first call has gone to an instance, so a reply follows.
    returned = 7, ///< No instance has seen the first call, and none will.
    // To a host.
    /// The call that follows has its deadline in `target` microseconds, and the `first_ticket`
    /// `number`.
    time_left = 8,
    // Any other message. `number` is CAF's message id, and `target` the receiver.
    message = 9,
    stage_reply = 10, ///< The same with a sender of the reader's node: a reply of CAF 0.17.
    envelope = 11,    ///< The next of those has the sender `number` and the stage `target`, or 0.
    // To a host.
    soft_time_left = 12, ///< As `time_left`, for a soft deadline.
    trace = 13,          ///< `content` is the traceparent of the call that follows.
    /// The call that follows has waited for `target` microseconds, with the ticket `number`.
    /// `content` is not empty if its node has added its idempotency key.
    wait = 14,
  };

  static constexpr std::size_t head_bytes = 21;

  kind what = kind::call;
  /// The number of the call on this link.
  std::uint64_t number = 0;
  /// An actor's id on the host's node.
  std::uint64_t target = 0;
  std::string_view content{};

  bool operator==(const call_item&) const = default;
};

/// Takes the first item from `batch`. Its content refers to the same bytes. nullopt: it is
/// truncated.
[[nodiscard]] std::optional<call_item> take_call_item(std::string_view& batch);

/// Gathers the items for one link, in their order. The driver takes the batches whenever it has
/// nothing more to add, so no call waits for another.
///
/// Only a hint waits: it leaves in front of the next call to its instance. So it costs no message,
/// and the save of that call erases the receipt. The hint that ends a wait leaves at once.
class call_batcher {
public:
  /// A batch is longer only if it has a single item.
  static constexpr std::size_t batch_bytes = std::size_t{64} << 10;
  /// After this time the driver releases the hints that no call has taken along.
  static constexpr std::chrono::milliseconds hint_delay{100};

  void add(const call_item& item);
  void release_hints();

  [[nodiscard]] bool has_batches() const { return !batches_.empty(); }
  [[nodiscard]] std::size_t batch_count() const { return batches_.size(); }
  [[nodiscard]] std::vector<std::string> take_batches() { return std::exchange(batches_, {}); }

private:
  void append(const call_item& item);

  std::vector<std::string> batches_;
  /// By their instance.
  std::multimap<std::uint64_t, std::string> hints_;
};

} // namespace paxtor::session
