#pragma once

/// \file
/// Asks the kernel which account owns the other end of a TCP connection on this machine.

#include <cstdint>
#include <optional>

#include <sys/types.h>

#include "net/transport/channel.hpp"

namespace paxtor::net {

struct socket_owner {
  enum class status : std::uint8_t {
    known,
    /// The peer has closed its socket, so it has no owner any more.
    closed,
    /// The kernel does not tell, the address was translated, or the account has no id in this user
    /// namespace.
    unknown,
  };

  status found = status::unknown;
  /// Valid only if it is `known`.
  uid_t uid = 0;

  bool operator==(const socket_owner&) const = default;
};

/// For one thread. A look-up takes a few system calls, and never blocks.
class socket_owners {
public:
  /// Keeps a netlink socket, so a look-up needs no free descriptor.
  socket_owners();
  /// `diag`: a socket for sock_diag(7). Without one, it reads /proc/net/tcp, which is slower.
  explicit socket_owners(channel diag);

  /// The account that has opened the other end of `fd`.
  [[nodiscard]] socket_owner owner_of_peer(int fd);

private:
  channel diag_;
  std::optional<uid_t> unmapped_id_;
  std::uint32_t sequence_ = 0;
};

} // namespace paxtor::net
