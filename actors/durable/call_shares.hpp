#pragma once

/// \file
/// Divides a node's room for open calls, so that a slow key or a frozen host cannot take all of it.
/// Pure.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

namespace paxtor::actors {

/// The arguments of all open calls of a node.
inline constexpr std::size_t max_open_argument_bytes = std::size_t{128} << 20;

/// A host may take three quarters of the room that the other hosts leave. A key may take half of
/// what the other keys leave of its host's share. Both hold for the number of calls, and for their
/// bytes. Unlike a fixed share, this lets one busy key fill its saves, and still leaves room when
/// several keys are slow.
///
/// A call whose handler has said "not yet" leaves its shares, so it keeps out no call to its own
/// key. All such calls together may take three quarters of the node's room.
class call_shares {
public:
  struct claim {
    /// The node id. All keys whose host is not known yet share 0.
    std::uint64_t host = 0;
    std::string key;
    std::size_t bytes = 0;
  };
  enum class verdict : std::uint8_t { taken, key_is_full, host_is_full };

  explicit call_shares(std::size_t max_calls) : max_calls_(max_calls) {}

  [[nodiscard]] verdict take(const claim& call);
  /// REQUIRES: this claim was taken.
  void release(const claim& call);
  /// Makes a waiter of a claim that was taken. False: there is no room, and the claim stays.
  [[nodiscard]] bool begin_wait(const claim& call);
  /// In place of `release`, for such a waiter.
  void end_wait(const claim& call);
  [[nodiscard]] std::size_t max_waiters() const { return max_calls_ * 3 / 4; }

private:
  struct load {
    std::size_t calls = 0;
    std::size_t bytes = 0;
  };

  std::size_t max_calls_;
  /// With the waiters.
  load total_;
  load waiters_;
  std::map<std::uint64_t, load> hosts_;
  std::map<std::string, load> keys_;
};

} // namespace paxtor::actors
