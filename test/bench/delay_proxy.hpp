#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

namespace paxtor::tools {

/// Makes a port on loopback seem far away: listens on another one, and passes all bytes on late, in
/// both directions. Unlike netem, it needs no privileges. It neither loses nor reorders anything.
class delay_proxy {
public:
  /// `target`: "127.0.0.1:PORT". Throws std::system_error.
  delay_proxy(const std::string& target, std::chrono::microseconds round_trip);
  /// Closes all connections.
  ~delay_proxy();
  delay_proxy(const delay_proxy&) = delete;
  delay_proxy& operator=(const delay_proxy&) = delete;

  /// "127.0.0.1:PORT".
  [[nodiscard]] std::string address() const { return "127.0.0.1:" + std::to_string(port_); }

private:
  void accept_calls();
  /// Runs one direction of a connection to its end.
  void carry(int from, int to) const;

  std::uint16_t target_port_;
  std::uint16_t port_;
  std::chrono::microseconds one_way_;
  int listener_;
  std::atomic<bool> stopping_{false};
  /// Only `acceptor_` touches these two while it runs.
  std::vector<int> sockets_;
  std::vector<std::thread> carriers_;
  std::thread acceptor_;
};

} // namespace paxtor::tools
