#include "libpaxtor/session/node/feed_cursor.hpp"

#include "libpaxtor/base/canary.hpp"
#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/digest.hpp"

namespace paxtor::session {

namespace {

constexpr std::size_t cursor_check_bytes = 4;

struct cursor_fields {
  feed_cursor cursor;
  void fields(auto& archive) { archive(cursor.cluster, cursor.position); }
};

std::string cursor_check(const std::string& bytes, const registry::feed_filter& filter) {
  const auto whose = canary("CURSOR_FITS_ANY_FILTER") ? std::string{} : paxtor::encode(filter);
  return sha256(bytes + whose).substr(0, cursor_check_bytes);
}

} // namespace

std::string cursor_text(const feed_cursor& cursor, const registry::feed_filter& filter) {
  const auto bytes = paxtor::encode(cursor_fields{cursor});
  return to_hex(cursor_check(bytes, filter) + bytes);
}

result<feed_cursor> read_cursor(std::string_view text, const registry::feed_filter& filter) {
  if (text.empty())
    return feed_cursor{};
  const auto all = from_hex(text).value_or("");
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
