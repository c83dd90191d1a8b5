#pragma once

#include <array>
#include <cstddef>
#include <string_view>
#include <utility>

#include <caf/io/network/native_socket.hpp>
#include <caf/io/network/rw_state.hpp>
#include <caf/policy/tcp.hpp>

namespace paxtor::net {

/// How CAF's stream reads and writes a socket without TLS. CAF asks for each header and each
/// payload by itself, so this reads ahead: one system call brings all small messages that wait.
class read_ahead_policy {
public:
  using socket = caf::io::network::native_socket;
  using state = caf::io::network::rw_state;

  static constexpr std::size_t bytes_ahead = 8192;

  /// `success` with nothing moved means "ask again when the socket is ready".
  state read_some(std::size_t& moved, socket from, void* buffer, std::size_t size) {
    moved = 0;
    if (next_ == end_) {
      // This spares the call that would find the socket empty.
      if (std::exchange(was_drained_, false))
        return state::success;
      if (size >= bytes_ahead)
        return caf::policy::tcp::read_some(moved, from, buffer, size);
      std::size_t got = 0;
      const auto outcome = caf::policy::tcp::read_some(got, from, ahead_.data(), bytes_ahead);
      if (outcome != state::success || got == 0)
        return outcome;
      next_ = 0;
      end_ = got;
      was_drained_ = got < bytes_ahead;
    }
    moved = std::string_view{ahead_.data(), end_}.copy(static_cast<char*>(buffer), size, next_);
    next_ += moved;
    return state::success;
  }

  static state write_some(std::size_t& moved, socket to, const void* buffer, std::size_t size) {
    return caf::policy::tcp::write_some(moved, to, buffer, size);
  }

  /// The event loop would never report the bytes that are here already.
  [[nodiscard]] bool must_read_more(socket /*from*/, std::size_t /*wanted*/) const {
    return next_ != end_;
  }

private:
  std::array<char, bytes_ahead> ahead_{};
  std::size_t next_ = 0;
  std::size_t end_ = 0;
  bool was_drained_ = false;
};

} // namespace paxtor::net
