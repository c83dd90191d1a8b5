#include "tools/state/import/json_records.hpp"

#include <array>
#include <istream>
#include <string_view>
#include <utility>

#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

/// Even, so that no chunk ends within a code unit of UTF-16.
constexpr std::size_t record_chunk_bytes = std::size_t{64} << 10U;

[[noreturn]] void refuse_file(const std::string& why) {
  throw failure{why, exit_usage};
}

/// Names the files that people take for an export, by their first bytes.
void refuse_other_formats(std::string_view start) {
  using namespace std::string_view_literals;
  constexpr std::array<std::pair<std::string_view, const char*>, 5> packers{
    {{"\x1f\x8b", "gzip"},
     {"\x28\xb5\x2f\xfd", "zstd"},
     {"\xfd\x37zXZ", "xz"},
     {"BZh", "bzip2"},
     {"PK\x03\x04", "zip"}}};
  for (const auto& [magic, name] : packers)
    if (start.starts_with(magic))
      refuse_file(std::string{"the file is compressed with "} + name + ": unpack it first");
  if (start.starts_with("paxtor snapshot"))
    refuse_file("this is a snapshot: make an export of it with 'paxtor state export --from FILE'");
  if (start.starts_with("SQLite format"))
    refuse_file("this is a database: export a voter's store with 'paxtor state export --from DIR'");
  for (const auto utf32 : {"\xff\xfe\0\0"sv, "\0\0\xfe\xff"sv, "{\0\0\0"sv, "\0\0\0{"sv})
    if (start.starts_with(utf32))
      refuse_file("the file's encoding is UTF-32: save it as UTF-8");
}

void append_code_point(std::string& text, char32_t code) {
  constexpr std::array<char32_t, 4> lead_bits{0, 0xc0, 0xe0, 0xf0};
  unsigned following = 0;
  for (const char32_t first_longer : {0x80U, 0x800U, 0x10000U})
    following += code >= first_longer ? 1 : 0;
  text += static_cast<char>(lead_bits.at(following) | code >> (6 * following));
  while (following-- > 0)
    text += static_cast<char>(0x80U | (code >> (6 * following) & 0x3fU));
}

/// Follows the strings and brackets of one record.
struct record_scanner {
  std::size_t depth = 0;
  std::size_t items = 0;
  bool in_string = false;
  bool is_escaped = false;
  bool after_comma = false;

  void add(char letter) {
    if (in_string) {
      in_string = is_escaped || letter != '"';
      is_escaped = !is_escaped && letter == '\\';
      return;
    }
    if (letter == ' ' || letter == '\t' || letter == '\n')
      return;
    const bool opens = letter == '{' || letter == '[';
    depth += opens ? 1 : 0;
    depth -= letter == '}' || letter == ']' ? 1 : 0;
    // The comma has counted the item behind it.
    items += letter == ',' || (opens && !after_comma) ? 1 : 0;
    after_comma = letter == ',';
    in_string = letter == '"';
  }
};

} // namespace

void json_record_reader::detect_encoding(const std::string& start) {
  refuse_other_formats(start);
  // Without a byte order mark, the first character tells: it is ASCII.
  const bool has_two = start.size() >= 2;
  if (start.starts_with("\xff\xfe") || (has_two && start[0] != '\0' && start[1] == '\0'))
    encoding_ = encoding::utf16_le;
  else if (start.starts_with("\xfe\xff") || (has_two && start[0] == '\0' && start[1] != '\0'))
    encoding_ = encoding::utf16_be;
  else
    encoding_ = encoding::utf8;
}

// Half a surrogate pair becomes bytes that are not UTF-8, so the parser refuses it in its line.
void json_record_reader::append_utf16(const std::string& bytes) {
  const std::size_t high_byte = encoding_ == encoding::utf16_le ? 1 : 0;
  for (std::size_t at = 0; at + 1 < bytes.size(); at += 2) {
    const char32_t unit = static_cast<unsigned char>(bytes[at + high_byte]) * 256U
                          + static_cast<unsigned char>(bytes[at + 1 - high_byte]);
    const auto high = std::exchange(high_surrogate_, 0);
    if (high != 0 && unit >= 0xdc00 && unit <= 0xdfff) {
      append_code_point(chunk_, 0x10000 + (high - 0xd800) * 0x400 + (unit - 0xdc00));
      continue;
    }
    if (high != 0)
      append_code_point(chunk_, high);
    if (unit >= 0xd800 && unit <= 0xdbff)
      high_surrogate_ = unit;
    else
      append_code_point(chunk_, unit);
  }
}

void json_record_reader::read_chunk() {
  std::string bytes(record_chunk_bytes, '\0');
  input_.read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  if (input_.bad())
    throw failure{"it cannot be read", exit_unavailable};
  bytes.resize(static_cast<std::size_t>(input_.gcount()));
  bytes_read_ += bytes.size();
  if (encoding_ == encoding::unknown)
    detect_encoding(bytes);
  chunk_.clear();
  taken_ = 0;
  if (encoding_ == encoding::utf8)
    chunk_ = std::move(bytes);
  else if (bytes.size() % 2 == 0)
    append_utf16(bytes);
  else
    refuse_file("the file ends within a character of UTF-16: it is truncated, or mixes encodings");
}

std::optional<char> json_record_reader::take() {
  for (;;) {
    if (taken_ == chunk_.size())
      read_chunk();
    if (chunk_.empty())
      return std::nullopt;
    const char letter = chunk_[taken_++];
    if (std::exchange(after_carriage_return_, letter == '\r') && letter == '\n')
      continue;
    if (letter != '\r' && letter != '\n')
      return letter;
    ++line_;
    return '\n';
  }
}

bool json_record_reader::skip_to_object() {
  // With the record separator of RFC 7464.
  constexpr std::string_view blanks = " \t\n\x1e";
  for (;;) {
    record_line_ = line_;
    const auto letter = take();
    if (!letter && in_array_)
      refuse_file("the file is truncated: its array has no closing ]");
    if (!letter || *letter == '{')
      return letter.has_value();
    // Files that were joined have a byte order mark each.
    const bool is_mark = *letter == '\xef' && take() == '\xbb' && take() == '\xbf';
    if (*letter == (in_array_ ? ']' : '['))
      in_array_ = !in_array_;
    else if (!is_mark && blanks.find(*letter) == std::string_view::npos
             && !(in_array_ && *letter == ','))
      refuse_file("expected a JSON object, as 'paxtor state export' writes them");
  }
}

std::optional<json_record> json_record_reader::next() {
  if (!skip_to_object())
    return std::nullopt;
  json_record record{"{"};
  record_scanner scanner;
  scanner.add('{');
  while (scanner.depth > 0 && !record.is_too_large) {
    const auto letter = take();
    // No string of JSON has a line break, so its quote is missing.
    if (!letter || (scanner.in_string && *letter == '\n'))
      break;
    if (record.text.back() == '\n' && (*letter == ' ' || *letter == '\t'))
      continue;
    record.text += *letter;
    scanner.add(*letter);
    record.is_too_large = record.text.size() > limits_.bytes || scanner.items > limits_.items;
  }
  return record;
}

} // namespace paxtor::tools
