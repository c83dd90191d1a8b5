#pragma once

/// \file
/// Addresses as people write them, what they stand for, and sockets that listen there.

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include <netdb.h>

#include "libpaxtor/base/result.hpp"
#include "net/transport/channel.hpp"

namespace paxtor::net {

/// host:port, or [v6]:port. A host is an address, or a name in small letters.
struct endpoint {
  std::string host;
  std::uint16_t port = 0;
  /// The name was written with a final dot, so the resolver must try no search domains. Only
  /// `look_up` heeds it: peers, also those of older releases, compare addresses without the dot.
  bool absolute = false;

  bool operator==(const endpoint& other) const { return host == other.host && port == other.port; }
};

[[nodiscard]] result<endpoint> parse_endpoint(const std::string& text);

[[nodiscard]] std::string to_string(const endpoint& what);

/// However it is written: 127.1, ::ffff:127.0.0.1, localhost, a.localhost. Asks no resolver.
[[nodiscard]] bool is_loopback(const std::string& host);

/// As `is_loopback`, but a name below localhost counts only if it resolves to loopback alone: some
/// resolvers ask the network for it. Blocks for that look-up.
[[nodiscard]] bool stays_on_loopback(const endpoint& where);

/// Whether the host is an IP address, and no name.
[[nodiscard]] bool is_numeric(const std::string& host);

/// An address that one can listen at, but not connect to: 0.0.0.0, ::, or 0.
[[nodiscard]] bool is_unspecified(const std::string& host);

/// Whether nobody who connects to the one can reach the other: other ports, or other addresses. A
/// name may stand for any.
[[nodiscard]] bool differ(const endpoint& one, const endpoint& other);

/// The opposite of `differ`, for two texts. A text that is no address may stand for any.
[[nodiscard]] bool may_be_same(const std::string& first, const std::string& second);

/// An address and a port, as the kernel takes and gives them.
struct socket_address {
  sockaddr_storage bytes{};
  socklen_t size = sizeof(bytes);

  [[nodiscard]] sockaddr* get() { return reinterpret_cast<sockaddr*>(&bytes); }
  [[nodiscard]] const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&bytes); }
  /// In numbers; empty if it is no address.
  [[nodiscard]] std::string host() const;
  [[nodiscard]] std::uint16_t port() const;
};

/// This side's address of a socket.
[[nodiscard]] socket_address local_address(int fd);
/// The other side's.
[[nodiscard]] socket_address remote_address(int fd);

/// As for an endpoint. An IPv4 address has the same text on a socket of either family. Empty if it
/// is no address.
[[nodiscard]] std::string to_string(const socket_address& address);

/// What a host name stands for.
struct addresses {
  std::vector<socket_address> all;
  /// Why there are none.
  std::string why;
};

/// Blocks for as long as the resolver takes. `flags`: AI_...
[[nodiscard]] addresses look_up(const endpoint& where, int flags = 0);

/// Without waiting: the system's resolver may take half a minute, and knows no way to be stopped.
/// Numbers are found at once, on this thread. A name is looked up on a thread of its own, which
/// nobody waits for: `found` is called there, perhaps long after its caller has gone, so it owns
/// what it needs.
void look_up_apart(const endpoint& where, std::function<void(addresses)> found);

/// Whether the port is taken though nobody listens there. Then an outgoing connection of this host
/// has it, and gives it back when it has ended. Blocks for the look-up, and for 0.1 s at most.
[[nodiscard]] bool is_taken_by_a_call(const endpoint& where);

/// Listens there; never blocks afterwards. `port`: the one that it got, if `where` has port 0. No
/// socket (fd() < 0): `why` says what to do.
[[nodiscard]] channel open_listener(const endpoint& where, std::uint16_t& port, std::string& why);

} // namespace paxtor::net
