#pragma once

#include <cstddef>
#include <deque>
#include <utility>

namespace paxtor {

/// A longer frame travels in pieces of this size. With its head, a piece fits one TLS record.
inline constexpr std::size_t piece_bytes = 16'000;

/// The next piece of a frame of which `left` bytes have not been sent.
[[nodiscard]] std::size_t size_of_piece(std::size_t left);

/// F7: the frames that wait for one direction of a link. Urgent frames overtake the others, also
/// between two pieces of a long one. Apart from that, all keep their order. Owned by a connection,
/// or by the simulator's network.
template <class Frame>
class send_queue {
public:
  /// A range of a frame's bytes.
  struct piece {
    std::size_t offset = 0;
    std::size_t size = 0;
    bool is_last = false;
  };

  void push(Frame frame, std::size_t size, bool is_urgent) {
    (is_urgent ? urgent_ : ordinary_).push_back({std::move(frame), size});
    bytes_ += size;
  }

  /// Calls `transmit(frame, piece)` with the next piece. Urgent frames are never split, and others
  /// only if `may_split`. REQUIRES: !empty().
  template <class Transmit>
  void pop(bool may_split, const Transmit& transmit) {
    auto& lane = urgent_.empty() ? ordinary_ : urgent_;
    auto& next = lane.front();
    const auto left = next.size - next.sent;
    const auto size = may_split && urgent_.empty() ? size_of_piece(left) : left;
    transmit(next.frame, piece{next.sent, size, size == left});
    next.sent += size;
    bytes_ -= size;
    if (size == left)
      lane.pop_front();
  }

  [[nodiscard]] bool empty() const { return urgent_.empty() && ordinary_.empty(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

private:
  struct waiting {
    Frame frame;
    std::size_t size = 0;
    std::size_t sent = 0;
  };

  std::deque<waiting> urgent_;
  std::deque<waiting> ordinary_;
  std::size_t bytes_ = 0;
};

} // namespace paxtor
