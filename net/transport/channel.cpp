#include "net/transport/channel.hpp"

#include <cerrno>
#include <cstring>
#include <utility>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/transport/descriptors.hpp"

namespace paxtor::net {

namespace {

/// Of recv and send.
tls_io outcome_of(ssize_t result, std::size_t& moved) {
  moved = result > 0 ? static_cast<std::size_t>(result) : 0;
  if (result > 0)
    return tls_io::moved;
  return result < 0 && (errno == EAGAIN || errno == EINTR) ? tls_io::again : tls_io::closed;
}

} // namespace

std::string errno_text(int code) {
  char buffer[128];
  return ::strerror_r(code, buffer, sizeof(buffer));
}

int open_socket(int family) {
  const auto fd = above_standard(::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const int yes = 1;
  if (fd >= 0)
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
  return fd;
}

bool is_joined_with_itself(int fd) {
  sockaddr_storage here{};
  sockaddr_storage there{};
  socklen_t size = sizeof(here);
  socklen_t other = sizeof(there);
  ::getsockname(fd, reinterpret_cast<sockaddr*>(&here), &size);
  ::getpeername(fd, reinterpret_cast<sockaddr*>(&there), &other);
  if (size != other || std::memcmp(&here, &there, size) != 0)
    return false;
  // Closed by a reset: else the port would be taken for a minute.
  const linger at_once{1, 0};
  ::setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
  return true;
}

void prepare(int fd) {
  const auto set = [fd](int level, int name, int value) {
    ::setsockopt(fd, level, name, &value, sizeof(value));
  };
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 10);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 5);
  set(IPPROTO_TCP, TCP_KEEPCNT, 3);
}

void limit_unsent(int fd, std::size_t bytes) {
  const auto value = static_cast<int>(bytes);
  ::setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &value, sizeof(value));
}

channel::channel(channel&& other) noexcept
    : tls(std::move(other.tls)), fd_(std::exchange(other.fd_, -1)) {}

channel& channel::operator=(channel&& other) noexcept {
  std::swap(tls, other.tls);
  std::swap(fd_, other.fd_);
  return *this;
}

channel::~channel() {
  tls.reset();
  if (fd_ >= 0)
    ::close(fd_);
}

int channel::release() {
  return std::exchange(fd_, -1);
}

bool channel::has(short events) const {
  pollfd asked{fd_, events, 0};
  return ::poll(&asked, 1, 0) > 0;
}

tls_io channel::receive(void* buffer, std::size_t size, std::size_t& moved, std::string* why) {
  return tls ? tls_read(tls.get(), buffer, size, moved, why)
             : outcome_of(::recv(fd_, buffer, size, 0), moved);
}

tls_io channel::transmit(const void* buffer, std::size_t size, std::size_t& moved) {
  return tls ? tls_write(tls.get(), buffer, size, moved)
             : outcome_of(::send(fd_, buffer, size, MSG_NOSIGNAL), moved);
}

} // namespace paxtor::net
