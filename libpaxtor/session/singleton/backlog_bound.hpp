#pragma once

/// \file
/// How much may wait in one process, in the mailboxes of instances and for links.

#include <algorithm>
#include <cstdint>

namespace paxtor::session {

inline constexpr std::uint64_t default_handle_buffer = std::uint64_t{16} << 20U;
/// A mailbox takes at most these multiples of a lowered `handle_buffer`, and at least these of a
/// raised one.
inline constexpr std::uint64_t buffers_for_requests = 4;
inline constexpr std::uint64_t buffers_for_one_way = 64;

/// All queues share one bound, and each may grow until it is as long as the room that is left, as
/// in the buffer of a network switch. So one flooded key gets half, and others still find room.
class backlog_bound {
public:
  /// `memory`: what the process may use.
  backlog_bound(std::uint64_t memory, std::uint64_t handle_buffer)
      : total_(memory / 2), buffer_(handle_buffer) {
    if (buffer_ > default_handle_buffer)
      total_ = std::max(total_, 2 * (buffers_for_requests + buffers_for_one_way) * buffer_);
  }

  /// `all` includes `queue`. An empty queue always has room for a message.
  [[nodiscard]] bool has_room(std::uint64_t queue, std::uint64_t all) const {
    return queue == 0 || queue + all < total_;
  }

  [[nodiscard]] bool limits_each_mailbox() const { return buffer_ < default_handle_buffer; }

  /// A mailbox is two queues, so that a request can follow a flood of one-way messages.
  [[nodiscard]] bool mailbox_has_room(bool is_request, std::uint64_t queue,
                                      std::uint64_t all) const {
    const auto most = (is_request ? buffers_for_requests : buffers_for_one_way) * buffer_;
    return has_room(queue, all) && (!limits_each_mailbox() || queue < most);
  }

  /// For the bytes that the broker has written, and the socket has not taken.
  [[nodiscard]] bool wire_has_room(std::uint64_t unsent) const {
    return unsent < std::min(total_ / 2, max_wire_backlog);
  }

  static constexpr std::uint64_t max_wire_backlog = std::uint64_t{256} << 20U;

private:
  std::uint64_t total_;
  std::uint64_t buffer_;
};

} // namespace paxtor::session
