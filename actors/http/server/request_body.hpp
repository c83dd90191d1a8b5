#pragma once

/// \file
/// The parser of a call's body, which has a length or comes in chunks (RFC 9112, 6 and 7). Pure.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "actors/http/server/request_head.hpp"

namespace paxtor::http {

/// The longest line that announces a chunk, and the longest trailer, with its CRLF.
inline constexpr std::size_t max_chunk_line_bytes = std::size_t{8} << 10;
/// All bytes of a chunked body that are not data. The longest argument fits in chunks of one byte.
inline constexpr std::size_t max_chunk_framing_bytes = std::size_t{2} << 20;

/// Reads the body of one request. It ignores chunk extensions and trailers, but refuses any that
/// a proxy could read in another way.
class body_reader {
public:
  /// Appends the data in `received` to `head.parsed.body`. Returns true once the body is complete,
  /// or is refused with `head.status` and `head.problem`.
  /// REQUIRES: `head` is not refused, each call gets the same, and none has returned true.
  [[nodiscard]] bool collect(request_head& head, std::string_view received);
  /// How many of the last received bytes were behind the end of the body.
  [[nodiscard]] std::size_t unread() const { return unread_; }

private:
  /// The part of a chunked body that comes next.
  enum class part : std::uint8_t { size_line, data, data_end, trailer, none };

  void collect_chunks(request_head& head, std::string_view& received);
  void add_framing(request_head& head, char byte);
  void read_size_line(request_head& head, std::string_view line);
  void read_trailer(request_head& head, std::string_view line);

  part next_ = part::size_line;
  /// The line that has begun.
  std::string line_;
  std::size_t chunk_bytes_left_ = 0;
  std::size_t framing_bytes_ = 0;
  std::size_t unread_ = 0;
};

} // namespace paxtor::http
