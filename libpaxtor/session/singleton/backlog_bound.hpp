#pragma once

/// \file
/// How much may wait in one process, in the mailboxes of instances and for links.

#include <algorithm>
#include <cstdint>

namespace paxtor::session {

inline constexpr std::uint64_t default_handle_buffer = std::uint64_t{16} << 20U;
/// A program that changes the option `handle_buffer` also limits each mailbox, to these multiples.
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

  [[nodiscard]] bool limits_each_mailbox() const { return buffer_ != default_handle_buffer; }

  /// `bytes` counts the messages of that kind. REQUIRES: `limits_each_mailbox`.
  [[nodiscard]] bool mailbox_has_room(bool is_request, std::uint64_t bytes) const {
    return bytes < (is_request ? buffers_for_requests : buffers_for_one_way) * buffer_;
  }

  /// A wire has two buffers, and each doubles when it grows. So it takes only a small part.
  [[nodiscard]] bool wire_has_room(std::uint64_t unsent) const {
    return unsent < std::min(total_ / 8, max_wire_backlog);
  }

  static constexpr std::uint64_t max_wire_backlog = std::uint64_t{256} << 20U;

private:
  std::uint64_t total_;
  std::uint64_t buffer_;
};

} // namespace paxtor::session
