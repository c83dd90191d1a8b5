#pragma once

/// \file
/// TCP connections that never block, plain or TLS.

#include <cstddef>
#include <string>

#include "net/transport/tls.hpp"

namespace paxtor::net {

[[nodiscard]] std::string errno_text(int code);

/// For a connection or a listener: not inherited, and none of descriptors 0 to 2. -1 with errno. A
/// program of this host can bind the port that a call gets as soon as the call has ended.
[[nodiscard]] int open_socket(int family);

/// True if the call reached itself: one to a port of this host at which nobody listens may get that
/// very port as its own.
[[nodiscard]] bool is_joined_with_itself(int fd);

/// What is sent leaves at once, and the kernel sees a host that is gone.
void prepare(int fd);

/// The socket takes no more while about so many bytes have not left this host. That does not limit
/// the bytes in flight, so a long link stays as fast as it was.
void limit_unsent(int fd, std::size_t bytes);

/// A connection and its TLS session, if it has one. Owns both.
class channel {
public:
  channel() = default;
  explicit channel(int fd) : fd_(fd) {}
  channel(channel&& other) noexcept;
  channel& operator=(channel&& other) noexcept;
  ~channel();

  [[nodiscard]] int fd() const { return fd_; }
  [[nodiscard]] int release();
  /// Whether poll reports one of these events, an error or the end, now.
  [[nodiscard]] bool has(short events) const;

  /// `why`: as in tls_read.
  [[nodiscard]] tls_io receive(void* buffer, std::size_t size, std::size_t& moved,
                               std::string* why = nullptr);
  [[nodiscard]] tls_io transmit(const void* buffer, std::size_t size, std::size_t& moved);

  tls_session tls;

private:
  int fd_ = -1;
};

} // namespace paxtor::net
