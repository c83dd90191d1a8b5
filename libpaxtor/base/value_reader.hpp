#pragma once

/// \file
/// Reads msgpack in one pass, without allocating. msgpack's own reader builds a tree first, and its
/// limits hold for each array alone, so nested arrays would multiply them.

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace paxtor {

/// The deepest nesting in a frame. Our messages need less than ten levels.
inline constexpr std::size_t max_frame_depth = 24;

/// The most elements (numbers, texts, arrays, .. at all levels together) in one frame; one with
/// more is not decoded. An element takes up to a few hundred bytes where it becomes a struct. Our
/// largest message, a part of a promise, has a third of it.
inline constexpr std::size_t max_frame_elements = std::size_t{1} << 20;

namespace detail {

/// Accepts any bytes. After the first fault `ok()` is false and every read gives zero or an empty
/// text, so callers check once, at the end. The input must outlive the texts that it returns.
class value_reader {
public:
  explicit value_reader(std::string_view bytes)
      : rest_(bytes),
        // Each element takes a byte at least, so a higher count is a lie.
        elements_left_(bytes.size() < max_frame_elements ? bytes.size() : max_frame_elements) {}

  [[nodiscard]] bool ok() const { return ok_; }
  /// All bytes were read, without a fault.
  [[nodiscard]] bool done() const { return ok_ && rest_.empty(); }

  void fail() {
    ok_ = false;
    rest_ = {};
  }

  /// An integer of any width from 0 to `most`.
  [[nodiscard]] std::uint64_t read_unsigned(std::uint64_t most);
  /// An integer of any width from `least` to `most`. REQUIRES: least <= 0 <= most.
  [[nodiscard]] std::int64_t read_signed(std::int64_t least, std::int64_t most);
  [[nodiscard]] bool read_bool();
  /// A `str` or a `bin`.
  [[nodiscard]] std::string_view read_bytes();
  /// Takes a `nil` if that comes next.
  [[nodiscard]] bool take_nil();

  /// Returns the number of elements, which the caller reads before it calls `leave`. All counts
  /// together stay below the size of the input and `max_frame_elements`.
  [[nodiscard]] std::uint32_t enter_array();
  /// The same for a map. Returns the number of pairs.
  [[nodiscard]] std::uint32_t enter_map();
  /// Skips the `unread` values that are left of the array or map.
  void leave(std::uint64_t unread = 0) {
    for (; unread > 0 && ok_; --unread)
      skip();
    --depth_;
  }

  /// Passes over one value of any type, within the same bounds. Returns its bytes.
  std::string_view skip();

private:
  struct integer {
    std::uint64_t bits = 0;
    bool negative = false;
  };

  [[nodiscard]] std::uint8_t take_tag();
  [[nodiscard]] std::string_view take(std::uint64_t size);
  template <class Number>
  [[nodiscard]] Number take_big_endian();
  [[nodiscard]] integer take_integer();
  [[nodiscard]] bool enter(std::uint64_t elements);

  std::string_view rest_;
  std::uint64_t elements_left_;
  std::size_t depth_ = 0;
  bool ok_ = true;
};

} // namespace detail

} // namespace paxtor
