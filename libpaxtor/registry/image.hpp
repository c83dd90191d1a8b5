#pragma once

/// \file
/// Bytes of the registry's image (L4): numbers as LEB128, texts with their length in front. The
/// image is not a frame: it may be larger than `max_frame_bytes`, so it has a codec of its own.

#include <cstdint>
#include <exception>
#include <string>
#include <string_view>
#include <utility>

#include "libpaxtor/base/blob.hpp"

namespace paxtor::registry {

/// Raised whenever the bytes change their meaning. It is part of each image. This one is written
/// at feature level 7. It adds the owners that a wait is nested in (R3), and the moves of an
/// operator's rebalance that hosts have declined (R22).
inline constexpr std::uint64_t level_7_image = 15;
inline constexpr std::uint64_t image_version = level_7_image;
/// Written at level 6. It adds offered moves, their setbacks, and the crashes of hosts (R22).
inline constexpr std::uint64_t level_6_image = 14;
/// Written at feature level 5. It adds what the automatic rebalance remembers (R22).
inline constexpr std::uint64_t level_5_image = 13;
/// Written at level 4. It has the layout of the next, and may have singletons that are held.
inline constexpr std::uint64_t level_4_image = 12;
/// Written at feature level 3. It has the layout of the next.
inline constexpr std::uint64_t level_3_image = 11;
/// Written at feature level 2.
inline constexpr std::uint64_t level_2_image = 10;
/// Written at feature level 1.
inline constexpr std::uint64_t level_1_image = 9;
/// Written at feature level 0.
inline constexpr std::uint64_t level_0_image = 8;
/// The build 19d7842 wrote version 3, or 2 as long as no node was drained. Both are only read.
inline constexpr std::uint64_t legacy_image = 3;
inline constexpr std::uint64_t oldest_image = 2;

/// The version that these bytes claim to have; 0 if they are no image.
[[nodiscard]] std::uint64_t version_of_image(std::string_view bytes);

/// Whether this is an image of a version that this build reads.
[[nodiscard]] bool is_image(std::string_view bytes);

/// Appends to a string.
class image_writer {
public:
  /// Thrown by a write to an image that has outgrown its limit.
  struct too_large : std::exception {};

  image_writer() = default;
  explicit image_writer(std::size_t most_bytes) : most_bytes_(most_bytes) {}

  void version_is(std::uint64_t version) { version_ = version; }
  /// Whether the image gets the fields that `version` added.
  [[nodiscard]] bool has(std::uint64_t version) const { return version_ >= version; }

  void number(std::uint64_t value) {
    if (bytes_.size() > most_bytes_)
      throw too_large{};
    while (value >= 0x80) {
      bytes_.push_back(static_cast<char>(value | 0x80));
      value >>= 7;
    }
    bytes_.push_back(static_cast<char>(value));
  }

  void text(std::string_view value) {
    number(value.size());
    bytes_.append(value);
  }

  template <class Strong>
  void id(Strong value) {
    number(value.value);
  }

  /// Makes room for so many more bytes.
  void reserve(std::size_t more) { bytes_.reserve(bytes_.size() + more); }

  [[nodiscard]] std::string take() { return std::move(bytes_); }

private:
  std::string bytes_;
  std::size_t most_bytes_ = std::string::npos;
  std::uint64_t version_ = image_version;
};

/// Reads what image_writer wrote. Whatever the bytes: after the first fault `ok()` is false and
/// every read gives zero or an empty text, so callers check once per loop.
class image_reader {
public:
  explicit image_reader(std::string_view bytes) : left_(bytes) {}

  /// From now on `bytes` copies nothing. REQUIRES: `image` is what this reads.
  void share(blob image) { shared_ = std::move(image); }

  [[nodiscard]] bool ok() const { return ok_; }

  void version_is(std::uint64_t version) { version_ = version; }
  /// Whether the image has the fields that `version` added.
  [[nodiscard]] bool has(std::uint64_t version) const { return version_ >= version; }
  /// A number that `version` added; 0 in an older image.
  [[nodiscard]] std::uint64_t number_since(std::uint64_t version) {
    return has(version) ? number() : 0;
  }

  /// True if everything was read and nothing was wrong.
  [[nodiscard]] bool done() const { return ok_ && left_.empty(); }

  void fail() {
    ok_ = false;
    left_ = {};
  }

  [[nodiscard]] std::uint64_t number() {
    std::uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
      if (left_.empty())
        break;
      auto byte = static_cast<unsigned char>(left_.front());
      left_.remove_prefix(1);
      if (shift == 63 && byte > 1)
        break;
      value |= static_cast<std::uint64_t>(byte & 0x7f) << shift;
      if (byte < 0x80) {
        // One number has one form, so that equal states have equal images.
        if (byte == 0 && shift != 0)
          break;
        return value;
      }
    }
    fail();
    return 0;
  }

  /// A number that may not be over `most`.
  [[nodiscard]] std::uint64_t number_upto(std::uint64_t most) {
    auto value = number();
    if (value > most) {
      fail();
      return 0;
    }
    return value;
  }

  /// How many elements follow. Each takes a byte at least, so no count is over what is left: a
  /// lying count cannot make anybody allocate more than a small multiple of the image.
  [[nodiscard]] std::size_t count() { return static_cast<std::size_t>(number_upto(left_.size())); }

  [[nodiscard]] std::string_view text(std::size_t most) {
    auto size = number();
    if (!ok_ || size > most || size > left_.size()) {
      fail();
      return {};
    }
    auto result = left_.substr(0, static_cast<std::size_t>(size));
    left_.remove_prefix(result.size());
    return result;
  }

  /// A text that is kept as it is.
  [[nodiscard]] blob bytes(std::size_t most) {
    const auto part = text(most);
    if (part.empty())
      return {};
    return shared_.empty() ? blob::copy_of(part) : blob{shared_, part};
  }

  template <class Strong>
  [[nodiscard]] Strong id() {
    return Strong{number()};
  }

private:
  std::string_view left_;
  blob shared_;
  std::uint64_t version_ = image_version;
  bool ok_ = true;
};

} // namespace paxtor::registry
