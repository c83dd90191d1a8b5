#pragma once

/// \file
/// A node's listener and dialers, on an event loop of their own: a TLS handshake computes for a
/// millisecond and may read certificates from a disk, and no frame must wait for that (F6).

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libpaxtor/base/random.hpp"
#include "net/transport/account_gate.hpp"
#include "net/transport/connection.hpp"
#include "net/transport/dialer.hpp"
#include "net/transport/link.hpp"
#include "net/transport/listener.hpp"

namespace paxtor::net {

/// Thread-safe. Hands out only sockets whose handshake is done.
class connector {
public:
  /// Called on the connector's thread; must not block.
  struct events {
    /// `caller`: the id that its preamble says.
    std::function<void(channel, std::string_view preamble, std::uint64_t caller)> accepted;
    /// Whether users' messages may come with this ticket.
    std::function<bool(std::uint64_t ticket)> is_expected;
    std::function<void(std::string why)> turned_away;
    /// Called at the start, and then every second.
    std::function<void(certificate_state)> certificate_is;
  };

  /// The peers whose account must pass the `account_gate`, if there is no TLS.
  enum class screened : std::uint8_t {
    nobody,
    callers,
    /// Another account could listen on the port of a voter that is down. Only a voter or standby
    /// can tell: a client may belong to the voters' group, but they do not belong to its own.
    callers_and_callees,
  };

  /// `self`: this node's id. `tls` may be null: plain TCP.
  connector(std::uint64_t self, std::unique_ptr<certificates> tls, events callbacks,
            screened peers = screened::callers);
  ~connector() { stop(); }

  /// Binds and listens, now. False with `why`. `port` is set before anybody is accepted.
  [[nodiscard]] bool listen(const endpoint& where, std::atomic<std::uint16_t>& port,
                            std::string& why);
  /// The listener's IP address and port. REQUIRES: this thread has called `listen`.
  [[nodiscard]] const std::string& bound_to() const { return bound_to_; }

  struct call {
    endpoint where;
    /// As in dial_options.
    std::string_view preamble;
    std::uint64_t caller = 0;
    std::chrono::milliseconds timeout{0};
    /// Which of the host's addresses is tried first, modulo their number.
    std::size_t first_address = 0;
    /// If set, it gets the addresses that the look-up has found, on the connector's thread.
    std::function<void(const addresses&)> resolved{};
  };

  /// Calls `done` once, on the connector's thread, unless it is stopped before. Nothing else waits
  /// for the look-up of the host's name.
  void dial(call wanted, std::function<void(dial_result)> done);

  /// Cuts the connection as soon as the authorities, the revocation lists or the `account_gate` no
  /// longer trust its peer, and at its `link_end_time`. Returns it.
  /// REQUIRES: it is called on the connector's thread.
  connection_ptr watch(connection_ptr link);

  /// Whether guardians are let in from now on: they are for voters. At first they are not.
  void admit_guardians(bool yes) { guardians_ = yes; }

  /// Closes everything. No callback comes afterwards. Idempotent.
  void stop();

private:
  struct watched_link {
    std::weak_ptr<connection> link;
    /// With TLS.
    std::chrono::sys_seconds ends{};
    /// Without.
    socket_owner peer{};
  };

  void start_dialer(const call& wanted, const std::function<void(dial_result)>& done);
  /// Logs what is new about the certificate. REQUIRES: there is TLS.
  [[nodiscard]] tls_context context();
  void check_links();
  /// Whether the link is over, now or already.
  [[nodiscard]] bool end_if_distrusted(const watched_link& watched, const tls_context& current);
  [[nodiscard]] handshake::securing securing();
  /// The answer to a preamble. `why`: it is turned away.
  [[nodiscard]] char judge(std::string_view what, std::uint64_t caller, std::string& why) const;
  /// As listener::events::screen.
  [[nodiscard]] char screen(int fd, const std::string& where, std::string& why);

  std::uint64_t self_;
  std::unique_ptr<certificates> tls_;
  events events_;
  screened screened_;
  std::atomic<bool> guardians_ = false;
  std::string bound_to_;

  event_loop loop_;
  std::optional<listener> listener_;
  std::list<std::optional<dialer>> dialers_;
  std::optional<timer> link_check_;
  std::vector<watched_link> watched_;
  generator random_;
  /// A client has one only once it listens.
  std::optional<account_gate> accounts_;
};

} // namespace paxtor::net
