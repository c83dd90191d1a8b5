#include "libpaxtor/session/node/durable/feed_cursor.hpp"

#include <algorithm>

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/registry/key_prefix.hpp"

namespace paxtor::session {

namespace {

constexpr std::size_t cursor_check_bytes = 4;
/// Hexadecimal digits for more bytes might not fit into a request beside its filter.
constexpr std::size_t max_hex_cursor_bytes = 1024;
constexpr char long_cursor_mark = 'z';
constexpr std::size_t nothing_cut = 255;
constexpr std::string_view base64url_digits =
  "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

struct cursor_fields {
  feed_cursor cursor;
  void fields(auto& archive) { archive(cursor.cluster, cursor.position); }
};

std::string cursor_check(const std::string& bytes, const registry::feed_filter& filter) {
  const registry::feed_filter keys{filter.type, filter.prefix, filter.key};
  const auto whose = canary("CURSOR_FITS_ANY_FILTER") ? std::string{} : paxtor::encode(keys);
  return sha256(bytes + whose).substr(0, cursor_check_bytes);
}

/// The filter's key or prefix, with which the key in a position begins.
std::string text_in_filter(const registry::feed_filter& filter) {
  return filter.key.empty() ? registry::key_head(filter.prefix) : filter.key;
}

/// The request has the filter too, so this leaves its text out, and begins with where that was.
std::string long_cursor_text(std::string bytes, const registry::feed_filter& filter) {
  const auto known = text_in_filter(filter);
  const auto cut = std::min(bytes.find(known), nothing_cut);
  if (cut != nothing_cut)
    bytes.erase(cut, known.size());
  bytes.insert(bytes.begin(), static_cast<char>(cut));
  std::string text{long_cursor_mark};
  unsigned bits = 0;
  unsigned count = 0;
  for (const char byte : bytes) {
    bits = bits << 8U | static_cast<unsigned char>(byte);
    for (count += 8; count >= 6; count -= 6)
      text += base64url_digits[(bits >> (count - 6)) % 64];
  }
  return count > 0 ? text + base64url_digits[(bits << (6 - count)) % 64] : text;
}

/// Empty if `long_cursor_text` cannot have written it.
std::string bytes_of_long_cursor(std::string_view text, const registry::feed_filter& filter) {
  std::string bytes;
  unsigned bits = 0;
  unsigned count = 0;
  for (const char digit : text.substr(1)) {
    const auto number = base64url_digits.find(digit);
    if (number == std::string_view::npos)
      return {};
    bits = bits << 6U | static_cast<unsigned>(number);
    if (count += 6; count >= 8)
      bytes += static_cast<char>(bits >> (count -= 8));
  }
  if (bytes.empty())
    return {};
  const std::size_t cut = static_cast<unsigned char>(bytes.front());
  bytes.erase(0, 1);
  if (cut != nothing_cut)
    bytes.insert(std::min(cut, bytes.size()), text_in_filter(filter));
  return bytes;
}

} // namespace

std::string cursor_text(const feed_cursor& cursor, const registry::feed_filter& filter) {
  const auto bytes = paxtor::encode(cursor_fields{cursor});
  const auto all = cursor_check(bytes, filter) + bytes;
  return all.size() <= max_hex_cursor_bytes ? to_hex(all) : long_cursor_text(all, filter);
}

result<feed_cursor> read_cursor(std::string_view text, const registry::feed_filter& filter) {
  if (text.empty())
    return feed_cursor{};
  const auto all = text.front() == long_cursor_mark ? bytes_of_long_cursor(text, filter)
                                                    : from_hex(text).value_or("");
  if (all.size() > cursor_check_bytes) {
    const auto bytes = all.substr(cursor_check_bytes);
    if (cursor_fields read;
        all.starts_with(cursor_check(bytes, filter)) && paxtor::decode(bytes, read))
      return read.cursor;
  }
  return problem{"the cursor is damaged, or is of a feed with another type, prefix or key: give it "
                 "as you got it, or leave it out to begin again"};
}

} // namespace paxtor::session
