#pragma once

/// \file
/// Accepts connections and does their handshakes, within bounds that strangers cannot exhaust.

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "net/transport/handshake.hpp"

namespace paxtor::net {

/// Callers in a handshake at once. More wait in the kernel's queue.
inline constexpr std::size_t max_in_handshake = 256;

/// When others wait, a caller loses its place after so much silence; the host with the most callers
/// loses first. A caller that speaks stays, or none of a thousand nodes that come at once would
/// get to the end of its handshake.
inline constexpr std::chrono::milliseconds silent_for{200};
inline constexpr std::chrono::milliseconds silent_since_begun{1000};

/// The kernel's queue is first come, first served, so one host could fill it. When callers have
/// waited there for so long, a host with more than half of the places gets no more, and gives
/// its places to callers from other hosts.
inline constexpr std::chrono::milliseconds longest_queue{1000};

/// Lives on the loop's thread.
class listener {
public:
  struct events {
    handshake::judging judge;
    /// `caller`: the id that its preamble says.
    std::function<void(channel, std::string_view preamble, std::uint64_t caller)> accepted;
    std::function<void(std::string why)> turned_away;
    /// If set, it has the last word on a caller that `judge` welcomes. `where` names that caller.
    std::function<char(int fd, const std::string& where, std::string& why)> screen{};
  };

  /// `socket`: from open_listener. `reserve`: from open_reserve.
  listener(event_loop& loop, channel socket, channel reserve, handshake::securing secure,
           events callbacks);

  /// A descriptor that the listener gives up for a moment when the process has no other.
  [[nodiscard]] static channel open_reserve();

private:
  using clock = timer::clock;
  /// By their host, the oldest first. No list is empty.
  using callers = std::map<std::string, std::list<handshake>>;

  struct place {
    callers::iterator host;
    const handshake* caller;
  };

  void accept_some();
  /// The caller that has to go for its silence, if there is one.
  [[nodiscard]] std::optional<place> silent_caller();
  /// The oldest caller of the host that has to yield (longest_queue), if there is one.
  [[nodiscard]] std::optional<place> greedy_caller();
  void admit(channel socket, const std::string& host, std::uint16_t port);
  void remove(place which);
  void on_accept_error(int code);
  /// Leaves callers in the kernel's queue for a moment, or until a place is free.
  void pause();

  event_loop& loop_;
  channel socket_;
  channel reserve_;
  handshake::securing secure_;
  events events_;
  watcher incoming_;
  timer pause_;
  callers callers_;
  std::size_t count_ = 0;
  /// Since when callers wait in the kernel's queue.
  std::optional<clock::time_point> queue_since_;
};

} // namespace paxtor::net
