#pragma once

/// \file
/// The thread that carries frames between this node and others, and between a voter and guardians.

#include <cstddef>
#include <map>
#include <memory>
#include <thread>

#include "net/transport/connection.hpp"

namespace paxtor::net {

/// One thread with libuv's loop. CAF has no part in it, so nothing that users send delays a frame
/// (F6), and a frame costs no more than TCP does.
class transport {
public:
  transport();
  /// As stop.
  ~transport();
  transport(const transport&) = delete;
  transport& operator=(const transport&) = delete;

  /// Carries `one` from now on. Any thread. `who` is told all that it brings.
  void adopt(const connection_ptr& one, std::shared_ptr<receiver> who);

  /// Closes all connections and ends the thread. Idempotent.
  void stop();

  /// Whether the calling thread brings frames: any transport's.
  [[nodiscard]] static bool is_here();

private:
  class loop;

  std::shared_ptr<loop> loop_;
  std::thread thread_;
};

} // namespace paxtor::net
