#pragma once

/// \file
/// Ports for nodes of tests that run side by side.

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <deque>
#include <random>
#include <string>
#include <system_error>
#include <vector>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

namespace paxtor::tools {

/// A socket for each port that this process has reserved.
inline std::deque<int> port_reservations;

/// Keeps other tests from choosing this port, also while no node listens there. False: it is
/// reserved already.
inline bool reserve_port(std::uint16_t port) {
  sockaddr_un name{AF_UNIX, {}};
  // Behind a NUL: a name without a file.
  ("paxtor-test-port-" + std::to_string(port)).copy(name.sun_path + 1, sizeof name.sun_path - 1);
  const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0)
    throw std::system_error{errno, std::generic_category(), "socket"};
  if (bind(fd, reinterpret_cast<const sockaddr*>(&name), sizeof name) != 0) {
    close(fd);
    return false;
  }
  // A benchmark may start hundreds of clusters, one after the other.
  auto& held = port_reservations;
  held.push_back(fd);
  if (held.size() > 32) {
    close(held.front());
    held.pop_front();
  }
  return true;
}

/// TCP ports of 127.0.0.1 that nobody listens on now, below the range that the kernel takes for
/// outgoing connections.
[[nodiscard]] inline std::vector<std::uint16_t> free_ports(std::size_t count) {
  std::random_device random;
  std::vector<std::uint16_t> result;
  while (result.size() < count) {
    const auto port = static_cast<std::uint16_t>(20'000 + random() % 12'000);
    if (std::find(result.begin(), result.end(), port) != result.end() || !reserve_port(port))
      continue;
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
      throw std::system_error{errno, std::generic_category(), "socket"};
    if (bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0)
      result.push_back(port);
    close(fd);
  }
  return result;
}

} // namespace paxtor::tools
