#pragma once

/// \file
/// Carries frames between nodes, and between voters and guardians.

#include <map>
#include <memory>
#include <optional>

#include "net/transport/connection.hpp"
#include "net/transport/event_loop.hpp"

namespace paxtor::net {

/// Reads connections, and writes what their sockets did not take at once. CAF has no part in it, so
/// nothing that users send delays a frame (F6), and a frame costs no more than TCP does.
class transport {
public:
  /// Starts a thread of its own.
  transport();
  /// Uses the caller's loop. REQUIRES: the loop does not run after this object is destroyed.
  explicit transport(event_loop& loop) : loop_(loop) {}
  ~transport() { stop(); }

  /// Carries `link` from now on, and tells `to` all that it brings. Any thread.
  void adopt(connection_ptr link, std::shared_ptr<receiver> to);

  /// Closes all connections, and ends the thread if it has one. Idempotent.
  void stop();

  /// Whether the calling thread is the own thread of a transport.
  [[nodiscard]] static bool is_here();

private:
  struct carried {
    connection_ptr link;
    std::shared_ptr<receiver> to;
    std::optional<watcher> socket;
  };

  /// Does what can be done now, then waits for the rest.
  void serve(carried& one);
  void close(carried& one);

  std::optional<event_loop> own_loop_;
  event_loop& loop_;
  std::map<const connection*, carried> carried_;
};

} // namespace paxtor::net
