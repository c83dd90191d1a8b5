#pragma once

/// \file
/// D9: the text that a reader of the feed keeps. Readers store it, so later versions must read it.

#include <cstddef>
#include <string>
#include <string_view>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/result.hpp"
#include "libpaxtor/registry/durable/feed_messages.hpp"

namespace paxtor::session {

/// The default is that of a reader which has nothing.
struct feed_cursor {
  /// A restored cluster uses the same log indexes for other changes.
  cluster_id cluster{};
  registry::feed_position position{};

  bool operator==(const feed_cursor&) const = default;
};

/// A cursor is never longer, so it fits into the 8 KiB that servers and proxies allow for a line.
inline constexpr std::size_t max_cursor_bytes = 7168;

/// Hexadecimal digits, as all releases read them. If the position has a very long key, it is `z`
/// and base64url instead. Both are safe in a URL and in a header.
[[nodiscard]] std::string cursor_text(const feed_cursor& cursor,
                                      const registry::feed_filter& filter);
/// An empty text gives the default. ERRORS: it is damaged, or was made with another filter.
[[nodiscard]] result<feed_cursor> read_cursor(std::string_view text,
                                              const registry::feed_filter& filter);

} // namespace paxtor::session
