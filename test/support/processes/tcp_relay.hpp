#pragma once

/// \file
/// A TCP proxy that makes a network slow or faulty. Unlike netem, it needs no privileges.

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <mutex>
#include <random>
#include <span>
#include <string_view>
#include <thread>

#include <netinet/in.h>

namespace paxtor::tools {

/// Accepts connections, and forwards their bytes in order, on a thread of its own. It stays in the
/// network namespace of the thread that has made it. Any thread may call its functions.
class tcp_relay {
public:
  /// The result of one read from a connection.
  struct chunk {
    /// A filter may change them. Empty: the sender has closed the connection.
    std::span<char> bytes;
    /// It goes to the side that has opened the connection.
    bool is_answer = false;
    /// No chunk came before it in this direction.
    bool is_first = false;
    /// The first bytes from the side that has opened the connection.
    std::string_view greeting;
  };

  /// `hold` stalls that direction, and the filter sees the chunk again every few milliseconds.
  enum class verdict : std::uint8_t { pass, hold, drop, disconnect };

  using filter = std::function<verdict(const chunk&)>;
  /// Gets an accepted socket, and the new one for its other half. Returns where that connects to.
  /// The port 0 refuses the connection.
  using router = std::function<sockaddr_in(int accepted, int outgoing)>;

  /// Each applies to each direction of each connection.
  struct link_speed {
    std::chrono::microseconds delay{0};
    /// A chunk is delayed by a further random time up to this.
    std::chrono::microseconds jitter{0};
    /// 0: no limit.
    unsigned kb_per_second = 0;
  };

  [[nodiscard]] static sockaddr_in loopback(std::uint16_t port);

  /// Both functions run on the relay's thread, and must not call the relay.
  /// Throws std::system_error.
  tcp_relay(const sockaddr_in& address, router route, filter judge = {});
  /// Forwards from a free port of loopback to `target_port`.
  explicit tcp_relay(std::uint16_t target_port, filter judge = {});
  /// Closes all connections.
  ~tcp_relay();
  tcp_relay(const tcp_relay&) = delete;
  tcp_relay& operator=(const tcp_relay&) = delete;

  [[nodiscard]] std::uint16_t port() const { return port_; }
  [[nodiscard]] std::uint64_t forwarded_bytes() const { return forwarded_bytes_; }

  void set_speed(const link_speed& speed);
  /// Closes the connections that are open now. The bytes that wait in the relay are lost.
  void disconnect_all();

private:
  struct direction;
  struct connection;

  void run();
  void accept_connection();
  [[nodiscard]] bool may_read(const direction& way) const;
  void judge_chunk(connection& link, direction& way);
  void send_due(connection& link, direction& way);

  router route_;
  filter judge_;
  int listener_;
  std::uint16_t port_;
  std::atomic<std::uint64_t> forwarded_bytes_ = 0;
  /// Guards the next four. The thread holds it except while it sleeps.
  std::mutex mutex_;
  link_speed speed_;
  std::minstd_rand random_{std::random_device{}()};
  std::list<connection> connections_;
  bool is_stopping_ = false;
  std::thread thread_;
};

} // namespace paxtor::tools
