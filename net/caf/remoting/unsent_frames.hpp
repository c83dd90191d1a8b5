#pragma once

/// \file
/// The backlog of a wire. One buffer would double as it grows, and keep its memory when it is sent.

#include <cstddef>
#include <cstdint>
#include <list>
#include <utility>

#include "net/caf/runtime/types.hpp"
#include "net/telemetry/memory_gauge.hpp"

namespace paxtor::net {

/// Whole frames, in chunks. They count among the backlogs of the process.
class unsent_frames {
public:
  /// A chunk of this size takes no further frame.
  static constexpr std::size_t chunk_bytes = std::size_t{256} << 10U;

  unsent_frames() = default;
  unsent_frames(unsent_frames&& other) noexcept { *this = std::move(other); }
  unsent_frames& operator=(unsent_frames&& other) noexcept {
    chunks_.swap(other.chunks_);
    std::swap(closed_bytes_, other.closed_bytes_);
    return *this;
  }
  ~unsent_frames() { set_closed_bytes(0); }

  [[nodiscard]] bool empty() const { return chunks_.empty(); }
  [[nodiscard]] std::uint64_t bytes() const {
    return empty() ? 0 : closed_bytes_ + chunks_.back().size();
  }

  /// Where the next frame goes.
  [[nodiscard]] byte_buffer& open_chunk() {
    if (empty())
      return chunks_.emplace_back();
    if (last().size() < chunk_bytes)
      return last();
    if (last().capacity() - last().size() > last().size() / 8)
      last().shrink_to_fit();
    set_closed_bytes(bytes());
    return chunks_.emplace_back();
  }

  /// These two need a chunk.
  [[nodiscard]] byte_buffer& last() { return chunks_.back(); }
  [[nodiscard]] byte_buffer take_first() {
    auto first = std::move(chunks_.front());
    chunks_.pop_front();
    set_closed_bytes(empty() ? 0 : closed_bytes_ - first.size());
    return first;
  }

private:
  void set_closed_bytes(std::uint64_t count) {
    memory_gauge::on_queue_changed(std::exchange(closed_bytes_, count), count);
  }

  std::list<byte_buffer> chunks_;
  /// Of all chunks but the last.
  std::uint64_t closed_bytes_ = 0;
};

} // namespace paxtor::net
