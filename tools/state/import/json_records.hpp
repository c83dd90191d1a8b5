#pragma once

/// \file
/// Cuts a file into its JSON objects, however editors and tools have laid them out: one on each
/// line, indented, or as one array; in UTF-8 or UTF-16; with any line ends. It keeps one object in
/// memory at a time, and checks only as much syntax as it takes to find the object's end.

#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>

namespace paxtor::tools {

struct record_limits {
  /// Of the text, without its indentation.
  std::size_t bytes = 0;
  /// Of array elements and object members. This bounds the memory that a parser needs. A record
  /// never counts more of them than it has bytes as CBOR.
  std::size_t items = 0;
};

struct json_record {
  /// In UTF-8, without indentation. Each line ends with a line feed.
  std::string text;
  /// `text` is only the start of the record, because that is beyond the limits.
  bool is_too_large = false;
};

class json_record_reader {
public:
  /// `input` must outlive this object.
  json_record_reader(std::istream& input, record_limits limits) : input_(input), limits_(limits) {}

  /// Returns nothing at the end of the file. After a record that is too large, or is not valid
  /// JSON, do not call it again. THROWS: a `failure` that says what the file is instead.
  [[nodiscard]] std::optional<json_record> next();

  /// The line, from 1, in which the last record begins, or in which `next` has failed or ended.
  [[nodiscard]] std::size_t line() const { return record_line_; }
  [[nodiscard]] std::uint64_t bytes_read() const { return bytes_read_; }

private:
  enum class encoding : std::uint8_t { unknown, utf8, utf16_le, utf16_be };

  void read_chunk();
  void detect_encoding(const std::string& start);
  void append_utf16(const std::string& bytes);
  /// Turns each kind of line end into a line feed.
  [[nodiscard]] std::optional<char> take();
  [[nodiscard]] bool skip_to_object();

  std::istream& input_;
  record_limits limits_;
  encoding encoding_ = encoding::unknown;
  /// The part of the file that is being read, in UTF-8.
  std::string chunk_;
  std::size_t taken_ = 0;
  /// The first half of a UTF-16 surrogate pair; 0: none.
  char32_t high_surrogate_ = 0;
  bool after_carriage_return_ = false;
  bool in_array_ = false;
  std::size_t line_ = 1;
  std::size_t record_line_ = 1;
  std::uint64_t bytes_read_ = 0;
};

} // namespace paxtor::tools
