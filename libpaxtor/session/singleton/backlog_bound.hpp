#pragma once

/// \file
/// What the option `handle_buffer` adds to the memory's allowance, for each kind of queue.

#include <cstdint>

#include "libpaxtor/session/singleton/memory_rule.hpp"

namespace paxtor::session {

/// It adds nothing. A lower value is a limit, and a higher one a promise.
inline constexpr std::uint64_t default_handle_buffer = std::uint64_t{16} << 20U;
/// A mailbox takes at most these multiples of a lowered `handle_buffer`, and at least these of a
/// raised one.
inline constexpr std::uint64_t buffers_for_requests = 4;
inline constexpr std::uint64_t buffers_for_one_way = 64;

class backlog_bound {
public:
  backlog_bound() = default;
  explicit backlog_bound(std::uint64_t handle_buffer) : buffer_(handle_buffer) {}

  /// A mailbox is two queues, so that a request can follow a flood of one-way messages.
  [[nodiscard]] bool buffer_is_full(bool is_request, std::uint64_t queue) const {
    return is_lowered() && queue >= mailbox_bytes(is_request);
  }
  [[nodiscard]] bool handle_buffer_is_full(std::uint64_t queue) const {
    return is_lowered() && queue >= buffer_;
  }

  [[nodiscard]] bool mailbox_fits(backlog_allowance memory, bool is_request,
                                  std::uint64_t queue) const {
    return memory.has_room(queue) || (is_promised(memory) && queue < mailbox_bytes(is_request));
  }

  /// In the reserve, one message for each handle would be no bound, because handles pass nothing
  /// on during an outage.
  [[nodiscard]] bool handle_fits(backlog_allowance memory, std::uint64_t queue) const {
    if (memory.is_exhausted())
      return queue < memory.floor_left;
    return memory.has_room(queue) || (is_promised(memory) && queue < buffer_);
  }

private:
  [[nodiscard]] std::uint64_t mailbox_bytes(bool is_request) const {
    return (is_request ? buffers_for_requests : buffers_for_one_way) * buffer_;
  }
  [[nodiscard]] bool is_lowered() const { return buffer_ < default_handle_buffer; }
  [[nodiscard]] bool is_promised(backlog_allowance memory) const {
    return buffer_ > default_handle_buffer && !memory.is_exhausted();
  }

  std::uint64_t buffer_ = default_handle_buffer;
};

} // namespace paxtor::session
