#pragma once

/// \file
/// Makes one connection to a host that may have several addresses.

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <string_view>
#include <vector>

#include "net/transport/endpoint.hpp"
#include "net/transport/handshake.hpp"

namespace paxtor::net {

/// How long one address of a host is tried alone, before the next is tried beside it (RFC 8305).
inline constexpr std::chrono::milliseconds next_address_after{250};

struct dial_options {
  /// The host, as error texts name it.
  std::string where;
  /// What the connection is for, and who calls: link.hpp.
  std::string_view preamble;
  std::uint64_t caller = 0;
  /// Until the other kernel takes the call. From then on handshake_timeout counts.
  std::chrono::milliseconds timeout{0};
  handshake::securing secure;
};

struct dial_result {
  /// Its handshake is done. None (fd() < 0): no address served, and `why` has the last one's error.
  channel socket;
  std::string why;
  /// One of the addresses is this very node's.
  bool reached_self = false;
  /// All addresses refused: the host is there, and nobody listens.
  bool refused = true;
  /// A node runs there, but one of the two does not admit the other's account.
  bool is_denied = false;
};

/// Lives on the loop's thread. Destroying it gives the call up.
class dialer {
public:
  /// `done` is called once, perhaps from within `start`, and may destroy the dialer.
  dialer(event_loop& loop, dial_options options, std::function<void(dial_result)> done);

  /// Tries the addresses in this order. The first whose handshake succeeds wins.
  void start(addresses found);

  /// Whether some address has taken the call, and its handshake is under way.
  [[nodiscard]] bool taken() const;

private:
  void try_next();
  void on_handshake(handshake& which, bool ok);
  void note_failure(int code, std::string why);
  void finish();

  event_loop& loop_;
  dial_options options_;
  std::function<void(dial_result)> done_;
  std::vector<socket_address> addresses_;
  std::size_t tried_ = 0;
  std::list<handshake> attempts_;
  timer next_;
  dial_result result_;
};

} // namespace paxtor::net
